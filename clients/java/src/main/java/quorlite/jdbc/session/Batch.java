package quorlite.jdbc.session;

import java.sql.BatchUpdateException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.hrana.Requests;
import quorlite.jdbc.sqltext.TransactionMode;

/** Runs a JDBC batch in as few requests as the size limit allows. In autocommit mode, a batch is atomic. */
public final class Batch {
    private Batch() {}

    /**
     * Runs statements in order until one fails. No statement may be a query, or begin or end a transaction.
     *
     * @throws BatchUpdateException with the counts of the statements whose changes remain in the open transaction
     */
    public static List<StatementResult> run(Session session, List<BoundStatement> statements, Cancellation cancellation)
            throws BatchUpdateException {
        boolean isAtomic = session.isAutocommit();
        List<Call> calls = planCalls(session, statements);
        var results = new ArrayList<StatementResult>(statements.size());
        try {
            for (Call call : calls) {
                Outcome outcome = session.send(call, cancellation);
                outcome.buffered().forEach(result -> results.add(StatementResult.of(result)));
                outcome.throwIfFailed();
            }
            if (isAtomic && calls.size() > 1) {
                session.commit(cancellation);
            }
            return results;
        } catch (SQLException e) {
            if (isAtomic) {
                session.rollBack(cancellation);
            }
            boolean areChangesKept = session.isInTransaction() && !session.isAborted();
            long[] counts = areChangesKept ? toCounts(results) : new long[0];
            var failure = new BatchUpdateException(e.getMessage(), e.getSQLState(), e.getErrorCode(), counts, e);
            // Spring translates this exception if there is one.
            failure.setNextException(e);
            throw failure;
        }
    }

    /** Returns the update count of each result. */
    public static long[] toCounts(List<StatementResult> results) {
        return results.stream().mapToLong(StatementResult::updateCount).toArray();
    }

    private static List<Call> planCalls(Session session, List<BoundStatement> statements) {
        var calls = new ArrayList<Call>();
        for (int start = 0, end = 0; start < statements.size(); start = end) {
            long sizeBytes = statements.get(end++).sizeBytes();
            while (end < statements.size()
                    && sizeBytes + statements.get(end).sizeBytes() <= Requests.STATEMENTS_BYTES_MAX) {
                sizeBytes += statements.get(end++).sizeBytes();
            }
            calls.add(Call.batch(statements.subList(start, end)));
        }
        if (session.isAutocommit() && calls.size() == 1) {
            calls.set(0, Call.atomicBatch(statements));
        } else if (session.isAutocommit() && calls.size() > 1) {
            calls.set(0, calls.get(0).withImplicitBegin(TransactionMode.IMMEDIATE));
        }
        return calls;
    }
}
