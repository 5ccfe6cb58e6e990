package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

class StreamingTest extends NodeFixture {
    private static final String WIDE_ROW = "n, hex(zeroblob(500))";

    @Test
    void resendsAQueryThatFailsInItsFirstMebibyte() throws SQLException {
        relay.truncateResponse("RECURSIVE", 900_000);
        assertEquals(3000, Sql.column(connection, Sql.generate(3000, WIDE_ROW)).size());
        assertEquals(2, takeRequestCount());
    }

    @Test
    void throwsFromNextAfterALaterFailure() throws SQLException {
        relay.truncateResponse("RECURSIVE", 2 << 20);
        ResultSet rows = Sql.row(connection, Sql.generate(3000, WIDE_ROW));
        Sql.assertFails("08006", () -> Sql.column(rows));
        Sql.assertFails("08006", rows::next);
    }

    @Test
    void throwsFromNextAfterALaterError() throws SQLException {
        ResultSet rows = Sql.row(connection, Sql.generate(3000, WIDE_ROW + ", json(iif(n = 2900, '{', 1))"));
        assertTrue(Sql.assertFails("42000", () -> Sql.column(rows)).getMessage().contains("malformed JSON"));
    }

    @Test
    void runsOtherStatementsWhileRowsArrive() throws SQLException {
        ResultSet rows = Sql.row(connection, Sql.generate(Long.MAX_VALUE, WIDE_ROW));
        Sql.update(connection, "INSERT INTO t (v) VALUES (1)");
        assertTrue(rows.next());
        rows.getStatement().cancel();
        Sql.assertFails("HY008", rows::next);
    }

    @Test
    void streamsInAReadOnlyTransaction() throws SQLException {
        connection.setReadOnly(true);
        connection.setAutoCommit(false);
        ResultSet rows = Sql.row(connection, Sql.generate(3000, WIDE_ROW));
        Sql.update(other, "INSERT INTO t (v) VALUES (1)");
        assertEquals(List.of(), Sql.column(connection, "SELECT v FROM t"));
        connection.commit();
        assertEquals(2999, Sql.column(rows).size());
    }

    @Test
    void doesNotTimeOutWhileTheApplicationIsBusy() throws Exception {
        Statement statement = connection.createStatement();
        statement.setQueryTimeout(2);
        ResultSet rows = statement.executeQuery(Sql.generate(3000, WIDE_ROW));
        Thread.sleep(2200);
        assertEquals(3000, Sql.column(rows).size());
    }
}
