// Summarizes cluster health as one headline: the most serious problem that the nodes report, and its remedy.
//
// The console has no health rules of its own. It adds only what the nodes cannot report: that it cannot read their
// list.

import { formatBytes, formatList, formatTime, formatDuration } from "../format";
import type { Job, Member, Problem } from "./state";

export interface HealthSummary {
  level: "" | "warn" | "critical";
  title: string;
  text: string;
  /** Whether to append links to the consoles of the other nodes. */
  showOtherConsoles?: boolean;
  /** The page of the console that helps with the problem. */
  page?: string;
  /** The less serious problems, which the Cluster page lists below the headline. */
  otherProblems?: HealthSummary[];
  /** While a node is down, how many more voters can fail. */
  faultTolerance?: string;
}

/** The inputs of the summary. */
export interface ClusterState {
  localId: string;
  leader: string;
  members: Member[];
  offlineSince: number | null;
  isStatusDenied: boolean;
  problems: Problem[];
  lagOf: (member: Member) => number | undefined;
  catchUpSeconds: (id: string) => number | undefined;
}

/** A node that lags by more entries than this is reported as catching up. */
export const LAG_THRESHOLD_ENTRIES = 1000;

const NUMBERS = ["zero", "one", "two", "three", "four"];

export const isVoter = (member: Member): boolean => member.voter || member.catching_up === true;

