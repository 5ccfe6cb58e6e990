// Loads the node's metrics history for the last 15 minutes, so that the charts are filled when the page opens.

import type { Metrics } from "../api/metrics";
import { fetchJson } from "../api/request";

interface History {
  step_s: number;
  /** Values by series name and labels, exactly as they appear in /metrics. */
  samples: Record<string, number>[];
}

/** Returns the history as if this page had scraped it from /metrics, oldest sample first. */
export async function readHistory(): Promise<Metrics[]> {
  const { step_s, samples } = await fetchJson<History>("/quorlite/metrics");
  const end = Date.now() / 1000;
  return samples.map((sample, i) => new Map(Object.entries(sample)).set("at", end - (samples.length - 1 - i) * step_s));
}
