package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonGenerator;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import quorlite.jdbc.json.Json;

/** Encodes statements, and the requests that contain them. A null baton starts a new session. */
public final class Requests {
    /** The path for {@link #pipeline} and {@link #atomicPipeline}. The parameter selects the encoding of rows. */
    public static final String PIPELINE_PATH = "/v3/pipeline?plain_rows";

    /** The path for {@link #cursor}. */
    public static final String CURSOR_PATH = "/v3/cursor?plain_rows";

    /** The size limit for the statements of a request. The server allows 32 MiB, which includes the baton. */
    public static final int STATEMENTS_BYTES_MAX = (32 << 20) - (64 << 10);

    /** The size that each statement adds to a request, in addition to its own encoding. */
    public static final int STEP_BYTES = 52;

    private interface Content {
        void write(JsonGenerator json) throws IOException;
    }

    private Requests() {}

    /** Encodes a statement with positional arguments. Its strings must not contain unpaired surrogates. */
    public static byte[] statement(String sql, Object... arguments) {
        return encode(json -> {
            json.writeStartObject();
            writeText(json, "sql", sql);
            json.writeArrayFieldStart("args");
            for (Object argument : arguments) {
                writeValue(json, argument);
            }
            json.writeEndArray();
            json.writeEndObject();
        });
    }

    /** Returns a request that runs statements in order until one fails. */
    public static byte[] pipeline(String baton, List<byte[]> statements) {
        return pipeline(baton, statements, "");
    }

    /**
     * Is like {@link #pipeline(String, List)}, for statements that start with BEGIN and end with COMMIT. It rolls back
     * after a failure. The server recognizes this form, and runs it as a single write.
     */
    public static byte[] atomicPipeline(String baton, List<byte[]> statements) {
        String rollback = ",{\"condition\":{\"type\":\"not\",\"cond\":" + succeeded(statements.size() - 1)
                + "},\"stmt\":{\"sql\":\"ROLLBACK\"}}";
        return pipeline(baton, statements, rollback);
    }

    /** Returns a request that runs statements in order until one fails, and streams their rows. */
    public static byte[] cursor(String baton, List<byte[]> statements) {
        return frame(baton, "\"batch\":{\"steps\":[", statements, "]}}");
    }

    private static byte[] pipeline(String baton, List<byte[]> statements, String finalStep) {
        // Only a batch distinguishes a statement whose rows are too large from a request that was not executed.
        String start = "\"requests\":[{\"type\":\"batch\",\"batch\":{\"steps\":[";
        return frame(baton, start, statements, finalStep + "]}},{\"type\":\"get_autocommit\"}]}");
    }

    /** Joins statements that are already encoded. Each step is conditional on the success of the previous step. */
    private static byte[] frame(String baton, String start, List<byte[]> statements, String end) {
        var out = new ByteArrayOutputStream();
        append(out, "{\"baton\":");
        out.writeBytes(encode(json -> json.writeString(baton)));
        append(out, "," + start);
        for (int i = 0; i < statements.size(); i++) {
            append(out, i == 0 ? "{\"stmt\":" : ",{\"condition\":" + succeeded(i - 1) + ",\"stmt\":");
            out.writeBytes(statements.get(i));
            out.write('}');
        }
        append(out, end);
        return out.toByteArray();
    }

    private static String succeeded(int step) {
        return "{\"type\":\"ok\",\"step\":" + step + "}";
    }

    private static void append(ByteArrayOutputStream out, String text) {
        out.writeBytes(text.getBytes(StandardCharsets.UTF_8));
    }

    private static void writeValue(JsonGenerator json, Object value) throws IOException {
        json.writeStartObject();
        if (value instanceof Long integer) {
            json.writeStringField("type", "integer");
            json.writeStringField("value", integer.toString());
        } else if (value instanceof Double real && !real.isNaN()) {
            json.writeStringField("type", "float");
            json.writeFieldName("value");
            // JSON has no infinities, but this number overflows to them.
            json.writeNumber(real.toString().replace("Infinity", "9e999"));
        } else if (value instanceof String text) {
            json.writeStringField("type", "text");
            writeText(json, "value", text);
        } else if (value instanceof byte[] bytes) {
            json.writeStringField("type", "blob");
            json.writeBinaryField("base64", bytes);
        } else if (value == null || value instanceof Double) {
            // As in SQLite, NaN becomes NULL.
            json.writeStringField("type", "null");
        } else {
            throw new IllegalArgumentException("the caller must convert a value of " + value.getClass());
        }
        json.writeEndObject();
    }

    /** Avoids writeString, whose escapes would make each emoji count as 12 bytes toward the size limit. */
    private static void writeText(JsonGenerator json, String name, String text) throws IOException {
        byte[] utf8 = text.getBytes(StandardCharsets.UTF_8);
        json.writeFieldName(name);
        json.writeUTF8String(utf8, 0, utf8.length);
    }

    private static byte[] encode(Content content) {
        var out = new ByteArrayOutputStream();
        try (JsonGenerator json = Json.FACTORY.createGenerator(out)) {
            content.write(json);
        } catch (IOException e) {
            throw new UncheckedIOException("writing to memory cannot fail", e);
        }
        return out.toByteArray();
    }
}