/** Converts a duration string from the server, such as `1m2.5s` or `350ms`, to seconds. */
export function parseDurationSeconds(text: string): number {
  const units: Record<string, number> = { h: 3600, m: 60, s: 1, ms: 1e-3, µs: 1e-6, ns: 1e-9 };
  return [...text.matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce(
    (sum, [, n, unit]) => sum + Number(n) * (units[unit ?? ""] ?? 0),
    0,
  );
}

const JOB_TITLES: Record<string, string> = {
  send_database: "Transfer to",
  receive_database: "Transfer from",
  backup: "Backup",
  dump: "SQL dump",
  restore: "Restore",
};

/** Describes the progress of a job, e.g. "Transfer to n4: copying, 2.0 GB of 8.0 GB, about 3 min left." */
export function describeJob(job: Job): string {
  const title = [JOB_TITLES[job.kind] ?? job.kind, job.peer].filter(Boolean).join(" ");
  const size = job.total_bytes
    ? `${formatBytes(job.done_bytes)} of ${formatBytes(job.total_bytes)}`
    : job.done_bytes > 0 && formatBytes(job.done_bytes);
  const left = job.seconds_left && `about ${formatDuration(job.seconds_left)} left`;
  return `${title}: ${[job.phase, size, left].filter(Boolean).join(", ")}.`;
}

export function assessHealth(cluster: ClusterState): HealthSummary {
  return (
    checkConnection(cluster) ??
    checkPermission(cluster) ??
    checkRemoval(cluster) ??
    checkProblems(cluster) ??
    describeHealthy(cluster)
  );
}

function checkProblems({ problems, members }: ClusterState): HealthSummary | undefined {
  const summary = describeProblems(problems);
  if (!summary || members.every((member) => member.reachable)) return summary;
  return { ...summary, faultTolerance: describeRemainingTolerance(members) };
}

function checkConnection({ offlineSince, localId }: ClusterState): HealthSummary | undefined {
  if (offlineSince === null) return undefined;
  const text = `The node has not responded since ${formatTime(offlineSince)}, so the data on this page is stale. Retrying…`;
  return {
    level: "critical",
    title: `The console cannot reach ${localId || "the node"}.`,
    text,
    showOtherConsoles: true,
  };
}

/** A removed node also reports that it has no leader, although the cluster that it has left may be healthy. */
function checkRemoval({ problems, localId }: ClusterState): HealthSummary | undefined {
  const removal = problems.find(({ name, node }) => name === "node_removed" && node === localId);
  if (!removal) return undefined;
  return { ...describeGroup([removal]), title: `${localId} was removed from the cluster.`, showOtherConsoles: true };
}

function checkPermission({ isStatusDenied }: ClusterState): HealthSummary | undefined {
  return isStatusDenied
    ? { level: "", title: "You cannot view the cluster status.", text: "This requires the status permission." }
    : undefined;
}

/**
 * Describes each kind of problem once, even if it affects several nodes. Returns undefined if there are no problems.
 */
export function describeProblems(problems: Problem[]): HealthSummary | undefined {
  const groups: ProblemGroup[] = [];
  for (const problem of problems) {
    const group = groups.find(([{ name, remedy }]) => name === problem.name && remedy === problem.remedy);
    if (group) group.push(problem);
    else groups.push([problem]);
  }
  const [first, ...otherProblems] = groups.map(describeGroup);
  return first && { ...first, otherProblems };
}

/** Problems with the same name and remedy. */
type ProblemGroup = [Problem, ...Problem[]];

function describeGroup(group: ProblemGroup): HealthSummary {
  const [{ name, severity, summary, description, remedy }] = group;
  const nodes = formatList([...new Set(group.map((problem) => problem.node))].sort());
  const hasOneCause = group.every((problem) => problem.description === description);
  const details = hasOneCause
    ? description
    : group.map((problem) => `${problem.description} (${problem.node})`).join("; ");
  return {
    level: severity === "critical" ? "critical" : "warn",
    title: `${nodes}: ${summary}.`,
    text: `Details: ${details}. Remedy: ${remedy}.`,
    page: /^(backup|archive)_/.test(name)
      ? "backup"
      : /^(write_lock_held|long_write|read_stuck)$/.test(name)
        ? "query"
        : "cluster",
  };
}

/** Describes how many voter failures the cluster can tolerate while all voters are up. */
function describeFaultTolerance(members: Member[]): string {
  const tolerated = Math.floor((members.filter((member) => member.voter).length - 1) / 2);
  if (tolerated <= 0) return "If any voter fails, writes will stop.";
  return `The cluster can tolerate ${NUMBERS[tolerated] ?? tolerated} voter ${tolerated === 1 ? "failure" : "failures"}.`;
}

/** Describes how many more voter failures the cluster can tolerate while a node is down. */
function describeRemainingTolerance(members: Member[]): string {
  const voters = members.filter((member) => member.voter);
  const available = voters.filter((voter) => voter.reachable && !voter.quarantine && !voter.blocked_index).length;
  if (available === voters.length) return describeFaultTolerance(members);
  const count = `${available} of ${voters.length} voters ${available === 1 ? "is" : "are"} available`;
  const tolerated = available - (Math.floor(voters.length / 2) + 1);
  if (tolerated < 0) return `${count}, which is not a quorum.`;
  if (tolerated === 0) return `${count}. If another voter fails, writes will stop.`;
  return `${count}. The cluster can tolerate ${NUMBERS[tolerated] ?? tolerated} more ${tolerated === 1 ? "failure" : "failures"}.`;
}

function describeHealthy(cluster: ClusterState): HealthSummary {
  const { members, leader } = cluster;
  if (!leader) return { level: "", title: "Loading…", text: "" };
  const voters = members.filter(isVoter);
  const lagging = members.filter(
    (member) => member.catching_up || (cluster.lagOf(member) ?? 0) > LAG_THRESHOLD_ENTRIES,
  );
  const notes = lagging.map((member) => {
    const secondsLeft = cluster.catchUpSeconds(member.id);
    return `${member.id} is catching up${secondsLeft ? `, about ${formatDuration(secondsLeft)} left` : ""}.`;
  });
  if (voters.length <= 1) {
    return {
      level: "",
      title: `${leader} is the only voter: there is no fault tolerance.`,
      text: ["Add two more nodes to tolerate one failure.", ...notes].join(" "),
    };
  }
  const title = `${leader} is the leader, and ${voters.length === 2 ? "both" : `all ${voters.length}`} voters are up.`;
  return { level: "", title, text: [describeFaultTolerance(members), ...notes].join(" ") };
}
