package quorlite.jdbc.errors;

import java.sql.SQLDataException;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLIntegrityConstraintViolationException;
import java.sql.SQLInvalidAuthorizationSpecException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLNonTransientException;
import java.sql.SQLSyntaxErrorException;
import java.sql.SQLTimeoutException;
import java.sql.SQLTransactionRollbackException;
import java.sql.SQLTransientConnectionException;

/** The SQLStates that the driver reports, each with its subclass of {@link SQLException}. */
public enum SqlState {
    /** A parameter has no value. */
    MISSING_PARAMETER("07001", SQLNonTransientException::new),
    /** A column or a parameter does not exist. */
    INVALID_INDEX("07009", SQLNonTransientException::new),
    /** The URL or a property is invalid. */
    INVALID_SETTING("08001", SQLNonTransientConnectionException::new),
    /** No node has accepted a new connection. */
    CANNOT_CONNECT("08001", SQLTransientConnectionException::new),
    /** The application has closed the connection. */
    CONNECTION_CLOSED("08003", SQLNonTransientConnectionException::new),
    /** No node could complete the request, which has committed nothing. */
    UNAVAILABLE("08006", SQLTransientConnectionException::new),
    /** The write or the commit may have been applied. */
    OUTCOME_UNKNOWN("08007", SQLNonTransientConnectionException::new),
    /** The write or the commit has timed out, and may have been applied. */
    OUTCOME_UNKNOWN_AFTER_TIMEOUT("08007", SQLTimeoutException::new),

    /** A value, a statement or a result exceeds a size limit. */
    TOO_LARGE("22001", SQLDataException::new),
    /** A number does not fit in the requested type. */
    OUT_OF_RANGE("22003", SQLDataException::new),
    /** A value cannot be converted to the requested type. */
    INVALID_CAST("22018", SQLDataException::new),
    /** Text cannot be encoded. */
    INVALID_CHARACTER("22021", SQLDataException::new),
    /** Any other violation of a constraint, e.g. by {@code RAISE} in a trigger. */
    CONSTRAINT_VIOLATION("23000", SQLIntegrityConstraintViolationException::new),
    /** A violation of NOT NULL. */
    NOT_NULL_VIOLATION("23502", SQLIntegrityConstraintViolationException::new),
    /** A violation of a foreign key. */
    FOREIGN_KEY_VIOLATION("23503", SQLIntegrityConstraintViolationException::new),
    /** A violation of a primary key or of UNIQUE. */
    DUPLICATE_KEY("23505", SQLIntegrityConstraintViolationException::new),
    /** A violation of CHECK. */
    CHECK_VIOLATION("23514", SQLIntegrityConstraintViolationException::new),
    /** The result set is closed, or is not on a row. */
    INVALID_CURSOR_STATE("24000", SQLNonTransientException::new),
    /** The call is not allowed in the current state of the transaction. */
    INVALID_TRANSACTION_STATE("25000", SQLNonTransientException::new),
    /** A write on a read-only connection. */
    READ_ONLY("25006", SQLNonTransientException::new),
    /** The credentials are invalid, or a permission is missing. */
    UNAUTHORIZED("28000", SQLInvalidAuthorizationSpecException::new),
    /** The transaction had no effect, and can be run again. */
    RETRY_TRANSACTION("40001", SQLTransactionRollbackException::new),
    /** SQLite's generic error, e.g. for invalid syntax or a missing table. */
    INVALID_SQL("42000", SQLSyntaxErrorException::new),
    /** The statement is not allowed for this user. */
    PERMISSION_DENIED("42501", SQLSyntaxErrorException::new),
    /** The disk is full. */
    DISK_FULL("53100", SQLException::new),
    /** Any other error. */
    GENERAL("HY000", SQLException::new),
    /** The statement was stopped, and has committed nothing. */
    CANCELED("HY008", SQLException::new),
    /** The application has called a method incorrectly. */
    MISUSE("HY010", SQLNonTransientException::new),
    /** The driver does not implement a part of JDBC. HikariCP would discard the connection after the usual 0A000. */
    NOT_SUPPORTED("HYC00", SQLFeatureNotSupportedException::new),
    /** The statement has exceeded its timeout, and has committed nothing. */
    TIMEOUT("HYT00", SQLTimeoutException::new),
    /** A write was executed, but its result is not available. The standard leaves this class to implementations. */
    RESULT_LOST("QL001", SQLNonTransientException::new);

    private interface Constructor {
        SQLException create(String message, String sqlState, int errorCode);
    }

    private final String code;
    private final Constructor constructor;

    SqlState(String code, Constructor constructor) {
        this.code = code;
        this.constructor = constructor;
    }

    /** Returns the exception for a method or an option that the driver does not implement. */
    public static SQLFeatureNotSupportedException unsupported(String feature) {
        return (SQLFeatureNotSupportedException) NOT_SUPPORTED.exception(feature + " is not supported");
    }

    /** Returns an exception for an error that has no SQLite result code. */
    public SQLException exception(String message) {
        return exception(message, 0);
    }

    /** Returns an exception whose error code is one of SQLite's primary result codes. */
    public SQLException exception(String message, int errorCode) {
        return constructor.create(message, code, errorCode);
    }

    /** Returns whether an exception has this SQLState. */
    public boolean matches(SQLException exception) {
        return code.equals(exception.getSQLState());
    }
}
