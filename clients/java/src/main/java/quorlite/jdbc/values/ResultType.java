package quorlite.jdbc.values;

import java.sql.JDBCType;
import java.util.regex.Pattern;

/**
 * Finds a type that can hold all values in a column of a result.
 *
 * <p>Hibernate's native queries choose one getter for the whole column, but in SQLite each value has its own type. For
 * example, a NUMERIC column stores 10.00 as an integer and 19.99 as a real. The type therefore starts as the declared
 * type, and is widened for each value that it cannot hold.
 */
public final class ResultType {
    private static final Pattern DATE = Pattern.compile("\\d{4}-\\d\\d-\\d\\d");
    private static final Pattern TIME = Pattern.compile("\\d\\d:\\d\\d.*");

    private final DeclaredType declared;
    /** OTHER while neither the declaration nor a value has suggested a type. */
    private JDBCType type;
    /** The common class of what {@code getObject} returns, or null before the first value. */
    private Class<?> objectClass;

    private boolean hasUnseenRows;

    /** Starts with the type in the table's definition, which is empty for an expression. */
    public ResultType(String declaredType) {
        declared = DeclaredType.parse(declaredType);
        type = declared.toJdbcType();
    }

    /** Widens the type if it cannot hold a stored value. */
    public void include(Object stored) {
        if (stored == null) {
            return;
        }
        if (!canHold(stored)) {
            type = widenFor(stored);
        }
        Object object = StoredValues.toObject(stored);
        if (objectClass == null) {
            objectClass = object.getClass();
        }
        while (!objectClass.isInstance(object)) {
            objectClass = objectClass.getSuperclass();
        }
    }

    /** Allows for rows that have not arrived yet, in which a numeric expression can be an integer or a real. */
    public void includeUnseenRows() {
        hasUnseenRows = true;
        if (isNumeric() && declared.toJdbcType() == JDBCType.OTHER) {
            type = JDBCType.NUMERIC;
        }
        if (objectClass != null && Number.class.isAssignableFrom(objectClass)) {
            objectClass = Number.class;
        }
    }

    /** Returns the type. As with xerial's sqlite-jdbc, an expression that is always NULL is NUMERIC. */
    public JDBCType jdbcType() {
        if (type == JDBCType.BLOB) {
            // getObject returns a byte array, not a Blob.
            return JDBCType.VARBINARY;
        }
        return type == JDBCType.OTHER && !hasUnseenRows ? JDBCType.NUMERIC : type;
    }

    /** Returns the declared name, unless there is none or the values do not match it. */
    public String name() {
        if (!declared.name().isEmpty() && type == declared.toJdbcType()) {
            return declared.name();
        }
        return switch (type) {
            case VARCHAR -> "TEXT";
            case BLOB -> "BLOB";
            default -> jdbcType().name();
        };
    }

    /** Returns a class of which each value from {@code getObject} is an instance. */
    public Class<?> objectClass() {
        return objectClass == null ? Object.class : objectClass;
    }

    /** Returns whether the values are numbers. */
    public boolean isNumeric() {
        return switch (type) {
            case BOOLEAN, BIGINT, DOUBLE, DECIMAL, NUMERIC -> true;
            default -> false;
        };
    }

    private boolean canHold(Object stored) {
        return switch (type) {
            case BOOLEAN -> stored.equals(0L) || stored.equals(1L);
            case BIGINT -> stored instanceof Long;
            case DOUBLE -> stored instanceof Double;
            case DECIMAL, NUMERIC -> stored instanceof Number;
            case DATE ->
                stored instanceof Long
                        || stored instanceof String text && DATE.matcher(text).matches();
            case TIME ->
                stored instanceof Long
                        || stored instanceof String text && TIME.matcher(text).matches();
            case TIMESTAMP -> StoredTimes.isTime(stored);
            case VARCHAR -> !(stored instanceof byte[]);
            case BLOB -> true;
            default -> false;
        };
    }

    private JDBCType widenFor(Object stored) {
        if (stored instanceof byte[]) {
            return JDBCType.BLOB;
        }
        if (stored instanceof Number && (type == JDBCType.OTHER || type == JDBCType.BOOLEAN)) {
            return stored instanceof Long ? JDBCType.BIGINT : JDBCType.DOUBLE;
        }
        if (stored instanceof Number && isNumeric()) {
            return JDBCType.NUMERIC;
        }
        boolean isPartOfTimestamp = type == JDBCType.DATE || type == JDBCType.TIME;
        return isPartOfTimestamp && StoredTimes.isTime(stored) ? JDBCType.TIMESTAMP : JDBCType.VARCHAR;
    }
}
