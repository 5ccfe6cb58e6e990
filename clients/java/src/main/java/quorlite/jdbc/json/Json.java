package quorlite.jdbc.json;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.StreamReadFeature;
import com.fasterxml.jackson.core.util.JsonRecyclerPools;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;

/** Helpers for Jackson's streaming API. */
public final class Json {
    /** Creates parsers and generators. The server already limits the size of values. */
    public static final JsonFactory FACTORY = JsonFactory.builder()
            .streamReadConstraints(StreamReadConstraints.builder()
                    .maxStringLength(Integer.MAX_VALUE)
                    .build())
            .disable(StreamReadFeature.AUTO_CLOSE_SOURCE)
            // The default pool is per thread, so each virtual thread would allocate its own buffers.
            .recyclerPool(JsonRecyclerPools.sharedBoundedPool())
            .build();

    /** Reads the value of one field. It can also ignore the value. */
    public interface FieldReader {
        /** Is called with the parser at the first token of the value. */
        void read(String name) throws IOException;
    }

    /** Reads one element of an array. It can also ignore the element. */
    public interface ElementReader {
        /** Is called with the parser at the first token of the element. */
        void read() throws IOException;
    }

    private Json() {}

    /** Visits the fields of the object that starts at the current token. Any other value has no fields. */
    public static void readFields(JsonParser parser, FieldReader reader) throws IOException {
        if (!parser.hasToken(JsonToken.START_OBJECT)) {
            return;
        }
        for (String name = parser.nextFieldName(); name != null; name = parser.nextFieldName()) {
            parser.nextToken();
            reader.read(name);
            parser.skipChildren();
        }
    }

    /** Visits the elements of the array that starts at the current token. Any other value has no elements. */
    public static void readElements(JsonParser parser, ElementReader reader) throws IOException {
        if (!parser.hasToken(JsonToken.START_ARRAY)) {
            return;
        }
        while (parser.nextToken() != JsonToken.END_ARRAY) {
            reader.read();
            parser.skipChildren();
        }
    }

    /** Returns the strings, numbers and booleans in the object that starts at the current token, as text. */
    public static Map<String, String> readScalars(JsonParser parser) throws IOException {
        var scalars = new HashMap<String, String>();
        readFields(parser, name -> {
            String value = parser.getValueAsString();
            if (value != null) {
                scalars.put(name, value);
            }
        });
        return scalars;
    }

    /** Returns a parser at the first token of a document. */
    public static JsonParser parse(byte[] document) throws IOException {
        JsonParser parser = FACTORY.createParser(document);
        parser.nextToken();
        return parser;
    }
}
