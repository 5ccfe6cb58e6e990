package quorlite.jdbc.values;

/** How dates and times are stored. All formats are always readable. */
public enum TimeFormat {
    /** As in SQLite and Django: an instant is in UTC and has no suffix, so that the text sorts in the order of time. */
    UTC,
    /** As in mattn's go-sqlite3: an instant keeps its offset, and its fraction has no trailing zeros. */
    MATTN,
    /** As in xerial's sqlite-jdbc: milliseconds since 1970, and {@code toString()} for the types of java.time. */
    MILLIS
}
