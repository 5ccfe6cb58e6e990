package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.JDBCType;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

/** A reported type can hold all values of its column. */
class ColumnTypeTest extends NodeFixture {
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            INTEGER        | (1), (5000000000)         | BIGINT    | BIGINT
            SMALLINT       | (1), (1.5)                | BIGINT    | NUMERIC
            NUMERIC(10, 2) | (10.00), (19.99)          | NUMERIC   | NUMERIC
            REAL           | (0.1)                     | DOUBLE    | DOUBLE
            FLOAT          | (0.1)                     | DOUBLE    | DOUBLE
            BOOLEAN        | (1), (2)                  | BOOLEAN   | BIGINT
            BLOB           | (x'00')                   | BLOB      | VARBINARY
            TIMESTAMPTZ    | (CURRENT_TIMESTAMP)       | TIMESTAMP | TIMESTAMP
            DATETIME       | ('never')                 | TIMESTAMP | VARCHAR
            DATE           | (date()), (datetime())    | DATE      | TIMESTAMP
            ""             | (NULL), (1), (2.5)        | OTHER     | NUMERIC
            ""             | (1), ('a')                | OTHER     | VARCHAR
            ""             | ('a'), (x'ff')            | OTHER     | VARBINARY""")
    void holdsEveryValue(String declared, String values, JDBCType inCatalog, JDBCType inResult) throws Exception {
        Sql.update(
                connection, "DROP TABLE t; CREATE TABLE t (v %s); INSERT INTO t VALUES %s".formatted(declared, values));
        assertEquals(
                inCatalog,
                JDBCType.valueOf(connection
                        .getMetaData()
                        .getColumns(null, null, "t", "v")
                        .getInt("DATA_TYPE")));
        // Only the first result is streamed.
        for (boolean isAutoCommit : List.of(true, false)) {
            connection.setAutoCommit(isAutoCommit);
            ResultSet rows = connection.createStatement().executeQuery("SELECT v FROM t");
            List<Object> objects = Sql.column(rows);
            assertEquals(inResult, JDBCType.valueOf(rows.getMetaData().getColumnType(1)));
            Class<?> type = Class.forName(rows.getMetaData().getColumnClassName(1));
            assertTrue(objects.stream().filter(Objects::nonNull).allMatch(type::isInstance));
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void catalogSkipsAViewThatDoesNotCompile(boolean isAutoCommit) throws SQLException {
        connection.setAutoCommit(isAutoCommit);
        Sql.update(connection, "CREATE VIEW a_b AS SELECT 1 AS x; CREATE VIEW a1b AS SELECT * FROM dropped");
        ResultSet columns = connection.getMetaData().getColumns(null, null, "a%", null);
        assertTrue(columns.next());
        assertEquals("a_b", columns.getString("TABLE_NAME"));
        assertFalse(columns.next());
        Sql.update(connection, "DROP VIEW a_b; DROP VIEW a1b");
    }

    @ParameterizedTest
    @CsvSource({"10, BIGINT", "2000, NUMERIC"})
    void allowsForRowsThatHaveNotArrived(int count, JDBCType expected) throws SQLException {
        ResultSet rows = Sql.row(connection, Sql.generate(count, "n, zeroblob(1000)"));
        assertEquals(expected, JDBCType.valueOf(rows.getMetaData().getColumnType(1)));
    }
}
