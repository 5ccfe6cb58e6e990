// Loads the node's metrics history for the last 15 minutes, so that the charts are filled when the page opens.

import type { Metrics } from "../api/metrics";
import { fetchJson } from "../api/request";

interface Sample {
  raft_is_leader: boolean;
  raft_committed_index: number;
  raft_applied_index: number;
  applied_entries_total: number;
  reads_total: number;
  log_bytes: number;
  database_bytes: number;
  resident_memory_bytes: number;
  execute_duration_buckets: number[];
  follower_lag_entries: [string, number][];
}

interface History {
  step_s: number;
  bounds_us: number[];
  samples: Sample[];
}

/** Converts a history sample to the metric names that /metrics uses. `at` is the sample's Unix time in seconds. */
function toMetrics(sample: Sample, bounds: number[], at: number): Metrics {
  const { execute_duration_buckets: buckets, follower_lag_entries: lag, resident_memory_bytes: memory, raft_is_leader, ...rest } = sample;
  const metrics: Metrics = new Map(Object.entries(rest).map(([name, value]) => [`quorlite_${name}`, value]));
  metrics.set("at", at).set("process_resident_memory_bytes", memory).set("quorlite_raft_is_leader", Number(raft_is_leader));
  for (const [follower, entries] of lag) metrics.set(`quorlite_raft_follower_lag_entries{follower="${follower}"}`, entries);
  let cumulative = 0;
  buckets.forEach((count, i) => {
    cumulative += count;
    const bound = bounds[i];
    metrics.set(`quorlite_request_duration_seconds_bucket{operation="execute",le="${bound === undefined ? "+Inf" : bound / 1e6}"}`, cumulative);
  });
  return metrics;
}

/** Returns the history as if this page had scraped it from /metrics, oldest sample first. */
export async function readHistory(): Promise<Metrics[]> {
  const { step_s, bounds_us, samples } = await fetchJson<History>("/quorlite/history");
  const end = Date.now() / 1000;
  return samples.map((sample, i) => toMetrics(sample, bounds_us, end - (samples.length - 1 - i) * step_s));
}
