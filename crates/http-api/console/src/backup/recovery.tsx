// Point-in-time recovery: search the log archive, download an earlier state of the database, or restore a single table.

import { useEffect, useState } from "preact/hooks";
import { sendRequest, fetchJson } from "../api/request";
import { hasPermission } from "../cluster/state";
import { readSchema, schema } from "../data/schema";
import { formatCount, formatTimestamp } from "../format";
import { quoteIdentifier } from "../ui/cell";
import { showToast } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import { firstError } from "./upload";

interface Entry {
  index: number;
  time: string;
  text: string;
  /** The write or one of its statements returned an error. */
  has_error: boolean;
}

interface Listing {
  entries: Entry[];
  /** There are older matching entries. */
  has_more: boolean;
}

/** An earlier state of the database. `at` is either the index of the last entry to include or a timestamp. */
interface RestorePoint {
  at: string;
  description: string;
  time: number;
}

/** Maximum length of a table preview, in characters. */
const PREVIEW_CHARS_MAX = 20_000;

const beforeEntry = ({ index, time }: Entry): RestorePoint => ({ at: String(index - 1), description: `before entry ${formatCount(index)}`, time: Date.parse(time) });
const atTime = (time: number): RestorePoint => ({ at: new Date(time).toISOString(), description: `at ${formatTimestamp(time)}`, time });

/** Returns the URL for downloading the database, or one table, as of a restore point. */
const backupUrl = ({ at }: RestorePoint, table?: string): string => `/db/backup?at=${encodeURIComponent(at)}${table ? `&fmt=sql&tables=${encodeURIComponent(table)}` : ""}`;

/** Formats a time for a `datetime-local` input, in the browser's time zone. */
const toLocalInput = (time: number): string => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** A timeline with a tick for each entry. Clicking it selects that time as the restore point. */
function Timeline({ entries, restorePoint, setRestorePoint }: { entries: Entry[]; restorePoint: RestorePoint | null; setRestorePoint: (point: RestorePoint) => void }) {
  const times = entries.map((entry) => Date.parse(entry.time));
  const [first, last] = [times[0] ?? 0, times.at(-1) ?? 0];
  const span = Math.max(1000, last - first);
  const left = (time: number) => `${(Math.min(1, Math.max(0, (time - first) / span)) * 100).toFixed(2)}%`;
  const pick = (event: MouseEvent) => {
    const box = (event.currentTarget as HTMLElement).getBoundingClientRect();
    setRestorePoint(atTime(Math.round(first + ((event.clientX - box.left) / box.width) * span)));
  };
  return (
    <div aria-hidden="true">
      <div class="timeline" onClick={pick}>
        {times.map((time) => (
          <i style={{ left: left(time) }} />
        ))}
        {restorePoint && <b style={{ left: left(restorePoint.time) }} />}
      </div>
      <p class="ends soft">
        <span>{formatTimestamp(first)}</span>
        <span>{formatTimestamp(last)}</span>
      </p>
    </div>
  );
}

/** Replaces one table with its earlier contents. The restore is atomic: if it fails, nothing changes. */
async function restoreTable(table: string, restorePoint: RestorePoint): Promise<void> {
  const text = await (await sendRequest(backupUrl(restorePoint, table))).blob();
  // Other tables may have foreign keys that reference the rows being restored.
  const drop = `PRAGMA foreign_keys=OFF;\nDROP TABLE IF EXISTS ${quoteIdentifier(table)};\n`;
  const response = await sendRequest("/db/load", { method: "POST", headers: { "content-type": "text/plain" }, body: new Blob([drop, text]) });
  const error = firstError((await response.text()).trim());
  if (error) throw new Error(`${error}\nNo changes were made.`);
  showToast(`Restored ${table} to its state ${restorePoint.description}.`);
  await readSchema();
}

function confirmRestore(table: string, restorePoint: RestorePoint): void {
  confirmation.value = {
    title: `Restore table ${table}?`,
    lines: [
      `The table is restored to its state ${restorePoint.description}. All later changes to it are lost.`,
      "Other tables are not affected. The node has to reconstruct the earlier state first, which may take a while.",
      <>
        <a href={`/db/backup?fmt=sql&tables=${encodeURIComponent(table)}`} download={`${table}-now.sql`}>
          Download the current table
        </a>{" "}
        first.
      </>,
    ],
    request: { method: "POST", path: "/db/load", type: "text/plain", body: `@${table}.sql` },
    confirmLabel: "Restore table",
    kind: "danger",
    permission: "load",
    run: () => restoreTable(table, restorePoint),
  };
}

