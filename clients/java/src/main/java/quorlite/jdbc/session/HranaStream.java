package quorlite.jdbc.session;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.ClusterClient;
import quorlite.jdbc.cluster.Request;
import quorlite.jdbc.cluster.RequestException;
import quorlite.jdbc.cluster.Route;
import quorlite.jdbc.hrana.Cursor;
import quorlite.jdbc.hrana.PipelineResponse;
import quorlite.jdbc.hrana.PipelineResponse.TransactionState;
import quorlite.jdbc.hrana.Requests;
import quorlite.jdbc.settings.Settings;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;

/** A baton, and the state of its transaction. A stream sends each call once, apart from the contract's resends. */
final class HranaStream {
    enum State {
        IDLE,
        OPEN,
        /** The transaction can no longer commit, but the application has not ended it yet. */
        ABORTED
    }

    private final ClusterClient client;
    private final Settings settings;

    private String baton;
    /** The last baton without a transaction. The stream continues from it if ROLLBACK cannot be sent. */
    private String idleBaton;

    private State state;
    /** The failure of statements in the state ABORTED. */
    private Failure abortFailure;
    /** Null outside a transaction. */
    private TransactionMode mode;
    /** Whether SAVEPOINT began the transaction, so that RELEASE may commit it. */
    private boolean beganWithSavepoint;
    /** Keeps an open transaction on the node where it began, even if new work moves to another node. */
    private Route route;

    /** Creates a stream outside a transaction. A null baton has the server's default settings. */
    HranaStream(ClusterClient client, Settings settings, String baton) {
        this.client = client;
        this.settings = settings;
        becomeIdle(baton);
    }

    /** Returns an independent stream that starts from an earlier baton. */
    HranaStream fork(String earlierBaton) {
        return new HranaStream(client, settings, earlierBaton);
    }

    State state() {
        return state;
    }

    TransactionMode mode() {
        return mode;
    }

    String baton() {
        return baton;
    }

    /** Returns whether a call can change the database permanently in the current state. */
    boolean mayCommit(Call call) {
        StatementKind kind = call.kind();
        if (isOutsideTransaction(call)) {
            return kind.isWrite() || kind == StatementKind.OTHER || kind == StatementKind.RELEASE;
        }
        return kind == StatementKind.COMMIT || kind == StatementKind.RELEASE && beganWithSavepoint;
    }

    /**
     * Sends a call, and updates the state.
     *
     * @param nodeFailures the number of nodes that have already failed while they were handling the same call
     */
    Outcome send(Call call, int nodeFailures, Cancellation cancellation) {
        if (state == State.ABORTED) {
            return Outcome.failed(abortFailure);
        }
        StreamedRows rows = call.form() == Call.Form.STREAMED ? new StreamedRows(cancellation) : null;
        Request request = rows == null ? newPipelineRequest(call) : newCursorRequest(call, rows);
        request.addNodeFailures(nodeFailures);
        try {
            byte[] body = client.send(request, settings.retryTimeout(), cancellation);
            return rows == null
                    ? handlePipeline(call, request, PipelineResponse.decode(body, call.stepCount()))
                    : handleCursor(call, request, rows);
        } catch (RequestException e) {
            return handleMissingResponse(call, request, Failure.fromRequest(e, cancellation));
        } catch (IOException e) {
            return handleMissingResponse(call, request, Failure.fromDecoder(e));
        }
    }

    /** Ends any transaction. A transaction cannot commit without a COMMIT, so a failed request is not an error. */
    void rollBack(Cancellation cancellation) {
        if (state == State.IDLE) {
            return;
        }
        Optional<String> next = Cleanup.rollBack(client, route, baton, cancellation);
        if (next.isEmpty() && cancellation.isCanceled()) {
            Cleanup.rollBackInBackground(client, route, baton);
        }
        becomeIdle(next.orElse(idleBaton));
    }

    /** Makes every call fail until {@link #rollBack}. */
    void abort(Failure failure) {
        state = State.ABORTED;
        abortFailure = failure;
    }

    private boolean isOutsideTransaction(Call call) {
        return state == State.IDLE && call.implicitBegin() == null;
    }

    private Request newPipelineRequest(Call call) {
        String path = addConsistency(Requests.PIPELINE_PATH);
        return mayCommit(call)
                ? Request.committing(path, call.encode(baton), selectRoute(call))
                : Request.nonCommitting(path, call.encode(baton), selectRoute(call));
    }

    private Request newCursorRequest(Call call, StreamedRows rows) {
        Request.BodyReader reader = body -> rows.fillBuffer(body, call.stepCount());
        return Request.streaming(addConsistency(Requests.CURSOR_PATH), call.encode(baton), selectRoute(call), reader);
    }

