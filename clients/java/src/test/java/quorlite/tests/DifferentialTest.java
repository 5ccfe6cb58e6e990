package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.JDBCType;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.LocalTime;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;

/**
 * Makes the same calls with this driver and with xerial's sqlite-jdbc, and compares what an application observes.
 *
 * <p>differences.txt lists the intended differences with their reasons. The test fails on any other difference, and on
 * an entry that no longer applies.
 */
class DifferentialTest {
    private static final String SCHEMA = """
            CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, name VARCHAR(20) NOT NULL DEFAULT 'x' UNIQUE,
                price DECIMAL(10, 2) CHECK (price > 0), flag BOOLEAN, at TIMESTAMP, data BLOB, ratio REAL, big BIGINT,
                untyped, twice INT AS (id * 2), note TEXT);
            CREATE TABLE child (a INT, b TEXT, parent_id INT REFERENCES parent ON DELETE CASCADE,
                CONSTRAINT child_pk PRIMARY KEY (b, a),
                CONSTRAINT child_fk FOREIGN KEY (b) REFERENCES parent (name) ON UPDATE SET NULL);
            CREATE INDEX child_index ON child (parent_id DESC, a);
            CREATE VIEW names AS SELECT id, name FROM parent""";

    private static final List<String> STATEMENTS = List.of(
            "INSERT INTO parent (name, price, flag, at, data, ratio, big, untyped, note) "
                    + "VALUES ('a', 1.5, 1, '2024-01-02', x'01', 2, 5000000000, 3, 'n')",
            "INSERT INTO parent (name) VALUES ('b'), ('c')",
            "INSERT OR IGNORE INTO parent (name) VALUES ('a')",
            "REPLACE INTO parent (id, name) VALUES (9, 'c')",
            "WITH n AS (SELECT 'd') INSERT INTO parent (name) SELECT * FROM n",
            "UPDATE parent SET flag = 0 WHERE id > 1",
            "DELETE FROM parent WHERE name = 'none'",
            "DELETE FROM parent WHERE name = 'd' RETURNING name",
            "CREATE TABLE extra (v)",
            "DROP TABLE extra",
            "PRAGMA user_version",
            "SELECT * FROM parent WHERE id = 1",
            "SELECT 1 AS i, 5000000000 AS l, 1.5 AS r, 'a' AS t, NULL AS n, x'00' AS b",
            "INSERT INTO parent (name) VALUES ('a')",
            "INSERT INTO parent (id, name) VALUES (1, 'e')",
            "INSERT INTO parent (name) VALUES (NULL)",
            "INSERT INTO parent (name, price) VALUES ('e', -1)",
            "INSERT INTO parent (id) VALUES ('text')",
            "INSERT INTO child VALUES (1, 'none', 99)",
            "SELECT missing FROM parent",
            "SELEC 1");

    private interface Getter {
        Object get(ResultSet row, int column) throws SQLException;
    }

    private static final Map<String, Getter> GETTERS = new TreeMap<>(Map.of(
            "getObject", ResultSet::getObject,
            "getString", ResultSet::getString,
            "getBytes", ResultSet::getBytes,
            "getBoolean", ResultSet::getBoolean,
            "getInt", ResultSet::getInt,
            "getLong", ResultSet::getLong,
            "getDouble", ResultSet::getDouble,
            "getBigDecimal", ResultSet::getBigDecimal));

    @Test
    void differsOnlyAsIntended() throws Exception {
        Map<String, String> ours;
        Map<String, String> xerial;
        try (TestNode node = TestNode.start();
                Connection connection = node.connect("foreign_keys=true&time_format=millis");
                Connection reference = DriverManager.getConnection("jdbc:sqlite::memory:?foreign_keys=true")) {
            ours = new Observer(connection).observeAll();
            xerial = new Observer(reference).observeAll();
        }
        var keys = new TreeSet<>(ours.keySet());
        keys.addAll(xerial.keySet());
        var unexplained = new ArrayList<String>();
        for (String key : keys) {
            if (!Objects.equals(ours.get(key), xerial.get(key))) {
                unexplained.add("%s: %s instead of %s".formatted(key, ours.get(key), xerial.get(key)));
            }
        }
        for (String line : Files.readAllLines(Path.of("src/test/differences.txt"))) {
            if (!line.isBlank() && !line.startsWith("#") && !unexplained.removeIf(each -> each.matches(line))) {
                unexplained.add("no longer a difference: " + line);
            }
        }
        assertEquals("", String.join("\n", unexplained));
    }

    /** Records the result of each call under a name that is the same for both drivers. */
    private static final class Observer {
        private final Connection connection;
        private final Map<String, String> observations = new HashMap<>();

        Observer(Connection connection) {
            this.connection = connection;
        }

        Map<String, String> observeAll() throws SQLException {
            connection.createStatement().executeUpdate(SCHEMA);
            for (String sql : STATEMENTS) {
                observeStatement(sql);
            }
            observeBatch();
            observeValues();
            observeJavaTime();
            observeCatalog();
            return observations;
        }

        private void observeStatement(String sql) {
            try (PreparedStatement statement = connection.prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
                if (statement.execute()) {
                    observeResult(sql, statement.getResultSet());
                } else {
                    observe(sql + " keys", () -> Sql.column(statement.getGeneratedKeys()));
                }
                observe(sql + " count", statement::getUpdateCount);
            } catch (SQLException e) {
                observe(
                        sql + " error",
                        () -> e.getErrorCode() + " " + e.getMessage().split(" ")[0]);
                observe(sql + " SQLState", e::getSQLState);
            }
        }

