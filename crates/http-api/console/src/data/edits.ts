// Buffers row edits in the browser until the user saves them. An edit keeps the key, the column names and the values that
// the user saw, so it means the same after the grid or the schema has changed.

import { signal } from "@preact/signals";
import type { Cell } from "../api/rows";
import type { Statement } from "../api/sql";
import { sqlLiteral, quoteIdentifier } from "../ui/cell";
import { rowKeyColumns, bindValue, type Row } from "./browse";
import { conflictClause, primaryKeyColumns, type Table } from "./schema";

/** Values by column name. */
export type Values = ReadonlyMap<string, Cell>;

export interface Edit {
  id: string;
  table: string;
  conflictClause: string;
  /** The values that identify the row, by quoted column name. */
  key: Values;
  /** VACUUM can reassign a rowid, so it does not identify the row by itself. */
  isKeyRowid: boolean;
  /** The row as the user saw it. */
  seen: Values;
  changes: Values;
  isDeleted: boolean;
  /** After a conflict, the current values that differ from `seen`, or null if the row no longer exists. */
  conflict?: Values | null;
}

/** Unsaved edits by their ID. */
export const edits = signal<ReadonlyMap<string, Edit>>(new Map());

/** The edits that have been sent, but whose outcome is not known yet. */
export const sentEdits = new Set<string>();

export const isSameValue = (a: Cell = null, b: Cell = null): boolean => sqlLiteral(a) === sqlLiteral(b);

const editId = (table: Table, row: Row): string => JSON.stringify([table.name, ...row.key.map(sqlLiteral)]);
export const findEdit = (table: Table, row: Row): Edit | undefined => edits.value.get(editId(table, row));
export const editsForTable = (name: string): Edit[] => [...edits.value.values()].filter((edit) => edit.table === name);

/** Stores an edit without the changes that restore the seen value, unless an earlier change is just being saved. */
export function storeEdit(edit: Edit): void {
  const isChange = ([name, value]: [string, Cell]) =>
    sentEdits.has(edit.id) || !isSameValue(value, edit.seen.get(name));
  const changes = new Map([...edit.changes].filter(isChange));
  if (!edit.isDeleted && changes.size === 0) discardEdits([edit]);
  else edits.value = new Map(edits.value).set(edit.id, { ...edit, changes });
}

export function discardEdits(discarded: Edit[]): void {
  const all = new Map(edits.value);
  for (const edit of discarded) all.delete(edit.id);
  edits.value = all;
}

/** Returns the row's edit, which has seen the displayed value of each of `columns` that it has not already changed. */
function continueEdit(table: Table, row: Row, columns: string[]): Edit {
  const displayed = new Map(table.columns.map(({ name }, i) => [name, row.cells[i] ?? null]));
  const key = rowKeyColumns(table);
  const edit = findEdit(table, row) ?? {
    id: editId(table, row),
    table: table.name,
    conflictClause: conflictClause(table),
    key: new Map(key.map((name, i) => [name, row.key[i] ?? null])),
    isKeyRowid: key.join() !== primaryKeyColumns(table).map(quoteIdentifier).join(),
    seen: displayed,
    changes: new Map(),
    isDeleted: false,
  };
  const seen = new Map(edit.seen);
  for (const name of columns) if (!edit.changes.has(name)) seen.set(name, displayed.get(name) ?? null);
  return { ...edit, seen };
}

export function editCell(table: Table, row: Row, column: string, value: Cell): void {
  const edit = continueEdit(table, row, [column]);
  storeEdit({ ...edit, changes: new Map(edit.changes).set(column, value), isDeleted: false });
}

export function toggleDeleted(table: Table, row: Row): void {
  const edit = continueEdit(
    table,
    row,
    table.columns.map((column) => column.name),
  );
  storeEdit({ ...edit, isDeleted: !edit.isDeleted });
}

/** Returns a cell's edited value if there is one, and otherwise its stored value. */
export function currentValue(table: Table, row: Row, column: number): Cell {
  const edited = findEdit(table, row)?.changes.get(table.columns[column]?.name ?? "");
  return edited === undefined ? (row.cells[column] ?? null) : edited;
}

/** Returns the columns that must still have the values that the user saw. */
export const comparedColumns = (edit: Edit): string[] => [
  ...(edit.isDeleted || edit.isKeyRowid ? edit.seen : edit.changes).keys(),
];

/**
 * Builds the UPDATE or DELETE for an edit. This is optimistic locking: the WHERE clause also compares the seen values,
 * and the request is rolled back if the statement matches no row.
 */
export function editStatement(edit: Edit, renderValue: (value: Cell, values: Cell[]) => string = bindValue): Statement {
  const values: Cell[] = [];
  const changes = edit.isDeleted ? [] : [...edit.changes];
  const assignments = changes.map(([name, value]) => `${quoteIdentifier(name)} = ${renderValue(value, values)}`);
  const conditions = [...edit.key].map(([name, value]) => `${name} = ${renderValue(value, values)}`);
  for (const name of comparedColumns(edit)) {
    const seen = edit.seen.get(name) ?? null;
    // The column's own collation could ignore a change, e.g. of case.
    if (typeof seen === "string")
      conditions.push(`${quoteIdentifier(name)} IS ${renderValue(seen, values)} COLLATE BINARY`);
    else if (!edit.key.has(quoteIdentifier(name)))
      conditions.push(`${quoteIdentifier(name)} IS ${renderValue(seen, values)}`);
  }
  const table = quoteIdentifier(edit.table);
  const action = edit.isDeleted
    ? `DELETE FROM ${table}`
    : `UPDATE${edit.conflictClause} ${table} SET ${assignments.join(", ")}`;
  return { sql: `${action} WHERE ${conditions.join(" AND ")}`, values, rows: 1 };
}
