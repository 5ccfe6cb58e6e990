package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.json.Json;

/** The response to a request from {@link Requests#pipeline} or {@link Requests#atomicPipeline}. */
public final class PipelineResponse {
    /** The server's report of whether the session is in a transaction. */
    public enum TransactionState {
        /** The server has run out of memory for the response. */
        UNREPORTED,
        AUTOCOMMIT,
        IN_TRANSACTION
    }

    private final List<StepResult> results = new ArrayList<>();
    private String baton;
    private TransactionState state = TransactionState.UNREPORTED;
    private ServerError error;
    private boolean isResultMissing;

    // The position of the decoder.
    private int requestIndex;
    private boolean hasSeenStepWithoutResult;

    private PipelineResponse() {}

    /** Decodes a response, which must have either an error or a result for each of the statements. */
    public static PipelineResponse decode(byte[] body, int statementCount) throws IOException {
        var response = new PipelineResponse();
        try (JsonParser parser = Json.parse(body)) {
            response.readFields(parser, body);
        }
        if (response.baton == null || response.error == null && response.results.size() != statementCount) {
            throw new IOException("a result or the baton is missing");
        }
        return response;
    }

    /** Returns the baton for the next request. */
    public String baton() {
        return baton;
    }

    /** Returns the state of the session after the last statement. */
    public TransactionState state() {
        return state;
    }

    /** Returns the results of the statements before the first failure. */
    public List<StepResult> results() {
        return results;
    }

    /** Returns the first failure, or null. */
    public ServerError error() {
        return error;
    }

    /** Returns whether the statement that has failed was executed, and only its result is not available. */
    public boolean isResultMissing() {
        return isResultMissing;
    }

    /** Reads an object at any level of the response, because no two levels share the name of a relevant field. */
    private void readFields(JsonParser parser, byte[] body) throws IOException {
        Json.readFields(parser, name -> {
            switch (name) {
                case "baton" -> baton = parser.getValueAsString();
                case "results" ->
                    Json.readElements(parser, () -> {
                        readFields(parser, body);
                        requestIndex++;
                    });
                case "response", "result" -> readFields(parser, body);
                case "step_results" -> Json.readElements(parser, () -> readStepResult(parser, body));
                case "step_errors" -> Json.readElements(parser, () -> readStepError(parser));
                case "error" -> error = requestIndex == 0 ? ServerError.read(parser) : error;
                case "is_autocommit" ->
                    state = parser.getBooleanValue() ? TransactionState.AUTOCOMMIT : TransactionState.IN_TRANSACTION;
                default -> {}
            }
        });
    }

    private void readStepResult(JsonParser parser, byte[] body) throws IOException {
        hasSeenStepWithoutResult |= parser.hasToken(JsonToken.VALUE_NULL);
        if (!hasSeenStepWithoutResult) {
            results.add(StepResult.read(parser, body));
        }
    }

    private void readStepError(JsonParser parser) throws IOException {
        if (error == null && !parser.hasToken(JsonToken.VALUE_NULL)) {
            error = ServerError.read(parser);
            isResultMissing = error.code().equals("RESPONSE_TOO_LARGE");
        }
    }
}
