package quorlite.jdbc.values;

import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.Locale;
import quorlite.jdbc.errors.SqlState;

/** Converts stored values to numbers, text and bytes. NULL becomes null, or 0 for a primitive type. */
public final class StoredValues {
    private StoredValues() {}

    /** Returns a stored value as for {@code getObject}. As with xerial's sqlite-jdbc, a small integer is an Integer. */
    public static Object toObject(Object stored) {
        if (stored instanceof Long integer && integer == integer.intValue()) {
            return integer.intValue();
        }
        return stored;
    }

    /** Converts a value as {@code CAST(… AS TEXT)} does. */
    public static String toText(Object stored) {
        if (stored instanceof byte[] bytes) {
            return new String(bytes, StandardCharsets.UTF_8);
        }
        if (stored instanceof Double real) {
            return formatReal(real);
        }
        return stored == null ? null : stored.toString();
    }

    /** Converts a value as {@code CAST(… AS BLOB)} does. */
    public static byte[] toBytes(Object stored) {
        if (stored == null || stored instanceof byte[]) {
            return (byte[]) stored;
        }
        return toText(stored).getBytes(StandardCharsets.UTF_8);
    }

    /** Returns whether a number is not 0. Also accepts the text "true" and "false". */
    public static boolean toBoolean(Object stored) throws SQLException {
        if (stored instanceof String text && (text.equalsIgnoreCase("true") || text.equalsIgnoreCase("false"))) {
            return Boolean.parseBoolean(text);
        }
        return toDouble(stored) != 0;
    }

    /** Discards any fraction, and fails unless the result is between {@code min} and {@code max}. */
    public static long toInteger(Object stored, long min, long max) throws SQLException {
        if (stored == null) {
            return 0;
        }
        if (stored instanceof Long integer && integer >= min && integer <= max) {
            return integer;
        }
        BigDecimal number = toBigDecimal(stored);
        if (number.compareTo(BigDecimal.valueOf(min).subtract(BigDecimal.ONE)) <= 0
                || number.compareTo(BigDecimal.valueOf(max).add(BigDecimal.ONE)) >= 0) {
            throw SqlState.OUT_OF_RANGE.exception("the value is not between " + min + " and " + max);
        }
        return number.abs().compareTo(BigDecimal.ONE) < 0 ? 0 : number.longValue();
    }

    /** Returns the nearest double. */
    public static double toDouble(Object stored) throws SQLException {
        if (stored == null) {
            return 0;
        }
        return stored instanceof Number number
                ? number.doubleValue()
                : toBigDecimal(stored).doubleValue();
    }

    /** Returns the exact value of an integer or of text, and the shortest decimal form of a REAL. */
    public static BigDecimal toBigDecimal(Object stored) throws SQLException {
        try {
            return stored == null ? null : new BigDecimal(toText(stored).strip());
        } catch (NumberFormatException e) {
            throw newCastException(stored, "a number");
        }
    }

    /** Returns the name of SQLite's storage class. */
    public static String storageClass(Object stored) {
        if (stored instanceof Number) {
            return stored instanceof Long ? "INTEGER" : "REAL";
        }
        if (stored == null) {
            return "NULL";
        }
        return stored instanceof String ? "TEXT" : "BLOB";
    }

    /** Omits the value, which may be confidential. */
    static SQLException newCastException(Object stored, String type) {
        return SqlState.INVALID_CAST.exception("could not convert this " + storageClass(stored) + " value to " + type);
    }

    /** Uses SQLite's notation, e.g. 12345678.9 and 1.0e+20, where Java would use 1.23456789E7 and 1.0E20. */
    private static String formatReal(double real) {
        if (Double.isInfinite(real)) {
            return real > 0 ? "Inf" : "-Inf";
        }
        BigDecimal decimal = BigDecimal.valueOf(real).stripTrailingZeros();
        int exponent = decimal.precision() - decimal.scale() - 1;
        boolean isPlain = exponent >= -4 && exponent < 17;
        String digits = (isPlain ? decimal : decimal.movePointLeft(exponent).stripTrailingZeros()).toPlainString();
        return digits
                + (digits.contains(".") ? "" : ".0")
                + (isPlain ? "" : String.format(Locale.ROOT, "e%+03d", exponent));
    }
}
