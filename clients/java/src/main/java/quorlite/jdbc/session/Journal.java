package quorlite.jdbc.session;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.Request;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.sqltext.StatementKind;

/**
 * The finished calls of a transaction, with which it can be replayed if its node is lost.
 *
 * <p>Most applications have no retry loop, and the driver cannot run their code again. It can run their statements
 * again, though. If every statement returns what it returned before, the application would have sent the same
 * statements, so it can continue as if the transaction had begun on the new node. For example:
 *
 * <pre>
 * SELECT balance FROM account       100
 * UPDATE account SET balance = 90   1 row
 * (the node is lost)
 * </pre>
 *
 * <p>If the SELECT returns 100 again, the transaction continues. If another client has changed the balance, writing 90
 * would lose that update, so the transaction fails.
 */
final class Journal {
    /** A larger transaction is not replayed. Each open transaction can use this much memory. */
    private static final int SIZE_BYTES_MAX = 4 << 20;

    private record Entry(Call call, byte[] fingerprint) {}

    /** The session's state before the first request of the transaction. */
    private final String baton;

    private final List<Entry> entries = new ArrayList<>();
    private long sizeBytes;

    Journal(String baton) {
        this.baton = baton;
    }

    /** Adds a finished call. Returns false if the transaction can no longer be replayed. */
    boolean record(Call call, Outcome outcome) {
        // This RELEASE has succeeded without ending the transaction, so it cannot commit.
        Call replayed = call.kind() == StatementKind.RELEASE ? call.withKind(StatementKind.OTHER) : call;
        entries.add(new Entry(replayed, outcome.fingerprint()));
        sizeBytes += call.sizeBytes();
        boolean wasInterrupted = outcome.failure() != null && outcome.failure().state() == SqlState.CANCELED;
        return sizeBytes <= SIZE_BYTES_MAX && !wasInterrupted && !outcome.isArriving();
    }

    /**
     * Returns whether a call has reported the loss of the transaction, and can run again. It may be what crashes the
     * nodes, and must not stop more than two.
     */
    boolean allowsReplayAfter(Outcome outcome) {
        // A resend executes the first call of a transaction again, so there the loss is a further failure.
        int nodeFailures = outcome.nodeFailures() + (entries.isEmpty() ? 1 : 0);
        return outcome.failure() != null
                && outcome.failure().isTransactionLost()
                && nodeFailures < Request.NODE_FAILURES_MAX;
    }

    /** Runs the calls in a new transaction. Returns its stream if all outcomes are the same as before. */
    Optional<HranaStream> replay(HranaStream lost, Cancellation cancellation) {
        HranaStream stream = lost.fork(baton);
        for (Entry entry : entries) {
            Outcome outcome = stream.send(entry.call(), 0, cancellation);
            boolean isSame = !outcome.isArriving() && Arrays.equals(outcome.fingerprint(), entry.fingerprint());
            if (outcome.isArriving()) {
                outcome.streamed().close();
            }
            if (!isSame || stream.state() != HranaStream.State.OPEN) {
                stream.rollBack(cancellation);
                return Optional.empty();
            }
        }
        return Optional.of(stream);
    }
}
