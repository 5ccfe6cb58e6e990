// Previews and performs the undo of writes. Conflicts need flags, for which the panel shows the shell's command.

import { useEffect, useState } from "preact/hooks";
import { hasPermission } from "../cluster/state";
import { formatCount, formatTimestamp, pluralize } from "../format";
import { confirmation } from "../ui/dialog";
import { runTask, TaskError } from "./task";

interface RowCounts {
  rows_inserted: number;
  rows_updated: number;
  rows_deleted: number;
}

/** The result of `/quorlite/undo`; see `common::responses::undo::UndoReport`. */
interface UndoReport {
  entries: (RowCounts & { index: number; time: string | null; user: string | null; sql: string })[];
  tables: (RowCounts & { name: string; samples: string[] })[];
  conflicts: { table: string; kind: string; rows: number; examples: string[] }[];
  required_flag: string | null;
  unmatched_statements?: string[];
  warnings: string[];
  notes: string[];
  /** The log index of the undo, or null for a preview. */
  index: number | null;
}

type UndoState =
  | { status: "running"; progress: string }
  | { status: "failed"; error: string }
  | { status: "done"; report: UndoReport };

const OUTCOME_UNKNOWN = "The undo either took effect completely or not at all. You can safely repeat it.";

function describeOutcome({ index, required_flag }: UndoReport): string {
  if (index !== null) return "The undo made these changes:";
  return required_flag
    ? "Apart from the conflicts, the undo would make these changes:"
    : "The undo would make these changes:";
}

function describeChanges({ rows_inserted, rows_updated, rows_deleted }: RowCounts): string {
  if (rows_inserted + rows_updated + rows_deleted === 0) return "changed no rows, ignored";
  const inserted = pluralize(rows_inserted, "row");
  return `inserted ${inserted}, updated ${formatCount(rows_updated)}, deleted ${formatCount(rows_deleted)}`;
}

function UndoSummary({ positions, report }: { positions: string[]; report: UndoReport }) {
  return (
    <>
      {report.entries.map((entry) => (
        <p>
          <span class="soft">
            Entry {entry.index}
            {entry.time && ` at ${formatTimestamp(Date.parse(entry.time))}`}
            {entry.user && ` by ${entry.user}`} ({describeChanges(entry)})
          </span>
          <code>{entry.sql}</code>
        </p>
      ))}
      <p class="soft">{describeOutcome(report)}</p>
      {report.tables.map((table) => (
        <>
          <p>
            <b>{table.name}</b>
            insert {pluralize(table.rows_inserted, "row")}, update {formatCount(table.rows_updated)}, delete{" "}
            {formatCount(table.rows_deleted)}
          </p>
          {table.samples.map((sample) => (
            <p class="soft">
              <code>{sample}</code>
            </p>
          ))}
        </>
      ))}
      {report.conflicts.map(({ table, kind, rows, examples }) => (
        <p class="warn">
          Conflict in {table} ({kind.replaceAll("_", " ")}): {pluralize(rows, "row")}, e.g. {examples.join(", ")}
        </p>
      ))}
      {report.unmatched_statements?.map((statement) => (
        <p class="warn">
          No rows matched in <code>{statement}</code>
        </p>
      ))}
      {report.warnings.map((warning) => (
        <p class="warn">Warning: {warning}</p>
      ))}
      {report.notes.map((note) => (
        <p class="soft">Note: {note}</p>
      ))}
      {report.required_flag && (
        <p>
          To resolve the conflicts, run <code>{`quorlite undo ${positions.join(" ")} ${report.required_flag}`}</code>
        </p>
      )}
    </>
  );
}

export function UndoPanel({ positions }: { positions: string[] }) {
  const title = positions.length === 1 ? `Undo entry ${positions[0]}` : `Undo ${positions.length} entries`;
  const writes = positions.length === 1 ? "this write" : "these writes";
  const [state, setState] = useState<UndoState>({ status: "running", progress: "Replaying the log…" });
  const path = `/quorlite/undo?${new URLSearchParams({ entry: positions.join(",") })}`;
  const hasUnmatched = state.status === "done" && state.report.unmatched_statements !== undefined;
  const commitPath = hasUnmatched ? `${path}&confirm` : path;
  const run = async (method: "GET" | "POST", signal?: AbortSignal) => {
    const update = (next: UndoState) => signal?.aborted || setState(next);
    try {
      update({
        status: "done",
        report: await runTask<UndoReport>(method === "POST" ? commitPath : path, { method, signal }, (progress) =>
          update({ status: "running", progress }),
        ),
      });
    } catch (error) {
      const isUnknown = method === "POST" && (!(error instanceof TaskError) || error.isOutcomeUnknown);
      update({
        status: "failed",
        error: `${(error as Error).message}\n${isUnknown ? OUTCOME_UNKNOWN : "No changes were made."}`,
      });
    }
  };
  useEffect(() => {
    const preview = new AbortController();
    void run("GET", preview.signal);
    return () => preview.abort();
  }, [path]);
  const confirmUndo = () => {
    confirmation.value = {
      title: `${title}?`,
      lines: [
        `This reverts the rows that ${writes} changed, and keeps all other writes.`,
        "The undo is atomic, and is refused if a later write conflicts with it.",
        ...(hasUnmatched ? ["It can bring back what the listed statements were meant to delete or change."] : []),
      ],
      request: { method: "POST", path: commitPath },
      confirmLabel: "Undo",
      kind: "danger",
      permission: "load",
      run: () => run("POST"),
    };
  };
  const isReady = state.status === "done" && state.report.index === null && !state.report.required_flag;
  return (
    <section class="restore-point" aria-label="Undo">
      <h3>{title}</h3>
      <div role="status">
        {state.status === "running" && <p class="soft">{state.progress}</p>}
        {state.status === "done" && <UndoSummary positions={positions} report={state.report} />}
      </div>
      {isReady && !hasPermission("load") && <p class="soft">An undo requires the load permission.</p>}
      {isReady && hasPermission("load") && (
        <p>
          <button class="plain" onClick={confirmUndo}>
            Undo {writes}…
          </button>
        </p>
      )}
      {state.status === "failed" && (
        <p class="error" role="alert">
          {state.error}
        </p>
      )}
    </section>
  );
}
