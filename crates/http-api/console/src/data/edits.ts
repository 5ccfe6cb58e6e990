// Buffers row edits in the browser until the user saves them, and then sends them in one request.

import { signal } from "@preact/signals";
import type { Cell } from "../api/rows";
import { newIdempotencyKey, sendWrites, type Statement } from "../api/sql";
import { sqlLiteral, quoteIdentifier, cellText } from "../ui/cell";
import { rowKeyColumns, bindValue, type Row } from "./browse";
import type { Table } from "./schema";

export interface Edit {
  table: Table;
  /** The row as it was read, before any edits. */
  row: Row;
  /** New values by column index. */
  changes: Map<number, Cell>;
  isDeleted: boolean;
}

/** Unsaved edits, keyed by table name and row key. */
export const edits = signal<ReadonlyMap<string, Edit>>(new Map());

export const editId = (table: Table, row: Row): string =>
  JSON.stringify([table.name, ...row.key.map((cell) => `${typeof cell} ${cellText(cell)}`)]);
export const findEdit = (table: Table, row: Row): Edit | undefined => edits.value.get(editId(table, row));
export const editsForTable = (table: Table): Edit[] =>
  [...edits.value.values()].filter((edit) => edit.table.name === table.name);

function storeEdit(edit: Edit): void {
  const all = new Map(edits.value);
  const id = editId(edit.table, edit.row);
  if (edit.isDeleted || edit.changes.size > 0) all.set(id, edit);
  else all.delete(id);
  edits.value = all;
}

export function editCell(table: Table, row: Row, column: number, value: Cell): void {
  const existing = findEdit(table, row);
  const changes = new Map(existing?.changes);
  if (sqlLiteral(value) === sqlLiteral(row.cells[column] ?? null)) changes.delete(column);
  else changes.set(column, value);
  storeEdit({ table, row, changes, isDeleted: false });
}

export function toggleDeleted(table: Table, row: Row): void {
  storeEdit({ table, row, changes: new Map(), isDeleted: !findEdit(table, row)?.isDeleted });
}

export function discardEdits(discarded: Edit[]): void {
  const all = new Map(edits.value);
  for (const edit of discarded) all.delete(editId(edit.table, edit.row));
  edits.value = all;
}

/** Returns a cell's edited value if there is one, and otherwise its original value. */
export function currentValue(table: Table, row: Row, column: number): Cell {
  const edited = findEdit(table, row)?.changes;
  if (!edited?.has(column)) return row.cells[column] ?? null;
  return edited.get(column) ?? null;
}

/**
 * Builds the UPDATE or DELETE for an edit. This is optimistic locking: the WHERE clause also compares the original
 * values, so the statement has no effect if another client has changed them.
 */
export function editStatement(
  { table, row, changes, isDeleted }: Edit,
  renderValue: (value: Cell, values: Cell[]) => string = bindValue,
): Statement {
  const values: Cell[] = [];
  const column = (i: number) => quoteIdentifier(table.columns[i]?.name ?? "");
  const assignments = [...changes].map(([i, value]) => `${column(i)} = ${renderValue(value, values)}`);
  const key = rowKeyColumns(table);
  const keyConditions = key.map((part, i) => `${part} = ${renderValue(row.key[i] ?? null, values)}`);
  // VACUUM can reassign rowids, so compare every column if the row is identified by its rowid. Do the same for a
  // DELETE.
  const comparesAllColumns =
    isDeleted ||
    !table.columns.some((candidate) => candidate.key > 0) ||
    key.some((part) => /^(_?rowid_?|oid)$/.test(part));
  const compared = comparesAllColumns ? table.columns.map((_, i) => i) : [...changes.keys()];
  const unchangedConditions = compared
    .filter((i) => !key.includes(column(i)))
    .map((i) => `${column(i)} IS ${renderValue(row.cells[i] ?? null, values)}`);
  const where = [...keyConditions, ...unchangedConditions].join(" AND ");
  const sql = isDeleted
    ? `DELETE FROM ${quoteIdentifier(table.name)} WHERE ${where}`
    : `UPDATE ${quoteIdentifier(table.name)} SET ${assignments.join(", ")} WHERE ${where}`;
  return { sql, values };
}

/** Returns an edit's SQL with the values inlined, for display. */
export const previewSql = (edit: Edit): string => editStatement(edit, sqlLiteral).sql;

export interface SaveResult {
  index: number;
  savedCount: number;
  /** Edits that were not applied, because another client had changed the row. */
  conflicts: Edit[];
}

/**
 * The last batch of edits and its idempotency key. Retrying the same batch reuses the key, so it is applied only once.
 */
let lastBatch: { text: string; key: string } = { text: "", key: "" };

export async function saveEdits(batch: Edit[]): Promise<SaveResult> {
  const statements = batch.map((edit) => editStatement(edit));
  const text = batch.map(previewSql).join(";");
  if (lastBatch.text !== text) lastBatch = { text, key: newIdempotencyKey() };
  const response = await sendWrites("/db/execute", statements, () => true, {
    headers: { "idempotency-key": lastBatch.key },
  });
  if (response.code === "outcome_unknown")
    throw new Error(
      "The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.",
    );
  const error = response.error ?? response.results.find((result) => result.error)?.error;
  lastBatch = { text: "", key: "" };
  if (error) throw new Error(`${error}\nNo changes were saved.`);
  const conflicts = batch.filter((_, i) => !response.results[i]?.rows_affected);
  discardEdits(batch);
  return { index: response.index, savedCount: batch.length - conflicts.length, conflicts };
}

addEventListener("beforeunload", (event) => {
  if (edits.value.size > 0) event.preventDefault();
});
