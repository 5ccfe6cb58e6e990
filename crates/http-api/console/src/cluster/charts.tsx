// The charts of the Cluster page, and the breakdown of an average write.

import { signal } from "@preact/signals";
import { formatCount, formatDuration, formatZone } from "../format";
import { Chart, type ChartOptions } from "../ui/chart";
import { type History, useHistory } from "./history";
import { consoleUrl } from "./nodes";
import {
  averageStages,
  type Interval,
  latencyQuantile,
  type Point,
  rate,
  read,
  sumReadRates,
  toPoints,
} from "./points";
import { isLeader, members, nodeNow } from "./state";

const RANGES_MINUTES = [5, 15, 60, 360, 1440];
const rangeMinutes = signal(15);

/** Computes a line's value. NaN leaves a gap. */
type Measure = (interval: Interval) => number;

interface ChartDefinition extends ChartOptions {
  /** The lines by their name in the legend. */
  lines: Record<string, Measure>;
  isLeaderOnly?: boolean;
}

const perSecond =
  (name: string, divisor = 1): Measure =>
  (interval) =>
    rate(interval, name) / divisor;
const megabytes =
  (...names: string[]): Measure =>
  ({ after }) =>
    names.reduce((sum, name) => sum + read(after, name), 0) / 1e6;
const wasLeader = ({ after }: Interval): boolean => after.values.raft?.role === "Leader";

/** On the leader, the lag of the slowest follower. On a follower, the committed entries that it has not applied. */
const measureLag: Measure = (interval) =>
  wasLeader(interval)
    ? read(interval.after, "raft.follower_lag_max")
    : read(interval.after, "raft.commit_index") - read(interval.after, "raft.applied_index");

function defineCharts({ reads, cdc_enabled }: History, nowMs: number): ChartDefinition[] {
  const missing = Object.keys(reads).filter((node) => reads[node]?.length === 0);
  const measureReads: Measure = ({ after }) => sumReadRates(reads, Date.parse(after.timestamp), nowMs);
  const backlog: Measure = ({ after }) => read(after, "cdc.service.fifo_size");
  return [
    { title: "Writes", unit: "/s", lines: { "": perSecond("store.applied_entries") } },
    {
      title: "Reads",
      unit: "/s",
      lines: { [missing.length ? `without ${missing.join(", ")}` : "all nodes"]: measureReads },
    },
    {
      title: "Errors",
      unit: "/s",
      lines: { reads: perSecond("db.query_errors"), writes: perSecond("db.execution_errors") },
    },
    {
      title: "Write latency",
      unit: "ms",
      lines: { p50: (interval) => latencyQuantile(interval, 0.5), p99: (interval) => latencyQuantile(interval, 0.99) },
      isLeaderOnly: true,
    },
    { title: "Replication lag", unit: "entries", lines: { "": measureLag }, minScale: 100 },
    {
      title: "Transactions",
      unit: "/s",
      lines: { commits: perSecond("transactions.committed"), conflicts: perSecond("transactions.conflicts") },
    },
    {
      title: "Write lock utilization",
      unit: "%",
      lines: { "": perSecond("write_lock.held_time", 10) },
      minScale: 100,
      isLeaderOnly: true,
    },
    {
      title: "Waiting for the lock",
      unit: "writers",
      lines: { "": perSecond("write_lock.wait_time", 1000) },
      isLeaderOnly: true,
    },
    {
      title: "Disk",
      unit: "MB",
      lines: {
        database: megabytes("store.files.database_size", "store.files.wal_size"),
        log: megabytes("store.files.raft_log_size"),
      },
    },
    { title: "Memory", unit: "MB", lines: { "": megabytes("process.resident_memory") } },
    { title: "CPU", unit: "% of a core", lines: { "": perSecond("process.cpu_time", 10) }, minScale: 100 },
    ...(cdc_enabled ? [{ title: "Webhook backlog", unit: "entries", lines: { "": backlog }, minScale: 10 }] : []),
  ];
}

function ChartGrid({
  history,
  points,
  startMs,
  endMs,
}: {
  history: History;
  points: Point[];
  startMs: number;
  endMs: number;
}) {
  const leader = members.value.find((member) => member.leader);
  const leaderNote = <>Measured on {leader ? <a href={consoleUrl(leader)}>the leader</a> : "the leader"}</>;
  const hasLeaderData = isLeader.value || points.some(({ interval }) => interval && wasLeader(interval));
  const axis = { startMs, endMs, times: points.map((point) => point.atMs) };
  return (
    <div class="charts">
      {defineCharts(history, endMs).map(({ lines, isLeaderOnly, ...options }) => {
        const series = Object.entries(lines).map(([name, measure]) => ({
          name,
          values: points.map(({ interval }) =>
            interval && (!isLeaderOnly || wasLeader(interval)) ? measure(interval) : NaN,
          ),
        }));
        return (
          <Chart {...options} axis={axis} lines={series} placeholder={isLeaderOnly && !hasLeaderData && leaderNote} />
        );
      })}
    </div>
  );
}

/** Shows the stages of the writes of the last minute. Only the leader measures all of them. */
function WriteStages({ points }: { points: Point[] }) {
  const start = Math.max(
    points.length - 6,
    points.findLastIndex(({ interval }) => !interval || !wasLeader(interval)) + 1,
  );
  const [before, after] = [points[start]?.interval?.before, points.at(-1)?.interval?.after];
  const averages = before && after ? averageStages({ before, after }) : [];
  const totalMs = averages.reduce((sum, stage) => sum + stage.ms, 0);
  if (totalMs === 0) return null;
  const formatStageMs = (ms: number) => (ms < 10 ? ms.toFixed(2) : formatCount(ms));
  return (
    <div class="stages">
      <h2>An average write takes {formatStageMs(totalMs)} ms</h2>
      <ol>
        {averages.map((stage, i) => (
          <li
            class={`s${i} ${stage.ms < totalMs * 0.08 ? "small" : ""}`}
            style={{ flex: `${stage.ms / totalMs} 0 0` }}
            title={`${formatStageMs(stage.ms)} ms ${stage.name}`}
          >
            <b>{formatStageMs(stage.ms)}</b> {stage.name}
          </li>
        ))}
      </ol>
    </div>
  );
}

export function Charts() {
  const rangeMs = rangeMinutes.value * 60_000;
  const history = useHistory(rangeMs);
  const endMs = nodeNow();
  const points = toPoints(history?.values ?? [], endMs).filter((point) => point.atMs >= endMs - rangeMs);
  // If the history is shorter than the range, it still fills the charts.
  const oldestMs = Date.parse(history?.values[0]?.timestamp ?? "");
  const startMs = Math.min(endMs - 60_000, Math.max(endMs - rangeMs, oldestMs || 0));
  return (
    <>
      <div class="tabs ranges" role="group" aria-label="Time range">
        {RANGES_MINUTES.map((minutes) => (
          <button aria-pressed={minutes === rangeMinutes.value} onClick={() => (rangeMinutes.value = minutes)}>
            {minutes === 60 ? "1 h" : formatDuration(minutes * 60)}
          </button>
        ))}
        <span class="grow" />
        <span class="faint">Times in {formatZone(endMs)}</span>
      </div>
      {history && <ChartGrid history={history} points={points} startMs={startMs} endMs={endMs} />}
      <WriteStages points={points} />
    </>
  );
}
