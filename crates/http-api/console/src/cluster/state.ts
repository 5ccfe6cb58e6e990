// Cluster state shared by all pages. It is polled from /status, /nodes and /quorlite/problems while the tab is visible.

import { computed, effect, signal, untracked } from "@preact/signals";
import { startPolling, withPollTimeout } from "../api/poll";
import { fetchJson, HttpError } from "../api/request";
import { currentUser, hasPermission, loginPrompt, refreshUser } from "../login/user";

/** A cluster member, as reported by `/nodes`. */
export interface Member {
  id: string;
  api_addr?: string;
  addr: string;
  version: string;
  voter: boolean;
  reachable: boolean;
  leader: boolean;
  catching_up?: boolean;
  applied_index?: number;
  quarantine?: string;
  /** The log entry that the node cannot apply. */
  blocked_index?: number;
  time?: number;
}

/** A current problem, as reported by `/quorlite/problems`. */
export interface Problem {
  /** The kind of problem, e.g. `no_leader`. */
  name: string;
  severity: "warning" | "critical";
  node: string;
  summary: string;
  description: string;
  remedy: string;
}

/** A transfer, backup or restore. The sizes and the time left refer to its current phase. */
export interface Job {
  kind: string;
  peer: string | null;
  phase: string;
  done_bytes: number;
  total_bytes: number | null;
  seconds_left: number | null;
}

/** The fields of `/status` that the console uses. */
export interface Status {
  build: { version: string };
  node: { uptime: string; current_time: string };
  http: { bind_addr: string; auth: string };
  cluster?: { addr: string; api_addr: string };
  store: {
    open: boolean;
    ready?: boolean;
    node_id?: string;
    addr?: string;
    dir?: string;
    leader?: { node_id: string; addr: string };
    raft?: {
      state: string;
      term: number;
      commit_index: number;
      applied_index: number;
      purged_index: number;
      applying_index: number;
      apply_duration: string;
    };
    divergence?: {
      quarantined: boolean;
      reason: string;
      corruption?: string;
      verification?: Verification;
      hashing?: ScanProgress | null;
    };
    jobs?: Job[];
    disk?: { free: number } | null;
    sqlite3?: { db_size?: number; wal_size?: number };
  };
  auto_backups?: Record<string, unknown>;
  last_backup_time?: string;
  [section: string]: unknown;
}

/** The estimated progress of a scan of the database. */
export interface ScanProgress {
  percent: number;
  seconds_left: number | null;
}

/** The state of the consistency check on one node. */
export interface Verification {
  running: ScanProgress | null;
  error: string;
  last: { index: number; hash: string } | null;
  age_seconds: number;
}

export const status = signal<Status | null>(null);
export const members = signal<Member[]>([]);
/** The problems of all nodes, the most serious first. */
export const problems = signal<Problem[]>([]);
export const isStatusDenied = computed(() => currentUser.value !== null && !hasPermission("status"));

/** For each poll that has failed or is overdue, the time since which it has not succeeded. */
const stalledPolls = signal<Record<string, number>>({});

/** The time when the node that served this page stopped responding, or null while it responds. */
export const offlineSince = computed(() => Object.values(stalledPolls.value).sort()[0] ?? null);

/** How far the node's clock is ahead of the browser's. */
let clockOffsetMs = 0;

/** Returns the time on the node's clock, from which ages are computed, because the browser's clock may be wrong. */
export const nodeNow = (): number => Date.now() + clockOffsetMs;

export const databaseBytes = computed(() => {
  const { db_size = 0, wal_size = 0 } = status.value?.store.sqlite3 ?? {};
  return db_size + wal_size;
});

/** The lag of each node over the last 30 seconds. */
export const lagHistory = new Map<string, { at: number; behind: number }[]>();

export const localId = computed(() => status.value?.store.node_id ?? "");
export const leader = computed(
  () =>
    members.value.find((member) => member.leader && member.reachable)?.id ?? status.value?.store.leader?.node_id ?? "",
);
export const isLeader = computed(() => localId.value !== "" && leader.value === localId.value);
export const isReplica = computed(() =>
  members.value.some((member) => member.id === localId.value && !member.voter && !member.catching_up),
);

/**
 * True if the cluster is known to have no leader. False if the user cannot see the status or the node is unreachable.
 */
export const isLeaderless = computed(() => status.value !== null && leader.value === "" && offlineSince.value === null);

export const hasProblem = (name: string): boolean => problems.value.some((problem) => problem.name === name);

/** Whether the node that serves this console has been removed from its cluster. */
export const isRemoved = computed(() =>
  problems.value.some(({ name, node }) => name === "node_removed" && node === localId.value),
);

