package quorlite.jdbc.values;

import java.sql.SQLException;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.regex.Pattern;

/** Reads stored times, which are ISO 8601 text or milliseconds since 1970. */
final class StoredTimes {
    /** A TEXT column converts milliseconds to text. Shorter numbers are more likely to be a date such as 20240229. */
    private static final Pattern MILLIS_AS_TEXT = Pattern.compile("-?\\d{9,18}");

    private StoredTimes() {}

    static <T> T convert(Object stored, String type, LongFunction<T> fromMillis, Function<IsoTime, T> fromText)
            throws SQLException {
        if (stored == null) {
            return null;
        }
        if (stored instanceof Long millis) {
            return fromMillis.apply(millis);
        }
        if (!(stored instanceof String text)) {
            throw StoredValues.newCastException(stored, type);
        }
        if (MILLIS_AS_TEXT.matcher(text).matches()) {
            return fromMillis.apply(Long.parseLong(text));
        }
        try {
            return fromText.apply(IsoTime.parse(text));
        } catch (DateTimeException e) {
            throw StoredValues.newCastException(stored, type);
        }
    }

    static boolean isTime(Object stored) {
        return stored instanceof Long || stored instanceof String text && IsoTime.matches(text);
    }

    /** Keeps any offset in the text. Text without an offset is in UTC. */
    static OffsetDateTime toOffsetDateTime(Object stored) throws SQLException {
        return convert(stored, "OffsetDateTime", StoredTimes::fromMillis, time -> {
            return time.local().atOffset(time.offset() == null ? ZoneOffset.UTC : time.offset());
        });
    }

    /** Converts text with an offset to the JVM's time zone, as {@link java.sql.Timestamp#toLocalDateTime} does. */
    static LocalDateTime toLocalDateTime(Object stored) throws SQLException {
        return convert(stored, "LocalDateTime", millis -> fromMillis(millis).toLocalDateTime(), time -> {
            return time.offset() == null
                    ? time.local()
                    : LocalDateTime.ofInstant(time.local().toInstant(time.offset()), ZoneId.systemDefault());
        });
    }

    private static OffsetDateTime fromMillis(long millis) {
        return OffsetDateTime.ofInstant(Instant.ofEpochMilli(millis), ZoneId.systemDefault());
    }
}
