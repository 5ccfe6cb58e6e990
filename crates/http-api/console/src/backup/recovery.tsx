// Point-in-time recovery: search the log archive, undo a write, download an earlier state of the database, or restore
// tables.

import { useState } from "preact/hooks";
import { nodeNow } from "../cluster/state";
import { readSchema, schema } from "../data/schema";
import { formatCount, formatTime, formatZone, pluralize, toLocalIso } from "../format";
import { hasPermission } from "../login/user";
import { confirmation } from "../ui/dialog";
import { isOperationRunning, startOperation } from "../ui/operations";
import { downloadBackup } from "./download";
import type { Listing } from "./listing";
import { runChange, useTask } from "./task";
import { Timeline } from "./timeline";
import { UndoPanel } from "./undo";

interface Entry {
  /** The log index. It has the form `CLUSTER:INDEX` if the index alone would be ambiguous, e.g. after a restore. */
  position: string;
  time: string;
  user: string | null;
  text: string;
  /** The write or one of its statements returned an error. */
  has_error: boolean;
}

interface SearchResult {
  entries: Entry[];
  /** There are older matching entries. */
  has_more: boolean;
  /** The parts of the range that could not be searched. */
  gaps: { message: string }[];
}

/** An earlier state of the database. `at` is either the position of the last entry to include or a timestamp. */
interface RestorePoint {
  at: string;
  description: string;
  time: number;
}

/** What restoring one table changes. */
interface TableChange {
  name: string;
  rows_inserted: number;
  rows_updated: number;
  rows_deleted: number;
  schema_changes: string[];
}

/** The result of `/quorlite/restore/tables`. */
interface RestorePlan {
  /** `at` identifies the previewed state, even if the restore point was a time. */
  restore_point: { at: string };
  tables: TableChange[];
  foreign_key_violations: { table: string; parent: string; rows: number }[];
  child_tables: TableChange[];
  warnings: string[];
  notes: string[];
}

const beforeEntry = ({ position, time }: Entry): RestorePoint => ({
  at: position.replace(/\d+$/, (index) => String(Number(index) - 1)),
  description: `before entry ${position}`,
  time: Date.parse(time),
});
const atTime = (at: string): RestorePoint => ({
  at,
  description: `at ${formatTime(at)}`,
  time: Date.parse(at),
});

const restorePath = (at: string, tables: string): string =>
  `/quorlite/restore/tables?${new URLSearchParams({ tables, at })}`;

const describeTableChange = (table: TableChange): string =>
  [
    `insert ${pluralize(table.rows_inserted, "row")}`,
    `update ${formatCount(table.rows_updated)}`,
    `delete ${formatCount(table.rows_deleted)}`,
    ...table.schema_changes,
  ].join(", ");

function PlanSummary({ plan, addTable }: { plan: RestorePlan; addTable: (name: string) => void }) {
  return (
    <>
      {plan.tables.map((table) => (
        <p>
          <b>{table.name}</b>
          {describeTableChange(table)}
        </p>
      ))}
      {plan.foreign_key_violations.map(({ table, parent, rows }) => (
        <p class="warn">
          The restore leaves {pluralize(rows, "row")} in {table} without a parent row in {parent}. To keep later rows,
          restore a copy with <code>quorlite restore tables --suffix _old</code> instead.
        </p>
      ))}
      {plan.warnings.map((warning) => (
        <p class="warn">Warning: {warning}</p>
      ))}
      {plan.notes.map((note) => (
        <p class="soft">Note: {note}</p>
      ))}
      {plan.child_tables.map((child) => (
        <p>
          Child table {child.name} may need a restore too: {pluralize(child.rows_inserted, "row")} missing,{" "}
          {formatCount(child.rows_updated)} changed.
          {child.schema_changes.length > 0 && ` Restoring it would ${child.schema_changes.join(", ")}.`}
          <button class="plain" onClick={() => addTable(child.name)}>
            Add {child.name}
          </button>
        </p>
      ))}
    </>
  );
}

