package quorlite.jdbc.session;

import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.hrana.StepResult;

/** Runs the statements that the application has passed in one string. Each of them costs one request. */
public final class Script {
    /** The errors that allow the application to repeat its call. */
    private static final List<SqlState> WITHOUT_EFFECT =
            List.of(SqlState.RETRY_TRANSACTION, SqlState.UNAVAILABLE, SqlState.CANCELED, SqlState.TIMEOUT);

    private Script() {}

    /** Runs statements in order until one fails. Returns the last result, with the sum of all update counts. */
    public static StatementResult run(Session session, List<BoundStatement> statements, Cancellation cancellation)
            throws SQLException {
        if (statements.size() == 1) {
            return session.execute(statements.get(0), cancellation);
        }
        boolean wasAutocommit = session.isAutocommit();
        boolean mayHaveCommitted = false;
        StatementResult last = StatementResult.of(StepResult.EMPTY);
        long updateCount = 0;
        try {
            for (BoundStatement statement : statements) {
                boolean mayCommit = session.mayCommit(statement);
                last = session.executeBuffered(statement, cancellation);
                updateCount += last.updateCount();
                // A RELEASE that leaves the transaction open has not committed it.
                mayHaveCommitted |= mayCommit && !session.isInTransaction();
            }
        } catch (SQLException e) {
            if (wasAutocommit) {
                // End any transaction that the script has begun, as in "BEGIN; …; COMMIT". The connection would
                // otherwise return to the pool, and the writes of its next user would never be committed.
                session.rollBack(cancellation);
            }
            throw mayHaveCommitted ? forbidRepetition(e) : e;
        }
        return new StatementResult(last.rows(), updateCount, last.lastInsertRowId(), last.isRowIdWithheld());
    }

    private static SQLException forbidRepetition(SQLException error) {
        if (WITHOUT_EFFECT.stream().noneMatch(state -> state.matches(error))) {
            return error;
        }
        String message = "could not finish the call after some of its statements had run; check the data before you "
                + "repeat it; the failed statement reported: " + error.getMessage();
        return Failure.of(SqlState.OUTCOME_UNKNOWN, "ERROR", message).toException();
    }
}
