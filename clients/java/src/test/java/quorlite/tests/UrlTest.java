package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

class UrlTest extends NodeFixture {
    @Test
    void reportsTheLongFormWithoutCredentials() throws SQLException {
        try (Connection opened =
                DriverManager.getConnection("jdbc:quorlite://ada:s3cret@" + node.address + "?timeout=2")) {
            assertEquals(node.url() + "?timeout=2", opened.getMetaData().getURL());
            assertEquals("ada", opened.getMetaData().getUserName());
            assertEquals("SQLite", opened.getMetaData().getDatabaseProductName());
        }
    }

    @Test
    void leavesOtherUrlsToOtherDrivers() throws SQLException {
        assertNull(Sql.connect("jdbc:sqlite:quorlite.db"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            host:4001                               | invalid URL
            //                                      | invalid URL
            //host:0                                | invalid URL
            //a,,b                                  | invalid URL
            //ada:s3cret/x@host                     | invalid URL
            //ada:s3cret%@host                      | invalid URL
            //:s3cret%20x@host                      | invalid token
            //host?password=s3cret                  | unknown parameter
            //host?begin=s3cret                     | invalid begin; expected one of immediate, deferred, concurrent
            //host?timeout=-1                       | invalid timeout
            //host?replay=                          | invalid replay
            //host?freshness=1                      | freshness requires
            //host?ca_cert=ca.pem                   | require tls=true
            //host?tls=true&client_key=key          | requires client_cert
            //host?tls=true&ca_cert=s3cret          | could not read ca_cert""")
    void rejectsInvalidUrlsWithoutQuotingThem(String rest, String expected) {
        String message = Sql.assertFails("08001", () -> Sql.connect("jdbc:sqlite:quorlite:" + rest))
                .getMessage();
        assertTrue(message.contains(expected) && !message.contains("s3cret"), message);
    }

    @Test
    void acceptsParametersAsProperties() throws SQLException {
        assertEquals(List.of(0), Sql.column(connection, "PRAGMA foreign_keys"));
        var properties = new Properties();
        properties.put("foreign_keys", true);
        properties.put("another_drivers_option", "1");
        try (Connection opened = DriverManager.getConnection(node.url(), properties)) {
            assertEquals(List.of(1), Sql.column(opened, "PRAGMA foreign_keys"));
        }
    }

    @Test
    void sendsTheConsistencyLevel() throws SQLException {
        try (Connection opened = connectThroughRelay("consistency=none&freshness=1.5")) {
            Sql.column(opened, "SELECT 1");
        }
        assertTrue(relay.takeSent().contains("&level=none&freshness=1500ms "));
    }

    @Test
    void skipsListedNodesThatAreDown() throws SQLException {
        Sql.assertFails("08001", () -> Sql.connect("jdbc:quorlite://127.0.0.1:1"));
        Sql.connect("jdbc:quorlite://127.0.0.1:1," + node.address).close();
    }
}
