// Lists, takes and verifies automatic backups, like `quorlite backup list`, `now` and `verify`.

import { useEffect, useRef, useState } from "preact/hooks";
import { fetchJson } from "../api/request";
import { hasPermission } from "../cluster/state";
import { formatBytes, formatCount, formatTimestamp, pluralize } from "../format";
import { confirmation } from "../ui/dialog";
import { runTask } from "./task";

const PATH = "/quorlite/backups";

interface Backup {
  name: string;
  history: string;
  time: string;
  bytes: number;
  kind: "scheduled" | "requested" | "extra" | "undo" | "foreign";
  /** The database was corrupt or had diverged, or its node had to be repaired later. */
  is_suspect: boolean;
  /** The manifest exists, but the file does not. */
  is_missing: boolean;
}

interface History {
  id: string;
  state: "head" | "retired";
  is_own: boolean;
  /** Consists of files that Quorlite did not store, such as rqlite's backups. */
  is_foreign: boolean;
  bytes: number;
  /** The restorable states. */
  ranges: { first: string; last: string; from: string; until: string }[];
  gaps: { first: string; last: string }[];
}

interface Listing {
  destination: string;
  histories: History[];
  /** Oldest first. */
  backups: Backup[];
  /** What a restore of the newest state would choose. */
  default: { description: string } | null;
  no_default_reason: string | null;
}

/** The result of `/quorlite/backups/verify`. */
interface Verification {
  is_valid: boolean;
  problem: string | null;
  backup: string | null;
  restore_point: { index: number; time: string } | null;
}

/** The state of the most recent backup or verification. */
interface TaskState {
  status: "running" | "succeeded" | "failed";
  text: string;
}

const formatIsoTime = (time: string): string => formatTimestamp(Date.parse(time));

function describeVerification({ is_valid, problem, backup, restore_point }: Verification): string {
  if (!is_valid) return `The restore drill failed: ${problem}.`;
  const state = restore_point ? `Entry ${formatCount(restore_point.index)} at ${formatIsoTime(restore_point.time)}` : "The database";
  return `${state} can be restored from backup ${backup}.`;
}

function HistorySummary({ history }: { history: History }) {
  const { id, state, is_own, is_foreign, bytes, ranges, gaps } = history;
  const labels = [is_own && "this cluster", is_foreign && "files without a manifest", state === "retired" && "retired", formatBytes(bytes)];
  const times = ranges.map(({ from, until }) => (from === until ? formatIsoTime(from) : `${formatIsoTime(from)} to ${formatIsoTime(until)}`));
  return (
    <p>
      History <code>{id}</code> ({labels.filter(Boolean).join(", ")}){times.length > 0 && ` can be restored: ${times.join(", ")}`}.
      {gaps.map(({ first, last }) => (
        <span class="warning">
          {" "}
          Entries {first} to {last} cannot be restored.
        </span>
      ))}
    </p>
  );
}

