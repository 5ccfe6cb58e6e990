package quorlite.jdbc.session;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import quorlite.jdbc.cluster.Request;
import quorlite.jdbc.cluster.Route;
import quorlite.jdbc.json.Json;

/** Reads whether the cluster enforces foreign keys. It uses the HTTP API, because a new Hrana stream always does. */
final class ForeignKeySetting {
    private static final byte[] QUERY = "[\"PRAGMA foreign_keys\"]".getBytes(StandardCharsets.UTF_8);

    private ForeignKeySetting() {}

    static Request newRequest(String level, Route route) {
        return Request.nonCommitting("/db/query?skip_statistics&sqlite_code&level=" + level, QUERY, route);
    }

    static boolean decode(byte[] body) throws IOException {
        String error = "the response contains no value";
        try (JsonParser parser = Json.parse(body)) {
            while (parser.nextValue() != null) {
                switch (parser.getParsingContext().pathAsPointer().toString()) {
                    case "/results/0/values/0/0" -> {
                        return parser.getLongValue() != 0;
                    }
                    case "/error", "/results/0/error" -> error = parser.getText();
                    case "/results/0/sqlite_code" -> {
                        // A user who is restricted to some tables cannot read the setting, and keeps the safe default.
                        if (parser.getText().equals("SQLITE_AUTH")) {
                            return true;
                        }
                    }
                    default -> {}
                }
            }
        }
        throw new IOException(error);
    }
}
