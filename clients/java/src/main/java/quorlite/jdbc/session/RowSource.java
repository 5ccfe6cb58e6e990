package quorlite.jdbc.session;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import quorlite.jdbc.hrana.Column;

/** The rows of a result. Each value is null, a Long, a Double, a String or a byte array. */
public interface RowSource extends AutoCloseable {
    /** Returns the columns, which are empty if the statement has no result set. */
    List<Column> columns();

    /** Returns the next row. Returns null only if the result is complete. */
    Object[] next() throws SQLException;

    /** Returns the rows that had arrived when the statement returned, including those that were already read. */
    RowSource rereadBuffer();

    /** Returns whether further rows may follow those of {@link #rereadBuffer}. */
    default boolean exceedsBuffer() {
        return false;
    }

    /** Discards the remaining rows. */
    @Override
    default void close() {}

    /** Reads the remaining rows, and closes the source. */
    default List<Object[]> readAll() throws SQLException {
        try {
            var rows = new ArrayList<Object[]>();
            for (Object[] row = next(); row != null; row = next()) {
                rows.add(row);
            }
            return rows;
        } finally {
            close();
        }
    }

    /** Returns a source for rows that the driver has computed. */
    static RowSource of(List<Column> columns, List<Object[]> rows) {
        Iterator<Object[]> remaining = rows.iterator();
        return new RowSource() {
            @Override
            public List<Column> columns() {
                return columns;
            }

            @Override
            public RowSource rereadBuffer() {
                return of(columns, rows);
            }

            @Override
            public Object[] next() {
                return remaining.hasNext() ? remaining.next() : null;
            }
        };
    }
}
