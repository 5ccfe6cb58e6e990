// Saves the edits of a table atomically. A failure or a conflict keeps all of them.

import { signal } from "@preact/signals";
import type { Cell } from "../api/rows";
import { executeWrites, newIdempotencyKey, queryRows, UnknownOutcomeError } from "../api/sql";
import { formatCount, pluralize } from "../format";
import { transaction } from "../query/transaction";
import { quoteIdentifier } from "../ui/cell";
import { showToast } from "../ui/copy";
import { bindValue } from "./browse";
import {
  comparedColumns,
  discardEdits,
  type Edit,
  edits,
  editsForTable,
  editStatement,
  isSameValue,
  sentEdits,
  storeEdit,
} from "./edits";
import { readSchema } from "./schema";

/** Explains why a statement has changed no row, although its row appears unchanged after the rollback. */
const NO_MATCH =
  "A row was not found. A trigger or cascade may have changed or skipped it. Save one row at a time, or use SQL.";

interface SaveState {
  isRunning?: boolean;
  error?: string;
  /** The request with an unknown outcome, which the next save repeats. */
  unconfirmed?: { batch: Edit[]; key: string };
}

/** The state of the last save, by table name. */
export const saves = signal<ReadonlyMap<string, SaveState>>(new Map());

function setSaveState(table: string, state: SaveState): void {
  if (!state.isRunning && !state.unconfirmed) for (const edit of editsForTable(table)) sentEdits.delete(edit.id);
  saves.value = new Map(saves.value).set(table, state);
}

export function discardTableEdits(table: string): void {
  setSaveState(table, {});
  discardEdits(editsForTable(table));
  void readSchema();
}

export async function saveEdits(table: string): Promise<void> {
  const previous = saves.value.get(table);
  const { batch, key } = previous?.unconfirmed ?? { batch: editsForTable(table), key: newIdempotencyKey() };
  // The save would not be a part of the transaction, and could wait for its write lock.
  if (previous?.isRunning || transaction.value || batch.length === 0) return;
  for (const edit of batch) sentEdits.add(edit.id);
  setSaveState(table, { isRunning: true });
  try {
    const index = await executeWrites(
      batch.map((edit) => editStatement(edit)),
      key,
    );
    batch.forEach(removeSavedChanges);
    setSaveState(table, {});
    showToast(`${pluralize(batch.length, "row")} changed at log index ${formatCount(index)}.`);
  } catch (error) {
    const { message, cause } = error as Error;
    if (error instanceof UnknownOutcomeError)
      return setSaveState(table, { error: message, unconfirmed: { batch, key } });
    const isUnmatched = cause === "condition_failed";
    const hasConflict = isUnmatched && (await markConflicts(batch).catch(() => false));
    if (!hasConflict)
      return setSaveState(table, { error: `${isUnmatched ? NO_MATCH : message}\nNo changes were saved.` });
    setSaveState(table, {});
  }
  await readSchema();
}

/** Keeps only what the user has changed in the row since `saved` was sent. */
function removeSavedChanges(saved: Edit): void {
  sentEdits.delete(saved.id);
  const pending = edits.value.get(saved.id);
  if (!pending || (saved.isDeleted && pending.isDeleted)) discardEdits([saved]);
  else storeEdit({ ...pending, seen: new Map([...pending.seen, ...saved.changes]), conflict: undefined });
}

/** Reads the rows of `batch` again, and records in each edit how its row differs. Returns whether any row does. */
async function markConflicts(batch: Edit[]): Promise<boolean> {
  const queries = batch.map((edit) => {
    const values: Cell[] = [];
    const where = [...edit.key].map(([name, value]) => `${name} = ${bindValue(value, values)}`).join(" AND ");
    const columns = comparedColumns(edit).map(quoteIdentifier).join(", ");
    return { sql: `SELECT ${columns} FROM ${quoteIdentifier(edit.table)} WHERE ${where}`, values };
  });
  const results = await queryRows(queries, "&level=weak");
  let hasConflict = false;
  for (const [position, edit] of batch.entries()) {
    const row = results[position]?.rows[0];
    const current = comparedColumns(edit).map((name, i) => [name, row?.[i] ?? null] as const);
    const differences = new Map(current.filter(([name, value]) => !isSameValue(value, edit.seen.get(name))));
    const conflict = !row ? null : differences.size > 0 ? differences : undefined;
    hasConflict ||= conflict !== undefined;
    storeEdit({ ...(edits.value.get(edit.id) ?? edit), conflict });
  }
  return hasConflict;
}
