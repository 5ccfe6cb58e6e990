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
  time: string;
  bytes: number;
  cluster_id: string | null;
  relation: "own" | "ancestor" | "branch" | "foreign";
  /** The node that took the backup had to be repaired later. */
  is_suspect: boolean;
}

interface Listing {
  destination: string;
  /** Oldest first. */
  backups: Backup[];
}

/** The result of `/quorlite/backups/verify`. */
interface Verification {
  backup: Backup | null;
  is_valid: boolean;
  problem: string | null;
  archive: { problem: string } | { index: number; time: string } | null;
}

/** The state of the most recent backup or verification. */
interface TaskState {
  status: "running" | "succeeded" | "failed";
  text: string;
}

function describeOwner({ relation, cluster_id }: Backup): string {
  if (relation === "own") return "this cluster";
  if (relation === "ancestor") return `ancestor cluster ${cluster_id}`;
  if (relation === "branch") return "clone or rolled-back history";
  return cluster_id ? `other cluster ${cluster_id}` : "unknown cluster";
}

function describeVerification({ backup, problem, archive }: Verification): string {
  const backupText = !backup ? "This database has no automatic backup yet." : problem ? `${backup.name} cannot be restored: ${problem}.` : `${backup.name} can be restored.`;
  if (!archive) return backupText;
  if ("problem" in archive) return `${backupText} The log archive cannot be restored: ${archive.problem}.`;
  return `${backupText} The log archive can be restored up to entry ${formatCount(archive.index)} at ${formatTimestamp(Date.parse(archive.time))}.`;
}

function BackupTable({ backups, isBusy, verify }: { backups: Backup[]; isBusy: boolean; verify: (name: string) => void }) {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label="Automatic backups, newest first">
      <table>
        <thead>
          <tr>
            <th>Time</th>
            <th>Name</th>
            <th>Taken by</th>
            <th class="num">Size</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {backups.toReversed().map((backup) => (
            <tr key={backup.name}>
              <td>
                <time>{formatTimestamp(Date.parse(backup.time))}</time>
              </td>
              <td>
                <code>{backup.name}</code>
              </td>
              <td>
                {describeOwner(backup)}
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
      lines: ["The leader uploads a backup, even if nothing has changed.", "Like a scheduled backup, it can replace or expire earlier backups."],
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
    showProgress(`Verifying ${name ?? "the latest backup"}…`);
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
