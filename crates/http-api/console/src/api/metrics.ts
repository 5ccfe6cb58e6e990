// Parses the Prometheus text exposition format.

/**
 * Sample values, keyed by name and labels exactly as they appear in the text, e.g.
 * `quorlite_reads_total{level="weak"}`.
 */
export type Metrics = Map<string, number>;

export function parseMetrics(text: string): Metrics {
  const metrics: Metrics = new Map();
  for (const line of text.split("\n")) {
    const end = line.lastIndexOf(" ");
    if (end > 0 && !line.startsWith("#")) metrics.set(line.slice(0, end), Number(line.slice(end + 1)));
  }
  return metrics;
}

/** Yields the labels (the text between the braces) and the value of each sample in a metric family. */
export function* familySamples(metrics: Metrics, name: string): Generator<[string, number]> {
  for (const [key, value] of metrics) {
    if (key === name) yield ["", value];
    else if (key.startsWith(`${name}{`)) yield [key.slice(name.length + 1, -1), value];
  }
}

/** Extracts one label's value from a label list such as `level="weak",le="0.1"`. */
export const labelValue = (labels: string, name: string): string =>
  new RegExp(`(?:^|,)${name}="((?:[^"\\\\]|\\\\.)*)"`).exec(labels)?.[1] ?? "";

/**
 * Estimates a quantile, in seconds, of the histogram observations recorded between two scrapes. Like Prometheus's
 * `histogram_quantile`, it interpolates linearly within a bucket. Returns NaN if there were no observations.
 */
export function quantile(fraction: number, before: Metrics, after: Metrics, name: string, labels = ""): number {
  const buckets: [number, number][] = [];
  for (const [bucketLabels, value] of familySamples(after, `${name}_bucket`)) {
    if (!bucketLabels.includes(labels)) continue;
    const bound = labelValue(bucketLabels, "le");
    const increase = value - (before.get(`${name}_bucket{${bucketLabels}}`) ?? 0);
    buckets.push([bound === "+Inf" ? Infinity : Number(bound), increase]);
  }
  buckets.sort((a, b) => a[0] - b[0]);
  const total = buckets.at(-1)?.[1] ?? 0;
  if (total <= 0) return NaN;
  let [lowerBound, countBelow] = [0, 0];
  for (const [bound, cumulative] of buckets) {
    if (cumulative >= total * fraction)
      return bound === Infinity
        ? lowerBound
        : lowerBound + ((bound - lowerBound) * (total * fraction - countBelow)) / Math.max(1, cumulative - countBelow);
    [lowerBound, countBelow] = [bound, cumulative];
  }
  return lowerBound;
}
