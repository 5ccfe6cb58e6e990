package quorlite.jdbc.values;

import java.io.IOException;
import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.SQLException;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.temporal.Temporal;
import java.util.Calendar;
import java.util.UUID;
import quorlite.jdbc.errors.SqlState;

/** Converts the application's values to stored values. The results do not change if the originals are modified. */
public final class Arguments {
    /** The length for a stream that is read to its end. */
    public static final long UNKNOWN_LENGTH = -1;

    private static final BigDecimal INTEGER_MIN = BigDecimal.valueOf(Long.MIN_VALUE);
    private static final BigDecimal INTEGER_MAX = BigDecimal.valueOf(Long.MAX_VALUE);

    private Arguments() {}

    /** Converts a value as for {@code setObject}. */
    public static Object toStored(Object value, TimeFormat timeFormat, DecimalFormat decimalFormat)
            throws SQLException {
        if (value == null || value instanceof String || value instanceof Long || value instanceof Double) {
            return value;
        } else if (value instanceof Integer || value instanceof Short || value instanceof Byte) {
            return ((Number) value).longValue();
        } else if (value instanceof Float real) {
            return real.doubleValue();
        } else if (value instanceof BigDecimal decimal) {
            return decimalFormat == DecimalFormat.TEXT ? decimal.toString() : toNumber(decimal);
        } else if (value instanceof BigInteger integer) {
            return toStored(new BigDecimal(integer), timeFormat, decimalFormat);
        } else if (value instanceof Boolean flag) {
            return flag ? 1L : 0L;
        } else if (value instanceof byte[] bytes) {
            return bytes.clone();
        } else if (value instanceof java.util.Date date) {
            return LegacyTimes.toStored(date, null, timeFormat);
        } else if (value instanceof Calendar calendar) {
            return LegacyTimes.toStored(calendar.getTime(), calendar, timeFormat);
        } else if (value instanceof Blob blob) {
            return readBytes(blob.getBinaryStream(), UNKNOWN_LENGTH);
        } else if (value instanceof Clob clob) {
            return readText(clob.getCharacterStream(), UNKNOWN_LENGTH);
        } else if (value instanceof Temporal time) {
            return timeFormat == TimeFormat.MILLIS ? time.toString() : formatTime(time, timeFormat);
        } else if (value instanceof CharSequence
                || value instanceof Character
                || value instanceof UUID
                || value instanceof Enum) {
            return value.toString();
        }
        throw SqlState.unsupported("a parameter of " + value.getClass());
    }

    /** Reads exactly {@code length} bytes. Returns null for a null stream. */
    public static byte[] readBytes(InputStream stream, long length) throws SQLException {
        if (stream == null) {
            return null;
        }
        try {
            byte[] bytes = stream.readNBytes(toLimit(length));
            checkLength(bytes.length, length);
            return bytes;
        } catch (IOException e) {
            throw newReadException(e);
        }
    }

    /** Reads exactly {@code length} characters. Returns null for a null reader. */
    public static String readText(Reader reader, long length) throws SQLException {
        if (reader == null) {
            return null;
        }
        var text = new StringBuilder();
        var buffer = new char[4096];
        try {
            for (int remaining = toLimit(length), count; remaining > 0; remaining -= count) {
                count = reader.read(buffer, 0, Math.min(buffer.length, remaining));
                if (count < 0) {
                    break;
                }
                text.append(buffer, 0, count);
            }
        } catch (IOException e) {
            throw newReadException(e);
        }
        checkLength(text.length(), length);
        return text.toString();
    }

    /** A value with decimal places stays a real even if they are zero, so that {@code 5 / 2.00} is 2.5. */
    private static Object toNumber(BigDecimal decimal) throws SQLException {
        if (decimal.scale() <= 0 && decimal.compareTo(INTEGER_MIN) >= 0 && decimal.compareTo(INTEGER_MAX) <= 0) {
            return decimal.longValue();
        }
        double real = Double.parseDouble(decimal.toString());
        if (Double.isInfinite(real) || BigDecimal.valueOf(real).compareTo(decimal) != 0) {
            throw SqlState.OUT_OF_RANGE.exception("the number cannot be stored exactly as a 64-bit integer or real; "
                    + "round it to 15 significant digits, or bind a string for a TEXT column");
        }
        return real;
    }

    private static String formatInstant(OffsetDateTime time, TimeFormat format) {
        return format == TimeFormat.MATTN
                ? IsoTime.formatWithOffset(time)
                : IsoTime.format(time.withOffsetSameInstant(ZoneOffset.UTC).toLocalDateTime());
    }

    private static String formatTime(Temporal value, TimeFormat format) throws SQLException {
        try {
            return formatTimeInRange(value, format);
        } catch (DateTimeException e) {
            throw SqlState.OUT_OF_RANGE.exception("could not convert a time to UTC: " + e.getMessage());
        }
    }

    private static String formatTimeInRange(Temporal value, TimeFormat format) throws SQLException {
        return switch (value) {
            case LocalTime time -> IsoTime.format(time);
            case LocalDateTime time -> IsoTime.format(time);
            case OffsetTime time -> IsoTime.format(time);
            case OffsetDateTime time -> formatInstant(time, format);
            case ZonedDateTime time -> formatInstant(time.toOffsetDateTime(), format);
            case Instant instant -> formatInstant(instant.atOffset(ZoneOffset.UTC), format);
            case LocalDate date -> date.toString();
            default -> throw SqlState.unsupported("a parameter of " + value.getClass());
        };
    }

    private static int toLimit(long length) {
        return length < 0 ? Integer.MAX_VALUE : (int) Math.min(length, Integer.MAX_VALUE);
    }

    private static void checkLength(int actual, long expected) throws SQLException {
        if (actual < expected) {
            throw SqlState.MISUSE.exception("the stream has a length of " + actual + " instead of " + expected);
        }
    }

    private static SQLException newReadException(IOException cause) {
        SQLException exception = SqlState.GENERAL.exception("could not read a parameter: " + cause);
        exception.initCause(cause);
        return exception;
    }
}
