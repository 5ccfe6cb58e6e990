// Loads the node's metrics history for the last 15 minutes, so that the charts are filled when the page opens.

import type { Metrics } from "../api/metrics";
import { fetchJson } from "../api/request";
import { computePoint, type Point, POINTS_MAX, STEP_S } from "./points";

/** The response of `/metrics/samples`. */
export interface History {
  time: string;
  /** Oldest first. Each sample has its readings by group and name. */
  values: { timestamp: string; values: Record<string, Record<string, number | string>> }[];
}

/** A longer time without a sample means that the node was down. */
const SAMPLE_DISTANCE_MAX_S = 15;

/** For each charted reading, its series in /metrics, and the divisor that converts its unit. */
const SERIES: Record<string, [string, number]> = {
  "process.resident_memory": ["process_resident_memory_bytes", 1],
  "raft.applied_index": ["quorlite_raft_applied_index", 1],
  "raft.commit_index": ["quorlite_raft_committed_index", 1],
  "raft.follower_lag_max": ['quorlite_raft_follower_lag_entries{follower="slowest"}', 1],
  "store.applied_entries": ["quorlite_applied_entries_total", 1],
  "store.files.database_size": ["quorlite_database_bytes", 1],
  "store.files.raft_log_size": ["quorlite_log_bytes", 1],
  "store.files.wal_size": ["quorlite_wal_bytes", 1],
  "store.reads": ["quorlite_reads_total", 1],
  "transactions.committed": ['quorlite_transactions_total{outcome="committed"}', 1],
  "transactions.conflicts": ['quorlite_transactions_total{outcome="conflict"}', 1],
  "write_lock.held_time": ["quorlite_write_lock_held_seconds_total", 1000],
  "write_lock.wait_time": ["quorlite_write_lock_wait_seconds_total", 1000],
};

/** Converts a sample to the form of a scrape of /metrics. */
function toMetrics(groups: History["values"][number]["values"], at: number): Metrics {
  const metrics: Metrics = new Map([["at", at]]);
  metrics.set("quorlite_raft_is_leader", Number(groups.raft?.role === "Leader"));
  for (const [group, readings] of Object.entries(groups)) {
    for (const [name, value] of Object.entries(readings)) {
      const series = SERIES[`${group}.${name}`];
      if (series) metrics.set(series[0], Number(value) / series[1]);
      if (group !== "write_latency") continue;
      // The name is `all`, or a bound such as `le_500us`.
      const bound = name === "all" ? "+Inf" : Number.parseInt(name.slice("le_".length), 10) / 1e6;
      metrics.set(`quorlite_write_duration_seconds_bucket{le="${bound}"}`, Number(value));
    }
  }
  return metrics;
}

/** Returns a point for each step until `now`, and the newest sample. `now` is in seconds on the browser's clock. */
export function convertHistory(history: History, now: number): { points: Point[]; newest: Metrics[] } {
  const toBrowserTime = (timestamp: string) => now + (Date.parse(timestamp) - Date.parse(history.time)) / 1000;
  const samples = history.values.map((sample) => toMetrics(sample.values, toBrowserTime(sample.timestamp)));
  const points = Array.from({ length: POINTS_MAX }, (_, step) => {
    const at = now - (POINTS_MAX - step) * STEP_S;
    // A sample describes the time before it. The newest one also stands for the time since.
    const next = samples.findIndex((sample) => (sample.get("at") ?? 0) >= at);
    const position = next < 0 ? samples.length - 1 : next;
    const isCovered = Math.abs((samples[position]?.get("at") ?? 0) - at) <= SAMPLE_DISTANCE_MAX_S;
    return computePoint(isCovered ? samples.slice(Math.max(0, position - 1), position + 1) : []);
  });
  return { points, newest: samples.slice(-1) };
}

export async function readHistory(): Promise<ReturnType<typeof convertHistory>> {
  // The browser's clock may differ from the node's.
  const nodeTime = Date.parse(await fetchJson<string>("/status?key=node.current_time"));
  const since = new Date(nodeTime - (POINTS_MAX * STEP_S + SAMPLE_DISTANCE_MAX_S) * 1000).toISOString();
  return convertHistory(await fetchJson<History>(`/metrics/samples?since=${since}`), Date.now() / 1000);
}
