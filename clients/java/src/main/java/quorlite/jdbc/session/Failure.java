package quorlite.jdbc.session;

import java.io.IOException;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.RequestException;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.hrana.ServerError;

/**
 * The failure of a statement, and its effect. Unlike an exception, it can be compared and reported several times.
 *
 * @param errorCode SQLite's primary result code
 * @param isTransactionLost whether the transaction's node was lost, so that the transaction can be replayed
 */
record Failure(SqlState state, int errorCode, String message, boolean isTransactionLost) {
    /** SQLite's primary result codes, in the order of their numbers. See https://sqlite.org/rescode.html. */
    private static final List<String> RESULT_CODES = List.of(
            "OK",
            "ERROR",
            "INTERNAL",
            "PERM",
            "ABORT",
            "BUSY",
            "LOCKED",
            "NOMEM",
            "READONLY",
            "INTERRUPT",
            "IOERR",
            "CORRUPT",
            "NOTFOUND",
            "FULL",
            "CANTOPEN",
            "PROTOCOL",
            "EMPTY",
            "SCHEMA",
            "TOOBIG",
            "CONSTRAINT",
            "MISMATCH",
            "MISUSE",
            "NOLFS",
            "AUTH",
            "FORMAT",
            "RANGE",
            "NOTADB");

    /** The failure of each statement after the transaction was lost. */
    static final Failure ABORTED = of(
            SqlState.RETRY_TRANSACTION,
            "BUSY",
            "the transaction was aborted and had no effect; roll it back and run it again");

    static Failure of(SqlState state, String resultCode, String message) {
        return new Failure(state, RESULT_CODES.indexOf(resultCode), message, false);
    }

    /** Converts an error that the server has reported. Its message starts with the most specific result code. */
    static Failure fromServer(ServerError error) {
        String name = error.extendedCode().isEmpty() ? error.code() : error.extendedCode();
        String primary = switch (name) {
            case "RESPONSE_TOO_LARGE" -> "TOOBIG";
            default -> name.startsWith("SQLITE_") ? name.split("_")[1] : "ERROR";
        };
        SqlState state = error.code().equals("TRANSACTION_UNKNOWN") ? SqlState.OUTCOME_UNKNOWN : toState(name, primary);
        return new Failure(
                state,
                Math.max(RESULT_CODES.indexOf(primary), RESULT_CODES.indexOf("ERROR")),
                "[" + name + "] " + error.message().replaceFirst("^(SQLite error|SQL input error): ", ""),
                state == SqlState.RETRY_TRANSACTION && error.reasonCode().equals("TRANSACTION_LOST"));
    }

    /** Converts the failure of a request that has received no results, assuming that it has committed nothing. */
    static Failure fromRequest(RequestException error, Cancellation cancellation) {
        return switch (error.kind()) {
            case CANCELED -> fromCancellation(cancellation);
            case UNAVAILABLE -> of(SqlState.UNAVAILABLE, "BUSY", error.getMessage());
            case UNAUTHORIZED -> of(SqlState.UNAUTHORIZED, "AUTH", error.getMessage());
            case REJECTED -> of(SqlState.GENERAL, "ERROR", error.getMessage());
        };
    }

    static Failure fromCancellation(Cancellation cancellation) {
        return switch (cancellation.reason()) {
            case CANCELED -> of(SqlState.CANCELED, "INTERRUPT", "the statement was canceled");
            case INTERRUPTED -> of(SqlState.CANCELED, "INTERRUPT", "the thread was interrupted");
            case TIMED_OUT -> of(SqlState.TIMEOUT, "INTERRUPT", "the statement has exceeded its timeout");
        };
    }

    static Failure fromDecoder(IOException error) {
        return of(SqlState.GENERAL, "ERROR", "could not decode the response: " + error.getMessage());
    }

    private static SqlState toState(String name, String primary) {
        return switch (name) {
            case "SQLITE_BUSY_SNAPSHOT" -> SqlState.RETRY_TRANSACTION;
            case "SQLITE_BUSY" -> SqlState.UNAVAILABLE;
            case "SQLITE_CONSTRAINT_UNIQUE", "SQLITE_CONSTRAINT_PRIMARYKEY", "SQLITE_CONSTRAINT_ROWID" ->
                SqlState.DUPLICATE_KEY;
            case "SQLITE_CONSTRAINT_FOREIGNKEY" -> SqlState.FOREIGN_KEY_VIOLATION;
            case "SQLITE_CONSTRAINT_NOTNULL" -> SqlState.NOT_NULL_VIOLATION;
            case "SQLITE_CONSTRAINT_CHECK" -> SqlState.CHECK_VIOLATION;
            case "SQLITE_ERROR", "SQL_INPUT_ERROR", "SQL_PARSE_ERROR" -> SqlState.INVALID_SQL;
            default ->
                switch (primary) {
                    case "CONSTRAINT" -> SqlState.CONSTRAINT_VIOLATION;
                    case "READONLY" -> SqlState.READ_ONLY;
                    case "TOOBIG" -> SqlState.TOO_LARGE;
                    case "MISMATCH" -> SqlState.INVALID_CAST;
                    case "AUTH", "PERM" -> SqlState.PERMISSION_DENIED;
                    case "FULL" -> SqlState.DISK_FULL;
                    case "INTERRUPT" -> SqlState.CANCELED;
                    default -> SqlState.GENERAL;
                };
        };
    }

    /** Returns this failure for a request that may have committed. */
    Failure withUnknownOutcome() {
        return of(
                state == SqlState.TIMEOUT ? SqlState.OUTCOME_UNKNOWN_AFTER_TIMEOUT : SqlState.OUTCOME_UNKNOWN,
                "ERROR",
                "could not determine whether the write was committed: " + message
                        + "; check the data before you repeat it");
    }

    /** Returns this failure for a write that was executed. */
    Failure withLostResult() {
        return new Failure(SqlState.RESULT_LOST, errorCode, message + "; do not run the statement again", false);
    }

    /** Returns the failure of later statements, after this failure has ended their transaction. */
    Failure forLaterStatements() {
        if (endsTransaction()) {
            return ABORTED;
        }
        return of(
                SqlState.INVALID_TRANSACTION_STATE,
                "ABORT",
                "the transaction was ended by an earlier error: " + message + "; roll it back");
    }

    boolean isOutcomeUnknown() {
        return state == SqlState.OUTCOME_UNKNOWN || state == SqlState.OUTCOME_UNKNOWN_AFTER_TIMEOUT;
    }

    /** Returns whether no transaction can continue after this failure. */
    boolean endsTransaction() {
        return state == SqlState.RETRY_TRANSACTION || isOutcomeUnknown();
    }

    SQLException toException() {
        return state.exception(message, errorCode);
    }
}
