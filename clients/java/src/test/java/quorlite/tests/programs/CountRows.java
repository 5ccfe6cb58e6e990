package quorlite.tests.programs;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;

/** Prints the number of rows of a query in autocommit mode, and then in a read-only transaction. It uses only JDBC. */
public final class CountRows {
    public static void main(String[] args) throws SQLException {
        try (Connection connection = DriverManager.getConnection(args[0])) {
            System.out.println(count(connection, args[1]));
            connection.setReadOnly(true);
            connection.setAutoCommit(false);
            System.out.println(count(connection, args[1]));
        }
    }

    private static long count(Connection connection, String query) throws SQLException {
        long count = 0;
        try (ResultSet rows = connection.createStatement().executeQuery(query)) {
            while (rows.next()) {
                count++;
            }
        }
        return count;
    }
}
