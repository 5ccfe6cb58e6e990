package quorlite.jdbc.session;

import java.sql.SQLException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.ClusterClient;
import quorlite.jdbc.cluster.RequestException;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.settings.Settings;
import quorlite.jdbc.sqltext.StatementKind;

/**
 * What the open connections with equal settings share: the list of nodes and the HTTP connections. It is thread-safe.
 *
 * <p>A connection is only a session state, which any node can continue. It therefore remains usable after a failover,
 * and only the first connection of a pool contacts the cluster.
 */
public final class Connector {
    private static final Map<Settings, Connector> IN_USE = new ConcurrentHashMap<>();

    private final Settings settings;
    private final ClusterClient client;
    /** Is changed only while {@link #IN_USE} computes the entry for this connector. */
    private int users;
    /** The state of a new session with the settings of the URL, or null before the first connection. */
    private volatile String initialBaton;

    private volatile String sqliteVersion;

    private Connector(Settings settings) {
        this.settings = settings;
        this.client = new ClusterClient(settings.cluster());
    }

    /** Returns the connector for the settings, without connecting. Call {@link #release} exactly once afterward. */
    public static Connector acquire(Settings settings) {
        return IN_USE.compute(settings, (unused, existing) -> {
            Connector connector = existing == null ? new Connector(settings) : existing;
            connector.users++;
            return connector;
        });
    }

    /** Closes the HTTP connections if the caller was the last user. */
    public void release() {
        if (IN_USE.compute(settings, (unused, same) -> --users == 0 ? null : same) == null) {
            client.close();
        }
    }

    /** Returns the settings of the connections. */
    public Settings settings() {
        return settings;
    }

    /** Returns a new session in autocommit mode. */
    public Session openSession(Cancellation cancellation) throws SQLException {
        if (initialBaton == null) {
            initialBaton = connect(cancellation);
        }
        return new Session(settings, newStream());
    }

    /** Returns the server's version of SQLite, e.g. 3.53.0. Only the first call sends a request. */
    public String sqliteVersion(Cancellation cancellation) throws SQLException {
        if (sqliteVersion == null) {
            sqliteVersion = (String) queryValue("SELECT sqlite_version()", cancellation);
        }
        return sqliteVersion;
    }

    /** Runs a query outside any transaction, and returns its only value. */
    public Object queryValue(String sql, Cancellation cancellation) throws SQLException {
        Outcome outcome = newStream().send(Call.streamed(BoundStatement.of(sql)), 0, cancellation);
        return outcome.resultOrThrow().rows().readAll().get(0)[0];
    }

    private HranaStream newStream() {
        return new HranaStream(client, settings, initialBaton);
    }

    /** Finds a node, and returns the baton of a new session. That also checks the credentials. */
    private String connect(Cancellation cancellation) throws SQLException {
        try {
            client.initialize(settings.retryTimeout(), cancellation);
        } catch (RequestException e) {
            throw Failure.of(SqlState.CANNOT_CONNECT, "CANTOPEN", "could not connect: " + e.getMessage())
                    .toException();
        }
        HranaStream stream = newStream();
        runPragma(stream, "PRAGMA foreign_keys=" + (settings.enforcesForeignKeys() ? "ON" : "OFF"), cancellation);
        if (settings.lockTimeout() != null) {
            long timeoutMs = Math.min(settings.lockTimeout().toMillis(), Integer.MAX_VALUE);
            runPragma(stream, "PRAGMA busy_timeout=" + timeoutMs, cancellation);
        }
        return stream.baton();
    }

    private static void runPragma(HranaStream stream, String sql, Cancellation cancellation) throws SQLException {
        // Like a query, these PRAGMAs cannot commit, so their outcome is never unknown.
        stream.send(Call.of(BoundStatement.of(sql)).withKind(StatementKind.QUERY), 0, cancellation)
                .throwIfFailed();
    }
}
