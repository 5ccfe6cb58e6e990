package quorlite.jdbc.http;

import java.util.Map;

/**
 * The content of one HTTP request.
 *
 * @param path includes the query string
 * @param body JSON for a POST request, or null for a GET request
 */
public record Message(String path, Map<String, String> headers, byte[] body) {
    /** Returns a GET request without further headers. */
    public static Message get(String path) {
        return new Message(path, Map.of(), null);
    }
}
