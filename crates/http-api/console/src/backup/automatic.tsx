// Lists, takes and verifies automatic backups, like `quorlite backup list`, `now` and `verify`.

import { useEffect, useRef, useState } from "preact/hooks";
import { fetchJson } from "../api/request";
import { hasPermission, hasProblem } from "../cluster/state";
import { formatBytes, formatTimestamp, pluralize } from "../format";
import { confirmation } from "../ui/dialog";
import type { Backup, History, Listing } from "./listing";
import { runTask } from "./task";

const PATH = "/quorlite/backups";

/** The result of `/quorlite/backups/verify`. */
interface Verification {
  is_valid: boolean;
  problem: string | null;
  restore_point: { time: string } | null;
}

/** The state of the most recent backup or verification. */
interface TaskState {
  status: "running" | "succeeded" | "failed";
  text: string;
}

const formatIsoTime = (time: string): string => formatTimestamp(Date.parse(time));

function describeVerification({ is_valid, problem, restore_point }: Verification): string {
  if (!is_valid) return `The restore drill failed: ${problem}.`;
  return restore_point
    ? `The restore drill passed: the state at ${formatIsoTime(restore_point.time)} can be restored.`
    : "The restore drill passed.";
}

function describeRestorableRange({ ranges, gaps }: History): string {
  const first = ranges[0];
  const last = ranges.at(-1);
  if (!first || !last) return "";
  const exceptions = gaps.length > 0 ? `, except for ${pluralize(gaps.length, "gap")}` : "";
  return `Restorable from ${formatIsoTime(first.from)} to ${formatIsoTime(last.until)}${exceptions}.`;
}

/** Distinguishes a history from the other histories in the same location. */
function HistoryLabel({ history }: { history: History }) {
  const { id, state, is_own, is_foreign, bytes, last_write } = history;
  const labels = [
    is_own && "this cluster",
    is_foreign && "files without a manifest",
    state === "retired" && "retired",
    last_write && `last write at ${formatIsoTime(last_write)}`,
    formatBytes(bytes),
  ];
  return (
    <>
      History <code>{id}</code> ({labels.filter(Boolean).join(", ")}).{" "}
    </>
  );
}

interface BackupTableProps {
  listing: Listing;
  showsNames: boolean;
  isBusy: boolean;
  verify: (backup: Backup) => void;
}

function BackupTable({ listing, showsNames, isBusy, verify }: BackupTableProps) {
  const hasSeveralHistories = listing.histories.length > 1;
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label="Automatic backups, newest first">
      <table>
        <thead>
          <tr>
            <th>Time</th>
            {showsNames && <th>Name</th>}
            {hasSeveralHistories && <th>History</th>}
            <th>Kind</th>
            <th class="num">Size</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {listing.backups.toReversed().map((backup) => (
            <tr key={backup.name}>
              <td>
                <code title={formatIsoTime(backup.time)}>{backup.label}</code>
              </td>
              {showsNames && (
                <td class="long">
                  <code>{backup.name}</code>
                </td>
              )}
              {hasSeveralHistories && (
                <td class="long">
                  <code>{backup.history}</code>
                </td>
              )}
              <td>
                {backup.kind}
                {backup.is_missing && <span class="warning">, missing</span>}
                {backup.is_suspect && <span class="warning">, suspect</span>}
              </td>
              <td class="num">{formatBytes(backup.bytes)}</td>
              <td class="num">
                <button disabled={isBusy} aria-label={`Verify backup ${backup.label}`} onClick={() => verify(backup)}>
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

export function AutomaticBackups({
  listing,
  setListing,
}: {
  listing: Listing | null;
  setListing: (listing: Listing) => void;
}) {
  const [showsNames, setShowsNames] = useState(false);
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
      setTask({
        status: "succeeded",
        text:
          index === null
            ? "There is nothing to back up, because the database has never been written to."
            : "Stored a backup of the database.",
      });
    } catch (error) {
      setTask({ status: "failed", text: (error as Error).message });
    }
  };
  const confirmBackup = () => {
    confirmation.value = {
      title: "Back up the database now?",
      lines: [
        "The leader uploads a backup, even if nothing has changed.",
        "Like a scheduled backup, it can expire earlier backups.",
      ],
      request: { method: "POST", path: PATH },
      confirmLabel: "Back up",
      kind: "main",
      permission: "snapshot",
      // An upload can take hours, so the page shows its progress instead of the dialog.
      run: async () => void takeBackup(),
    };
  };
  const verify = async (backup?: Backup) => {
    verification.current = new AbortController();
    const { signal } = verification.current;
    showProgress(`Verifying ${backup?.label ?? "the newest state"}…`);
    try {
      const result = await runTask<Verification>(
        `${PATH}/verify${backup ? `?${new URLSearchParams({ name: backup.name })}` : ""}`,
        { method: "POST", signal },
        showProgress,
      );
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
            <label>
              <input
                type="checkbox"
                checked={showsNames}
                onChange={(event) => setShowsNames(event.currentTarget.checked)}
              />{" "}
              Show names
            </label>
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
      {listing && listing.backups.length > 0 && (
        <BackupTable listing={listing} showsNames={showsNames} isBusy={isBusy} verify={verify} />
      )}
      {listing && (
        <p class="soft">
          {listing.backups.length > 0 ? pluralize(listing.backups.length, "backup") : "There is no backup"} at{" "}
          {listing.destination}.
          {listing.backups.some((backup) => backup.kind === "extra") &&
            " The leader takes an extra backup when a restore would need one, e.g. as the start of the log archive."}
        </p>
      )}
      {listing?.histories.map((history) => (
        <p key={history.id}>
          {listing.histories.length > 1 && <HistoryLabel history={history} />}
          {describeRestorableRange(history)}
        </p>
      ))}
      {listing?.default && listing.histories.length > 1 && (
        <p class="soft">An empty cluster would restore history {listing.default.history}.</p>
      )}
      {listing?.no_default_reason && listing.histories.length > 0 && !hasProblem("backup_conflict") && (
        <p class="warning">A restore needs a decision: {listing.no_default_reason}</p>
      )}
      {!hasPermission("snapshot") && <p class="soft">Taking a backup requires the snapshot permission.</p>}
      {!hasPermission("backup") && <p class="soft">Listing and verifying backups requires the backup permission.</p>}
      <div role="status">{task && task.status !== "failed" && <p class={isBusy ? "soft" : ""}>{task.text}</p>}</div>
      {[...new Set([listError, task?.status === "failed" && task.text])].filter(Boolean).map((error) => (
        <p class="error" role="alert">
          {error}
        </p>
      ))}
    </section>
  );
}
