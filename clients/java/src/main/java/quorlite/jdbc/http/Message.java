package quorlite.jdbc.http;

import java.util.Map;

/**
 * The content of one HTTP request.
 *
 * @param path includes the query string
 * @param body JSON for a POST request, or null for a GET request
 * @param isAnonymous whether to omit the credentials, for an address that may not belong to the cluster
 */
public record Message(String path, Map<String, String> headers, byte[] body, boolean isAnonymous) {
    /** Creates a request with credentials. */
    public Message(String path, Map<String, String> headers, byte[] body) {
        this(path, headers, body, false);
    }

    /** Returns a GET request without further headers. */
    public static Message get(String path) {
        return new Message(path, Map.of(), null);
    }

    /** Returns this request without credentials. */
    public Message anonymous() {
        return new Message(path, headers, body, true);
    }

    /** Returns whether the request has the header {@code Expect: 100-continue}. */
    public boolean expectsReceipt() {
        return headers.containsKey("Expect");
    }
}
