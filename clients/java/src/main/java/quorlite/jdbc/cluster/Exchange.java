package quorlite.jdbc.cluster;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import quorlite.jdbc.http.Address;
import quorlite.jdbc.http.ConnectionPool;
import quorlite.jdbc.http.HttpConnection;
import quorlite.jdbc.http.HttpSettings;
import quorlite.jdbc.http.Message;
import quorlite.jdbc.http.ResponseHead;

/**
 * One HTTP request to one node, and the body of its response.
 *
 * <p>An exchange has no deadline, because the request may be waiting for the write lock or running a long statement.
 * Instead, the node must pass health checks for as long as the exchange makes no progress. See also {@link Receipts}.
 */
final class Exchange extends InputStream implements Watchdog.Watched {
    private final Target target;
    private final ConnectionPool pool;
    private final HealthChecks healthChecks;
    private final Watchdog watchdog;

    /** Whichever thread removes the connection from this reference closes or releases it. */
    private final AtomicReference<HttpConnection> connection = new AtomicReference<>();
    /** Null until there is a connection on which the request may be sent. */
    private volatile InetAddress peer;
    /** The start of the current read or write, or null if the exchange is not waiting for the node. */
    private volatile Long waitingSinceNs;

    /** Null if the receipt is not timed. */
    private volatile Duration receiptTimeout;
    /** Why the watchdog has given up on the node, or null. */
    private volatile AttemptException timeoutFailure;

    // Only the watchdog uses these fields: a health check, and the wait that it belongs to.
    private CompletableFuture<HealthChecks.Health> check;
    private long checkedWaitNs;

    Exchange(Target target, ConnectionPool pool, HealthChecks healthChecks, Watchdog watchdog) {
        this.target = target;
        this.pool = pool;
        this.healthChecks = healthChecks;
        this.watchdog = watchdog;
    }

    /** Sends the message on an idle or a new connection, and waits for the start of the response. */
    ResponseHead send(HttpSettings settings, Message message) throws IOException {
        Address address = target.node().address;
        Optional<HttpConnection> idle = pool.take(address);
        HttpConnection http = idle.orElseGet(() -> new HttpConnection(settings, address));
        receiptTimeout = target.node().receipts.timeoutFor(message);
        connection.set(http);
        watchdog.add(this);
        if (idle.isEmpty()) {
            http.connect(target.timeout(), InetAddress.getAllByName(address.host()));
        }
        peer = http.peer();
        waitingSinceNs = System.nanoTime();
        try {
            return http.send(message);
        } finally {
            waitingSinceNs = null;
        }
    }

    @Override
    public int read(byte[] buffer, int offset, int length) throws IOException {
        HttpConnection http = connection.get();
        if (http == null) {
            throw new ClosedChannelException();
        }
        waitingSinceNs = System.nanoTime();
        try {
            return http.readBody(buffer, offset, length);
        } finally {
            waitingSinceNs = null;
        }
    }

    @Override
    public int read() throws IOException {
        byte[] bytes = readNBytes(1);
        return bytes.length == 0 ? -1 : bytes[0] & 0xff;
    }

    /** Ends the exchange. If the response is incomplete, the connection is closed, and the node stops the statement. */
    @Override
    public void close() {
        watchdog.remove(this);
        HttpConnection http = connection.getAndSet(null);
        if (http != null) {
            pool.release(target.node().address, http);
        }
    }

    @Override
    public void inspect() {
        if (target.cancellation().isTriggered()) {
            abort();
            return;
        }
        if (isReceiptOverdue()) {
            timeoutFailure = AttemptException.withoutReceipt(target.node());
            abort();
            return;
        }
        Long since = waitingSinceNs;
        if (since == null || System.nanoTime() - since < HealthChecks.INTERVAL.toNanos()) {
            return;
        }
        if (check == null || checkedWaitNs != since) {
            check = checkHealth();
            checkedWaitNs = since;
        }
        if (check.isDone()) {
            if (check.join() == HealthChecks.Health.DOWN) {
                timeoutFailure = AttemptException.unresponsive(target.node());
                abort();
            }
            check = null;
        }
    }

    CompletableFuture<HealthChecks.Health> checkHealth() {
        return healthChecks.check(target, peer);
    }

    /** Returns what an error of this exchange means for its request. */
    AttemptException classify(IOException error) {
        Node node = target.node();
        if (peer != null) {
            return timeoutFailure != null ? timeoutFailure : AttemptException.connectionLost(node, error);
        }
        return error instanceof SocketTimeoutException
                ? AttemptException.connectTimeout(node, target.timeout())
                : AttemptException.notSent(node, AttemptException.describe(error));
    }

    private boolean isReceiptOverdue() {
        HttpConnection http = connection.get();
        // The target's timeout allows for the network's delay, and grows each time that it expires.
        return http != null
                && receiptTimeout != null
                && http.timeWithoutReceipt().compareTo(receiptTimeout.plus(target.timeout())) > 0;
    }

    private void abort() {
        watchdog.remove(this);
        HttpConnection http = connection.getAndSet(null);
        if (http != null) {
            http.close();
        }
    }
}
