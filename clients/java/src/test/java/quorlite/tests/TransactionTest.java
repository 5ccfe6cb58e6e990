package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;
import quorlite.tests.support.Wait;
import quorlite.tests.support.Warnings;

class TransactionTest extends NodeFixture {
    private static final String INSERT = "INSERT INTO t (v) VALUES (?)";

    @ParameterizedTest
    @CsvSource({
        "'', BEGIN IMMEDIATE, false, false",
        "begin=deferred, BEGIN DEFERRED, true, false",
        "begin=concurrent, BEGIN CONCURRENT, true, true"
    })
    void sendsBeginWithTheFirstStatement(
            String parameter, String begin, boolean isFreeAfterRead, boolean isFreeAfterWrite) throws SQLException {
        try (Connection opened = connectThroughRelay(parameter)) {
            opened.setAutoCommit(false);
            Sql.column(opened, "SELECT v FROM t");
            String sent = relay.takeSent();
            assertTrue(sent.contains(begin) && sent.indexOf("POST") == sent.lastIndexOf("POST"), sent);
            assertEquals(isFreeAfterRead, isLockFree());
            Sql.update(opened, INSERT, 1);
            assertEquals(isFreeAfterWrite, isLockFree());
            assertCommitted();
            opened.setAutoCommit(true);
        }
        assertCommitted(1);
    }

    @Test
    void takesNoLockWithoutAStatement() throws SQLException {
        connection.setAutoCommit(false);
        connection.setTransactionIsolation(Connection.TRANSACTION_READ_UNCOMMITTED);
        assertEquals(Connection.TRANSACTION_SERIALIZABLE, connection.getTransactionIsolation());
        connection.commit();
        connection.rollback();
        assertEquals("", relay.takeSent());

        assertTrue(connection.isValid(10));
        assertEquals(3, connection.getMetaData().getDatabaseMajorVersion());
        assertTrue(connection.getMetaData().getColumns(null, null, "t", null).next());
        assertTrue(isLockFree());
    }

    @Test
    void idlePooledConnectionsBlockNoWriter() throws Exception {
        try (var pool = new HikariDataSource()) {
            pool.setJdbcUrl(node.url());
            pool.setDriverClassName(QuorliteDriver.class.getName());
            pool.setAutoCommit(false);
            try (Connection used = pool.getConnection()) {
                Sql.column(used, "SELECT v FROM t");
            }
            Wait.until("the pool is full", () -> pool.getHikariPoolMXBean().getIdleConnections() == 10);
            try (Connection borrowed = pool.getConnection()) {
                assertTrue(borrowed.isValid(10) && isLockFree());
            }
        }
    }

    @Test
    void metadataSeesTheOpenTransaction() throws SQLException {
        connection.setAutoCommit(false);
        Sql.update(connection, "CREATE TABLE uncommitted (v)");
        assertTrue(connection
                .getMetaData()
                .getTables(null, null, "uncommitted", null)
                .next());
    }

    @Test
    void readOnlyReadsOneSnapshotWithoutALock() throws SQLException {
        connection.setReadOnly(true);
        connection.setAutoCommit(false);
        Sql.assertFails("42000", () -> Sql.column(connection, "SELECT missing FROM t"));
        assertEquals(List.of(), Sql.column(connection, "SELECT v FROM t"));
        Sql.update(other, INSERT, 1);
        assertEquals(List.of(), Sql.column(connection, "SELECT v FROM t"));
        Sql.assertFails("25006", () -> Sql.update(connection, INSERT, 2));
        Sql.assertFails("25000", () -> connection.setReadOnly(false));
        connection.commit();
        assertEquals(List.of(1), Sql.column(connection, "SELECT v FROM t"));
    }

