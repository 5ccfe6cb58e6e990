package quorlite.jdbc.values;

import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoField;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A date and a time as ISO 8601 text, e.g. {@code 2024-02-29 13:14:15.5+01:00}. That is also the Go driver's format.
 *
 * @param offset null if the text has none
 */
record IsoTime(LocalDateTime local, ZoneOffset offset) {
    /** Always has seconds, and omits trailing zeros, so that equal times have equal text. */
    private static final DateTimeFormatter TIME = new DateTimeFormatterBuilder()
            .appendPattern("HH:mm:ss")
            .appendFraction(ChronoField.NANO_OF_SECOND, 0, 9, true)
            .toFormatter(Locale.ROOT);

    /** Ignores digits beyond nanoseconds. */
    private static final Pattern PATTERN = Pattern.compile("(?<date>[-+]?\\d{4,9}-\\d\\d-\\d\\d)?"
            + "(?:(?:^|[T ])(?<time>\\d\\d:\\d\\d(?::\\d\\d(?:\\.\\d{1,9})?)?)(?:(?<=\\.\\d{9})\\d+)?"
            + " ?(?<offset>Z|[-+]\\d\\d(?::?\\d\\d){0,2})?)?");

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

    static String format(LocalTime time) {
        return TIME.format(time);
    }

    static String format(LocalDateTime time) {
        return time.toLocalDate() + " " + format(time.toLocalTime());
    }

    static String format(OffsetTime time) {
        return format(time.toLocalTime()) + format(time.getOffset());
    }

    static String format(OffsetDateTime time) {
        // SQLite cannot read an offset with seconds, which many zones had before 1900.
        boolean hasSeconds = time.getOffset().getTotalSeconds() % 60 != 0;
        OffsetDateTime readable = hasSeconds ? time.withOffsetSameInstant(ZoneOffset.UTC) : time;
        return format(readable.toLocalDateTime()) + format(readable.getOffset());
    }

    private static String format(ZoneOffset offset) {
        return offset.equals(ZoneOffset.UTC) ? "+00:00" : offset.getId();
    }
}