function RestorePanel({ restorePoint }: { restorePoint: RestorePoint }) {
  const [table, setTable] = useState("");
  const [preview, setPreview] = useState({ text: "", error: "", busy: false });
  useEffect(() => setPreview({ text: "", error: "", busy: false }), [restorePoint.at, table]);
  const loadPreview = async () => {
    setPreview({ text: "", error: "", busy: true });
    try {
      const text = await (await sendRequest(backupUrl(restorePoint, table))).text();
      const rest = text.length > PREVIEW_CHARS_MAX ? `\n… and ${formatCount(text.length - PREVIEW_CHARS_MAX)} more characters. Download the database to see everything.` : "";
      setPreview({ text: text.slice(0, PREVIEW_CHARS_MAX) + rest, error: "", busy: false });
    } catch (error) {
      setPreview({ text: "", error: (error as Error).message, busy: false });
    }
  };
  return (
    <section class="restore-point" aria-label="Restore point">
      <h3>The database {restorePoint.description}</h3>
      <p>
        <a class="button" href={backupUrl(restorePoint)} download="before.sqlite3">
          Download database
        </a>
        <span class="soft">or one table:</span>
        <input aria-label="Table" list="past-tables" placeholder="name" value={table} onInput={(event) => setTable(event.currentTarget.value.trim())} />
        <datalist id="past-tables">
          {(schema.value?.tables ?? []).filter((candidate) => candidate.type === "table").map((candidate) => <option value={candidate.name} />)}
        </datalist>
        <button class="plain" disabled={!table || preview.busy} onClick={loadPreview}>
          Preview
        </button>
        {hasPermission("load") && (
          <button class="plain" disabled={!table} onClick={() => confirmRestore(table, restorePoint)}>
            Restore table…
          </button>
        )}
      </p>
      {preview.busy && <p class="soft delayed">Reconstructing the database…</p>}
      {preview.error && (
        <p class="error" role="alert">
          {preview.error}
        </p>
      )}
      {preview.text && <pre tabIndex={0}>{preview.text}</pre>}
    </section>
  );
}

export function PointInTimeRecovery() {
  const [listing, setListing] = useState<Listing | null>(null);
  const [error, setError] = useState("");
  const [contains, setContains] = useState("");
  const [until, setUntil] = useState("");
  const [restorePoint, setRestorePoint] = useState<RestorePoint | null>(null);
  const search = async () => {
    const parameters = new URLSearchParams({ contains });
    if (until) parameters.set("at", new Date(until).toISOString());
    try {
      setListing(await fetchJson<Listing>(`/quorlite/archive?${parameters}`));
      setError("");
    } catch (cause) {
      setListing(null);
      setError((cause as Error).message);
    }
  };
  useEffect(() => void search(), []);
  const selectPoint = (point: RestorePoint) => {
    setRestorePoint(point);
    setUntil(toLocalInput(point.time));
  };
  const entries = listing?.entries ?? [];
  return (
    <section class="archive">
      <h2>Point-in-time recovery</h2>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void search();
        }}
      >
        <label>
          Statements containing <input placeholder="DELETE FROM customers" value={contains} onInput={(event) => setContains(event.currentTarget.value)} />
        </label>
        <label>
          in the hour before <input type="datetime-local" step="1" value={until} onInput={(event) => setUntil(event.currentTarget.value)} />
        </label>
        <button class="plain">Find</button>
        <button type="button" class="plain" disabled={!until} onClick={() => setRestorePoint(atTime(Date.parse(until)))}>
          Use this time
        </button>
      </form>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {!listing && !error && <p class="soft delayed">Loading…</p>}
      {listing && entries.length === 0 && <p class="soft">No matching statements in that hour.</p>}
      {entries.length > 1 && <Timeline entries={entries} restorePoint={restorePoint} setRestorePoint={selectPoint} />}
      {entries.length > 0 && (
        <ol class="entries" tabIndex={0} aria-label="Log entries, newest first">
          {entries.toReversed().map((entry) => (
            <li>
              <span class="num">{formatTimestamp(Date.parse(entry.time))}</span>
              <code>
                {entry.has_error && <b class="failed">Returned an error</b>} {entry.text}
              </code>
              <button aria-pressed={restorePoint?.at === beforeEntry(entry).at} onClick={() => setRestorePoint(beforeEntry(entry))}>
                Before this…
              </button>
            </li>
          ))}
          {listing?.has_more && <li class="soft">There are older entries. Narrow the search or choose an earlier time.</li>}
        </ol>
      )}
      {restorePoint && <RestorePanel restorePoint={restorePoint} />}
    </section>
  );
}
