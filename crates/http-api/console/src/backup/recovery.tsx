// Point-in-time recovery: search the log archive, undo a write, download an earlier state of the database, or restore
// tables.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { apiUrl } from "../api/request";
import { hasPermission } from "../cluster/state";
import { readSchema, schema } from "../data/schema";
import { formatCount, formatTimestamp, pluralize } from "../format";
import { showToast } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import type { Listing } from "./listing";
import { runTask, TaskError } from "./task";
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

const OUTCOME_UNKNOWN = "The restore either took effect completely or not at all. Check the data before you repeat it.";

const beforeEntry = ({ position, time }: Entry): RestorePoint => ({
  at: position.replace(/\d+$/, (index) => String(Number(index) - 1)),
  description: `before entry ${position}`,
  time: Date.parse(time),
});
const atTime = (at: string): RestorePoint => ({
  at,
  description: `at ${formatTimestamp(Date.parse(at))}`,
  time: Date.parse(at),
});

const restorePath = (at: string, tables: string): string =>
  `/quorlite/restore/tables?${new URLSearchParams({ tables, at })}`;

/** Formats a time for a `datetime-local` input, in the browser's time zone. */
const toLocalInput = (time: number): string =>
  new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** Previews (GET) or performs (POST) a table restore, and reports its progress. */
async function runRestore(
  method: "GET" | "POST",
  path: string,
  onProgress: (text: string) => void,
  signal?: AbortSignal,
): Promise<RestorePlan> {
  try {
    return await runTask<RestorePlan>(path, { method, signal }, onProgress);
  } catch (error) {
    if (!(error instanceof TaskError)) throw error;
    throw new Error(
      `${error.message}\n${method === "POST" && error.isOutcomeUnknown ? OUTCOME_UNKNOWN : "No changes were made."}`,
    );
  }
}

function PlanSummary({ plan, addTable }: { plan: RestorePlan; addTable: (name: string) => void }) {
  return (
    <>
      {plan.tables.map((table) => (
        <p>
          <b>{table.name}</b>
          {[
            `insert ${pluralize(table.rows_inserted, "row")}`,
            `update ${formatCount(table.rows_updated)}`,
            `delete ${formatCount(table.rows_deleted)}`,
            ...table.schema_changes,
          ].join(", ")}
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

interface PanelState {
  progress?: string;
  error?: string;
  plan?: RestorePlan;
  /** Whether `plan` describes a completed restore instead of a preview. */
  isRestored?: boolean;
}

function RestorePanel({ restorePoint }: { restorePoint: RestorePoint }) {
  const [tables, setTables] = useState("");
  const [state, setState] = useState<PanelState>({});
  const preview = useRef<AbortController | null>(null);
  const previewsNextChange = useRef(false);
  const path = restorePath(restorePoint.at, tables);
  // A preview is valid only for the tables and the restore point for which it was requested.
  useLayoutEffect(() => {
    setState({});
    if (previewsNextChange.current) void loadPreview();
    previewsNextChange.current = false;
    return () => preview.current?.abort();
  }, [path]);
  const addTable = (name: string) => {
    previewsNextChange.current = true;
    setTables(`${tables}, ${name}`);
  };
  const loadPreview = async () => {
    preview.current = new AbortController();
    const { signal } = preview.current;
    const update = (next: PanelState) => signal.aborted || setState(next);
    update({ progress: "Reconstructing the database…" });
    try {
      update({ plan: await runRestore("GET", path, (progress) => update({ progress }), signal) });
    } catch (error) {
      update({ error: (error as Error).message });
    }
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
      permission: "load",
      run: async () => {
        try {
          setState({
            plan: await runRestore("POST", previewedPath, (progress) => setState({ plan, progress })),
            isRestored: true,
          });
        } catch (error) {
          setState({ plan });
          throw error;
        }
        showToast(`Restored ${names} to the state ${restorePoint.description}.`);
        await readSchema();
      },
    };
  };
  const { progress, error, plan, isRestored } = state;
  return (
    <section class="restore-point" aria-label="Restore point">
      <h3>The database {restorePoint.description}</h3>
      <p>
        <a
          class="button"
          href={apiUrl(`/db/backup?at=${encodeURIComponent(restorePoint.at)}`)}
          download="before.sqlite3"
        >
          Download database
        </a>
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
        <button class="plain" disabled={!tables.trim() || !!progress} onClick={loadPreview}>
          Preview
        </button>
        {hasPermission("load") && (
          <button
            class="plain"
            disabled={!plan || isRestored || !!progress}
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
        {plan && (
          <p class="soft">{isRestored ? "The restore made these changes:" : "The restore would make these changes:"}</p>
        )}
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

type SearchState =
  | { status: "idle" }
  | { status: "running"; progress: string }
  | { status: "failed"; error: string }
  | { status: "done"; result: SearchResult };

export function PointInTimeRecovery({ listing }: { listing: Listing | null }) {
  const [state, setState] = useState<SearchState>({ status: "idle" });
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
  const currentSearch = useRef<AbortController | null>(null);
  useEffect(() => () => currentSearch.current?.abort(), []);
  const search = async () => {
    currentSearch.current?.abort();
    currentSearch.current = new AbortController();
    const { signal } = currentSearch.current;
    const update = (next: SearchState) => signal.aborted || setState(next);
    const parameters = new URLSearchParams({ contains });
    if (until) parameters.set("at", new Date(until).toISOString());
    update({ status: "running", progress: "Searching…" });
    try {
      // With `progress`, the search has no timeout, as in `quorlite backup search`.
      const result = await runTask<SearchResult>(`/quorlite/archive?${parameters}&progress`, { signal }, (progress) =>
        update({ status: "running", progress }),
      );
      update({ status: "done", result });
    } catch (error) {
      update({ status: "failed", error: (error as Error).message });
    }
  };
  const selectTime = (time: string) => {
    setRestorePoint(atTime(time));
    setUntil(toLocalInput(Date.parse(time)));
  };
  const result = state.status === "done" ? state.result : null;
  const entries = result?.entries ?? [];
  return (
    <section class="archive">
      <h2>Point-in-time recovery</h2>
      {listing && <Timeline listing={listing} selectedMs={restorePoint?.time} selectTime={selectTime} />}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void search();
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
          />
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
      {state.status === "failed" && (
        <p class="error" role="alert">
          {state.error}
        </p>
      )}
      <div role="status">
        {state.status === "idle" && (
          <p class="soft">Click the timeline to choose a time, or enter part of a statement and click Find.</p>
        )}
        {state.status === "running" && <p class="soft">{state.progress}</p>}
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
                {formatTimestamp(Date.parse(entry.time))}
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
      {undoPositions.length > 0 && <UndoPanel key={undoPositions.join()} positions={undoPositions} />}
      {restorePoint && <RestorePanel restorePoint={restorePoint} />}
    </section>
  );
}
