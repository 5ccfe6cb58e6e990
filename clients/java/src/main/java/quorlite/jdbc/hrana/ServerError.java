package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.util.Map;
import quorlite.jdbc.json.Json;

/**
 * An error that the server has reported for a statement. A field that the server has omitted is empty.
 *
 * @param code the name of one of SQLite's primary result codes, or a code of the protocol such as TRANSACTION_UNKNOWN
 * @param extendedCode the name of SQLite's extended result code
 * @param reasonCode TRANSACTION_LOST if the transaction can be replayed, and LEADER_LOST if the query can be resent
 */
public record ServerError(String message, String code, String extendedCode, String reasonCode) {
    static ServerError read(JsonParser parser) throws IOException {
        Map<String, String> fields = Json.readScalars(parser);
        return new ServerError(
                fields.getOrDefault("message", ""),
                fields.getOrDefault("code", ""),
                fields.getOrDefault("extended_code", ""),
                fields.getOrDefault("reason_code", ""));
    }
}
