package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.Relay;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestCluster;
import quorlite.tests.support.TestNode;
import quorlite.tests.support.Wait;

/** What tests/drivers/retry_contract cannot test with its single node, and with a relay that closes every connection. */
class FailoverTest {
    @Test
    void followsTheLeaderAndUsesDiscoveredNodes() throws Exception {
        try (var cluster = new TestCluster()) {
            TestNode leader = cluster.leader();
            TestNode listed = cluster.nodes.stream()
                    .filter(node -> node != leader)
                    .findFirst()
                    .orElseThrow();
            try (Connection connection = listed.connect();
                    Connection local = listed.connect("consistency=none")) {
                Sql.update(connection, "CREATE TABLE t (v)");
                Wait.until("requests go to the leader", () -> reaches(connection, leader));
                Wait.until("writes go to the leader", () -> {
                    long before = leader.sqlRequests();
                    Sql.update(local, "DELETE FROM t");
                    return leader.sqlRequests() > before;
                });
                assertTrue(reaches(local, listed));
                long before = leader.sqlRequests();
                local.setReadOnly(true);
                local.setAutoCommit(false);
                local.getMetaData().getTables(null, null, null, null);
                assertTrue(reaches(local, listed));
                local.setAutoCommit(true);
                assertEquals(before, leader.sqlRequests());

                listed.kill();
                assertEquals(List.of(1), Sql.column(local, "SELECT 1"));
                listed.restart();
                Wait.until("local reads return to the listed node", () -> reaches(local, listed));

                connection.setAutoCommit(false);
                Sql.update(connection, "INSERT INTO t VALUES (1)");
                leader.kill();
                Sql.update(connection, "INSERT INTO t VALUES (2)");
                connection.setAutoCommit(true);
                assertEquals(List.of(1, 2), Sql.column(connection, "SELECT v FROM t"));
                TestNode successor = cluster.leader();
                Wait.until("requests go to the new leader", () -> reaches(connection, successor));
            }
        }
    }

    @Test
    void doesNotSendOnAConnectionThatThePeerHasClosed() throws Exception {
        try (TestNode node = TestNode.start();
                var relay = new Relay(node);
                Connection connection = Sql.connect(relay.url() + "?discover=false")) {
            relay.closeConnections();
            Sql.column(connection, "SELECT 1");
            assertFalse(relay.takeSent().contains("resend"));
        }
    }

    @Test
    void sendsNoCredentialsWhileItSearchesForTheLeader() throws Exception {
        // A listed follower advertises a second voter, at whose address another program listens.
        var authorizations = new LinkedBlockingQueue<Optional<String>>();
        HttpServer follower = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        HttpServer program = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        String voter = "{\"id\": \"%1$d\", \"voter\": true, \"api_addr\": \"http://127.0.0.1:%1$d\"}";
        String voters = voter.formatted(follower.getAddress().getPort()) + ","
                + voter.formatted(program.getAddress().getPort());
        Map<String, String> bodies = Map.of("/version", "Quorlite 0", "/nodes", "{\"nodes\": [" + voters + "]}");
        follower.createContext("/", exchange -> {
            exchange.getResponseHeaders().add("X-Quorlite-Next", "done");
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody()
                    .write(bodies.getOrDefault(exchange.getRequestURI().getPath(), "")
                            .getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        program.createContext("/", exchange -> {
            authorizations.add(Optional.ofNullable(exchange.getRequestHeaders().getFirst("Authorization")));
            exchange.close();
        });
        List.of(follower, program).forEach(HttpServer::start);
        try {
            // The first request starts the search, and then fails on the empty response.
            Sql.assertFails(
                    "HY000",
                    () -> Sql.connect("jdbc:quorlite://ada:s3cret@127.0.0.1:"
                            + follower.getAddress().getPort()));
            assertEquals(Optional.empty(), authorizations.take());
        } finally {
            List.of(follower, program).forEach(server -> server.stop(0));
        }
    }

    private static boolean reaches(Connection connection, TestNode node) throws SQLException {
        long before = node.sqlRequests();
        Sql.column(connection, "SELECT 1");
        return node.sqlRequests() > before;
    }
}
