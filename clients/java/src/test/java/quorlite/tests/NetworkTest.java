package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Relay;
import quorlite.tests.support.Sql;
import quorlite.tests.support.Wait;

/** The driver times the receipt of a request, but never its upload or its execution. */
class NetworkTest extends NodeFixture {
    private static final String INSERT = "INSERT INTO t (v) VALUES (1)";

    @ParameterizedTest
    @ValueSource(ints = {5, 17, 40})
    void resendsIfAResponseEndsWithinItsHeaders(int bytes) throws SQLException {
        relay.truncateResponse("INSERT", bytes);
        assertEquals(1, Sql.update(connection, INSERT));
        assertEquals(2, takeRequestCount());
        assertCommitted(1);
    }

    @Test
    @Timeout(45)
    void recoversFromASilentlyDroppedConnection() throws Exception {
        try (var idleRelay = new Relay(node);
                Connection idle = Sql.connect(idleRelay.url() + "?discover=false")) {
            relay.dropConnections();
            var write = Wait.inBackground(() -> Sql.update(connection, INSERT));
            // After 5 idle seconds, a GET request precedes a write.
            Thread.sleep(5500);
            idleRelay.dropConnections();
            assertEquals(1, Sql.update(idle, "INSERT INTO t (v) VALUES (2)"));
            assertEquals(1, write.get());
        }
        assertCommitted(1, 2);
    }

    @Test
    void neverInterruptsALongStatementOrASlowUpload() throws Exception {
        try (var gateway = new Relay(node);
                var slowLink = new Relay(node)) {
            gateway.receipts = Relay.Receipts.OMIT;
            try (Connection behindGateway = Sql.connect(gateway.url() + "?discover=false");
                    Connection slow = Sql.connect(slowLink.url() + "?discover=false")) {
                Sql.update(other, "BEGIN IMMEDIATE; DELETE FROM t");
                var first = Wait.inBackground(() -> Sql.update(connection, INSERT));
                var second = Wait.inBackground(() -> Sql.update(behindGateway, "INSERT INTO t (v) VALUES (2)"));
                // The upload takes at least 16 seconds, which is longer than the writes would wait for a receipt.
                slowLink.uploadDelay = Duration.ofMillis(125);
                assertEquals(List.of(8 << 20), Sql.column(slow, "SELECT length(?)", "x".repeat(8 << 20)));
                assertFalse(first.isDone() || second.isDone());
                Sql.update(other, "ROLLBACK");
                assertEquals(2, first.get() + second.get());
            }
            for (Relay each : List.of(relay, gateway, slowLink)) {
                assertFalse(each.takeSent().contains("resend"));
            }
        }
    }

    @Test
    void worksBehindAGatewayThatRejectsExpectations() throws SQLException {
        relay.receipts = Relay.Receipts.REJECT;
        assertEquals(1, Sql.update(connection, INSERT));
        assertEquals(2, takeRequestCount());
        assertCommitted(1);
    }
}
