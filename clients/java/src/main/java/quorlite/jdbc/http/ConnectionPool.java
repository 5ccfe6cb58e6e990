package quorlite.jdbc.http;

import java.util.Deque;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.TimeUnit;

/** The idle connections of a client. It is thread-safe. */
public final class ConnectionPool {
    /** The limit for each address. It is high, so that a busy application does not keep reconnecting. */
    private static final int IDLE_CONNECTIONS_MAX = 256;

    private static final long IDLE_TIMEOUT_NS = TimeUnit.SECONDS.toNanos(90);

    private record Idle(HttpConnection connection, long sinceNs) {}

    private final Map<Address, Deque<Idle>> idleByAddress = new ConcurrentHashMap<>();
    private volatile boolean isClosed;

    /** Removes and returns the most recently used connection that is still open. */
    public Optional<HttpConnection> take(Address address) {
        Deque<Idle> connections = connectionsTo(address);
        for (Idle idle = connections.pollFirst(); idle != null; idle = connections.pollFirst()) {
            if (System.nanoTime() - idle.sinceNs() < IDLE_TIMEOUT_NS
                    && !idle.connection().isStale()) {
                return Optional.of(idle.connection());
            }
            idle.connection().close();
        }
        return Optional.empty();
    }

    /** Returns whether {@link #take} would return a connection now. */
    public boolean hasConnection(Address address) {
        Optional<HttpConnection> idle = take(address);
        idle.ifPresent(connection -> release(address, connection));
        return idle.isPresent();
    }

    /** Keeps a connection for a later request if possible, and otherwise closes it. */
    public void release(Address address, HttpConnection connection) {
        if (!connection.isReusable() || !connectionsTo(address).offerFirst(new Idle(connection, System.nanoTime()))) {
            connection.close();
        }
        if (isClosed) {
            closeIdleConnections();
        }
    }

    /** Closes the connections that are idle now. */
    public void closeIdleConnections() {
        for (Deque<Idle> connections : idleByAddress.values()) {
            for (Idle idle = connections.poll(); idle != null; idle = connections.poll()) {
                idle.connection().close();
            }
        }
    }

    /** Closes the idle connections, and each connection that is released later. */
    public void close() {
        isClosed = true;
        closeIdleConnections();
    }

    private Deque<Idle> connectionsTo(Address address) {
        return idleByAddress.computeIfAbsent(address, _ -> new LinkedBlockingDeque<>(IDLE_CONNECTIONS_MAX));
    }
}
