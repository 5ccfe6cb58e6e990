package quorlite.jdbc.settings;

import java.io.IOException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import quorlite.jdbc.cluster.ClusterSettings;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.http.HttpSettings;
import quorlite.jdbc.http.TlsFiles;
import quorlite.jdbc.sqltext.TransactionMode;
import quorlite.jdbc.values.DecimalFormat;
import quorlite.jdbc.values.TimeFormat;

/**
 * The validated settings of a connection. {@link Parameter} describes them. Connections with equal settings share
 * their HTTP connections and their knowledge of the cluster.
 *
 * @param url without credentials
 * @param user empty for a token, and if there are no credentials
 * @param freshness null if there is no limit
 * @param lockTimeout null for the server's default
 * @param enforcesForeignKeys null for the cluster's setting
 * @param pragmas further assignments for each new session
 */
public record Settings(
        String url,
        String user,
        ClusterSettings cluster,
        String consistency,
        Duration freshness,
        Duration retryTimeout,
        Duration lockTimeout,
        TransactionMode transactionMode,
        TimeFormat timeFormat,
        DecimalFormat decimalFormat,
        boolean shouldReplay,
        Boolean enforcesForeignKeys,
        boolean isReadOnly,
        List<String> pragmas) {

    /** Returns whether a URL is meant for this driver. It may still be invalid. */
    public static boolean hasOwnScheme(String url) {
        return JdbcUrl.SCHEME.matcher(url.strip()).lookingAt();
    }

    /** Validates a URL and properties, without connecting. */
    public static Settings parse(String text, Properties properties) throws SQLException {
        JdbcUrl url = JdbcUrl.parse(text);
        var values = new ParameterValues(url.query(), properties);
        Credentials credentials = Credentials.fromProperties(properties, url.credentials());
        var http = new HttpSettings(parseTls(values), url.pathPrefix(), credentials.toAuthorization());
        String consistency = values.getChoice(Parameter.CONSISTENCY);
        boolean readsLocally = consistency.equals("none") || consistency.equals("auto");
        var settings = new Settings(
                url.withoutCredentials(),
                credentials.user(),
                new ClusterSettings(
                        url.parseAddresses(http.scheme()), http, values.getBoolean(Parameter.DISCOVER), readsLocally),
                consistency,
                values.getSeconds(Parameter.FRESHNESS),
                values.getSeconds(Parameter.RETRY_TIMEOUT),
                values.getSeconds(Parameter.TIMEOUT),
                TransactionMode.valueOf(values.getChoice(Parameter.BEGIN).toUpperCase(Locale.ROOT)),
                TimeFormat.valueOf(values.getChoice(Parameter.TIME_FORMAT).toUpperCase(Locale.ROOT)),
                DecimalFormat.valueOf(values.getChoice(Parameter.DECIMAL_FORMAT).toUpperCase(Locale.ROOT)),
                values.getBoolean(Parameter.REPLAY),
                values.getText(Parameter.FOREIGN_KEYS) == null ? null : values.getBoolean(Parameter.FOREIGN_KEYS),
                values.xerial.isReadOnly(),
                values.xerial.listPragmas());
        if (settings.freshness() != null && !settings.readsLocally()) {
            throw SqlState.INVALID_SETTING.exception("freshness requires consistency=none or consistency=auto");
        }
        return settings;
    }

    /** Returns whether a node other than the leader may serve queries from its own copy of the database. */
    public boolean readsLocally() {
        return cluster.readsLocally();
    }

    private static TlsFiles parseTls(ParameterValues values) throws SQLException {
        var files = new TlsFiles(
                values.getText(Parameter.CA_CERT),
                values.getText(Parameter.CLIENT_CERT),
                values.getText(Parameter.CLIENT_KEY));
        if (files.clientKey() != null && files.clientCert() == null) {
            throw SqlState.INVALID_SETTING.exception("client_key requires client_cert");
        }
        if (!values.getBoolean(Parameter.TLS)) {
            if (files.caCert() != null || files.clientCert() != null) {
                throw SqlState.INVALID_SETTING.exception("ca_cert and client_cert require tls=true");
            }
            return null;
        }
        try {
            files.load();
        } catch (IOException e) {
            throw SqlState.INVALID_SETTING.exception(e.getMessage());
        }
        return files;
    }
}