function BackupTable({ backups, isBusy, verify }: { backups: Backup[]; isBusy: boolean; verify: (name: string) => void }) {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label="Automatic backups, newest first">
      <table>
        <thead>
          <tr>
            <th>Time</th>
            <th>Name</th>
            <th>History</th>
            <th>Kind</th>
            <th class="num">Size</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {backups.toReversed().map((backup) => (
            <tr key={backup.name}>
              <td>
                <time>{formatIsoTime(backup.time)}</time>
              </td>
              <td>
                <code>{backup.name}</code>
              </td>
              <td>
                <code>{backup.history}</code>
              </td>
              <td>
                {backup.kind}
                {backup.is_missing && <span class="warning">, missing</span>}
                {backup.is_suspect && <span class="warning">, suspect</span>}
              </td>
              <td class="num">{formatBytes(backup.bytes)}</td>
              <td class="num">
                <button disabled={isBusy} aria-label={`Verify ${backup.name}`} onClick={() => verify(backup.name)}>
                  Verify
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function AutomaticBackups() {
  const [listing, setListing] = useState<Listing | null>(null);
  const [listError, setListError] = useState("");
  const [task, setTask] = useState<TaskState | null>(null);
  const verification = useRef<AbortController | null>(null);
  const showProgress = (text: string) => setTask({ status: "running", text });
  const loadListing = async () => {
    try {
      setListing(await fetchJson<Listing>(PATH));
      setListError("");
    } catch (error) {
      setListError((error as Error).message);
    }
  };
  useEffect(() => {
    if (hasPermission("backup")) void loadListing();
    return () => verification.current?.abort();
  }, []);
  const takeBackup = async () => {
    showProgress("Taking a backup…");
    try {
      const { index } = await runTask<{ index: number | null }>(PATH, { method: "POST" }, showProgress);
      if (hasPermission("backup")) await loadListing();
      setTask({ status: "succeeded", text: index === null ? "There is nothing to back up, because the database has never been written to." : `Stored a backup of the database at entry ${formatCount(index)}.` });
    } catch (error) {
      setTask({ status: "failed", text: (error as Error).message });
    }
  };
  const confirmBackup = () => {
    confirmation.value = {
      title: "Back up the database now?",
      lines: ["The leader uploads a backup, even if nothing has changed.", "Like a scheduled backup, it can expire earlier backups."],
      request: { method: "POST", path: PATH },
      confirmLabel: "Back up",
      kind: "main",
      permission: "snapshot",
      // An upload can take hours, so the page shows its progress instead of the dialog.
      run: async () => void takeBackup(),
    };
  };
  const verify = async (name?: string) => {
    const { signal } = (verification.current = new AbortController());
    showProgress(`Verifying ${name ?? "the newest state"}…`);
    try {
      const result = await runTask<Verification>(`${PATH}/verify${name ? `?${new URLSearchParams({ name })}` : ""}`, { method: "POST", signal }, showProgress);
      setTask({ status: result.is_valid ? "succeeded" : "failed", text: describeVerification(result) });
    } catch (error) {
      setTask({ status: "failed", text: (error as Error).message });
    }
  };
  const isBusy = task?.status === "running";
  return (
    <section class="automatic">
      <div class="toolbar">
        <h2>Automatic backups</h2>
        {hasPermission("backup") && (
          <>
            <button class="plain" onClick={loadListing}>
              Refresh
            </button>
            <button class="plain" disabled={isBusy} onClick={() => verify()}>
              Verify latest
            </button>
          </>
        )}
        {hasPermission("snapshot") && (
          <button class="plain" disabled={isBusy} onClick={confirmBackup}>
            Back up now…
          </button>
        )}
      </div>
      {listing && listing.backups.length > 0 && <BackupTable backups={listing.backups} isBusy={isBusy} verify={verify} />}
      {listing && (
        <p class="soft">
          {listing.backups.length > 0 ? pluralize(listing.backups.length, "backup") : "There is no backup"} at {listing.destination}.
        </p>
      )}
      {listing?.histories.map((history) => <HistorySummary key={history.id} history={history} />)}
      {listing?.default && <p class="soft">A restore would choose {listing.default.description}.</p>}
      {listing?.no_default_reason && listing.histories.length > 0 && <p class="warning">A restore needs a decision: {listing.no_default_reason}</p>}
      {!hasPermission("snapshot") && <p class="soft">Taking a backup requires the snapshot permission.</p>}
      {!hasPermission("backup") && <p class="soft">Listing and verifying backups requires the backup permission.</p>}
      <div role="status">{task && task.status !== "failed" && <p class={isBusy ? "soft" : ""}>{task.text}</p>}</div>
      {[listError, task?.status === "failed" && task.text].filter(Boolean).map((error) => (
        <p class="error" role="alert">
          {error}
        </p>
      ))}
    </section>
  );
}
