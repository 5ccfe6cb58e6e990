package quorlite.jdbc.values;

import java.sql.SQLException;
import quorlite.jdbc.errors.SqlState;

/** Validates the positions in a BLOB or a CLOB, which start at 1. */
final class LobRanges {
    private LobRanges() {}

    /** Returns the index for a position, which can be just after the end. */
    static int toIndex(long position, int size) throws SQLException {
        if (position < 1 || position > size + 1L) {
            throw SqlState.MISUSE.exception("position " + position + " is not between 1 and " + (size + 1L));
        }
        return (int) position - 1;
    }

    /** Returns the index after {@code length} elements from {@code start}, or the size if there are fewer. */
    static int toEnd(int start, long length, int size) throws SQLException {
        if (length < 0) {
            throw SqlState.MISUSE.exception("the length is negative");
        }
        return start + (int) Math.min(length, size - start);
    }

    static <T> T checkNotFreed(T content) throws SQLException {
        if (content == null) {
            throw SqlState.MISUSE.exception("the object has been freed");
        }
        return content;
    }
}