    @Test
    void readOnlyIsReplayedOnlyIfItsRowsAreTheSame() throws SQLException {
        connection.setReadOnly(true);
        connection.setAutoCommit(false);
        Sql.column(connection, "SELECT count(*) FROM t");
        relay.loseResponse("SELECT 7", () -> {});
        assertEquals(List.of(7), Sql.column(connection, "SELECT 7"));
        connection.commit();

        Sql.column(connection, "SELECT count(*) FROM t");
        Sql.update(other, INSERT, 1);
        relay.loseResponse("SELECT 7", () -> {});
        Sql.assertFails("40001", () -> Sql.column(connection, "SELECT 7"));
        Sql.assertFails("40001", () -> Sql.column(connection, "SELECT 8"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"DROP TABLE t", "PRAGMA user_version = 1", "BEGIN; DELETE FROM t; COMMIT"})
    void readOnlyAppliesInAutocommitMode(String write) throws SQLException {
        connection.setReadOnly(true);
        Sql.column(connection, "SELECT 1");
        assertEquals(1, takeRequestCount());
        Sql.assertFails("25006", () -> Sql.update(connection, write));
        Statement batch = connection.createStatement();
        batch.addBatch("DELETE FROM t");
        Sql.assertFails("25006", batch::executeBatch);
        connection.setReadOnly(false);
        connection.setAutoCommit(false);
        Sql.update(connection, INSERT, 1);
        connection.commit();
        assertCommitted(1);
    }

    @Test
    void supportsSavepoints() throws SQLException {
        Sql.assertFails("25000", connection::setSavepoint);
        connection.setAutoCommit(false);
        Savepoint outer = connection.setSavepoint("any 'name'");
        Sql.update(connection, INSERT, 1);
        Savepoint inner = connection.setSavepoint();
        Sql.update(connection, INSERT, 2);
        connection.rollback(inner);
        connection.releaseSavepoint(outer);
        assertCommitted();
        connection.commit();
        assertCommitted(1);
        Sql.assertFails("25000", () -> connection.releaseSavepoint(inner));
        assertTrue(isLockFree());
    }

    @Test
    void failsUntilRollbackAfterALostTransaction() throws SQLException {
        try (Connection opened = connectThroughRelay("replay=false")) {
            opened.setAutoCommit(false);
            Savepoint savepoint = opened.setSavepoint();
            relay.loseResponse("INSERT", () -> {});
            assertInstanceOf(
                    SQLTransactionRollbackException.class,
                    Sql.assertFails("40001", () -> Sql.update(opened, INSERT, 1)));
            assertFailsUntilRollback("40001", opened);
            assertThrows(SQLException.class, () -> opened.rollback(savepoint));
        }
    }

    @Test
    void failsUntilRollbackAfterAConflictingCommit() throws SQLException {
        try (Connection opened = node.connect("begin=concurrent")) {
            opened.setAutoCommit(false);
            Sql.column(opened, "SELECT count(*) FROM t");
            Sql.update(opened, INSERT, 1);
            Sql.update(other, INSERT, 2);
            assertEquals(5, Sql.assertFails("40001", opened::commit).getErrorCode());
            Sql.update(other, "DELETE FROM t");
            assertFailsUntilRollback("40001", opened);
        }
    }

    @Test
    void failsUntilRollbackAfterALockTimeout() throws SQLException {
        try (Connection opened = node.connect("timeout=0.05")) {
            opened.setAutoCommit(false);
            Sql.update(other, "BEGIN IMMEDIATE; DELETE FROM t");
            Sql.assertFails("40001", () -> Sql.update(opened, INSERT, 1));
            Sql.update(other, "ROLLBACK");
            assertFailsUntilRollback("40001", opened);
        }
    }

    @Test
    void failsUntilRollbackAfterSqliteHasRolledBack() throws SQLException {
        connection.setAutoCommit(false);
        Sql.assertFails("23505", () -> Sql.update(connection, "INSERT OR ROLLBACK INTO t (v) VALUES (1), (1)"));
        assertFailsUntilRollback("25000", connection);
    }

    @Test
    void neverReportsSuccessAfterAnUnknownCommit() throws SQLException {
        try (Connection opened = connectThroughRelay("retry_timeout=0.2")) {
            opened.setAutoCommit(false);
            Sql.update(opened, INSERT, 1);
            relay.loseResponse("COMMIT", relay::close);
            Sql.assertFails("08007", opened::commit);
            Sql.assertFails("08007", opened::commit);
        }
        assertCommitted(1);
    }

    @Test
    void closeRollsBack() throws SQLException {
        connection.setAutoCommit(false);
        Sql.update(connection, INSERT, 1);
        connection.close();
        assertTrue(isLockFree());
        assertCommitted();
    }

    @Test
    void warnsOnlyIfTheSameThreadHoldsTheLock() throws Exception {
        try (Connection holder = node.connect();
                var warnings = new Warnings()) {
            holder.setAutoCommit(false);
            Sql.column(holder, "SELECT 1");
            Sql.column(other, "SELECT 1");
            assertFalse(Wait.inBackground(this::isLockFree).get());
            assertEquals(List.of(), warnings.messages);

            assertFalse(isLockFree());
            assertTrue(warnings.messages.get(0).contains("GenerationType.IDENTITY"));
            holder.commit();
            assertTrue(isLockFree());
            assertEquals(1, warnings.messages.size());
        }
    }

    private void assertFailsUntilRollback(String sqlState, Connection aborted) throws SQLException {
        Sql.assertFails(sqlState, () -> Sql.update(aborted, INSERT, 8));
        Sql.assertFails(sqlState, aborted::commit);
        Sql.assertFails(sqlState, () -> aborted.setAutoCommit(true));
        Sql.assertFails(sqlState, () -> Sql.column(aborted, "SELECT 1"));
        assertFalse(aborted.isValid(0));
        aborted.rollback();
        Sql.update(aborted, INSERT, 9);
        aborted.commit();
        assertCommitted(9);
    }
}
