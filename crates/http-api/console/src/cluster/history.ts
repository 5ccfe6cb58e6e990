// Polls the node's metrics history, which is the only source of the charts.

import { useEffect, useState } from "preact/hooks";
import { startPolling, withPollTimeout } from "../api/poll";
import { fetchJson } from "../api/request";
import type { ReadCounts, Sample } from "./points";
import { localId, nodeNow } from "./state";

const POLL_INTERVAL_MS = 5000;

/** The first rate in a range needs the preceding sample, which can be this much older. */
const MARGIN_MS = 150_000;

export interface History {
  /** The node that has recorded the samples. */
  id: string;
  cdc_enabled: boolean;
  /** Oldest first. */
  values: Sample[];
  reads: ReadCounts;
}

/** Returns the history of the last `rangeMs`, or null while it is loading. */
export function useHistory(rangeMs: number): History | null {
  const [history, setHistory] = useState<History | null>(null);
  const node = localId.value;
  useEffect(() => {
    let samples: Sample[] = [];
    return startPolling(POLL_INTERVAL_MS, async (stopped) => {
      const signal = withPollTimeout(stopped);
      const startMs = nodeNow() - rangeMs - MARGIN_MS;
      const since = samples.at(-1)?.timestamp ?? new Date(startMs).toISOString();
      const [newer, { reads }] = await Promise.all([
        fetchJson<Omit<History, "reads">>(`/metrics/samples?since=${since}`, { signal }),
        fetchJson<{ reads: ReadCounts }>("/quorlite/reads?timeout=2s", { signal }),
      ]);
      // A proxy may have switched to another node, whose counters are unrelated.
      if (newer.id !== node) return;
      samples = [...samples, ...newer.values].filter(({ timestamp }) => Date.parse(timestamp) >= startMs);
      setHistory({ ...newer, values: samples, reads });
    });
  }, [node, rangeMs]);
  return history?.id === node ? history : null;
}
