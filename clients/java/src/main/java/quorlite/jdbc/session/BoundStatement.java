package quorlite.jdbc.session;

import java.sql.SQLException;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.hrana.Requests;
import quorlite.jdbc.sqltext.SqlStatement;
import quorlite.jdbc.sqltext.StatementKind;

/** A statement with its arguments, in the encoding for a request. */
public record BoundStatement(SqlStatement source, byte[] encoded) {
    /** Encodes a statement. Each argument must be null, a Long, a Double, a String or a byte array. */
    public static BoundStatement bind(SqlStatement statement, Object... arguments) throws SQLException {
        if (arguments.length != statement.parameterCount()) {
            throw SqlState.MISSING_PARAMETER.exception("the statement has parameters; use a PreparedStatement");
        }
        checkEncodable(statement.sql());
        for (Object argument : arguments) {
            if (argument instanceof String text) {
                checkEncodable(text);
            }
        }
        var bound = new BoundStatement(statement, Requests.statement(statement.sql(), arguments));
        if (bound.sizeBytes() > Requests.STATEMENTS_BYTES_MAX) {
            String message = "the statement and its parameters need " + bound.sizeBytes()
                    + " bytes, but a request is limited to 32 MiB; split the data into smaller values";
            throw Failure.of(SqlState.TOO_LARGE, "TOOBIG", message).toException();
        }
        return bound;
    }

    /** Encodes one of the driver's own statements. */
    public static BoundStatement of(String sql, Object... arguments) throws SQLException {
        return bind(SqlStatement.split(sql).get(0), arguments);
    }

    /** Returns what the statement does. */
    public StatementKind kind() {
        return source.kind();
    }

    int sizeBytes() {
        return encoded.length + Requests.STEP_BYTES;
    }

    /** Rejects an unpaired surrogate, which Java would silently encode as a question mark. */
    private static void checkEncodable(String text) throws SQLException {
        if (text.codePoints().anyMatch(c -> c >= Character.MIN_SURROGATE && c <= Character.MAX_SURROGATE)) {
            throw SqlState.INVALID_CHARACTER.exception("a string contains an unpaired surrogate; pass it as bytes");
        }
    }
}
