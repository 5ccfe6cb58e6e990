package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.json.Json;

/**
 * Decodes the response to a cursor request while it arrives. The response has one JSON value per line, and an error can
 * replace any line after the first:
 *
 * <pre>
 * {"baton":"…"}
 * {"type":"step_begin","cols":[…]}
 * [1,"a row"]
 * {"type":"step_end"}
 * </pre>
 *
 * <p>Only the last statement of the request may have rows.
 */
public final class Cursor {
    private final InputStream body;
    private final JsonParser parser;
    private final List<Object[]> buffered = new ArrayList<>();
    private int nextBufferedIndex;

    private String baton;
    private List<Column> columns = List.of();
    private ServerError error;
    private int unfinishedStatements;

    private Cursor(InputStream body, int statementCount) throws IOException {
        this.unfinishedStatements = statementCount;
        this.body = body;
        this.parser = Json.FACTORY.createParser(body);
    }

    /** Reads the response until it has ended, or its size exceeds {@code bufferBytes}. */
    public static Cursor open(InputStream body, int statementCount, int bufferBytes) throws IOException {
        var cursor = new Cursor(body, statementCount);
        for (Object[] row = cursor.readRow(); row != null; row = cursor.readRow()) {
            cursor.buffered.add(row);
            if (cursor.parser.currentLocation().getByteOffset() > bufferBytes) {
                break;
            }
        }
        return cursor;
    }

    /** Returns the baton for the next request, which can be sent while the cursor is still open. */
    public String baton() {
        return baton;
    }

    /** Returns the columns of the result. */
    public List<Column> columns() {
        return columns;
    }

    /** Returns the error with which the server has ended the result, or null. */
    public ServerError error() {
        return error;
    }

    /** Returns whether the server has reported the end of the result, or an error. */
    public boolean isComplete() {
        return unfinishedStatements == 0 || error != null;
    }

    /** Returns whether a statement before the query has failed. */
    public boolean isQuerySkipped() {
        return unfinishedStatements > 1;
    }

    /** Returns the rows that {@link #open} has read. */
    public List<Object[]> bufferedRows() {
        return buffered;
    }

    /** Adds the columns and the buffered rows to a hash. */
    public void addTo(MessageDigest digest) {
        digest.update(columns.toString().getBytes(StandardCharsets.UTF_8));
        // The encoding of arguments distinguishes all types and values.
        buffered.forEach(row -> digest.update(Requests.statement("", row)));
    }

    /**
     * Returns the next row, or null at the end. Check {@link #error} in that case.
     *
     * @throws IOException if the response is truncated
     */
    public Object[] next() throws IOException {
        return nextBufferedIndex < buffered.size() ? buffered.get(nextBufferedIndex++) : readRow();
    }

    /** Ends the request. The server stops a query that is still running. Any thread can call this method. */
    public void close() {
        try {
            body.close();
        } catch (IOException e) {
            // The rest of the response is not needed.
        }
    }

    private Object[] readRow() throws IOException {
        while (!isComplete()) {
            JsonToken token = parser.nextToken();
            if (token == null) {
                throw new EOFException("the response has ended before the result was complete");
            }
            if (token == JsonToken.START_ARRAY) {
                return RowDecoder.read(parser, columns.size());
            }
            Json.readFields(parser, this::readEventField);
            if (isComplete()) {
                finish();
            }
        }
        return null;
    }

    private void readEventField(String name) throws IOException {
        switch (name) {
            case "baton" -> baton = parser.getValueAsString();
            case "cols" -> columns = Column.readAll(parser);
            case "type" -> unfinishedStatements -= parser.getText().equals("step_end") ? 1 : 0;
            case "error" -> error = ServerError.read(parser);
            default -> {}
        }
    }

    private void finish() {
        try (parser) {
            body.skip(Long.MAX_VALUE);
        } catch (IOException e) {
            // Reading to the end only allows the HTTP connection to be reused.
        }
        close();
    }
}
