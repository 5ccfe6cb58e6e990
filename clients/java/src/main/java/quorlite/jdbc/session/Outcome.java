package quorlite.jdbc.session;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.hrana.StepResult;

/**
 * The outcome of a {@link Call}.
 *
 * @param buffered the results of the statements before the first failure, unless the call is streamed
 * @param streamed the rows of a streamed call that has succeeded, and otherwise null
 * @param failure null if all statements have succeeded
 * @param nodeFailures the number of nodes that have failed while they were handling the call
 */
record Outcome(List<StepResult> buffered, StreamedRows streamed, Failure failure, int nodeFailures) {
    static Outcome failed(Failure failure) {
        return new Outcome(List.of(), null, failure, 0);
    }

    void throwIfFailed() throws SQLException {
        if (failure != null) {
            throw failure.toException();
        }
    }

    /** Returns the result of a call with one statement. */
    StatementResult resultOrThrow() throws SQLException {
        throwIfFailed();
        return streamed == null ? StatementResult.of(buffered.get(0)) : new StatementResult(streamed, 0, null, false);
    }

    /** Returns whether only a part of the rows has arrived. */
    boolean isArriving() {
        return streamed != null && streamed.isArriving();
    }

    /** Returns a hash of everything that the application can learn from the call, before it reads any row. */
    byte[] fingerprint() {
        MessageDigest digest;
        try {
            digest = MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java platform must implement SHA-256", e);
        }
        buffered.forEach(result -> result.addTo(digest));
        if (streamed != null) {
            streamed.cursor().addTo(digest);
        }
        return digest.digest(String.valueOf(failure).getBytes(StandardCharsets.UTF_8));
    }
}
