import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.Map;
import java.util.Properties;

/** Runs the commands of checklist.py on DBeaver's libSQL driver, which has no transactions: java Main.java jdbc URL. */
class Main {
    static Object decode(JsonElement value) {
        if (value.isJsonNull()) return null;
        var typed = value.getAsJsonObject();
        if (typed.has("integer")) return Long.valueOf(typed.get("integer").getAsString());
        if (typed.has("real")) return typed.get("real").getAsDouble();
        if (typed.has("blob")) return HexFormat.of().parseHex(typed.get("blob").getAsString());
        return typed.get("text").getAsString();
    }

    static Object encode(Object value) {
        var typed = new JsonObject();
        if (value == null) return null;
        // The driver returns a blob as the raw JSON object from the response.
        if (value instanceof Map<?, ?> blob) typed.addProperty("blob", HexFormat.of().formatHex(Base64.getDecoder().decode((String) blob.get("base64"))));
        else if (value instanceof String text) typed.addProperty("text", text);
        else if (value instanceof Number number && number.doubleValue() != Math.rint(number.doubleValue())) typed.addProperty("real", number);
        else typed.addProperty("integer", String.valueOf(((Number) value).longValue()));
        return typed;
    }

    static JsonObject handle(Connection connection, JsonObject command) throws SQLException {
        var rows = new JsonArray();
        var text = new StringBuilder();
        var values = new ArrayList<Object>();
        var args = command.getAsJsonArray("args").iterator();
        for (String part : command.get("run").getAsString().split("(?<=\\?)")) {
            var value = part.endsWith("?") ? decode(args.next()) : null;
            if (value instanceof byte[] bytes) {
                // The driver cannot bind blobs, so inline them as literals.
                text.append(part, 0, part.length() - 1).append("x'").append(HexFormat.of().formatHex(bytes)).append("'");
                continue;
            }
            text.append(part);
            if (part.endsWith("?")) values.add(value);
        }
        try (PreparedStatement statement = connection.prepareStatement(text.toString())) {
            for (int index = 0; index < values.size(); index++) statement.setObject(index + 1, values.get(index));
            if (statement.execute()) {
                ResultSet found = statement.getResultSet();
                int columns = found.getMetaData().getColumnCount();
                while (found.next()) {
                    var row = new JsonArray();
                    for (int column = 1; column <= columns; column++) row.add(new Gson().toJsonTree(encode(found.getObject(column))));
                    rows.add(row);
                }
            }
        }
        var response = new JsonObject();
        response.add("rows", rows);
        return response;
    }

    public static void main(String[] args) throws Exception {
        var properties = new Properties();
        var token = System.getenv("QUORLITE_TOKEN");
        if (token != null) properties.put("password", token);
        var connection = DriverManager.getConnection("jdbc:dbeaver:libsql:" + args[1], properties);
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            JsonObject response;
            try {
                response = handle(connection, JsonParser.parseString(line).getAsJsonObject());
            } catch (SQLException error) {
                response = new JsonObject();
                response.addProperty("error", error.getMessage());
            }
            System.out.println(new Gson().newBuilder().serializeNulls().create().toJson(response));
        }
    }
}
