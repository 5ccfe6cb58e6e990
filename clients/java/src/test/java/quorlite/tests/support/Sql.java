package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.function.Executable;
import quorlite.jdbc.QuorliteDriver;

/** Shorthands for JDBC. */
public final class Sql {
    private Sql() {}

    /** Connects without DriverManager, which would report the error of xerial's driver if both drivers fail. */
    public static Connection connect(String url) throws SQLException {
        return new QuorliteDriver().connect(url, new Properties());
    }

    /** Returns a query for the numbers from 1 to {@code count}, each with the further {@code columns}. */
    public static String generate(long count, String columns) {
        return "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c WHERE n < %d) SELECT %s FROM c"
                .formatted(count, columns);
    }

    public static int update(Connection connection, String sql, Object... arguments) throws SQLException {
        try (PreparedStatement statement = prepare(connection, sql, arguments)) {
            return statement.executeUpdate();
        }
    }

    /** Returns the first column of each row. */
    public static List<Object> column(Connection connection, String sql, Object... arguments) throws SQLException {
        try (PreparedStatement statement = prepare(connection, sql, arguments)) {
            return column(statement.executeQuery());
        }
    }

    public static List<Object> column(ResultSet rows) throws SQLException {
        var values = new ArrayList<>();
        while (rows.next()) {
            values.add(rows.getObject(1));
        }
        return values;
    }

    /** Returns the result of a query, positioned on its first row. */
    public static ResultSet row(Connection connection, String sql, Object... arguments) throws SQLException {
        ResultSet rows = prepare(connection, sql, arguments).executeQuery();
        assertTrue(rows.next());
        return rows;
    }

    public static SQLException assertFails(String sqlState, Executable action) {
        SQLException error = assertThrows(SQLException.class, action);
        assertEquals(sqlState, error.getSQLState(), error.getMessage());
        return error;
    }

    private static PreparedStatement prepare(Connection connection, String sql, Object... arguments)
            throws SQLException {
        PreparedStatement statement = connection.prepareStatement(sql);
        for (int i = 0; i < arguments.length; i++) {
            statement.setObject(i + 1, arguments[i]);
        }
        return statement;
    }
}
