package quorlite.jdbc.session;

import java.io.IOException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.ClusterClient;
import quorlite.jdbc.cluster.RequestException;
import quorlite.jdbc.cluster.Route;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.settings.Settings;

/**
 * What the open connections with equal settings share: the list of nodes and the HTTP connections. It is thread-safe.
 *
 * <p>A connection is only a session state, which any node can continue. It therefore remains usable after a failover.
 */
public final class Connector {
    private static final Map<Settings, Connector> IN_USE = new ConcurrentHashMap<>();

    private final Settings settings;
    private final ClusterClient client;
    /** Is changed only while {@link #IN_USE} computes the entry for this connector. */
    private int users;

    private volatile boolean isInitialized;

    private volatile String sqliteVersion;

    private Connector(Settings settings) {
        this.settings = settings;
        this.client = new ClusterClient(settings.cluster());
    }

    /** Returns the connector for the settings, without connecting. Call {@link #release} exactly once afterward. */
    public static Connector acquire(Settings settings) {
        return IN_USE.compute(settings, (_, existing) -> {
            Connector connector = existing == null ? new Connector(settings) : existing;
            connector.users++;
            return connector;
        });
    }

    /** Closes the HTTP connections if the caller was the last user. */
    public void release() {
        if (IN_USE.compute(settings, (_, same) -> --users == 0 ? null : same) == null) {
            client.close();
        }
    }

    /** Returns the settings of the connections. */
    public Settings settings() {
        return settings;
    }

    /** Returns a new session in autocommit mode. */
    public Session openSession(Cancellation cancellation) throws SQLException {
        if (!isInitialized) {
            initialize(cancellation);
        }
        Boolean requested = settings.enforcesForeignKeys();
        boolean enforcesForeignKeys = requested == null ? requestForeignKeys(cancellation) : requested;
        var pragmas = new ArrayList<String>();
        pragmas.add("foreign_keys=" + (enforcesForeignKeys ? "ON" : "OFF"));
        if (settings.lockTimeout() != null) {
            pragmas.add("busy_timeout=" + Math.min(settings.lockTimeout().toMillis(), Integer.MAX_VALUE));
        }
        pragmas.addAll(settings.pragmas());
        HranaStream stream = newStream();
        for (String assignment : pragmas) {
            stream.send(Call.setting(assignment), 0, cancellation).throwIfFailed();
        }
        return new Session(settings, stream);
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
        return new HranaStream(client, settings, null);
    }

    private void initialize(Cancellation cancellation) throws SQLException {
        try {
            client.initialize(settings.retryTimeout(), cancellation);
        } catch (RequestException e) {
            throw Failure.of(SqlState.CANNOT_CONNECT, "CANTOPEN", "could not connect: " + e.getMessage())
                    .toException();
        }
        isInitialized = true;
    }

    private boolean requestForeignKeys(Cancellation cancellation) throws SQLException {
        // The level strong would append to the log for each new connection.
        String level = settings.consistency().equals("strong") ? "linearizable" : settings.consistency();
        Route route = settings.readsLocally() ? Route.LOCAL_READ : Route.LEADER;
        try {
            return ForeignKeySetting.decode(
                    client.send(ForeignKeySetting.newRequest(level, route), settings.retryTimeout(), cancellation));
        } catch (RequestException e) {
            throw Failure.fromRequest(e, cancellation).toException();
        } catch (IOException e) {
            throw SqlState.GENERAL.exception("could not read the cluster's foreign_keys setting: " + e.getMessage()
                    + "; set foreign_keys in the URL");
        }
    }
}
