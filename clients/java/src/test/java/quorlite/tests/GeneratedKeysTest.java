package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

/** A generated key belongs to its row, or none is reported. */
class GeneratedKeysTest extends NodeFixture {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            INSERT INTO t (v) VALUES (3)                                   | [3]    | [3]
            INSERT INTO main.[t] DEFAULT VALUES                            | [3]    | [3]
            INSERT INTO t (v) SELECT 3                                     | [3]    | [3]
            REPLACE INTO t VALUES (2, 5)                                   | [2]    | [2]
            INSERT INTO t (v) VALUES (3), (max(4, 5))                      | [3, 4] | []
            INSERT INTO t (v) VALUES (1) ON CONFLICT DO UPDATE SET v = 9   | [1]    | []
            INSERT INTO t (v) VALUES (1) ON CONFLICT DO NOTHING            | []     | []
            INSERT OR IGNORE INTO t (v) VALUES (1), (3)                    | []     | []
            INSERT INTO t (v) VALUES (3); INSERT INTO t (v) VALUES (4)     | []     | []
            UPDATE t SET v = 7 WHERE id = 1                                | []     | []""")
    void dependsOnTheStatement(String sql, String requested, String unrequested) throws SQLException {
        Sql.update(connection, "INSERT INTO t (v) VALUES (1), (2)");
        assertEquals(requested, findKeys(sql, Statement.RETURN_GENERATED_KEYS));
        assertEquals(unrequested, findKeys(sql, Statement.NO_GENERATED_KEYS));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            TABLE u (id INTEGER PRIMARY KEY)               | [7]
            TABLE u (id)                                   | [1]
            VIRTUAL TABLE u USING fts5(id)                 | [1]
            TABLE u (id BIGINT PRIMARY KEY)                | []
            TABLE u (id INTEGER PRIMARY KEY) WITHOUT ROWID | []""")
    void dependsOnTheTable(String definition, String expected) throws SQLException {
        Sql.update(connection, "INSERT INTO t VALUES (5, 5); DROP TABLE IF EXISTS u; CREATE " + definition);
        assertEquals(expected, findKeys("INSERT INTO u VALUES (7)", Statement.RETURN_GENERATED_KEYS));
        assertEquals(expected, findKeys("INSERT INTO u VALUES (7)", Statement.NO_GENERATED_KEYS));
    }

    @Test
    void doesNotAllowARetryAfterTheRowIsCommitted() throws SQLException {
        try (Connection opened = connectThroughRelay("retry_timeout=0")) {
            Statement statement = opened.createStatement();
            statement.execute("INSERT INTO t (v) VALUES (1)");
            relay.close();
            Sql.assertFails("QL001", statement::getGeneratedKeys);
        }
    }

    private String findKeys(String sql, int flag) throws SQLException {
        connection.setAutoCommit(false);
        try (Statement statement = connection.createStatement()) {
            assertFalse(statement.execute(sql, flag));
            return Sql.column(statement.getGeneratedKeys()).toString();
        } finally {
            connection.rollback();
        }
    }
}
