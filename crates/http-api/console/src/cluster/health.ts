// Summarizes cluster health as one headline: the most serious problem, its impact and a suggested action.
//
// For example, with one of three voters down, the headline is "n3 is unreachable." `assessHealth` runs the checks in order of
// priority, and the first check that finds a problem wins.

import { formatBytes, formatTime, formatCount, formatDuration, formatList } from "../format";
import type { Job, Member, Status } from "./state";

export interface HealthSummary {
  level: "" | "warn" | "critical";
  title: string;
  text: string;
  /** Whether to append links to the consoles of the other nodes. */
  showOtherConsoles?: boolean;
}

/** The inputs of the health checks. */
export interface ClusterState {
  localId: string;
  leader: string;
  members: Member[];
  status: Status | null;
  offlineSince: number | null;
  isStatusDenied: boolean;
  /** Free space on this node's disk, and the threshold for rejecting writes, both in bytes. */
  disk: { free: number; watermark: number } | null;
  lagOf: (member: Member) => number | undefined;
  catchUpSeconds: (id: string) => number | undefined;
}

/** An entry that takes longer than this to apply is reported as stuck. */
const STUCK_THRESHOLD_S = 5;

/** A node that lags by more entries than this is reported as catching up. */
export const LAG_THRESHOLD_ENTRIES = 1000;

const NUMBERS = ["zero", "one", "two", "three", "four"];

const isVoter = (member: Member): boolean => member.voter || member.catching_up === true;

