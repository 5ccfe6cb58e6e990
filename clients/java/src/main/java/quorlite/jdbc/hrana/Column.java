package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import quorlite.jdbc.json.Json;

/**
 * A column of a result.
 *
 * @param declaredType the type in the table's definition, which is empty for an expression
 */
public record Column(String name, String declaredType) {
    /** Returns columns without declared types. */
    public static List<Column> named(String... names) {
        return Arrays.stream(names).map(name -> new Column(name, "")).toList();
    }

    static List<Column> readAll(JsonParser parser) throws IOException {
        var columns = new ArrayList<Column>();
        Json.readElements(parser, () -> {
            Map<String, String> fields = Json.readScalars(parser);
            columns.add(new Column(fields.getOrDefault("name", ""), fields.getOrDefault("decltype", "")));
        });
        return List.copyOf(columns);
    }
}
