package quorlite.tests;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

/** Runs the retry loop that docs/connecting/java.md shows. */
class ConcurrentExampleTest extends NodeFixture {
    static <T> T runTransaction(Connection connection, Callable<T> work) throws Exception {
        connection.setAutoCommit(false);
        for (int attempt = 1; ; attempt++) {
            try {
                T result = work.call();
                connection.commit();
                return result;
            } catch (SQLException e) {
                if (attempt == 10 || !"40001".equals(e.getSQLState())) {
                    throw e;
                }
            } finally {
                connection.rollback(); // Does nothing after a commit.
            }
            Thread.sleep(ThreadLocalRandom.current().nextLong(5L << attempt));
        }
    }

    @Test
    void repeatsTheTransactionAfterAConflict() throws Exception {
        var runs = new AtomicInteger();
        try (Connection concurrent = node.connect("begin=concurrent")) {
            runTransaction(concurrent, () -> {
                Sql.update(concurrent, "INSERT INTO t (v) VALUES (?)", "run " + runs.incrementAndGet());
                // This row receives the same ID in the first run, and is ignored in the second.
                return Sql.update(other, "INSERT OR IGNORE INTO t (v) VALUES ('other')");
            });
        }
        assertCommitted("other", "run 2");
    }
}
