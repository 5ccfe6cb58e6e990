package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

class BatchTest extends NodeFixture {
    /** Two such values fit in a request, but three do not. */
    private static final int LARGE_VALUE_BYTES = 11 << 20;

    @Test
    void isOneRequestAndReturnsKeys() throws SQLException {
        PreparedStatement batch = prepare(IntStream.rangeClosed(1, 1000).boxed().toArray());
        assertEquals(
                1000,
                Arrays.stream(batch.executeBatch()).filter(count -> count == 1).count());
        assertEquals(1, takeRequestCount());
        assertEquals(Sql.column(other, "SELECT id FROM t ORDER BY v"), Sql.column(batch.getGeneratedKeys()));
        assertArrayEquals(new int[0], batch.executeBatch());
        assertEquals(0, takeRequestCount());
    }

    @Test
    void isAtomicInAutocommitMode() throws SQLException {
        var error = (BatchUpdateException) Sql.assertFails("23505", prepare(1, 2, 1, 3)::executeBatch);
        assertArrayEquals(new int[0], error.getUpdateCounts());
        assertEquals(1, takeRequestCount());
        assertCommitted();
        assertTrue(isLockFree());
    }

    @Test
    void stopsAtTheFirstErrorInATransaction() throws SQLException {
        connection.setAutoCommit(false);
        var error = (BatchUpdateException) Sql.assertFails("23505", prepare(1, 2, 1, 3)::executeBatch);
        assertArrayEquals(new int[] {1, 1}, error.getUpdateCounts());
        assertEquals(1, takeRequestCount());
        connection.commit();
        assertCommitted(1, 2);
    }

    @Test
    void isAppliedOnceIfItsResponseIsLost() throws SQLException {
        Object[] values = IntStream.rangeClosed(1, 100).boxed().toArray();
        PreparedStatement batch = prepare(values);
        relay.loseResponse("INSERT", () -> {});
        assertEquals(values.length, Arrays.stream(batch.executeBatch()).sum());
        assertEquals(2, takeRequestCount());
        assertEquals(List.of(values), Sql.column(batch.getGeneratedKeys()));
        assertCommitted(values);
    }

    @Test
    void reportsThatTheCountsOfALargeBatchAreLost() throws SQLException {
        relay.loseResponse("INSERT", () -> {});
        Sql.assertFails("QL001", prepare(IntStream.range(0, 3000).boxed().toArray())::executeBatch);
        assertEquals(List.of(3000), Sql.column(other, "SELECT count(*) FROM t"));
    }

    @Test
    void isReplayedWithItsTransaction() throws SQLException {
        connection.setAutoCommit(false);
        prepare(1, 2).executeBatch();
        relay.loseResponse("INSERT", () -> {});
        assertArrayEquals(new int[] {1, 1}, prepare(3, 4).executeBatch());
        connection.commit();
        assertCommitted(1, 2, 3, 4);
    }

    @Test
    void isSplitAtTheSizeLimitAndStaysAtomic() throws SQLException {
        try (Connection direct = node.connect()) {
            Sql.assertFails("23505", prepareLarge(direct, 1, 2, 1)::executeBatch);
            assertCommitted();
            assertTrue(isLockFree());

            long before = node.sqlRequests();
            assertArrayEquals(new int[] {1, 1, 1}, prepareLarge(direct, 1, 2, 3).executeBatch());
            assertEquals(3, node.sqlRequests() - before, "two parts and COMMIT");
            assertCommitted(1, 2, 3);
        }
    }

    @Test
    void rejectsQueriesAndTransactionControl() throws SQLException {
        Statement statement = connection.createStatement();
        for (String sql : List.of("SELECT 1", "COMMIT", "DELETE FROM t; COMMIT")) {
            Sql.assertFails("HY010", () -> statement.addBatch(sql));
        }
    }

    private PreparedStatement prepare(Object... values) throws SQLException {
        var statement = connection.prepareStatement("INSERT INTO t (v) VALUES (?)", Statement.RETURN_GENERATED_KEYS);
        for (Object value : values) {
            statement.setObject(1, value);
            statement.addBatch();
        }
        return statement;
    }

    private static PreparedStatement prepareLarge(Connection direct, int... values) throws SQLException {
        PreparedStatement statement = direct.prepareStatement("INSERT INTO t (v) SELECT ? WHERE ? NOTNULL");
        statement.setString(2, "x".repeat(LARGE_VALUE_BYTES));
        for (int value : values) {
            statement.setInt(1, value);
            statement.addBatch();
        }
        return statement;
    }
}
