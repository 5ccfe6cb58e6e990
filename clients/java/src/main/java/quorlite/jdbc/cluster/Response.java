package quorlite.jdbc.cluster;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import quorlite.jdbc.http.ResponseHead;
import quorlite.jdbc.json.Json;

/**
 * An HTTP response from a node or a gateway.
 *
 * @param body empty if the body is streamed
 */
record Response(ResponseHead head, byte[] body) {
    private static final int MESSAGE_LENGTH_MAX = 500;

    int status() {
        return head.status();
    }

    /** Returns the value of a header, whose name must be in lower case, or "". */
    String header(String name) {
        return head.headers().getOrDefault(name, "");
    }

    /** Returns false for a response that a gateway has generated. */
    boolean isFromNode() {
        return !header("x-quorlite-next").isEmpty();
    }

    boolean rejectsExpectation() {
        return status() == 417 && !isFromNode();
    }

    boolean hasResults() {
        return status() == 200 && step() == Step.DONE;
    }

    Step step() {
        if (isFromNode()) {
            return Step.fromHeader(header("x-quorlite-next"));
        }
        if (status() >= 502 && status() <= 504) {
            return Step.CONNECTION_LOST;
        }
        return status() >= 300 && status() < 500 ? Step.REJECTED : Step.UNKNOWN;
    }

    String text() {
        return new String(body, StandardCharsets.UTF_8).strip();
    }

    /** Returns the error message in the response, and its status. */
    String describe() {
        String message;
        try (JsonParser parser = Json.parse(body)) {
            message = Json.readScalars(parser).getOrDefault("error", text());
        } catch (IOException e) {
            message = text();
        }
        String detail = "";
        if (!isFromNode()) {
            detail = " from a gateway or another server";
        } else if (status() == 401) {
            detail = "; check the user and password, or the token";
        }
        String start = message.substring(0, Math.min(message.length(), MESSAGE_LENGTH_MAX));
        return (start + " (status " + status() + detail + ")").strip();
    }
}
