package quorlite.jdbc.session;

import quorlite.jdbc.hrana.StepResult;

/**
 * The result of a statement.
 *
 * @param updateCount the number of rows that the statement has inserted, updated or deleted
 * @param lastInsertRowId {@code last_insert_rowid()} after an INSERT, which may be from an earlier INSERT, or null
 * @param isRowIdWithheld whether BEGIN CONCURRENT has withheld that rowid
 */
public record StatementResult(RowSource rows, long updateCount, Long lastInsertRowId, boolean isRowIdWithheld) {
    static StatementResult of(StepResult result) {

        return new StatementResult(
                new BufferedRows(result), result.affectedRows(), result.lastInsertRowId(), result.isRowIdWithheld());
    }
}
