package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;

import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;
import quorlite.tests.support.Wait;

class CancellationTest extends NodeFixture {
    private static final String ENDLESS_QUERY = Sql.generate(Long.MAX_VALUE, "count(*)");

    @Test
    void timeoutStopsAQueryOnTheServer() throws Exception {
        Statement statement = connection.createStatement();
        statement.setQueryTimeout(1);
        assertInstanceOf(SQLTimeoutException.class, Sql.assertFails("HYT00", () -> statement.execute(ENDLESS_QUERY)));
        waitUntilStopped();
        assertEquals(List.of(1), Sql.column(statement.executeQuery("SELECT 1")));
    }

    @Test
    void timeoutOfAWriteIsAnUnknownOutcome() throws Exception {
        connection.setNetworkTimeout(Runnable::run, 500);
        SQLException error =
                Sql.assertFails("08007", () -> Sql.update(connection, "INSERT INTO t (v) " + ENDLESS_QUERY));
        assertInstanceOf(SQLTimeoutException.class, error);
        waitUntilStopped();
        assertCommitted();
    }

    @Test
    void cancelAbortsTheTransactionAndReleasesItsLock() throws Exception {
        connection.setAutoCommit(false);
        Statement statement = connection.createStatement();
        statement.execute("INSERT INTO t (v) VALUES (1)");
        Future<?> query = startEndlessQuery(statement);
        statement.cancel();
        query.get();
        waitUntilStopped();
        Wait.until("the lock is free", this::isLockFree);
        Sql.assertFails("40001", connection::commit);
        connection.rollback();
        assertEquals(List.of(), Sql.column(statement.executeQuery("SELECT v FROM t")));
    }

    @Test
    void cancelOfAFirstStatementReleasesItsLock() throws Exception {
        connection.setAutoCommit(false);
        Statement statement = connection.createStatement();
        relay.loseResponse("SELECT 7", statement::cancel);
        Sql.assertFails("HY008", () -> statement.execute("SELECT 7"));
        Wait.until("the lock is free", this::isLockFree);
    }

    @Test
    void interruptStopsAQuery() throws Exception {
        Future<?> query = startEndlessQuery(connection.createStatement());
        query.cancel(true);
        waitUntilStopped();
        assertEquals(List.of(1), Sql.column(connection, "SELECT 1"));
    }

    @Test
    void abortStopsAQuery() throws Exception {
        Future<?> query = startEndlessQuery(connection.createStatement());
        connection.abort(Runnable::run);
        query.get();
        waitUntilStopped();
    }

    private static Future<?> startEndlessQuery(Statement statement) throws Exception {
        Future<?> query = Wait.inBackground(() -> Sql.assertFails("HY008", () -> statement.execute(ENDLESS_QUERY)));
        Wait.until("the query runs", CancellationTest::isRunning);
        return query;
    }

    /** The server's own limit of one minute must not be what stops the statement. */
    private static void waitUntilStopped() throws Exception {
        Wait.inBackground(() -> {
                    Wait.until("the statement has stopped", () -> !isRunning());
                    return null;
                })
                .get(20, TimeUnit.SECONDS);
    }

    private static boolean isRunning() {
        String queries = node.get("/quorlite/queries");
        assertFalse(queries.isEmpty());
        return queries.contains("RECURSIVE");
    }
}