/** Converts a duration string from the server, such as `1m2.5s` or `350ms`, to seconds. */
export function parseDurationSeconds(text: string): number {
  const units: Record<string, number> = { h: 3600, m: 60, s: 1, ms: 1e-3, µs: 1e-6, ns: 1e-9 };
  return [...text.matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((sum, [, n, unit]) => sum + Number(n) * (units[unit ?? ""] ?? 0), 0);
}

const JOB_TITLES: Record<string, string> = { send_database: "Transfer to", receive_database: "Transfer from", backup: "Backup", dump: "SQL dump", restore: "Restore" };

/** Describes the progress of a job, e.g. "Transfer to n4: copying, 2.0 GB of 8.0 GB, about 3 min left." */
export function describeJob(job: Job): string {
  const title = [JOB_TITLES[job.kind] ?? job.kind, job.peer].filter(Boolean).join(" ");
  const size = job.total_bytes ? `${formatBytes(job.done_bytes)} of ${formatBytes(job.total_bytes)}` : job.done_bytes > 0 && formatBytes(job.done_bytes);
  const left = job.seconds_left && `about ${formatDuration(job.seconds_left)} left`;
  return `${title}: ${[job.phase, size, left].filter(Boolean).join(", ")}.`;
}

export function assessHealth(cluster: ClusterState): HealthSummary {
  return (
    checkConnection(cluster) ??
    checkPermission(cluster) ??
    checkLeader(cluster) ??
    checkReachability(cluster) ??
    checkQuarantine(cluster) ??
    checkDivergence(cluster) ??
    checkStalls(cluster) ??
    checkStuckEntry(cluster) ??
    checkDisk(cluster) ??
    describeHealthy(cluster)
  );
}

function checkConnection({ offlineSince, localId }: ClusterState): HealthSummary | undefined {
  if (offlineSince === null) return undefined;
  const text = `The connection was lost at ${formatTime(offlineSince)}. Showing the last known state, and retrying every 2 s.`;
  return { level: "critical", title: `The console cannot reach ${localId || "the node"}.`, text, showOtherConsoles: true };
}

function checkPermission({ isStatusDenied }: ClusterState): HealthSummary | undefined {
  return isStatusDenied ? { level: "", title: "You cannot view the cluster status.", text: "This requires the status permission." } : undefined;
}

function checkLeader({ status, leader, members }: ClusterState): HealthSummary | undefined {
  if (!status) return { level: "", title: "Loading…", text: "" };
  if (!status.store.open) return { level: "warn", title: "This node is starting.", text: "Its database is not open yet." };
  if (leader) return undefined;
  const voters = members.filter((member) => member.voter);
  const unreachable = voters.filter((member) => !member.reachable);
  const quorum = Math.floor(voters.length / 2) + 1;
  const missing = quorum - (voters.length - unreachable.length);
  const reads = "Reads at level none still work on this node.";
  if (missing <= 0) return { level: "critical", title: "No leader: writes are unavailable.", text: `An election is in progress, which takes about a second. ${reads}` };
  const advice = `Start ${formatList(unreachable.map((member) => member.id), "or")} to restore the quorum${unreachable.length === 1 ? "" : ` (${missing} needed)`}.`;
  return { level: "critical", title: "No leader: writes are unavailable.", text: `${unreachable.length} of ${voters.length} voters are unreachable. ${advice} ${reads}` };
}

function checkReachability({ members }: ClusterState): HealthSummary | undefined {
  const unreachable = members.filter((member) => !member.reachable);
  if (unreachable.length === 0) return undefined;
  const title = `${formatList(unreachable.map((member) => member.id))} ${unreachable.length === 1 ? "is" : "are"} unreachable.`;
  return { level: "warn", title, text: unreachable.some((member) => member.voter) ? `Writes are still available. ${describeFaultTolerance(members)}` : "Writes are still available, and all voters are up." };
}

/** Describes how many more voter failures the cluster can tolerate. */
function describeFaultTolerance(members: Member[]): string {
  const voters = members.filter((member) => member.voter);
  const up = voters.filter((member) => member.reachable).length;
  const tolerated = up - Math.floor(voters.length / 2) - 1;
  const areAllUp = up === voters.length;
  if (tolerated <= 0) return areAllUp ? "If any voter fails, writes will stop." : "If one more voter fails, writes will stop.";
  return `The cluster can tolerate ${NUMBERS[tolerated] ?? tolerated} ${areAllUp ? "" : "more "}voter ${tolerated === 1 ? "failure" : "failures"}.`;
}

function checkQuarantine({ members, status, localId }: ClusterState): HealthSummary | undefined {
  const quarantined = members.filter((member) => member.quarantine);
  const first = quarantined[0];
  if (!first) return undefined;
  const others = members.filter((member) => member.voter && !member.quarantine && member.reachable).map((member) => member.id);
  const reads = first.id === localId && status?.store.divergence?.quarantined ? " Reads are forwarded to the leader." : "";
  return {
    level: "warn",
    title: `${formatList(quarantined.map((member) => member.id))} ${quarantined.length === 1 ? "is" : "are"} quarantined: ${quarantined.length === 1 ? "its" : "their"} data is corrupt or has diverged.`,
    text: `${formatList(others)} ${others.length === 1 ? "is" : "are"} still serving requests. ${first.id} will resync automatically.${reads}`,
  };
}

function checkDivergence({ status }: ClusterState): HealthSummary | undefined {
  const divergence = status?.store.divergence;
  return divergence && divergence.alarms > 0 && divergence.last_alarm
    ? { level: "warn", title: divergence.corruption ? "The database is corrupt." : "Replica divergence was detected.", text: `${divergence.last_alarm}. Run a consistency check to see whether the replicas still differ.` }
    : undefined;
}

function checkStalls({ status, members, localId }: ClusterState): HealthSummary | undefined {
  // Each member reports what it observes, and only the leader observes replication. `checkDisk` covers this node's disk.
  const stalls = [...(status?.store.stalls ?? []), ...members.flatMap((member) => member.stalls ?? [])];
  const stall = stalls.find(({ node_id, cause }) => cause !== "disk_full" || node_id !== localId);
  return stall && { level: "warn", title: `${stall.node_id} is stalled: ${stall.description}.`, text: `Hint: ${stall.hint}.` };
}

function checkStuckEntry({ status }: ClusterState): HealthSummary | undefined {
  const raft = status?.store.raft;
  const elapsedSeconds = raft?.applying_index ? parseDurationSeconds(raft.apply_duration) : 0;
  if (!raft || elapsedSeconds < STUCK_THRESHOLD_S) return undefined;
  const text = "This node applies later writes after the entry has finished.";
  return { level: "warn", title: `Entry ${formatCount(raft.applying_index)} has been running for ${formatDuration(elapsedSeconds)}.`, text };
}

function checkDisk({ disk, localId }: ClusterState): HealthSummary | undefined {
  if (!disk || disk.free >= disk.watermark * 4) return undefined;
  const isFull = disk.free < disk.watermark;
  const freeSpace = `${formatCount(disk.free / 1e6)} MB free. `;
  return isFull
    ? { level: "critical", title: `${localId}'s disk is nearly full: writes are rejected if they grow the database.`, text: `${freeSpace}Free up disk space, and writes will resume automatically.` }
    : { level: "warn", title: `${localId}'s disk is nearly full.`, text: `${freeSpace}Writes are rejected below ${formatCount(disk.watermark / 1e6)} MB.` };
}

function describeHealthy(cluster: ClusterState): HealthSummary {
  const { members, leader } = cluster;
  const voters = members.filter(isVoter);
  const lagging = members.filter((member) => member.catching_up || (cluster.lagOf(member) ?? 0) > LAG_THRESHOLD_ENTRIES);
  const notes = lagging.map((member) => {
    const secondsLeft = cluster.catchUpSeconds(member.id);
    return `${member.id} is catching up${secondsLeft ? `, about ${formatDuration(secondsLeft)} left` : ""}.`;
  });
  if (voters.length <= 1) {
    return { level: "", title: `${leader} is the only voter: there is no fault tolerance.`, text: ["Add two more nodes to tolerate one failure.", ...notes].join(" ") };
  }
  const title = `${leader} is the leader, and ${voters.length === 2 ? "both" : `all ${voters.length}`} voters are up.`;
  return { level: "", title, text: [describeFaultTolerance(members), ...notes].join(" ") };
}
