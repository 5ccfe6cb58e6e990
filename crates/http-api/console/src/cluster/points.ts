// Converts the samples of `/metrics/samples` to chart data.

export interface Sample {
  timestamp: string;
  /** The readings by group and name. */
  values: Record<string, Record<string, number | string>>;
}

/** For each node, the Unix time in milliseconds and the total number of reads at each of its samples. */
export type ReadCounts = Record<string, [number, number][]>;

/** The time between two consecutive samples of a node that was up. */
export interface Interval {
  before: Sample;
  after: Sample;
}

/** A time in a chart. Without an interval, the node was down. */
export interface Point {
  atMs: number;
  interval?: Interval;
}

const timeOf = (sample: Sample): number => Date.parse(sample.timestamp);

/** A node keeps a sample every 10 seconds for about half an hour, and an older one every 2 minutes. */
const distanceMaxMs = (atMs: number, nowMs: number): number => (nowMs - atMs < 25 * 60_000 ? 25_000 : 150_000);

/** Returns a reading such as `store.files.wal_size`, or NaN if the sample does not have it. */
export function read(sample: Sample, name: string): number {
  const dot = name.lastIndexOf(".");
  return Number(sample.values[name.slice(0, dot)]?.[name.slice(dot + 1)]);
}

export const increase = ({ before, after }: Interval, name: string): number => read(after, name) - read(before, name);

/** Returns the increase of a counter per second. */
export const rate = (interval: Interval, name: string): number =>
  (increase(interval, name) * 1000) / (timeOf(interval.after) - timeOf(interval.before));

export function toPoints(samples: Sample[], nowMs: number): Point[] {
  return samples.map((after, position) => {
    const [before, atMs] = [samples[position - 1], timeOf(after)];
    if (!before) return { atMs };
    const distanceMs = atMs - timeOf(before);
    const hasRestarted =
      read(after, "process.uptime") < distanceMs - 1000 || increase({ before, after }, "process.uptime") < 0;
    return hasRestarted || distanceMs > distanceMaxMs(timeOf(before), nowMs)
      ? { atMs }
      : { atMs, interval: { before, after } };
  });
}

/** Returns the reads per second of all nodes that were up at `atMs`. The nodes take their samples at different times. */
export function sumReadRates(reads: ReadCounts, atMs: number, nowMs: number): number {
  let sum = 0;
  for (const counts of Object.values(reads)) {
    const position = counts.findLastIndex(([timeMs]) => timeMs <= atMs);
    const [before, after] = [counts[position - 1], counts[position]];
    if (!before || !after || after[1] < before[1]) continue;
    const isUp = Math.max(after[0] - before[0], atMs - after[0]) <= distanceMaxMs(before[0], nowMs);
    if (isUp) sum += ((after[1] - before[1]) * 1000) / (after[0] - before[0]);
  }
  return sum;
}

/**
 * Estimates a quantile of the write latency in milliseconds. Like Prometheus's `histogram_quantile`, it interpolates
 * linearly within a bucket. Returns NaN if there were no writes.
 */
export function latencyQuantile(interval: Interval, fraction: number): number {
  const rank = increase(interval, "write_latency.all") * fraction;
  if (!(rank > 0)) return NaN;
  // A bucket has a name such as `le_500us`.
  const boundsUs = Object.keys(interval.after.values.write_latency ?? {}).flatMap((name) => name.match(/\d+/) ?? []);
  let [lowerUs, countBelow] = [0, 0];
  for (const boundUs of boundsUs.map(Number).sort((a, b) => a - b)) {
    const count = increase(interval, `write_latency.le_${boundUs}us`);
    if (count >= rank) return (lowerUs + ((boundUs - lowerUs) * (rank - countBelow)) / (count - countBelow)) / 1000;
    [lowerUs, countBelow] = [boundUs, count];
  }
  return lowerUs / 1000;
}

const STAGES = {
  queue: "queue",
  flush: "local fsync",
  replicate: "replication to a quorum",
  apply: "SQL execution",
  reply: "response",
};

/** Returns the average duration of each write stage, in pipeline order. */
export function averageStages(interval: Interval): { name: string; ms: number }[] {
  return Object.entries(STAGES).flatMap(([stage, name]) => {
    const count = increase(interval, `write_stages.${stage}_count`);
    return count > 0 ? [{ name, ms: increase(interval, `write_stages.${stage}_time`) / count }] : [];
  });
}
