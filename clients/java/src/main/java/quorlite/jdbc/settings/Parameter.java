package quorlite.jdbc.settings;

import java.sql.DriverPropertyInfo;
import java.util.List;
import java.util.Locale;
import java.util.Properties;

/** The parameters of the URL, which can also be passed as properties. */
public enum Parameter {
    // No new name may be one of sqlite-jdbc's. DriverManager also passes the URL to that driver, which throws an
    // unchecked exception for a value that it does not know, e.g. for transaction_mode=concurrent.
    BEGIN("immediate", "the mode of transactions that are not read-only", "immediate", "deferred", "concurrent"),
    CA_CERT(null, "path to the certificate of the nodes' CA"),
    CLIENT_CERT(null, "path to the client's certificate, for mutual TLS"),
    CLIENT_KEY(null, "path to the client's key, unless it is in the certificate's file"),
    CONSISTENCY(
            "linearizable",
            "the consistency level of reads outside a write transaction",
            "linearizable",
            "strong",
            "weak",
            "none",
            "auto"),
    DECIMAL_FORMAT("number", "how BigDecimal and BigInteger are bound", "number", "text"),
    DISCOVER("true", "whether to follow the leader, and to use nodes that are not listed", "true", "false"),
    FOREIGN_KEYS(null, "whether foreign keys are enforced; defaults to the cluster's setting", "true", "false"),
    FRESHNESS(null, "staleness limit in seconds for the consistency levels none and auto"),
    REPLAY("true", "whether to replay a transaction whose node was lost", "true", "false"),
    RETRY_TIMEOUT("30", "how many seconds to resend a request after its first failure"),
    TIME_FORMAT("utc", "how dates and times are stored", "utc", "mattn", "millis"),
    TIMEOUT(null, "how many seconds a statement waits for the write lock"),
    TLS("false", "whether to use HTTPS", "true", "false");

    final String defaultValue;
    /** The allowed values, which are empty for a path or a duration. */
    final List<String> choices;

    private final String description;

    Parameter(String defaultValue, String description, String... choices) {
        this.defaultValue = defaultValue;
        this.description = description;
        this.choices = List.of(choices);
    }

    /** Returns the name in the URL. */
    public String key() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Describes the parameter for a tool such as DBeaver. */
    public DriverPropertyInfo describe(Properties current) {
        var info = new DriverPropertyInfo(key(), current.getProperty(key(), defaultValue));
        info.description = description;
        info.choices = choices.isEmpty() ? null : choices.toArray(String[]::new);
        return info;
    }
}
