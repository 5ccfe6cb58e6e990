package quorlite.jdbc.values;

/** How {@link java.util.Date} and its subclasses in {@code java.sql} are stored. Both formats are always readable. */
public enum TimeFormat {
    /** Text that SQLite's date and time functions accept. */
    ISO,
    /** Milliseconds since 1970, which is the default of xerial's sqlite-jdbc. */
    MILLIS
}
