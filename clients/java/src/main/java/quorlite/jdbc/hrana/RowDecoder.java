package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.IOException;

/**
 * Decodes rows. A row is a plain JSON array, with objects only for the values that JSON cannot represent exactly:
 *
 * <pre>[null, 1, 1.0, "text", {"blob":"AAE="}, {"text":"/w=="}, {"real":"-Infinity"}]</pre>
 */
final class RowDecoder {
    private RowDecoder() {}

    /** Reads the row that starts at the current token. */
    static Object[] read(JsonParser parser, int columnCount) throws IOException {
        var row = new Object[columnCount];
        for (int i = 0; i < columnCount; i++) {
            row[i] = readValue(parser);
        }
        if (parser.nextToken() != JsonToken.END_ARRAY) {
            throw new IOException("received a row with more than " + columnCount + " values");
        }
        return row;
    }

    private static Object readValue(JsonParser parser) throws IOException {
        return switch (parser.nextToken()) {
            case VALUE_NULL -> null;
            case VALUE_NUMBER_INT -> Long.valueOf(parser.getLongValue());
            case VALUE_NUMBER_FLOAT -> Double.valueOf(parser.getDoubleValue());
            case VALUE_STRING -> parser.getText();
            case START_OBJECT -> readTaggedValue(parser);
            default -> throw new IOException("expected a value, but received " + parser.currentToken());
        };
    }

    private static Object readTaggedValue(JsonParser parser) throws IOException {
        String tag = String.valueOf(parser.nextFieldName());
        parser.nextToken();
        Object value = switch (tag) {
            // A String cannot represent text that is not valid UTF-8.
            case "blob", "text" -> parser.getBinaryValue();
            case "real" -> parser.getText().startsWith("-") ? Double.NEGATIVE_INFINITY : Double.POSITIVE_INFINITY;
            default -> throw new IOException("received a value of the unknown type " + tag);
        };
        parser.nextToken();
        return value;
    }
}
