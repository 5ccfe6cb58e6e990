// The backups and restorable times that `/quorlite/backups` lists.

/** Two RFC 3339 times with microseconds. Both belong to the range. */
export interface TimeRange {
  from: string;
  until: string;
}

export interface Backup {
  name: string;
  /**
   * Selects the backup like its name. It is the time at the shortest unique precision, or the name if the time is
   * unknown.
   */
  label: string;
  history: string;
  time: string;
  bytes: number;
  kind: "scheduled" | "requested" | "extra" | "undo" | "foreign";
  /** The database was corrupt or had diverged, or its node had to be repaired later. */
  is_suspect: boolean;
  /** The manifest exists, but the file does not. */
  is_missing: boolean;
}

export interface History {
  id: string;
  state: "head" | "retired";
  is_own: boolean;
  /** Consists of files that Quorlite did not store, such as rqlite's backups. */
  is_foreign: boolean;
  bytes: number;
  last_write: string | null;
  /** The restorable states, oldest first. */
  ranges: TimeRange[];
  gaps: TimeRange[];
}

export interface Listing {
  destination: string;
  histories: History[];
  /** Oldest first. */
  backups: Backup[];
  /** What an empty cluster would restore. */
  default: { history: string } | null;
  no_default_reason: string | null;
}

/**
 * Returns the restorable time that is closest to `epochMs`, or `null` if there are no ranges.
 *
 * A range's bound is returned verbatim, because rounding it to milliseconds could move it out of the range.
 */
export function findClosestRestorableTime(ranges: TimeRange[], epochMs: number): string | null {
  const distance = (time: string) => Math.abs(Date.parse(time) - epochMs);
  let closest: string | null = null;
  for (const { from, until } of ranges) {
    if (Date.parse(from) < epochMs && epochMs < Date.parse(until)) return new Date(epochMs).toISOString();
    for (const bound of [from, until]) {
      if (closest === null || distance(bound) <= distance(closest)) closest = bound;
    }
  }
  return closest;
}
