package quorlite.jdbc.cluster;

import java.time.Duration;
import quorlite.jdbc.http.Message;

/**
 * Detects a connection that a NAT or a firewall has silently dropped. There is one instance for each address.
 *
 * <p>Health checks cannot detect that, because new connections still work. TCP sends no keepalives while data is
 * unacknowledged, and Java cannot set TCP_USER_TIMEOUT. A request therefore has {@code Expect: 100-continue}, but does
 * not delay its body. The node confirms the receipt before it runs any statement, and only that receipt is timed.
 */
final class Receipts {
    private enum Support {
        /** A gateway may omit the receipt, so its absence means nothing. */
        UNCONFIRMED,
        CONFIRMED,
        /** A gateway has responded with 417 Expectation Failed. */
        REJECTED
    }

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    /** Socket buffers hide the progress of a slow upload, and the receipt is read only after the upload. */
    private static final Duration LARGE_BODY_TIMEOUT = Duration.ofSeconds(30);

    private static final int LARGE_BODY_BYTES = 64 << 10;

    private volatile Support support = Support.UNCONFIRMED;

    boolean areAccepted() {
        return support != Support.REJECTED;
    }

    void record(Message message, Response response) {
        if (response.rejectsExpectation()) {
            support = Support.REJECTED;
        } else if (message.expectsReceipt() && response.hasResults()) {
            support = response.head().hadReceipt() ? Support.CONFIRMED : Support.UNCONFIRMED;
        }
    }

    /** Returns how long a message may make no progress before its receipt, or null if there is no limit. */
    Duration timeoutFor(Message message) {
        if (message.body() == null) {
            // The driver's GET requests run no statement, so the response is their receipt.
            return TIMEOUT;
        }
        if (!message.expectsReceipt() || support != Support.CONFIRMED) {
            return null;
        }
        return message.body().length > LARGE_BODY_BYTES ? LARGE_BODY_TIMEOUT : TIMEOUT;
    }
}