        private void observeResult(String sql, ResultSet row) throws SQLException {
            row.next();
            ResultSetMetaData metadata = row.getMetaData();
            for (int i = 1; i <= metadata.getColumnCount(); i++) {
                int column = i;
                String key = sql + " " + metadata.getColumnLabel(column);
                observe(key + " value", () -> row.getObject(column));
                observe(key + " type", () -> JDBCType.valueOf(metadata.getColumnType(column)));
                observe(key + " type name", () -> metadata.getColumnTypeName(column));
                observe(key + " class", () -> metadata.getColumnClassName(column));
                observe(key + " size", () -> metadata.getPrecision(column) + "," + metadata.getScale(column));
                observe(key + " table", () -> metadata.getTableName(column));
            }
        }

        private void observeBatch() throws SQLException {
            try (var statement = connection.prepareStatement(
                    "INSERT OR IGNORE INTO parent (name) VALUES (?)", Statement.RETURN_GENERATED_KEYS)) {
                for (String name : List.of("p", "a", "q")) {
                    statement.setString(1, name);
                    statement.addBatch();
                }
                observe("batch counts", () -> Arrays.toString(statement.executeBatch()));
                observe("batch keys", () -> Sql.column(statement.getGeneratedKeys()));
            }
        }

        private void observeValues() throws SQLException {
            for (Object value : Arrays.asList(
                    null,
                    true,
                    (byte) -1,
                    (short) 2,
                    0,
                    Integer.MIN_VALUE,
                    Long.MAX_VALUE,
                    Long.MIN_VALUE,
                    1.5f,
                    -2.75,
                    0.1,
                    12345678.5,
                    1e100,
                    1e-7,
                    Double.NaN,
                    Double.NEGATIVE_INFINITY,
                    "",
                    "42",
                    "1.5",
                    "é\"\\\u0001😀",
                    "a\0b",
                    new byte[0],
                    new byte[] {0, -1},
                    new BigDecimal("1.50"))) {
                try (ResultSet row = Sql.row(connection, "SELECT ?1, typeof(?1)", value)) {
                    observe("typeof " + describe(value), () -> row.getString(2));
                }
                // SQLite converts a value in place, so each getter needs its own row.
                GETTERS.forEach((name, getter) -> observe(name + " of " + describe(value), () -> {
                    try (ResultSet row = Sql.row(connection, "SELECT ?", value)) {
                        return describe(getter.get(row, 1)) + (row.wasNull() ? " wasNull" : "");
                    }
                }));
            }
            for (Object time :
                    List.of(new Timestamp(1_719_832_455_123L), Date.valueOf("2024-02-29"), Time.valueOf("13:14:15"))) {
                try (ResultSet row = Sql.row(connection, "SELECT ?", time)) {
                    observe(
                            "time " + time,
                            () -> List.of(row.getObject(1), row.getTimestamp(1), row.getDate(1), row.getTime(1)));
                }
            }
        }

        private void observeJavaTime() {
            var time = ZonedDateTime.parse("2024-07-01T13:14:15.5+02:00[Europe/Berlin]");
            for (Object value : List.of(
                    time,
                    time.toInstant(),
                    time.toOffsetDateTime(),
                    time.toLocalDateTime(),
                    time.toLocalDate(),
                    LocalTime.NOON)) {
                observe("time " + value, () -> Sql.column(connection, "SELECT ?", value));
            }
        }

        private void observeCatalog() throws SQLException {
            DatabaseMetaData metadata = connection.getMetaData();
            observeRows("getCatalogs", metadata.getCatalogs());
            observeRows("getSchemas", metadata.getSchemas());
            observeRows("getTables", metadata.getTables(null, null, "%", null), "TABLE_NAME");
            observeRows(
                    "getTables of views", metadata.getTables(null, null, null, new String[] {"VIEW"}), "TABLE_NAME");
            observeRows("getTables by pattern", metadata.getTables(null, null, "P_R%", null), "TABLE_NAME");
            observeRows("getColumns by pattern", metadata.getColumns(null, null, "child", "%\\_id"), "COLUMN_NAME");
            for (String table : List.of("parent", "child", "names")) {
                observeRows("getColumns " + table, metadata.getColumns(null, null, table, "%"), "COLUMN_NAME");
                observeRows("getPrimaryKeys " + table, metadata.getPrimaryKeys(null, null, table), "COLUMN_NAME");
                observeRows("getImportedKeys " + table, metadata.getImportedKeys(null, null, table), "FKCOLUMN_NAME");
                observeRows(
                        "getIndexInfo " + table,
                        metadata.getIndexInfo(null, null, table, false, false),
                        "INDEX_NAME",
                        "COLUMN_NAME");
            }
        }

        private void observeRows(String call, ResultSet rows, String... keyColumns) throws SQLException {
            var labels = new ArrayList<String>();
            for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) {
                labels.add(rows.getMetaData().getColumnLabel(i));
            }
            observe(call + " labels", () -> labels);
            var order = new ArrayList<String>();
            while (rows.next()) {
                String key = "";
                for (String column : keyColumns) {
                    key += " " + rows.getString(column);
                }
                order.add(key.strip());
                for (String label : labels) {
                    observe(call + key + " " + label, () -> rows.getObject(label));
                }
            }
            observe(call + " order", () -> order);
            rows.close();
        }

        private void observe(String key, Callable<Object> call) {
            try {
                observations.put(key, describe(call.call()));
            } catch (Exception e) {
                observations.put(key, "an exception");
            }
        }

        private static String describe(Object value) {
            if (value instanceof byte[] bytes) {
                return "x'" + HexFormat.of().formatHex(bytes) + "'";
            }
            String text = String.valueOf(value).replaceAll("[^ -~]", "?");
            return value instanceof Number ? value.getClass().getSimpleName() + " " + text : text;
        }
    }
}
