package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;

/** Provides a node for each test class, and an empty table {@code t} and new connections for each test. */
public abstract class NodeFixture {
    protected static TestNode node;

    protected Relay relay;
    /** The connection under test, which passes through {@link #relay}. */
    protected Connection connection;
    /** A direct connection whose writes fail instead of waiting long for the lock. */
    protected Connection other;

    @BeforeAll
    static void startNode() throws Exception {
        node = TestNode.start();
    }

    @AfterAll
    static void stopNode() throws IOException {
        node.close();
    }

    @BeforeEach
    void openConnections() throws Exception {
        other = node.connect("timeout=1");
        Sql.update(other, "DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, v UNIQUE)");
        relay = new Relay(node);
        connection = connectThroughRelay("");
    }

    @AfterEach
    void closeConnections() throws SQLException {
        connection.close();
        other.close();
        relay.close();
    }

    protected Connection connectThroughRelay(String parameters) throws SQLException {
        Connection opened = Sql.connect(relay.url() + "?discover=false&" + parameters);
        relay.takeSent();
        return opened;
    }

    /** Returns the number of requests with SQL since the last call. */
    protected int takeRequestCount() {
        return relay.takeSent().split("POST /v3/", -1).length - 1;
    }

    protected void assertCommitted(Object... values) throws SQLException {
        assertEquals(List.of(values), Sql.column(other, "SELECT v FROM t ORDER BY id"));
    }

    protected boolean isLockFree() {
        try {
            Sql.update(other, "BEGIN IMMEDIATE; ROLLBACK");
            return true;
        } catch (SQLException e) {
            assertEquals("40001", e.getSQLState(), e.getMessage());
            return false;
        }
    }
}
