// Cluster state shared by all pages. It is polled from /status, /nodes, /quorlite/problems and /metrics while the tab
// is visible.

import { computed, signal, untracked } from "@preact/signals";
import { type Metrics, parseMetrics } from "../api/metrics";
import { sendRequest, credentials, fetchJson, HttpError, NetworkError } from "../api/request";
import { readHistory } from "./history";
import { type Point, POINTS_MAX, computePoint, STEP_S } from "./points";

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
    sqlite3?: Record<string, unknown>;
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

/** The authenticated user and their permissions. */
export interface CurrentUser {
  user: string | null;
  permissions: string[];
}

export const status = signal<Status | null>(null);
export const members = signal<Member[]>([]);
/** The problems of all nodes, the most serious first. */
export const problems = signal<Problem[]>([]);
export const metrics = signal<Metrics | null>(null);
/** An earlier scrape, up to a minute old. */
export const earlierMetrics = signal<Metrics | null>(null);
export const points = signal<Point[]>([]);
export const currentUser = signal<CurrentUser>({ user: null, permissions: ["all"] });
/** The user does not have the `status` permission, so polling is disabled. */
export const isStatusDenied = signal(false);
/** The time when the node that served this page became unreachable, or null while it is reachable. */
export const offlineSince = signal<number | null>(null);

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

export const hasPermission = (permission: string): boolean =>
  currentUser.value.permissions.some((granted) => granted === "all" || granted === permission);

const RETRY_INTERVAL_MS = 2000;
const NODES_INTERVAL_MS = 5000;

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
  const lag = metrics.value?.get(`quorlite_raft_follower_lag_entries{follower="${member.id}"}`);
  const applyLag = member.applied_index && latestIndex.value - member.applied_index;
  return stoppedState(member) || Number.isNaN(lag) ? applyLag : (lag ?? applyLag);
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

async function pollNodes(): Promise<void> {
  const [response, nodeStatus, report] = await Promise.all([
    fetchJson<{ nodes: Member[] }>("/nodes?nonvoters&ver=2&timeout=2s").catch((error: unknown) => {
      // The store is not open yet, which /status reports as well.
      if (error instanceof HttpError && error.status === 503) return { nodes: [] };
      throw error;
    }),
    fetchJson<Status>("/status"),
    fetchJson<{ problems: Problem[] }>("/quorlite/problems?timeout=2s"),
  ]);
  problems.value = report.problems;
  status.value = nodeStatus;
  updateMembers(response.nodes);
}

const recentSamples: Metrics[] = [];
const STAGE_METRIC = 'quorlite_write_stage_duration_seconds_count{stage="apply"}';
const SAMPLES_MAX = 60 / STEP_S + 1;

async function pollMetrics(): Promise<void> {
  const scrape = parseMetrics(await (await sendRequest("/metrics")).text());
  scrape.set("at", Date.now() / 1000);
  metrics.value = scrape;
  points.value = [...points.value, addSample(scrape)].slice(-POINTS_MAX);
  // The node's history does not include the write stages, so find the oldest scrape that does.
  earlierMetrics.value = recentSamples.find((scrape) => scrape.has(STAGE_METRIC)) ?? null;
}

function addSample(scrape: Metrics): Point {
  recentSamples.push(scrape);
  if (recentSamples.length > SAMPLES_MAX) recentSamples.shift();
  return computePoint(recentSamples);
}

/** Records missed polls as a gap in the charts. */
function addGap(steps: number): void {
  recentSamples.length = 0;
  const gap = Array.from({ length: Math.min(POINTS_MAX, steps) }, () => computePoint([]));
  points.value = [...points.value, ...gap].slice(-POINTS_MAX);
}

/**
 * Calls `poll` every `intervalMs`, and more often while the node is unreachable. Polling pauses while the tab is
 * hidden.
 */
function pollEvery(intervalMs: number, poll: () => Promise<void>, onMissed: (steps: number) => void = () => {}): void {
  let timer = 0;
  let last = Date.now();
  const step = async () => {
    const missedSteps = Math.round((Date.now() - last) / intervalMs) - 1;
    if (missedSteps > 0) onMissed(missedSteps);
    last = Date.now();
    try {
      await poll();
      offlineSince.value = null;
    } catch (error) {
      if (error instanceof NetworkError) offlineSince.value ??= Date.now();
      if (error instanceof HttpError && error.status === 401) isStatusDenied.value = true;
    }
    scheduleNext();
  };
  const scheduleNext = () => {
    clearTimeout(timer);
    if (document.hidden || isStatusDenied.value) return;
    timer = setTimeout(step, offlineSince.value ? Math.min(intervalMs, RETRY_INTERVAL_MS) : intervalMs);
  };
  const pollNow = () => {
    clearTimeout(timer);
    if (!document.hidden && !isStatusDenied.value) void step();
  };
  document.addEventListener("visibilitychange", pollNow);
  // Resume polling when new credentials grant the `status` permission.
  isStatusDenied.subscribe(() => untracked(pollNow));
}

/** Refreshes the node list immediately, e.g. after a cluster operation. */
export const refreshNodes = (): Promise<void> => pollNodes().catch(() => {});

async function loadCurrentUser(): Promise<void> {
  currentUser.value = await fetchJson<CurrentUser>("/quorlite/me").catch((error: unknown) => {
    // Discard invalid override credentials, so that the browser's credentials apply again.
    if (error instanceof HttpError && error.status === 401) credentials.value = null;
    return currentUser.value;
  });
  isStatusDenied.value = !hasPermission("status");
}

export async function startPolling(): Promise<void> {
  await loadCurrentUser();
  const history = isStatusDenied.value ? null : await readHistory().catch(() => null);
  points.value = history?.points ?? [];
  recentSamples.push(...(history?.newest ?? []));
  pollEvery(NODES_INTERVAL_MS, pollNodes);
  pollEvery(STEP_S * 1000, pollMetrics, addGap);
  credentials.subscribe((override) => void (override && loadCurrentUser()));
}
