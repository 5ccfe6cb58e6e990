package quorlite.jdbc.session;

import java.io.IOException;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.hrana.StepResult;

/** The rows of a result that has arrived completely. */
record BufferedRows(StepResult result, StepResult.Reader reader) implements RowSource {
    BufferedRows(StepResult result) {
        this(result, result.openReader());
    }

    @Override
    public List<Column> columns() {
        return result.columns();
    }

    @Override
    public RowSource rereadBuffer() {
        return new BufferedRows(result);
    }

    @Override
    public Object[] next() throws SQLException {
        try {
            return reader.next();
        } catch (IOException e) {
            throw Failure.fromDecoder(e).toException();
        }
    }
}
