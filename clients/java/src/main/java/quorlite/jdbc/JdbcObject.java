package quorlite.jdbc;

import java.sql.SQLException;
import java.sql.Wrapper;
import quorlite.jdbc.errors.SqlState;

/** The base of the driver's JDBC objects, none of which wraps another object. */
abstract class JdbcObject implements Wrapper {
    @Override
    public final <T> T unwrap(Class<T> type) throws SQLException {
        if (!isWrapperFor(type)) {
            throw SqlState.MISUSE.exception("this object does not implement " + type.getName());
        }
        return type.cast(this);
    }

    @Override
    public final boolean isWrapperFor(Class<?> type) {
        return type.isInstance(this);
    }

    static void checkNotNegative(long value, String name) throws SQLException {
        if (value < 0) {
            throw SqlState.MISUSE.exception(name + " must not be negative");
        }
    }

    /** Converts the number of a column or a parameter, which starts at 1, to an array index. */
    static int toIndex(int number, int count, String name) throws SQLException {
        if (number < 1 || number > count) {
            throw SqlState.INVALID_INDEX.exception(name + " " + number + " does not exist; there are " + count);
        }
        return number - 1;
    }
}
