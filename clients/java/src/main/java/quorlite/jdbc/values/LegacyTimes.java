package quorlite.jdbc.values;

import java.sql.Date;
import java.sql.SQLException;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoField;
import java.util.Calendar;
import java.util.GregorianCalendar;
import java.util.Locale;
import java.util.SimpleTimeZone;
import java.util.TimeZone;
import quorlite.jdbc.errors.SqlState;

/**
 * Converts {@link java.util.Date} and its subclasses in {@code java.sql}.
 *
 * <p>These types use the Julian calendar before 1582, unlike {@code java.time}. The conversions therefore use a
 * {@link GregorianCalendar}, so that {@code Date.valueOf("0001-01-01")} is stored as that text.
 *
 * <p>Each {@code calendar} provides the time zone. If it is null, a timestamp is in UTC, and a date or a time of day
 * keeps its wall time in the JVM's time zone.
 */
public final class LegacyTimes {
    private static final TimeZone UTC = TimeZone.getTimeZone("UTC");

    private LegacyTimes() {}

    /** Returns the stored value. */
    public static Object toStored(java.util.Date value, Calendar calendar, TimeFormat format) throws SQLException {
        if (value == null) {
            return null;
        }
        if (format == TimeFormat.MILLIS) {
            return value.getTime();
        }
        boolean isWallTime = value instanceof Date || value instanceof Time;
        OffsetDateTime time;
        try {
            time = toFields(value.getTime(), isWallTime ? zoneOf(calendar) : timestampZoneOf(calendar));
        } catch (DateTimeException e) {
            throw SqlState.INVALID_CAST.exception("could not convert a date to ISO 8601: " + e.getMessage());
        }
        if (value instanceof Date) {
            return time.toLocalDate().toString();
        }
        if (value instanceof Time) {
            return IsoTime.format(time.toLocalTime());
        }
        if (value instanceof Timestamp timestamp) {
            time = time.withNano(timestamp.getNanos());
        }
        return format == TimeFormat.MATTN ? IsoTime.formatWithOffset(time) : IsoTime.format(time.toLocalDateTime());
    }

    /** Converts a stored value. Text without an offset is a time in the calendar's time zone. */
    public static Timestamp toTimestamp(Object stored, Calendar calendar) throws SQLException {
        return StoredTimes.convert(stored, "Timestamp", Timestamp::new, time -> {
            var timestamp = new Timestamp(toMillis(time, timestampZoneOf(calendar)));
            timestamp.setNanos(time.local().getNano());
            return timestamp;
        });
    }

    /** Converts a stored value. Text results in the start of its day in the calendar's time zone. */
    public static Date toDate(Object stored, Calendar calendar) throws SQLException {
        TimeZone zone = zoneOf(calendar);
        return StoredTimes.convert(stored, "Date", Date::new, time -> {
            return new Date(toMillis(toLocal(time, zone).with(LocalTime.MIDNIGHT), zone));
        });
    }

    /** Converts a stored value. Text results in its time on 1970-01-01 in the calendar's time zone. */
    public static Time toTime(Object stored, Calendar calendar) throws SQLException {
        TimeZone zone = zoneOf(calendar);
        return StoredTimes.convert(stored, "Time", Time::new, time -> {
            return new Time(toMillis(toLocal(time, zone).with(LocalDate.EPOCH), zone));
        });
    }

    private static TimeZone timestampZoneOf(Calendar calendar) {
        return calendar == null ? UTC : calendar.getTimeZone();
    }

    private static TimeZone zoneOf(Calendar calendar) {
        return calendar == null ? TimeZone.getDefault() : calendar.getTimeZone();
    }

    private static LocalDateTime toLocal(IsoTime time, TimeZone zone) {
        return time.offset() == null
                ? time.local()
                : toFields(toMillis(time, zone), zone).toLocalDateTime();
    }

    private static long toMillis(IsoTime time, TimeZone defaultZone) {
        if (time.offset() == null) {
            return toMillis(time.local(), defaultZone);
        }
        return toMillis(time.local(), new SimpleTimeZone(time.offset().getTotalSeconds() * 1000, ""));
    }

    private static long toMillis(LocalDateTime time, TimeZone zone) {
        var calendar = new GregorianCalendar(zone, Locale.ROOT);
        calendar.set(
                time.getYear(),
                time.getMonthValue() - 1,
                time.getDayOfMonth(),
                time.getHour(),
                time.getMinute(),
                time.getSecond());
        calendar.set(Calendar.MILLISECOND, time.get(ChronoField.MILLI_OF_SECOND));
        return calendar.getTimeInMillis();
    }

    private static OffsetDateTime toFields(long millis, TimeZone zone) {
        var calendar = new GregorianCalendar(zone, Locale.ROOT);
        calendar.setTimeInMillis(millis);
        int year = calendar.get(Calendar.YEAR);
        return OffsetDateTime.of(
                calendar.get(Calendar.ERA) == GregorianCalendar.BC ? 1 - year : year,
                calendar.get(Calendar.MONTH) + 1,
                calendar.get(Calendar.DAY_OF_MONTH),
                calendar.get(Calendar.HOUR_OF_DAY),
                calendar.get(Calendar.MINUTE),
                calendar.get(Calendar.SECOND),
                calendar.get(Calendar.MILLISECOND) * 1_000_000,
                ZoneOffset.ofTotalSeconds(zone.getOffset(millis) / 1000));
    }
}
