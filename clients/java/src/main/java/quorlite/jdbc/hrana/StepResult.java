package quorlite.jdbc.hrana;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.List;
import quorlite.jdbc.json.Json;

/** The complete result of one statement. Its rows stay encoded until they are read, which takes far less memory. */
public final class StepResult {
    /** The result of a statement without rows and without a count. */
    public static final StepResult EMPTY = new StepResult(new byte[] {'[', ']'});

    private final byte[] body;
    private int rowsStart;
    private int rowsEnd = 2;
    private List<Column> columns = List.of();
    private long affectedRows;
    private Long lastInsertRowId;
    private boolean isRowIdWithheld;

    private StepResult(byte[] body) {
        this.body = body;
    }

    /** Reads the result that starts at the current token of a parser for {@code body}. */
    static StepResult read(JsonParser parser, byte[] body) throws IOException {
        var result = new StepResult(body);
        Json.readFields(parser, name -> {
            switch (name) {
                case "cols" -> result.columns = Column.readAll(parser);
                case "affected_row_count" -> result.affectedRows = parser.getLongValue();
                case "last_insert_rowid" ->
                    result.lastInsertRowId = parser.hasToken(JsonToken.VALUE_NULL) ? null : parser.getValueAsLong();
                case "row_id_withheld" -> result.isRowIdWithheld = parser.getBooleanValue();
                case "rows" -> {
                    result.rowsStart = (int) parser.currentTokenLocation().getByteOffset();
                    result.rowsEnd =
                            (int) parser.skipChildren().currentLocation().getByteOffset();
                }
                default -> {}
            }
        });
        return result;
    }

    /** Returns the columns, which are empty if the statement has no result set. */
    public List<Column> columns() {
        return columns;
    }

    /** Returns the number of rows that an INSERT, UPDATE or DELETE has changed, and otherwise 0. */
    public long affectedRows() {
        return affectedRows;
    }

    /** Returns {@code last_insert_rowid()} after an INSERT, and otherwise null. */
    public Long lastInsertRowId() {
        return lastInsertRowId;
    }

    /** Returns whether BEGIN CONCURRENT has withheld the rowid, in which case {@link #lastInsertRowId} is null. */
    public boolean isRowIdWithheld() {
        return isRowIdWithheld;
    }

    /** Adds everything that the application can learn from this result to a hash. */
    public void addTo(MessageDigest digest) {
        digest.update((columns + " " + affectedRows + " " + lastInsertRowId).getBytes(StandardCharsets.UTF_8));
        digest.update(body, rowsStart, rowsEnd - rowsStart);
    }

    /** Returns a reader that is positioned before the first row. */
    public Reader openReader() {
        return new Reader();
    }

    /** Decodes the rows one at a time. */
    public final class Reader {
        private JsonParser parser;

        private Reader() {}

        /** Returns the next row, or null after the last row. */
        public Object[] next() throws IOException {
            if (parser == null) {
                parser = Json.FACTORY.createParser(body, rowsStart, rowsEnd - rowsStart);
                parser.nextToken();
            }
            if (parser.nextToken() == JsonToken.START_ARRAY) {
                return RowDecoder.read(parser, columns.size());
            }
            parser.close();
            return null;
        }
    }
}
