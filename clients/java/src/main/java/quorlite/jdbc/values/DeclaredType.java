package quorlite.jdbc.values;

import java.sql.JDBCType;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The type in a column's definition, such as {@code DECIMAL(10, 2)}. SQLite accepts any name, and does not enforce it.
 *
 * @param name in upper case, and empty if the column has no type
 * @param precision 0 if it is absent
 * @param scale 0 if it is absent
 */
public record DeclaredType(String name, int precision, int scale) {
    private static final Pattern SIZE = Pattern.compile("\\(\\s*(\\d{1,9})\\s*(?:,\\s*(\\d{1,9})\\s*)?\\)");

    private static final Pattern INTEGER_NAME = Pattern.compile("\\b(TINY|SMALL|MEDIUM|BIG|U)?INT(EGER|\\d*)\\b");

    /** Parses a type as SQLite reports it. */
    public static DeclaredType parse(String text) {
        String name = text.split("\\(", 2)[0].strip().toUpperCase(Locale.ROOT);
        Matcher size = SIZE.matcher(text);
        if (!size.find()) {
            return new DeclaredType(name, 0, 0);
        }
        int scale = size.group(2) == null ? 0 : Integer.parseInt(size.group(2));
        return new DeclaredType(name, Integer.parseInt(size.group(1)), scale);
    }

    /**
     * Returns the type that the name suggests, or OTHER. Every integer column can contain 64 bits, and every real is a
     * double. JDBC's INTEGER and REAL would make a framework read only 32 bits.
     */
    public JDBCType toJdbcType() {
        if (INTEGER_NAME.matcher(name).find()) {
            return JDBCType.BIGINT;
        } else if (containsAny("CHAR", "CLOB", "TEXT")) {
            return JDBCType.VARCHAR;
        } else if (containsAny("BLOB", "BINARY", "BYTEA")) {
            return JDBCType.BLOB;
        } else if (containsAny("REAL", "FLOA", "DOUB")) {
            return JDBCType.DOUBLE;
        } else if (containsAny("TIMESTAMP", "DATETIME")) {
            return JDBCType.TIMESTAMP;
        }
        return switch (name) {
            case "BOOL", "BOOLEAN" -> JDBCType.BOOLEAN;
            case "DEC", "DECIMAL" -> JDBCType.DECIMAL;
            case "NUM", "NUMBER", "NUMERIC", "MONEY" -> JDBCType.NUMERIC;
            case "DATE" -> JDBCType.DATE;
            case "TIME" -> JDBCType.TIME;
            case "UUID", "JSON", "STRING" -> JDBCType.VARCHAR;
            default -> JDBCType.OTHER;
        };
    }

    private boolean containsAny(String... parts) {
        return Stream.of(parts).anyMatch(name::contains);
    }
}
