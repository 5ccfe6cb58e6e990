// Lists, takes and verifies automatic backups, like `quorlite backup list`, `now` and `verify`.

import { useEffect, useState } from "preact/hooks";
import { useActivity } from "../activity/members";
import { hasProblem, offlineSince } from "../cluster/state";
import { formatBytes, formatTime, pluralize } from "../format";
import { hasPermission } from "../login/user";
import { confirmation } from "../ui/dialog";
import { isOperationRunning, type ProgressCallback, startOperation } from "../ui/operations";
import type { Backup, History, Listing } from "./listing";
import { PointInTimeRecovery } from "./recovery";
import { runTask } from "./task";

const PATH = "/quorlite/backups";

/** Each listing reads the backup storage. */
const REFRESH_INTERVAL_MS = 15_000;

/** The result of `/quorlite/backups/verify`. */
interface Verification {
  is_valid: boolean;
  problem: string | null;
  restore_point: { time: string } | null;
}

function describeVerification({ is_valid, problem, restore_point }: Verification): string {
  if (!is_valid) return `The restore drill failed: ${problem}.`;
  return restore_point
    ? `The restore drill passed: the state at ${formatTime(restore_point.time)} can be restored.`
    : "The restore drill passed.";
}

function describeRestorableRange({ ranges, gaps }: History): string {
  const first = ranges[0];
  const last = ranges.at(-1);
  if (!first || !last) return "";
  const exceptions = gaps.length > 0 ? `, except for ${pluralize(gaps.length, "gap")}` : "";
  return `Restorable from ${formatTime(first.from)} to ${formatTime(last.until)}${exceptions}.`;
}

/** Distinguishes a history from the other histories in the same location. */
function HistoryLabel({ history }: { history: History }) {
  const { id, state, is_own, is_foreign, bytes, last_write } = history;
  const labels = [
    is_own && "this cluster",
    is_foreign && "files without a manifest",
    state === "retired" && "retired",
    last_write && `last write at ${formatTime(last_write)}`,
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
}

function BackupTable({ listing, showsNames }: BackupTableProps) {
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
                <code title={formatTime(backup.time)}>{backup.label}</code>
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
                <button
                  disabled={isOperationRunning.value}
                  aria-label={`Verify backup ${backup.label}`}
                  onClick={() => verify(backup)}
                >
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

function verify(backup?: Backup): Promise<void> {
  return startOperation("Restore drill", async (report) => {
    const request = new AbortController();
    const cancel = () => request.abort(new Error("Canceled."));
    const path = `${PATH}/verify${backup ? `?${new URLSearchParams({ name: backup.name })}` : ""}`;
    const result = await runTask<Verification>(path, { method: "POST", signal: request.signal }, (progress) =>
      report({ ...progress, cancel }),
    );
    if (!result.is_valid) throw new Error(describeVerification(result));
    return describeVerification(result);
  });
}

async function takeBackup(report: ProgressCallback): Promise<string> {
  const { index } = await runTask<{ index: number | null }>(PATH, { method: "POST" }, report);
  return index === null
    ? "There is nothing to back up, because the database has never been written to."
    : "Stored a backup of the database.";
}

function confirmBackup(): void {
  confirmation.value = {
    title: "Back up the database now?",
    lines: [
      "The leader uploads a backup, even if nothing has changed.",
      "Like a scheduled backup, it can expire earlier backups.",
    ],
    request: { method: "POST", path: PATH },
    confirmLabel: "Back up",
    kind: "main",
    run: async () => void startOperation("Backup", takeBackup),
  };
}

/** Keeps the listing current, for the list of backups and for the timeline. */
export function ListedBackups() {
  const { data, error, reload } = useActivity<Listing>(PATH, REFRESH_INTERVAL_MS);
  // An operation can add a backup, so list them again when it ends.
  const isBusy = isOperationRunning.value;
  useEffect(() => (isBusy ? reload : undefined), [isBusy]);
  return (
    <>
      <AutomaticBackups listing={data} error={error} />
      <PointInTimeRecovery listing={data} />
    </>
  );
}

export function AutomaticBackups({ listing, error }: { listing: Listing | null; error?: string }) {
  const [showsNames, setShowsNames] = useState(false);
  const isBusy = isOperationRunning.value;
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
      {listing && listing.backups.length > 0 && <BackupTable listing={listing} showsNames={showsNames} />}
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
      {!hasPermission("backup") && (
        <p class="soft">Listing and verifying backups, and point-in-time recovery, require the backup permission.</p>
      )}
      {error && !offlineSince.value && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
    </section>
  );
}
