package quorlite.jdbc.session;

import java.io.IOException;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.hrana.StepResult;

/** The rows of a result that has arrived completely. */
record BufferedRows(List<Column> columns, StepResult.Reader reader) implements RowSource {
    @Override
    public Object[] next() throws SQLException {
        try {
            return reader.next();
        } catch (IOException e) {
            throw Failure.fromDecoder(e).toException();
        }
    }
}
