package quorlite.tests.programs;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Runs the commands of the repository's tests/drivers/retry_contract on the driver. Its README describes them. */
public final class ContractClient {
    private static final Map<String, String> OUTCOMES_BY_SQL_STATE =
            Map.of("40001", "retry", "08006", "unavailable", "08007", "unknown", "QL001", "result_lost");

    private static Connection connection;

    public static void main(String[] args) throws IOException {
        var json = new JsonMapper();
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            Map<String, Object> reply;
            try {
                reply = Map.of("outcome", "ok", "rows", run(json.readTree(line)));
            } catch (SQLException e) {
                String outcome = OUTCOMES_BY_SQL_STATE.getOrDefault(e.getSQLState(), "error");
                reply = Map.of("outcome", outcome, "message", e.getMessage());
            }
            System.out.println(json.writeValueAsString(reply));
        }
    }

    private static List<long[]> run(JsonNode command) throws SQLException {
        if (command.has("execute")) {
            return execute(command.get("execute").asString());
        }
        if (command.has("connect")) {
            connection = DriverManager.getConnection(
                    command.get("connect").asString().replace("http:", "jdbc:quorlite:"));
        } else {
            connection.close();
        }
        return List.of();
    }

    private static List<long[]> execute(String sql) throws SQLException {
        var all = new ArrayList<long[]>();
        try (Statement statement = connection.createStatement()) {
            ResultSet rows = statement.execute(sql) ? statement.getResultSet() : null;
            while (rows != null && rows.next()) {
                var row = new long[rows.getMetaData().getColumnCount()];
                for (int i = 0; i < row.length; i++) {
                    row[i] = rows.getLong(i + 1);
                }
                all.add(row);
            }
        }
        return all;
    }
}
