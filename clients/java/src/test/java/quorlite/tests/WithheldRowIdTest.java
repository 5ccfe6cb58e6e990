package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

/** BEGIN CONCURRENT withholds the rowids of tables without an INTEGER PRIMARY KEY. */
class WithheldRowIdTest extends NodeFixture {
    private static final String INSERT_TAG = "INSERT INTO tag VALUES (hex(randomblob(16)))";

    @BeforeEach
    void createTablesWithHiddenRowIds() throws SQLException {
        Sql.update(other, "DROP TABLE IF EXISTS tag; CREATE TABLE tag (name TEXT PRIMARY KEY)");
        Sql.update(other, "DROP TABLE IF EXISTS keyless; CREATE TABLE keyless (v)");
    }

    @Test
    void reportsAHiddenRowIdOnlyOnRequest() throws SQLException {
        try (Connection concurrent = node.connect("begin=concurrent")) {
            concurrent.setAutoCommit(false);
            Statement statement = concurrent.createStatement();
            statement.execute("INSERT INTO keyless VALUES (7)");
            Sql.assertFails("HY010", statement::getGeneratedKeys);
            statement.execute("INSERT INTO keyless VALUES (7)", Statement.RETURN_GENERATED_KEYS);
            assertEquals(List.of(2), Sql.column(statement.getGeneratedKeys()));
            statement.execute(INSERT_TAG);
            assertEquals(List.of(), Sql.column(statement.getGeneratedKeys()));
        }
    }

    @Test
    void commitsOverlappingInsertsWithTextKeys() throws SQLException {
        int rounds = Integer.parseInt(System.getenv().getOrDefault("QUORLITE_INSERT_ROUNDS", "5"));
        var clients = new ArrayList<Connection>();
        try {
            for (int i = 0; i < 8; i++) {
                clients.add(node.connect("begin=concurrent"));
                clients.get(i).setAutoCommit(false);
            }
            for (int round = 0; round < rounds; round++) {
                for (Connection client : clients) {
                    Sql.update(client, INSERT_TAG);
                }
                Sql.update(other, INSERT_TAG);
                for (Connection client : clients) {
                    client.commit();
                }
            }
        } finally {
            for (Connection client : clients) {
                client.close();
            }
        }
        assertEquals(List.of(9 * rounds), Sql.column(other, "SELECT count(*) FROM tag"));
    }

    @Test
    void replaysATransactionWhoseHiddenRowIdHasChanged() throws SQLException {
        try (Connection concurrent = connectThroughRelay("begin=concurrent")) {
            concurrent.setAutoCommit(false);
            Sql.update(concurrent, "INSERT INTO tag VALUES ('first')");
            relay.loseResponse("second", () -> Sql.update(other, "INSERT INTO tag VALUES ('other')"));
            Sql.update(concurrent, "INSERT INTO tag VALUES ('second')");
            concurrent.commit();
        }
        assertEquals(List.of("other", "first", "second"), Sql.column(other, "SELECT name FROM tag ORDER BY rowid"));
    }
}
