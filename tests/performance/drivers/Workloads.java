import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.Random;

/** The workloads of tests/harness/benchmark_drivers.py, for our JDBC driver and pgJDBC. */
public final class Workloads {
    private final Connection connection;

    private record Item(long id, String name, double price, String note) {}

    private Workloads(Connection connection) {
        this.connection = connection;
    }

    static void main(String[] args) throws IOException, SQLException {
        String url = "postgresql".equals(args[0])
                ? "jdbc:postgresql://" + args[1] + "/postgres?user=postgres&sslmode=disable"
                : "jdbc:quorlite://" + args[1];
        try (Connection connection = DriverManager.getConnection(url);
                var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            var workloads = new Workloads(connection);
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] words = line.split(" ");
                IO.println(workloads.run(words[0], Integer.parseInt(words[1])));
            }
        }
    }

    private long run(String name, int count) throws SQLException {
        return switch (name) {
            case "point" -> queryPoints(count);
            case "transaction" -> runTransactions(count);
            case "insert" -> insertRows(count);
            case "rows" -> readItems("SELECT id, name, price, note FROM item WHERE id <= ?", count);
            case "blobs" -> copyBlobs(count);
            default -> throw new IllegalArgumentException("unknown workload " + name);
        };
    }

    private long queryPoints(int count) throws SQLException {
        long total = 0;
        for (int key = 1; key <= count; key++) {
            total += readItems("SELECT id, name, price, note FROM item WHERE id = ?", key);
        }
        return total;
    }

    private long runTransactions(int count) throws SQLException {
        long total = 0;
        connection.setAutoCommit(false);
        for (int key = 1; key <= count; key++) {
            update("UPDATE account SET balance = balance - 1 WHERE id = ?", key);
            update("UPDATE account SET balance = balance + 1 WHERE id = ?", key + 1);
            total += readNumber("SELECT id, balance FROM account WHERE id = ?", key);
            connection.commit();
        }
        connection.setAutoCommit(true);
        return total;
    }

    private long insertRows(int count) throws SQLException {
        connection.setAutoCommit(false);
        try (PreparedStatement insert = connection.prepareStatement("INSERT INTO new_item VALUES (?, ?, ?, ?)")) {
            for (int key = 1; key <= count; key++) {
                insert.setInt(1, key);
                insert.setString(2, "item " + key);
                insert.setDouble(3, key + 0.5);
                insert.setString(4, "a note of about forty characters in all");
                insert.addBatch();
            }
            insert.executeBatch();
        }
        connection.commit();
        connection.setAutoCommit(true);
        return readNumber("SELECT sum(id) FROM new_item");
    }

    private long copyBlobs(int count) throws SQLException {
        long total = 0;
        byte[] blob = new byte[64 * 1024];
        new Random().nextBytes(blob);
        for (int key = 1; key <= count; key++) {
            update("INSERT INTO file VALUES (?, ?)", key, blob);
            try (PreparedStatement query = prepare("SELECT content FROM file WHERE id = ?", key);
                    ResultSet rows = query.executeQuery()) {
                if (rows.next() && Arrays.equals(rows.getBytes(1), blob)) {
                    total += key;
                }
            }
        }
        return total;
    }

    private long readItems(String sql, int key) throws SQLException {
        long total = 0;
        try (PreparedStatement query = prepare(sql, key);
                ResultSet rows = query.executeQuery()) {
            while (rows.next()) {
                total += new Item(rows.getLong(1), rows.getString(2), rows.getDouble(3), rows.getString(4)).id();
            }
        }
        return total;
    }

    private long readNumber(String sql, Object... values) throws SQLException {
        try (PreparedStatement query = prepare(sql, values);
                ResultSet rows = query.executeQuery()) {
            return rows.next() ? rows.getLong(1) : 0;
        }
    }

    private void update(String sql, Object... values) throws SQLException {
        try (PreparedStatement statement = prepare(sql, values)) {
            statement.executeUpdate();
        }
    }

    private PreparedStatement prepare(String sql, Object... values) throws SQLException {
        PreparedStatement statement = connection.prepareStatement(sql);
        for (int index = 0; index < values.length; index++) {
            statement.setObject(index + 1, values[index]);
        }
        return statement;
    }
}
