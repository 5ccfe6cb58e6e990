package quorlite.jdbc.values;

import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A date and a time as ISO 8601 text, e.g. {@code 2024-02-29 13:14:15.500000}.
 *
 * @param offset null if the text has none
 */
record IsoTime(LocalDateTime local, ZoneOffset offset) {
    private static final DateTimeFormatter SECONDS = newFormatter("HH:mm:ss");
    private static final DateTimeFormatter MICROSECONDS = newFormatter("HH:mm:ss.SSSSSS");
    private static final DateTimeFormatter NANOSECONDS = newFormatter("HH:mm:ss.SSSSSSSSS");

    /** Ignores digits beyond nanoseconds, and a zone's name after the offset, as in +01:00[Europe/Berlin]. */
    private static final Pattern PATTERN = Pattern.compile("(?<date>[-+]?\\d{4,9}-\\d\\d-\\d\\d)?"
            + "(?:(?:^|[T ])(?<time>\\d\\d:\\d\\d(?::\\d\\d(?:\\.\\d{1,9})?)?)(?:(?<=\\.\\d{9})\\d+)?"
            + " ?(?:(?<offset>Z|[-+]\\d\\d(?::?\\d\\d){0,2})(?:\\[[^]]+])?)?)?");

    static boolean matches(String text) {
        return !text.isEmpty() && PATTERN.matcher(text).matches();
    }

    /** Parses a date, a time or both. A missing date is 1970-01-01, as in {@link java.sql.Time}. */
    static IsoTime parse(String text) {
        Matcher match = PATTERN.matcher(text);
        if (text.isEmpty() || !match.matches()) {
            throw new DateTimeException("expected ISO 8601");
        }
        return new IsoTime(
                LocalDateTime.of(
                        match.group("date") == null ? LocalDate.EPOCH : LocalDate.parse(match.group("date")),
                        match.group("time") == null ? LocalTime.MIDNIGHT : LocalTime.parse(match.group("time"))),
                match.group("offset") == null ? null : ZoneOffset.of(match.group("offset")));
    }

    /** Uses the fewest of 0, 6 and 9 fractional digits, so that equal times have equal text in every client. */
    static String format(LocalTime time) {
        if (time.getNano() == 0) {
            return SECONDS.format(time);
        }
        return (time.getNano() % 1000 == 0 ? MICROSECONDS : NANOSECONDS).format(time);
    }

    static String format(LocalDateTime time) {
        return time.toLocalDate() + " " + format(time.toLocalTime());
    }

    static String format(OffsetTime time) {
        return format(time.toLocalTime()) + format(time.getOffset());
    }

    /** Implements {@link TimeFormat#MATTN}. */
    static String formatWithOffset(OffsetDateTime time) {
        // SQLite cannot read an offset with seconds, which many zones had before 1900.
        boolean hasSeconds = time.getOffset().getTotalSeconds() % 60 != 0;
        OffsetDateTime readable = hasSeconds ? time.withOffsetSameInstant(ZoneOffset.UTC) : time;
        return readable.toLocalDate() + " " + DateTimeFormatter.ISO_LOCAL_TIME.format(readable)
                + format(readable.getOffset());
    }

    private static String format(ZoneOffset offset) {
        return offset.equals(ZoneOffset.UTC) ? "+00:00" : offset.getId();
    }

    private static DateTimeFormatter newFormatter(String pattern) {
        return DateTimeFormatter.ofPattern(pattern, Locale.ROOT);
    }
}
