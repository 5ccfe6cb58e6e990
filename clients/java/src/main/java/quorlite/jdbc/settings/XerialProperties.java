package quorlite.jdbc.settings;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import quorlite.jdbc.errors.SqlState;

/**
 * The properties of xerial's sqlite-jdbc and of SQLite's URIs, which an application for SQLite may already pass.
 *
 * <p>A property that tunes a local file is ignored. A property that protects data is honored or rejected.
 */
record XerialProperties(Map<String, String> values) {
    /** The server honors or rejects each of these. See docs/reference/pragmas.md. */
    private static final List<String> PRAGMAS = List.of(
            "application_id",
            "case_sensitive_like",
            "count_changes",
            "defer_foreign_keys",
            "full_column_names",
            "legacy_alter_table",
            "max_page_count",
            "recursive_triggers",
            "reverse_unordered_selects",
            "secure_delete",
            "short_column_names",
            "user_version");

    private static final List<String> TRANSLATED = List.of(
            "busy_timeout",
            "date_class",
            "date_precision",
            "hexkey_mode",
            "immutable",
            "mode",
            "open_mode",
            "query_only",
            "transaction_mode");
    private static final List<String> ENCRYPTION = List.of("cipher", "hexkey", "key");
    private static final List<String> IGNORED = List.of(
            "auto_vacuum",
            "cache",
            "cache_size",
            "date_string_format",
            "default_cache_size",
            "enable_load_extension",
            "encoding",
            "fullsync",
            "incremental_vacuum",
            "jdbc.explicit_readonly",
            "jdbc.get_generated_keys",
            "journal_mode",
            "journal_size_limit",
            "legacy_file_format",
            "locking_mode",
            "mmap_size",
            "page_size",
            "read_uncommitted",
            "shared_cache",
            "synchronous",
            "temp_store",
            "temp_store_directory",
            "wal_autocheckpoint");

    private static final int SQLITE_OPEN_READONLY = 0x01;
    private static final int SQLITE_OPEN_MEMORY = 0x80;

    static boolean isKnown(String key) {
        return key.startsWith("limit_")
                || Stream.of(PRAGMAS, TRANSLATED, ENCRYPTION, IGNORED).anyMatch(keys -> keys.contains(key));
    }

    /** Accepts SQLite's spellings of a boolean. */
    static boolean parseBoolean(String key, String text) throws SQLException {
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "true", "on", "yes", "1" -> true;
            case "false", "off", "no", "0" -> false;
            default -> throw newInvalidException(key, "true or false");
        };
    }

    /** Returns the equivalent parameters of this driver, and fails if a property cannot be honored. */
    Map<String, String> translate() throws SQLException {
        checkSupported();
        var parameters = new HashMap<String, String>();
        if (values.containsKey("busy_timeout")) {
            parameters.put(Parameter.TIMEOUT.key(), Double.toString(getInteger("busy_timeout") / 1000.0));
        }
        if (values.containsKey("transaction_mode")) {
            String mode = switch (get("transaction_mode", "")) {
                case "deferred" -> "deferred";
                case "immediate", "exclusive" -> "immediate";
                default -> throw newInvalidException("transaction_mode", "deferred, immediate or exclusive");
            };
            parameters.put(Parameter.BEGIN.key(), mode);
        }
        if (values.containsKey("date_class") || values.containsKey("date_precision")) {
            parameters.put(Parameter.TIME_FORMAT.key(), "millis");
        }
        return parameters;
    }

    boolean isReadOnly() throws SQLException {
        return (getInteger("open_mode") & SQLITE_OPEN_READONLY) != 0
                || get("mode", "").equals("ro")
                || parseBoolean("immutable", get("immutable", "false"))
                || parseBoolean("query_only", get("query_only", "false"));
    }

    /** Returns assignments such as {@code recursive_triggers=true}. */
    List<String> listPragmas() throws SQLException {
        var assignments = new ArrayList<String>();
        for (String name : PRAGMAS) {
            String value = values.get(name);
            if (value == null) {
                continue;
            }
            if (!value.matches("-?\\w+")) {
                throw newInvalidException(name, "a keyword or an integer");
            }
            assignments.add(name + "=" + value);
        }
        return assignments;
    }

    private void checkSupported() throws SQLException {
        if (ENCRYPTION.stream().anyMatch(values::containsKey)
                || !get("hexkey_mode", "none").equals("none")) {
            throw SqlState.INVALID_SETTING.exception("the driver cannot encrypt the database; "
                    + "remove cipher, key, hexkey and hexkey_mode, and encrypt the nodes' disks instead");
        }
        if (get("mode", "").equals("memory") || (getInteger("open_mode") & SQLITE_OPEN_MEMORY) != 0) {
            throw SqlState.INVALID_SETTING.exception(
                    "mode or open_mode requests an in-memory database; " + "remove it to use the cluster's database");
        }
        if (values.containsKey("limit_page_count")) {
            throw SqlState.INVALID_SETTING.exception(
                    "the driver cannot limit the size of the database; remove limit_page_count");
        }
        boolean isMillis = get("date_class", "integer").equals("integer")
                && get("date_precision", "milliseconds").equals("milliseconds");
        if (!isMillis && !values.containsKey(Parameter.TIME_FORMAT.key())) {
            throw SqlState.INVALID_SETTING.exception("the driver cannot write this date_class or date_precision; "
                    + "convert any stored times, and set time_format to utc or millis");
        }
    }

    private String get(String key, String defaultValue) {
        return values.getOrDefault(key, defaultValue).toLowerCase(Locale.ROOT);
    }

    private long getInteger(String key) throws SQLException {
        String text = get(key, "0");
        if (!text.matches("\\d{1,18}")) {
            throw newInvalidException(key, "an integer that is not negative");
        }
        return Long.parseLong(text);
    }

    private static SQLException newInvalidException(String key, String expected) {
        return SqlState.INVALID_SETTING.exception("invalid " + key + "; expected " + expected);
    }
}