    /** Every request names its level, because the node's default may be weaker. Write transactions ignore it. */
    private String addConsistency(String path) {
        String withLevel = path + "&level=" + settings.consistency();
        if (settings.freshness() == null) {
            return withLevel;
        }
        // To the server, 0 means that there is no limit.
        return withLevel + "&freshness=" + Math.max(settings.freshness().toMillis(), 1) + "ms&freshness_strict";
    }

    private Route selectRoute(Call call) {
        boolean isRead =
                call.beginMode() == null ? !call.kind().isWrite() : call.beginMode() == TransactionMode.READONLY;
        return state == State.IDLE && isRead && settings.readsLocally() ? Route.LOCAL_READ : route;
    }

    private Outcome handlePipeline(Call call, Request request, PipelineResponse response) {
        Failure failure = response.error() == null ? null : Failure.fromServer(response.error());
        if (response.isResultMissing() && call.kind() != StatementKind.QUERY) {
            failure = failure.withLostResult();
        }
        boolean isAutocommit = response.state() == TransactionState.AUTOCOMMIT;
        if (call.implicitBegin() != null && response.results().isEmpty() && isAutocommit) {
            handleFailedBegin(failure);
        } else {
            route = request.route();
            updateState(call, response.baton(), response.state(), failure);
        }
        return new Outcome(call.selectOwnResults(response.results()), null, failure, request.nodeFailures());
    }

    private Outcome handleCursor(Call call, Request request, StreamedRows rows) {
        Cursor cursor = rows.cursor();
        Failure failure = cursor.error() == null ? null : Failure.fromServer(cursor.error());
        if (cursor.isQuerySkipped()) {
            handleFailedBegin(failure);
        } else {
            // A cursor does not report the state, but only the loss of a read-only transaction can end it.
            var reported = isOutsideTransaction(call) ? TransactionState.AUTOCOMMIT : TransactionState.IN_TRANSACTION;
            route = request.route();
            updateState(call, cursor.baton() == null ? baton : cursor.baton(), reported, failure);
        }
        return new Outcome(List.of(), failure == null ? rows : null, failure, request.nodeFailures());
    }

    /**
     * A lock timeout ends the transaction, as it would in a later statement. After any other failure, the stream stays
     * idle with its old baton, and the next statement sends BEGIN again.
     */
    private void handleFailedBegin(Failure failure) {
        if (failure.endsTransaction()) {
            abort(Failure.ABORTED);
        }
    }

    private void updateState(Call call, String newBaton, TransactionState reported, Failure failure) {
        boolean wasOutside = isOutsideTransaction(call);
        boolean mayCommit = mayCommit(call);
        boolean isUnreported = reported == TransactionState.UNREPORTED;
        boolean isAutocommit = isUnreported
                ? wasOutside && call.beginMode() == null || call.kind() == StatementKind.COMMIT && failure == null
                : reported == TransactionState.AUTOCOMMIT;
        baton = newBaton;
        if (isAutocommit) {
            idleBaton = baton;
        }

        if (!wasOutside && mayCommit && failure != null && failure.isOutcomeUnknown()) {
            abort(failure);
        } else if (isAutocommit && (wasOutside || mayCommit || failure == null)) {
            becomeIdle(baton);
        } else if (isUnreported || failure != null && failure.endsTransaction()) {
            abort(Failure.ABORTED);
        } else if (isAutocommit) {
            // SQLite has ended the transaction, e.g. because of INSERT OR ROLLBACK. Running it again would fail again.
            abort(failure.forLaterStatements());
        } else if (state == State.IDLE) {
            state = State.OPEN;
            mode = call.beginMode();
            beganWithSavepoint = wasOutside && call.kind() == StatementKind.SAVEPOINT;
        }
    }

    private Outcome handleMissingResponse(Call call, Request request, Failure cause) {
        boolean isOutcomeUnknown = mayCommit(call) && request.mayHaveRun();
        Failure failure = isOutcomeUnknown ? cause.withUnknownOutcome() : cause;
        if (state == State.OPEN) {
            Cleanup.rollBackInBackground(client, route, baton);
        } else if (isOutcomeUnknown || request.mayHaveRun() && call.beginMode() != null) {
            Cleanup.resolveInBackground(client, request, call.stepCount());
        }
        if (!isOutsideTransaction(call)) {
            // The transaction cannot continue, because its baton may be out of date.
            abort(isOutcomeUnknown ? failure : Failure.ABORTED);
        }
        return Outcome.failed(failure);
    }

    private void becomeIdle(String newBaton) {
        baton = newBaton;
        idleBaton = newBaton;
        state = State.IDLE;
        abortFailure = null;
        mode = null;
        beganWithSavepoint = false;
        route = Route.LEADER;
    }
}
