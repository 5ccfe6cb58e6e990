package quorlite.jdbc;

import java.sql.Connection;
import java.sql.Driver;
import java.sql.DriverManager;
import java.sql.DriverPropertyInfo;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Objects;
import java.util.Properties;
import java.util.logging.Logger;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.session.Connector;
import quorlite.jdbc.settings.Parameter;
import quorlite.jdbc.settings.Settings;

/**
 * The JDBC driver for Quorlite. It registers itself with {@link DriverManager}, and accepts URLs of this form:
 *
 * <pre>jdbc:sqlite:quorlite://[USER:PASSWORD@ | :TOKEN@]HOST[:PORT][,...][/PREFIX][?NAME=VALUE&amp;...]</pre>
 *
 * <p>{@code jdbc:quorlite://} is equivalent, but Flyway and jOOQ need the longer form to choose their SQLite dialect.
 * The credentials and the parameters can also be properties. A password without a user is a token.
 */
public final class QuorliteDriver implements Driver {
    static {
        try {
            DriverManager.registerDriver(new QuorliteDriver());
        } catch (SQLException e) {
            throw new ExceptionInInitializerError(e);
        }
    }

    /** Creates a driver. All instances are equivalent. */
    public QuorliteDriver() {}

    /** Opens a connection, which adopts the cluster's current setting for foreign keys unless it has its own. */
    @Override
    public Connection connect(String url, Properties properties) throws SQLException {
        if (!acceptsURL(url)) {
            return null;
        }
        Settings settings = Settings.parse(url, Objects.requireNonNullElseGet(properties, Properties::new));
        Connector connector = Connector.acquire(settings);
        try {
            var cancellation = Cancellation.after(Duration.ofSeconds(Math.max(DriverManager.getLoginTimeout(), 0)));
            return new QuorliteConnection(new SessionHandle(connector, connector.openSession(cancellation)));
        } catch (SQLException | RuntimeException e) {
            connector.release();
            throw e;
        }
    }

    @Override
    public boolean acceptsURL(String url) {
        return url != null && Settings.hasOwnScheme(url);
    }

    @Override
    public DriverPropertyInfo[] getPropertyInfo(String url, Properties properties) {
        Properties current = Objects.requireNonNullElseGet(properties, Properties::new);
        return Arrays.stream(Parameter.values())
                .map(parameter -> parameter.describe(current))
                .toArray(DriverPropertyInfo[]::new);
    }

    @Override
    public int getMajorVersion() {
        return DriverVersion.MAJOR;
    }

    @Override
    public int getMinorVersion() {
        return DriverVersion.MINOR;
    }

    /** Returns false, because SQLite does not support all of SQL-92 Entry Level. */
    @Override
    public boolean jdbcCompliant() {
        return false;
    }

    /** Returns the logger for the driver's warnings, unless the application redirects {@link System.Logger}. */
    @Override
    public Logger getParentLogger() {
        return Logger.getLogger("quorlite.jdbc");
    }
}
