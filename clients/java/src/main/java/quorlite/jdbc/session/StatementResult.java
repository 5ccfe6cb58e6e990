package quorlite.jdbc.session;

import quorlite.jdbc.hrana.StepResult;

/**
 * The result of a statement.
 *
 * @param updateCount the number of rows that the statement has inserted, updated or deleted
 * @param insertedRowId the rowid of the last row that the statement has inserted, or null
 */
public record StatementResult(RowSource rows, long updateCount, Long insertedRowId) {
    static StatementResult of(StepResult result) {
        // After an INSERT that has changed nothing, SQLite still reports the rowid of an earlier INSERT.
        Long rowId = result.affectedRows() > 0 ? result.lastInsertRowId() : null;
        return new StatementResult(
                new BufferedRows(result.columns(), result.openReader()), result.affectedRows(), rowId);
    }
}
