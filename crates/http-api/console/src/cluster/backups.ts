// Summarizes the backups for the Cluster page.

import { formatDuration } from "../format";
import type { Status } from "./state";

type BackupStatus = Pick<Status, "node" | "auto_backups" | "last_backup_time">;

/** Describes the age of the last backup. It uses the node's clock, because the browser's clock may be wrong. */
export function describeLastBackup(status: BackupStatus, role: "voter" | "replica"): string {
  const formatAge = (time: unknown) => {
    // The status reports the year 1 if there is no backup.
    const epochMs = Date.parse(String(time));
    return epochMs > 0 ? `${formatDuration((Date.parse(status.node.current_time) - epochMs) / 1000)} ago` : "";
  };
  const automatic = status.auto_backups;
  if (!automatic) {
    if (role === "replica") return "See a voter's console for the last backup";
    const downloaded = formatAge(status.last_backup_time);
    return downloaded ? `Last backup downloaded ${downloaded}` : "No backup: automatic backups are not configured";
  }
  const uploaded = formatAge(automatic.last_upload_time);
  const archived = formatAge((automatic.archive as { recoverable_until?: string } | undefined)?.recoverable_until);
  if (!archived) return uploaded ? `Last backup ${uploaded}` : "No backup yet";
  // The status omits the extra backup with which a log archive begins.
  return `${uploaded ? `Last backup ${uploaded}` : "Initial backup stored"}, log archived ${archived}`;
}
