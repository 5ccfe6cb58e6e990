package quorlite.jdbc;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.session.StatementResult;
import quorlite.jdbc.sqltext.SqlStatement;

/**
 * The keys from the last execution of a statement.
 *
 * <p>By default, the key of an INSERT is the rowid of its last row, as with xerial's sqlite-jdbc. If the application
 * names the key columns, the driver adds a RETURNING clause, which provides the keys of all rows.
 */
record GeneratedKeys(List<Column> columns, List<Object[]> rows) {
    static final GeneratedKeys NONE = new GeneratedKeys(Column.named("last_insert_rowid()"), List.of());

    /** Splits SQL text, and makes its last statement return the key columns. */
    static List<SqlStatement> parseWithKeyColumns(String sql, String[] keyColumns) throws SQLException {
        List<SqlStatement> statements = SqlStatement.split(sql);
        if (keyColumns != null && !statements.isEmpty()) {
            int last = statements.size() - 1;
            statements.set(last, statements.get(last).returning(List.of(keyColumns)));
        }
        return statements;
    }

    /** Consumes the rows of the results, and uses the rowids if there are no RETURNING clauses. */
    static GeneratedKeys fromResults(List<StatementResult> results) throws SQLException {
        if (results.isEmpty() || results.get(0).rows().columns().isEmpty()) {
            return fromRowIds(results);
        }
        List<Column> columns = results.get(0).rows().columns();
        var rows = new ArrayList<Object[]>();
        for (StatementResult result : results) {
            if (result.rows().columns().equals(columns)) {
                rows.addAll(result.rows().readAll());
            }
        }
        return new GeneratedKeys(columns, rows);
    }

    static GeneratedKeys fromRowIds(List<StatementResult> results) {
        List<Object[]> rows = results.stream()
                .filter(result -> result.insertedRowId() != null)
                .map(result -> new Object[] {result.insertedRowId()})
                .toList();
        return new GeneratedKeys(NONE.columns, rows);
    }
}
