package quorlite.jdbc.values;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.SQLException;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZonedDateTime;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import quorlite.jdbc.errors.SqlState;

/** Converts a stored value to the class that the application has passed to {@code getObject}. */
public final class TypedValues {
    private interface Conversion {
        Object apply(Object stored) throws SQLException;
    }

    private static final Map<Class<?>, Conversion> CONVERSIONS = new HashMap<>();

    static {
        add(StoredValues::toObject, Object.class);
        add(StoredValues::toText, String.class);
        add(StoredValues::toBytes, byte[].class);
        add(StoredValues::toBoolean, Boolean.class);
        add(stored -> (byte) StoredValues.toInteger(stored, Byte.MIN_VALUE, Byte.MAX_VALUE), Byte.class);
        add(stored -> (short) StoredValues.toInteger(stored, Short.MIN_VALUE, Short.MAX_VALUE), Short.class);
        add(stored -> (int) StoredValues.toInteger(stored, Integer.MIN_VALUE, Integer.MAX_VALUE), Integer.class);
        add(stored -> StoredValues.toInteger(stored, Long.MIN_VALUE, Long.MAX_VALUE), Long.class);
        add(stored -> (float) StoredValues.toDouble(stored), Float.class);
        add(StoredValues::toDouble, Double.class);
        add(StoredValues::toBigDecimal, BigDecimal.class);
        add(stored -> StoredValues.toBigDecimal(stored).toBigInteger(), BigInteger.class);
        add(TypedValues::toUuid, UUID.class);
        add(stored -> new MemoryBlob(StoredValues.toBytes(stored).clone()), Blob.class);
        add(stored -> new MemoryClob(StoredValues.toText(stored)), Clob.class, NClob.class);
        add(stored -> LegacyTimes.toDate(stored, null), Date.class);
        add(stored -> LegacyTimes.toTime(stored, null), Time.class);
        add(stored -> LegacyTimes.toTimestamp(stored, null), Timestamp.class, java.util.Date.class);
        add(StoredTimes::toLocalDateTime, LocalDateTime.class);
        add(stored -> StoredTimes.toLocalDateTime(stored).toLocalDate(), LocalDate.class);
        add(stored -> StoredTimes.toLocalDateTime(stored).toLocalTime(), LocalTime.class);
        add(StoredTimes::toOffsetDateTime, OffsetDateTime.class);
        add(stored -> StoredTimes.toOffsetDateTime(stored).toOffsetTime(), OffsetTime.class);
        add(stored -> StoredTimes.toOffsetDateTime(stored).toZonedDateTime(), ZonedDateTime.class);
        add(stored -> StoredTimes.toOffsetDateTime(stored).toInstant(), Instant.class);
    }

    private TypedValues() {}

    /** Converts a stored value. NULL becomes null. */
    public static <T> T convert(Object stored, Class<T> type) throws SQLException {
        Conversion conversion = CONVERSIONS.get(type);
        if (conversion == null) {
            throw SqlState.unsupported("reading a value as " + type);
        }
        return stored == null ? null : type.cast(conversion.apply(stored));
    }

    private static void add(Conversion conversion, Class<?>... types) {
        for (Class<?> type : types) {
            CONVERSIONS.put(type, conversion);
        }
    }

    private static UUID toUuid(Object stored) throws SQLException {
        try {
            return UUID.fromString(StoredValues.toText(stored));
        } catch (IllegalArgumentException e) {
            throw StoredValues.newCastException(stored, "UUID");
        }
    }
}
