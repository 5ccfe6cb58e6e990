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

    /** Returns the type of a result's column. If the name is not conclusive, a stored value from the column decides. */
    public JDBCType toResultType(Object sample) {
        boolean isWide = sample instanceof Long integer && integer != integer.intValue();
        return switch (name) {
            case "BOOLEAN",
                    "BIGINT",
                    "DECIMAL",
                    "REAL",
                    "FLOAT",
                    "DOUBLE",
                    "CHAR",
                    "CLOB",
                    "BLOB",
                    "DATE",
                    "TIME",
                    "TIMESTAMP" -> JDBCType.valueOf(name);
            case "TINYINT", "SMALLINT" -> isWide ? JDBCType.BIGINT : JDBCType.valueOf(name);
            case "DATETIME" -> JDBCType.TIMESTAMP;
            default ->
                switch (StoredValues.storageClass(sample)) {
                    case "INTEGER" -> isWide ? JDBCType.BIGINT : JDBCType.INTEGER;
                    case "REAL" -> JDBCType.DOUBLE;
                    case "TEXT" -> JDBCType.VARCHAR;
                    case "BLOB" -> JDBCType.BLOB;
                    default -> name.isEmpty() ? JDBCType.NUMERIC : toCatalogType();
                };
        };
    }

    /**
     * Returns the type of a table's column. It is one of only three types, as with xerial's sqlite-jdbc, so that
     * Hibernate's schema validation accepts the same schemas.
     */
    public JDBCType toCatalogType() {
        if (name.contains("INT") || name.contains("BOOL")) {
            return JDBCType.INTEGER;
        }
        return Stream.of("REAL", "FLOA", "DOUB", "DEC", "NUM").anyMatch(name::contains)
                ? JDBCType.FLOAT
                : JDBCType.VARCHAR;
    }
}