function RestorePanel({ restorePoint }: { restorePoint: RestorePoint }) {
  const [tables, setTables] = useState("");
  const [preview, setPreview] = useState<{ path: string } | null>(null);
  const path = restorePath(restorePoint.at, tables);
  // A preview is valid only for the tables and the restore point for which it was requested.
  const { progress, error, result: plan } = useTask<RestorePlan>(preview?.path === path ? preview : null);
  const addTable = (name: string) => {
    setTables(`${tables}, ${name}`);
    setPreview({ path: restorePath(restorePoint.at, `${tables}, ${name}`) });
  };
  const confirmRestore = (plan: RestorePlan) => {
    const names = plan.tables.map((table) => table.name).join(", ");
    const previewedPath = restorePath(plan.restore_point.at, tables);
    confirmation.value = {
      title: `Restore ${names}?`,
      lines: [
        `This restores the state ${restorePoint.description}. All later changes to ${names} are lost.`,
        "The restore is atomic. It runs no cascade and no trigger, so other tables are not affected.",
      ],
      request: { method: "POST", path: previewedPath },
      confirmLabel: "Restore",
      kind: "danger",
      run: async () => {
        setPreview(null);
        void startOperation(`Restore ${names}`, async (report) => {
          const done = await runChange<RestorePlan>(previewedPath, report);
          void readSchema();
          const changes = done.tables.map((table) => `${table.name}: ${describeTableChange(table)}`);
          const orphans = done.foreign_key_violations.map(
            ({ table, rows }) => `${table}: ${pluralize(rows, "row")} without a parent row`,
          );
          return [
            `Restored ${names} to the state ${restorePoint.description}.`,
            ...changes,
            ...orphans,
            ...done.warnings,
          ].join("\n");
        });
      },
    };
  };
  return (
    <section class="restore-point" aria-label="Restore point">
      <h3>The database {restorePoint.description}</h3>
      <p>
        <button
          class="main"
          onClick={() => downloadBackup(`/db/backup?at=${encodeURIComponent(restorePoint.at)}`, "before.sqlite3")}
        >
          Download database
        </button>
        <span class="soft">or restore tables:</span>
        <input
          aria-label="Tables"
          list="past-tables"
          placeholder="customers, orders"
          size={40}
          value={tables}
          onInput={(event) => setTables(event.currentTarget.value)}
        />
        <datalist id="past-tables">
          {(schema.value?.tables ?? [])
            .filter((candidate) => candidate.type === "table")
            .map((candidate) => (
              <option value={candidate.name} />
            ))}
        </datalist>
        <button class="plain" disabled={!tables.trim() || !!progress} onClick={() => setPreview({ path })}>
          Preview
        </button>
        {hasPermission("load") && (
          <button
            class="plain"
            disabled={!plan || isOperationRunning.value}
            onClick={() => plan && confirmRestore(plan)}
          >
            Restore…
          </button>
        )}
      </p>
      <div role="status">
        {progress && <p class="soft">{progress}</p>}
        {!progress && !plan && !error && (
          <p class="soft">
            {tables.trim()
              ? "Click Preview to see what would change. A restore requires a preview of the same tables and time."
              : "To restore tables, enter their names and click Preview."}
          </p>
        )}
        {plan && !hasPermission("load") && <p class="soft">Restoring tables requires the load permission.</p>}
        {plan && <p class="soft">The restore would make these changes:</p>}
        {plan && <PlanSummary plan={plan} addTable={addTable} />}
      </div>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
    </section>
  );
}

type Selection = { kind: "restore"; point: RestorePoint } | { kind: "undo"; positions: string[] };

