package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;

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
            //host?key=s3cret                       | cannot encrypt
            //host?mode=memory                      | in-memory
            //host?date_class=TEXT                  | set time_format
            //host?recursive_triggers=1;s3cret      | invalid recursive_triggers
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
            opened.getMetaData().getTables(null, null, null, null);
            opened.setReadOnly(true);
            opened.setAutoCommit(false);
            Sql.column(opened, "SELECT 1");
            opened.commit();
        }
        assertEquals(4, relay.takeSent().split("&level=none&freshness=1500ms&freshness_strict ").length - 1);
    }

    @Test
    void skipsListedNodesThatAreDown() throws SQLException {
        Sql.assertFails("08001", () -> Sql.connect("jdbc:quorlite://127.0.0.1:1"));
        Sql.connect("jdbc:quorlite://127.0.0.1:1," + node.address).close();
    }

    @Test
    void adoptsTheClustersForeignKeySetting() throws Exception {
        try (TestNode own = TestNode.start();
                Connection earlier = own.connect()) {
            Sql.update(earlier, "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p)");
            own.set("foreign_keys=on");
            try (Connection later = own.connect();
                    Connection disabled = own.connect("foreign_keys=off")) {
                String orphan = "INSERT INTO c VALUES (1)";
                Sql.assertFails("23503", () -> Sql.update(later, orphan));
                assertEquals(1, Sql.update(earlier, orphan));
                assertEquals(1, Sql.update(disabled, orphan));
            }
        }
    }

    @Test
    void acceptsXerialsProperties() throws SQLException {
        var config = new org.sqlite.SQLiteConfig();
        config.enableRecursiveTriggers(true);
        config.setBusyTimeout(1234);
        String url = node.url() + "?journal_mode=WAL&foreign_keys=on";
        try (Connection opened = new QuorliteDriver().connect(url, config.toProperties())) {
            assertEquals(List.of(1), Sql.column(opened, "PRAGMA foreign_keys"));
            assertEquals(List.of(1), Sql.column(opened, "PRAGMA recursive_triggers"));
            assertEquals(List.of(1234), Sql.column(opened, "PRAGMA busy_timeout"));
            assertEquals(List.of(5), Sql.column(opened, "SELECT ?", new Timestamp(5)));
        }
        assertTrue(assertThrows(SQLException.class, () -> node.connect("secure_delete=true"))
                .getMessage()
                .contains("secure_delete"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"open_mode=65", "mode=ro", "query_only=on", "immutable=1"})
    void staysReadOnly(String parameter) throws SQLException {
        try (Connection opened = node.connect(parameter)) {
            opened.setReadOnly(false);
            assertTrue(opened.isReadOnly());
            Sql.assertFails("25006", () -> Sql.update(opened, "DELETE FROM t"));
        }
    }
}
