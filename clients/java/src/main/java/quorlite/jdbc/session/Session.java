package quorlite.jdbc.session;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.hrana.StepResult;
import quorlite.jdbc.settings.Settings;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;

/** Runs the statements of one connection, begins its transactions, and replays them. It is not thread-safe. */
public final class Session {
    private final boolean shouldReplay;
    private final LockTracker lockTracker;
    private final List<StreamedRows> arrivingResults = new ArrayList<>();

    private HranaStream stream;
    /** Null unless a transaction is open and can be replayed. */
    private Journal journal;
    /** Null in autocommit mode. */
    private TransactionMode implicitMode;

    private boolean isReadOnly;
    /** Whether the driver has turned on {@code PRAGMA query_only}. */
    private boolean isQueryOnly;

    Session(Settings settings, HranaStream stream) {
        this.shouldReplay = settings.shouldReplay();
        this.lockTracker = new LockTracker(settings.cluster().addresses());
        this.stream = stream;
        this.isReadOnly = settings.isReadOnly();
    }

    /**
     * Makes each statement outside a transaction begin one, in the same request. Until then, the session holds no lock.
     *
     * @param mode null for autocommit mode
     */
    public void setImplicitMode(TransactionMode mode) {
        implicitMode = mode;
    }

    /** Makes writes fail. Call it only outside a transaction. */
    public void setReadOnly(boolean readOnly) {
        isReadOnly = readOnly;
    }

    /** Returns whether a transaction has begun, and the application has not ended it yet. */
    public boolean isInTransaction() {
        return stream.state() != HranaStream.State.IDLE;
    }

    /** Returns whether every statement fails until {@link #rollBack}. */
    public boolean isAborted() {
        return stream.state() == HranaStream.State.ABORTED;
    }

    /**
     * Runs one statement. A query is streamed in autocommit mode and in a read-only transaction. In other transactions,
     * the server limits the size of a result, and only a buffered call reports whether the transaction is still open.
     */
    public StatementResult execute(BoundStatement statement, Cancellation cancellation) throws SQLException {
        TransactionMode mode = isInTransaction() ? stream.mode() : implicitMode;
        if (statement.kind() != StatementKind.QUERY || !isAutocommit() && mode != TransactionMode.READONLY) {
            return executeBuffered(statement, cancellation);
        }
        Outcome outcome = send(Call.streamed(statement), cancellation);
        arrivingResults.removeIf(earlier -> !earlier.isArriving());
        if (outcome.isArriving()) {
            arrivingResults.add(outcome.streamed());
        }
        return outcome.resultOrThrow();
    }

    /** Returns the rows of a query inside the current transaction, if there is one. It never begins a transaction. */
    public List<Object[]> queryAll(BoundStatement query, Cancellation cancellation) throws SQLException {
        Call call = Call.of(query);
        Outcome outcome = isInTransaction() ? send(call, cancellation) : stream.send(call, 0, cancellation);
        return outcome.resultOrThrow().rows().readAll();
    }

    /**
     * Commits the transaction.
     *
     * <p>Unless the session is in autocommit mode, a failure must be followed by {@link #rollBack}. A repeated commit
     * would otherwise succeed, because it finds no transaction.
     */
    public void commit(Cancellation cancellation) throws SQLException {
        if (isAutocommit()) {
            // The server would report the outcome of the last failed COMMIT in the baton, which may be an older baton.
            throw Failure.of(SqlState.INVALID_TRANSACTION_STATE, "ERROR", "cannot commit - no transaction is active")
                    .toException();
        }
        if (!isInTransaction()) {
            return;
        }
        Failure failure =
                send(Call.of(BoundStatement.of("COMMIT")), cancellation).failure();
        if (failure == null) {
            return;
        }
        if (implicitMode == null && isAborted()) {
            rollBack(cancellation);
        } else if (implicitMode != null && !isInTransaction()) {
            stream.abort(failure.forLaterStatements());
        }
        throw failure.toException();
    }