export function PointInTimeRecovery({ listing }: { listing: Listing | null }) {
  const [request, setRequest] = useState<{ path: string } | null>(null);
  const { progress, error, result } = useTask<SearchResult>(request);
  const [contains, setContains] = useState("");
  const [until, setUntil] = useState("");
  const [selection, setSelection] = useState<Selection | null>(null);
  const restorePoint = selection?.kind === "restore" ? selection.point : null;
  const undoPositions = selection?.kind === "undo" ? selection.positions : [];
  const selectUndo = (positions: string[]) => setSelection(positions.length > 0 ? { kind: "undo", positions } : null);
  const toggleUndo = (position: string) =>
    selectUndo(
      undoPositions.includes(position)
        ? undoPositions.filter((other) => other !== position)
        : [...undoPositions, position],
    );
  const setRestorePoint = (point: RestorePoint) => setSelection({ kind: "restore", point });
  const search = () => {
    const parameters = new URLSearchParams({ contains });
    if (until) parameters.set("at", new Date(until).toISOString());
    // With `progress`, the search has no timeout, as in `quorlite backup search`.
    setRequest({ path: `/quorlite/archive?${parameters}&progress` });
  };
  const selectTime = (time: string) => {
    setRestorePoint(atTime(time));
    setUntil(toLocalIso(Date.parse(time)));
  };
  const entries = result?.entries ?? [];
  return (
    <section class="archive">
      <h2>Point-in-time recovery</h2>
      {listing && <Timeline listing={listing} selectedMs={restorePoint?.time} selectTime={selectTime} />}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          search();
        }}
      >
        <label>
          Statements containing{" "}
          <input
            placeholder="DELETE FROM customers"
            value={contains}
            onInput={(event) => setContains(event.currentTarget.value)}
          />
        </label>
        <label>
          in the hour before{" "}
          <input
            type="datetime-local"
            step="1"
            value={until}
            onInput={(event) => setUntil(event.currentTarget.value)}
          />{" "}
          {formatZone(Date.parse(until) || nodeNow())}
        </label>
        <button class="plain">Find</button>
        <button
          type="button"
          class="plain"
          disabled={!until}
          onClick={() => setRestorePoint(atTime(new Date(until).toISOString()))}
        >
          Use this time
        </button>
      </form>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      <div role="status">
        {!request && (
          <p class="soft">Click the timeline to choose a time, or enter part of a statement and click Find.</p>
        )}
        {progress && <p class="soft">{progress}</p>}
        {result && entries.length === 0 && <p class="soft">No matching statements in that hour.</p>}
      </div>
      {result?.gaps.map(({ message }) => (
        <p class="warn">Warning: {message}</p>
      ))}
      {entries.length > 0 && (
        <ol class="entries" tabIndex={0} aria-label="Log entries, newest first">
          {entries.toReversed().map((entry) => (
            <li>
              <span class="num">
                {undoPositions.length > 0 && (
                  <input
                    type="checkbox"
                    aria-label={`Include entry ${entry.position} in the undo`}
                    checked={undoPositions.includes(entry.position)}
                    onChange={() => toggleUndo(entry.position)}
                  />
                )}{" "}
                {formatTime(entry.time)}
              </span>
              <code>
                {entry.user && <span class="soft">(by {entry.user}) </span>}
                {entry.has_error && <b class="failed">Returned an error</b>} {entry.text}
              </code>
              <button
                aria-pressed={undoPositions.includes(entry.position)}
                onClick={() => selectUndo(undoPositions.includes(entry.position) ? [] : [entry.position])}
              >
                Undo…
              </button>
              <button
                aria-pressed={restorePoint?.at === beforeEntry(entry).at}
                onClick={() => setRestorePoint(beforeEntry(entry))}
              >
                Before this…
              </button>
            </li>
          ))}
          {result?.has_more && (
            <li class="soft">There are older entries. Narrow the search or choose an earlier time.</li>
          )}
        </ol>
      )}
      {undoPositions.length > 0 && (
        <UndoPanel key={undoPositions.join()} positions={undoPositions} onStart={() => setSelection(null)} />
      )}
      {restorePoint && <RestorePanel restorePoint={restorePoint} />}
    </section>
  );
}
