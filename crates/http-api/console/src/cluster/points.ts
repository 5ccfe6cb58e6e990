// Converts /metrics scrapes to chart data: one point every 3 seconds, for 15 minutes.

import { familySamples, labelValue, type Metrics, quantile } from "../api/metrics";

export const STEP_S = 3;
export const POINTS_MAX = 300;

/** Latency quantiles are computed over a window of this many steps. */
const LATENCY_WINDOW_STEPS = 5;

/** The values of all charts at one time. NaN means that a value was not measured. */
export interface Point {
  writes: number;
  reads: number;
  p50: number;
  p99: number;
  /** The percentage of the time for which a transaction held the write lock. */
  lockHeld: number;
  /** The average number of writers that waited for the write lock. */
  lockWaiters: number;
  commits: number;
  conflicts: number;
  lag: Record<string, number>;
  log: number;
  database: number;
  memory: number;
}

const sum = (metrics: Metrics, name: string): number =>
  [...familySamples(metrics, name)].reduce((all, [, value]) => all + value, 0);

/** Computes the point for the last of `samples`. Each sample stores its Unix time in seconds under the key `at`. */
export function computePoint(samples: Metrics[]): Point {
  const now = samples.at(-1);
  const before = samples.at(-2);
  const earlier = samples.at(-1 - LATENCY_WINDOW_STEPS) ?? samples[0];
  const empty = {
    writes: NaN,
    reads: NaN,
    p50: NaN,
    p99: NaN,
    lockHeld: NaN,
    lockWaiters: NaN,
    commits: NaN,
    conflicts: NaN,
    lag: {},
    log: NaN,
    database: NaN,
    memory: NaN,
  };
  if (!now) return empty;
  const timeOf = (metrics?: Metrics) => metrics?.get("at") ?? 0;
  // The page's first scrape can immediately follow the last sample in the node's history. That interval is too short
  // for a meaningful rate, so use the previous interval instead.
  const [to, from] = before && timeOf(now) - timeOf(before) < STEP_S / 2 ? [before, samples.at(-3)] : [now, before];
  // A counter that decreased was reset by a restart.
  const rate = (name: string) => {
    const increase = from ? sum(to, name) - sum(from, name) : NaN;
    return increase < 0 ? NaN : increase / (timeOf(to) - timeOf(from));
  };
  const latency = (fraction: number) =>
    earlier && earlier !== now ? quantile(fraction, earlier, now, "quorlite_write_duration_seconds") * 1000 : NaN;
  const isLeader = now.get("quorlite_raft_is_leader") === 1;
  const applyLag = (now.get("quorlite_raft_committed_index") ?? NaN) - (now.get("quorlite_raft_applied_index") ?? NaN);
  const followers = [...familySamples(now, "quorlite_raft_follower_lag_entries")].filter(
    ([, lag]) => !Number.isNaN(lag),
  );
  return {
    writes: rate("quorlite_applied_entries_total"),
    reads: rate("quorlite_reads_total"),
    p50: isLeader ? latency(0.5) : NaN,
    p99: isLeader ? latency(0.99) : NaN,
    // The page's clock times the scrapes, so their jitter can push the rate above 1.
    lockHeld: isLeader ? Math.min(1, rate("quorlite_write_lock_held_seconds_total")) * 100 : NaN,
    lockWaiters: isLeader ? rate("quorlite_write_lock_wait_seconds_total") : NaN,
    commits: rate('quorlite_transactions_total{outcome="committed"}'),
    conflicts: rate('quorlite_transactions_total{outcome="conflict"}'),
    lag: isLeader
      ? Object.fromEntries(followers.map(([labels, value]) => [labelValue(labels, "follower"), value]))
      : { "": applyLag },
    log: now.get("quorlite_log_bytes") ?? NaN,
    database: (now.get("quorlite_database_bytes") ?? NaN) + (now.get("quorlite_wal_bytes") ?? 0),
    memory: now.get("process_resident_memory_bytes") ?? NaN,
  };
}

export interface Stage {
  name: string;
  ms: number;
}

const STAGES: [string, string][] = [
  ["queue", "queue"],
  ["flush", "local fsync"],
  ["replicate", "replication to a quorum"],
  ["apply", "SQL execution"],
  ["reply", "response"],
];

/** Returns the average duration of each write stage between two scrapes, in pipeline order. */
export function averageStages(before: Metrics, now: Metrics): Stage[] {
  const name = "quorlite_write_stage_duration_seconds";
  return STAGES.flatMap(([stage, description]) => {
    const labels = `{stage="${stage}"}`;
    const increase = (suffix: string) =>
      (now.get(`${name}_${suffix}${labels}`) ?? 0) - (before.get(`${name}_${suffix}${labels}`) ?? 0);
    const [total, count] = [increase("sum"), increase("count")];
    return count > 0 ? [{ name: description, ms: (total / count) * 1000 }] : [];
  });
}
