package quorlite.jdbc.session;

import java.io.IOException;
import java.io.InputStream;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.hrana.Cursor;

/**
 * The rows of a query, which may still be arriving. They have their own HTTP connection, so the session can run other
 * statements before they are closed.
 */
final class StreamedRows implements RowSource {
    /** Up to this size, a result is received before its query returns, so that the query can be resent. */
    private static final int BUFFER_BYTES = 1 << 20;

    private final Cancellation cancellation;
    private Cursor cursor;
    private Failure failure;
    private boolean exceedsBuffer;
    private volatile boolean isClosed;

    StreamedRows(Cancellation cancellation) {
        this.cancellation = cancellation;
    }

    /** Reads the start of a response. It is called again if the request is resent. */
    void fillBuffer(InputStream body, int statementCount) throws IOException {
        cursor = Cursor.open(body, statementCount, BUFFER_BYTES);
        if (cursor.error() != null && cursor.error().reasonCode().equals("LEADER_LOST")) {
            throw new IOException(cursor.error().message());
        }
        exceedsBuffer = isArriving();
        if (exceedsBuffer) {
            cancellation.stopTimer();
        }
    }

    Cursor cursor() {
        return cursor;
    }

    /** Returns whether the rows still occupy an HTTP connection. */
    boolean isArriving() {
        return !isClosed && !cursor.isComplete();
    }

    @Override
    public List<Column> columns() {
        return cursor.columns();
    }

    @Override
    public RowSource rereadBuffer() {
        return RowSource.of(columns(), cursor.bufferedRows());
    }

    @Override
    public boolean exceedsBuffer() {
        return exceedsBuffer;
    }

    @Override
    public Object[] next() throws SQLException {
        if (failure == null && isArriving() && cancellation.isCanceled()) {
            failure = Failure.fromCancellation(cancellation);
        }
        Object[] row = failure == null ? readRow() : null;
        if (failure != null) {
            close();
            throw failure.toException();
        }
        return row;
    }

    @Override
    public void close() {
        isClosed = true;
        cursor.close();
    }

    /** Returns null at the end, and after it has set {@link #failure}. */
    private Object[] readRow() {
        cancellation.restartTimer();
        try {
            Object[] row = cursor.next();
            if (row == null && cursor.error() != null) {
                failure = Failure.fromServer(cursor.error());
            }
            return row;
        } catch (IOException e) {
            String message = "could not receive the rest of the result (" + e + "); run the query again";
            failure = cancellation.isCanceled()
                    ? Failure.fromCancellation(cancellation)
                    : Failure.of(SqlState.UNAVAILABLE, "BUSY", message);
            return null;
        } finally {
            cancellation.stopTimer();
        }
    }
}