/** The highest committed log index that any reachable node reports. */
export const latestIndex = computed(() =>
  Math.max(
    status.value?.store.raft?.commit_index ?? 0,
    ...members.value.filter((member) => !member.quarantine).map((member) => member.applied_index ?? 0),
  ),
);

/** Returns why a node applies no entries although it still receives them, if that is so. */
export function stoppedState(member: Member): "quarantined" | "blocked" | undefined {
  if (member.quarantine) return "quarantined";
  return member.blocked_index ? "blocked" : undefined;
}

/** Returns a node's replication lag in entries, or undefined if it is unknown. */
export function lagOf(member: Member): number | undefined {
  if (member.leader && member.reachable && !member.blocked_index) return 0;
  return member.applied_index && latestIndex.value - member.applied_index;
}

function updateMembers(nodes: Member[]): void {
  const now = Date.now();
  members.value = nodes;
  for (const member of nodes) {
    const lag = lagOf(member);
    const recent = (lagHistory.get(member.id) ?? []).filter(({ at }) => now - at < 30_000);
    if (lag !== undefined) lagHistory.set(member.id, [...recent, { at: now, behind: lag }]);
  }
}

/**
 * Estimates the seconds until a node has caught up, from the last 30 s. Returns undefined if its lag is not shrinking.
 */
export function catchUpSeconds(id: string): number | undefined {
  const recent = lagHistory.get(id) ?? [];
  const [first, last] = [recent[0], recent.at(-1)];
  if (!first || !last || last.behind <= 100 || last.at - first.at < 4000) return undefined;
  const perSecond = ((first.behind - last.behind) * 1000) / (last.at - first.at);
  return perSecond > 0 ? last.behind / perSecond : undefined;
}

async function pollNodes(signal?: AbortSignal): Promise<void> {
  const [response, nodeStatus, report] = await Promise.all([
    fetchJson<{ nodes: Member[] }>("/nodes?nonvoters&ver=2&timeout=2s", { signal }).catch((error: unknown) => {
      // The store is not open yet, which /status reports as well.
      if (error instanceof HttpError && error.status === 503) return { nodes: [] };
      throw error;
    }),
    fetchJson<Status>("/status", { signal }).then((nodeStatus) => {
      clockOffsetMs = Date.parse(nodeStatus.node.current_time) - Date.now();
      return nodeStatus;
    }),
    fetchJson<{ problems: Problem[] }>("/quorlite/problems?timeout=2s", { signal }),
  ]);
  problems.value = report.problems;
  status.value = nodeStatus;
  updateMembers(response.nodes);
}

/** Refreshes the node list immediately, e.g. after a cluster operation. */
export const refreshNodes = (): Promise<void> => pollNodes().catch(() => {});

/** Polls, and marks the page as stale while the polls fail, or take longer than `overdueMs`. */
function startWatchedPolling(
  name: string,
  { intervalMs, overdueMs }: { intervalMs: number; overdueMs: number },
  poll: (signal: AbortSignal) => Promise<void>,
): () => void {
  const clearStall = () => {
    const { [name]: since, ...others } = stalledPolls.peek();
    if (since) stalledPolls.value = others;
  };
  const watchPoll = async (stopped: AbortSignal) => {
    const startedAt = Date.now();
    const recordStall = () => {
      if (!stopped.aborted) stalledPolls.value = { [name]: startedAt, ...stalledPolls.value };
    };
    const timer = setTimeout(recordStall, overdueMs);
    await poll(withPollTimeout(stopped)).then(clearStall, (error: unknown) => {
      // The next poll of the user reports a revoked permission.
      if (!(error instanceof HttpError && error.status === 401)) recordStall();
    });
    clearTimeout(timer);
  };
  const stop = untracked(() => startPolling(intervalMs, watchPoll));
  return () => {
    stop();
    clearStall();
  };
}

export function watchCluster(): void {
  // The node needs no other node for this poll, so it reveals within five seconds that the node hangs.
  const userTiming = { intervalMs: 1500, overdueMs: 3000 };
  effect(() => (loginPrompt.value ? undefined : startWatchedPolling("user", userTiming, refreshUser)));
  const mayPollNodes = computed(() => !loginPrompt.value && hasPermission("status"));
  effect(() => {
    if (mayPollNodes.value) return startWatchedPolling("nodes", { intervalMs: 3000, overdueMs: 8000 }, pollNodes);
    status.value = null;
    members.value = [];
    problems.value = [];
    return undefined;
  });
}