    /** Ends any transaction. */
    public void rollBack(Cancellation cancellation) {
        stream.rollBack(cancellation);
        journal = null;
        lockTracker.afterCall(stream.state());
    }

    /** Ends any transaction, and stops the queries whose rows are still arriving. */
    public void close(Cancellation cancellation) {
        arrivingResults.forEach(StreamedRows::close);
        rollBack(cancellation);
    }

    /** Returns whether the next statement runs outside a transaction. */
    boolean isAutocommit() {
        return implicitMode == null && !isInTransaction();
    }

    /** Returns whether a statement can change the database permanently in the current state. */
    boolean mayCommit(BoundStatement statement) {
        return stream.mayCommit(addImplicitBegin(Call.of(statement)));
    }

    /** Is like {@link #execute}, but receives the whole result. */
    StatementResult executeBuffered(BoundStatement statement, Cancellation cancellation) throws SQLException {
        if (statement.kind() == StatementKind.COMMIT) {
            commit(cancellation);
        } else if (statement.kind() == StatementKind.ROLLBACK && !isAutocommit()) {
            rollBack(cancellation);
        } else {
            return send(Call.of(statement), cancellation).resultOrThrow();
        }
        return StatementResult.of(StepResult.EMPTY);
    }

    /** Sends a call, with a BEGIN if the session needs one. */
    Outcome send(Call call, Cancellation cancellation) {
        Call complete = addImplicitBegin(call);
        if (needsQueryOnlyChange(complete)) {
            Outcome changed = stream.send(Call.setting("query_only=" + isReadOnly), 0, cancellation);
            if (changed.failure() != null) {
                return changed;
            }
            isQueryOnly = isReadOnly;
        }
        if (!isAborted()) {
            lockTracker.beforeCall(complete);
        }
        Outcome outcome = sendWithReplay(complete, cancellation);
        lockTracker.afterCall(stream.state());
        return outcome;
    }

    /** Spring changes the mode around each read-only transaction, so calls that cannot write avoid the request. */
    private boolean needsQueryOnlyChange(Call call) {
        if (isQueryOnly == isReadOnly || isInTransaction()) {
            return false;
        }
        TransactionMode mode = call.beginMode();
        return mode == null ? call.kind() != StatementKind.QUERY : mode != TransactionMode.READONLY;
    }

    private Call addImplicitBegin(Call call) {
        boolean needsBegin = implicitMode != null && !isInTransaction() && call.kind() != StatementKind.BEGIN;
        return needsBegin ? call.withImplicitBegin(implicitMode) : call;
    }

    /** Sends a call. If that reports the loss of the transaction, replays the transaction and sends the call again. */
    private Outcome sendWithReplay(Call call, Cancellation cancellation) {
        boolean beginsTransaction = !isInTransaction() && call.beginMode() != null;
        Journal current = shouldReplay && beginsTransaction ? new Journal(stream.baton()) : journal;
        // The journal is put back only if the transaction can still be replayed, so there is at most one replay.
        journal = null;
        boolean mayCommit = stream.mayCommit(call);

        Outcome outcome = stream.send(call, 0, cancellation);
        if (current == null) {
            return outcome;
        }
        if (current.allowsReplayAfter(outcome)) {
            // If the replay fails, the old stream remains, and keeps any PRAGMAs that the lost transaction has set.
            Optional<HranaStream> replayed = current.replay(stream, cancellation);
            if (replayed.isEmpty()) {
                return cancellation.isCanceled() ? Outcome.failed(Failure.fromCancellation(cancellation)) : outcome;
            }
            stream = replayed.get();
            return stream.send(call, 1, cancellation);
        }
        // A COMMIT or RELEASE that has failed, e.g. on a deferred foreign key, could commit during a replay.
        boolean hasFailedToCommit = mayCommit && outcome.failure() != null;
        if (!hasFailedToCommit && stream.state() == HranaStream.State.OPEN && current.record(call, outcome)) {
            journal = current;
        }
        return outcome;
    }
}
