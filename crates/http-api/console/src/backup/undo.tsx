// Previews and performs the undo of writes.

import { useMemo, useState } from "preact/hooks";
import { readSchema } from "../data/schema";
import { formatCount, formatTime, pluralize } from "../format";
import { hasPermission } from "../login/user";
import { saveFile } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import { isOperationRunning, type ProgressCallback, startOperation } from "../ui/operations";
import { runChange, useTask } from "./task";

interface RowCounts {
  rows_inserted: number;
  rows_updated: number;
  rows_deleted: number;
}

/** The result of `/quorlite/undo`; see `common::responses::undo::UndoReport`. */
interface UndoReport {
  entries: (RowCounts & { index: number; time: string | null; user: string | null; sql: string })[];
  tables: (RowCounts & { name: string; rows_renumbered: number; samples: string[] })[];
  conflicts: { table: string; kind: string; rows: number; examples: string[] }[];
  required_flag: string | null;
  unmatched_statements?: string[];
  warnings: string[];
  notes: string[];
}

/** The parameters that resolve conflicts, with their labels. */
const RESOLUTIONS = {
  new_ids: "Give new IDs to rows whose IDs were reused",
  skip_conflicts: "Skip conflicts, and keep the later values",
};

const DETAILS_FILE = "undo-details.jsonl";

function describeChanges({ rows_inserted, rows_updated, rows_deleted }: RowCounts): string {
  if (rows_inserted + rows_updated + rows_deleted === 0) return "changed no rows, ignored";
  const inserted = pluralize(rows_inserted, "row");
  return `inserted ${inserted}, updated ${formatCount(rows_updated)}, deleted ${formatCount(rows_deleted)}`;
}

function UndoSummary({ report }: { report: UndoReport }) {
  return (
    <>
      {report.entries.map((entry) => (
        <p>
          <span class="soft">
            Entry {entry.index}
            {entry.time && ` at ${formatTime(entry.time)}`}
            {entry.user && ` by ${entry.user}`} ({describeChanges(entry)})
          </span>
          <code>{entry.sql}</code>
        </p>
      ))}
      <p class="soft">
        {report.conflicts.length > 0 ? "Apart from the conflicts, the" : "The"} undo would make these changes:
      </p>
      {report.tables.map((table) => (
        <>
          <p>
            <b>{table.name}</b>
            insert {pluralize(table.rows_inserted, "row")}, update {formatCount(table.rows_updated)}, delete{" "}
            {formatCount(table.rows_deleted)}
            {table.rows_renumbered > 0 && `, assign ${pluralize(table.rows_renumbered, "new ID")}`}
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
    </>
  );
}

/** Performs an undo, and saves the skipped rows and the new IDs, if there are any. */
async function performUndo(path: string, onProgress: ProgressCallback): Promise<string> {
  const details: string[] = [];
  try {
    const report = await runChange<UndoReport>(path, onProgress, (line) => details.push(`${line}\n`));
    const changes = report.tables.map((table) => `${table.name}: ${describeChanges(table)}`);
    const saved = details.length > 0 ? [`${DETAILS_FILE} lists the new IDs and the skipped rows.`] : [];
    return ["The undo made these changes:", ...changes, ...report.warnings, ...saved].join("\n");
  } finally {
    if (details.length > 0) saveFile(details, DETAILS_FILE);
    void readSchema();
  }
}

export function UndoPanel({ positions, onStart }: { positions: string[]; onStart: () => void }) {
  const title = positions.length === 1 ? `Undo entry ${positions[0]}` : `Undo ${positions.length} entries`;
  const writes = positions.length === 1 ? "this write" : "these writes";
  const [resolutions, setResolutions] = useState<string[]>([]);
  const path = [`/quorlite/undo?${new URLSearchParams({ entry: positions.join(",") })}`, ...resolutions].join("&");
  const { progress, error, result } = useTask<UndoReport>(useMemo(() => ({ path }), [path]));
  const confirmUndo = () => {
    const hasUnmatched = result?.unmatched_statements !== undefined;
    const commitPath = hasUnmatched ? `${path}&confirm` : path;
    confirmation.value = {
      title: `${title}?`,
      lines: [
        `This reverts the rows that ${writes} changed, and keeps all other writes.`,
        resolutions.length > 0
          ? `The undo is atomic. Your browser saves the new IDs and the skipped rows as ${DETAILS_FILE}.`
          : "The undo is atomic, and is rejected if a later write conflicts with it.",
        ...(hasUnmatched ? ["It can bring back what the listed statements were meant to delete or change."] : []),
      ],
      request: { method: "POST", path: commitPath },
      confirmLabel: "Undo",
      kind: "danger",
      run: async () => {
        void startOperation(title, (report) => performUndo(commitPath, report));
        onStart();
      },
    };
  };
  const toggle = (name: string) =>
    setResolutions(resolutions.includes(name) ? resolutions.filter((other) => other !== name) : [...resolutions, name]);
  const isOffered = (name: string) =>
    resolutions.includes(name) ||
    (name === "new_ids" ? result?.conflicts.some(({ kind }) => kind === "reused_id") : result?.required_flag);
  return (
    <section class="restore-point" aria-label="Undo">
      <h3>{title}</h3>
      <div role="status">
        {progress && <p class="soft">{progress}</p>}
        {result && <UndoSummary report={result} />}
      </div>
      {Object.entries(RESOLUTIONS).map(([name, label]) => (
        <p hidden={!isOffered(name)}>
          <label class="pick">
            <input type="checkbox" checked={resolutions.includes(name)} onChange={() => toggle(name)} /> {label}
          </label>
        </p>
      ))}
      {result && !hasPermission("load") && <p class="soft">An undo requires the load permission.</p>}
      {result && hasPermission("load") && (
        <p>
          <button
            class="plain"
            disabled={result.required_flag !== null || isOperationRunning.value}
            onClick={confirmUndo}
          >
            Undo {writes}…
          </button>
        </p>
      )}
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
    </section>
  );
}
