// Executes the editor's statements and stores their results.
//
// Reads are sent one at a time. A batch that contains a write is sent as one atomic request with an idempotency key. A
// BEGIN without a matching COMMIT or ROLLBACK opens an interactive transaction, and later statements run inside it.

import { signal } from "@preact/signals";
import { sendRequest, readLines, HttpError } from "../api/request";
import type { Cell } from "../api/rows";
import {
  type SqlResponse,
  encodeStatements,
  type Level,
  newIdempotencyKey,
  sendStatements,
  sendWithKey,
  sendWrites,
  type Statement,
  STORED_VALUES,
  UnknownOutcomeError,
} from "../api/sql";
import { isLeader } from "../cluster/state";
import { changesSchema, readSchema } from "../data/schema";
import { showToast } from "../ui/copy";
import { isRead, type ParsedStatement, splitStatements } from "./statements";
import { endsTransaction, resetSession, runInSession, transaction, UnknownCommitError } from "./transaction";

/** A read is truncated when it reaches this many rows, or approximately this many bytes. */
const ROWS_MAX = 100_000;
const SIZE_MAX = 64 * 1024 * 1024;

/** Retry delay and maximum number of attempts for reads that fail with 503. */
const RETRY_DELAY_MS = 1000;
const ATTEMPTS_MAX = 5;

export interface Result {
  part: ParsedStatement;
  statement: Statement;
  state: "running" | "done" | "truncated" | "failed" | "skipped" | "rolled back" | "outcome unknown";
  columns: string[];
  types: string[];
  rows: Cell[][];
  /** The number of rows received so far. */
  count: number;
  error: string;
  /** Elapsed time, measured in the browser. */
  seconds: number;
  affected?: number;
  warning: string;
  lastId?: number;
  index: number;
  servedBy: string | null;
  level: Level;
}

export interface Settings {
  level: Level;
  /** Maximum staleness for reads at level `none`, e.g. `5s`. */
  freshness: string;
  strict: boolean;
}

export const results = signal<Result[]>([]);
/** Cancels the current run. Null if nothing is running. */
export const running = signal<AbortController | null>(null);
/** A status message about the whole run, with an optional retry action. */
export const message = signal<{ text: string; retry?: () => void } | null>(null);

/** The query string for reads with these settings. */
export function queryString({ level, freshness, strict }: Settings): string {
  const freshnessQuery =
    level === "none" && freshness
      ? `&freshness=${encodeURIComponent(freshness)}${strict ? "&freshness_strict" : ""}`
      : "";
  return `?level=${level}${freshnessQuery}&${STORED_VALUES}&timings`;
}

/** The results of the latest run, which are mutated as responses arrive. The UI renders shallow copies of them. */
let latest: Result[] = [];

function redraw(): void {
  results.value = latest.map((result) => ({ ...result }));
}

function newResult(part: ParsedStatement, statement: Statement, level: Level): Result {
  return {
    part,
    statement,
    state: "running",
    columns: [],
    types: [],
    rows: [],
    count: 0,
    error: "",
    warning: "",
    seconds: 0,
    index: 0,
    servedBy: null,
    level,
  };
}

/** Returns a callback that appends streamed rows to `all`, and re-renders at most once per animation frame. */
function rowCollector(all: Result[], startedAt: number, isLimited: boolean) {
  let size = 0;
  let isRedrawScheduled = false;
  return (index: number, header: { columns: string[]; types: string[] }, rows: Cell[][]): boolean => {
    const result = all[index];
    if (!result) return true;
    result.columns = header.columns;
    result.types = header.types;
    const remainingRows = isLimited ? ROWS_MAX - result.rows.length : Infinity;
    for (const row of rows.length > remainingRows ? rows.slice(0, remainingRows) : rows) result.rows.push(row);
    size += rows.reduce(
      (sum, row) =>
        sum +
        row.reduce<number>(
          (bytes, cell) => bytes + (typeof cell === "string" || cell instanceof Uint8Array ? cell.length : 8),
          0,
        ),
      0,
    );
    result.count = result.rows.length;
    result.seconds = (performance.now() - startedAt) / 1000;
    if (!isRedrawScheduled) {
      isRedrawScheduled = true;
      requestAnimationFrame(() => {
        isRedrawScheduled = false;
        redraw();
      });
    }
    return !isLimited || (rows.length <= remainingRows && size < SIZE_MAX);
  };
}

const changesRows = (verb: string): boolean => ["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"].includes(verb);

/**
 * Whether the Foreign keys switch applies. It is not sent with other statements, because VACUUM must be alone in a
 * request.
 */
export const dependsOnForeignKeys = ({ verb, words }: ParsedStatement): boolean =>
  changesRows(verb) || verb === "DROP" || verb === "ALTER" || (verb === "PRAGMA" && words.has("foreign_keys"));

function completeResults(all: Result[], response: SqlResponse, startedAt: number): void {
  const seconds = (performance.now() - startedAt) / 1000;
  all.forEach((result, i) => {
    const outcome = response.results[i];
    result.seconds = seconds;
    result.servedBy = response.servedBy;
    result.index = response.index;
    result.columns = outcome?.columns ?? result.columns;
    // For other statements, SQLite reports the count of an earlier statement. The server omits a count of 0.
    result.affected = changesRows(result.part.verb) ? (outcome?.rows_affected ?? 0) : undefined;
    result.warning = outcome?.warning ?? "";
    result.lastId = outcome?.last_insert_id;
    result.error = outcome?.error ?? response.error ?? "";
    result.state = response.isTruncated ? "truncated" : result.error ? "failed" : outcome ? "done" : "skipped";
  });
  redraw();
}

function failResults(all: Result[], error: unknown, signal: AbortSignal): void {
  for (const result of all) {
    const isUnknown = error instanceof UnknownOutcomeError || error instanceof UnknownCommitError;
    result.state = isUnknown ? "outcome unknown" : "failed";
    result.error = signal.aborted && !isUnknown ? "Canceled." : (error as Error).message;
  }
  redraw();
}

async function readOne(result: Result, settings: Settings, signal: AbortSignal): Promise<void> {
  const path = `/db/query${queryString(settings)}`;
  for (let attempt = 1; ; attempt++) {
    const startedAt = performance.now();
    try {
      const response = await (dependsOnForeignKeys(result.part) ? sendWrites : sendStatements)(
        path,
        [result.statement],
        rowCollector([result], startedAt, true),
        { signal },
      );
      message.value = null;
      return completeResults([result], response, startedAt);
    } catch (error) {
      const isBusy = error instanceof HttpError && error.status === 503 && attempt < ATTEMPTS_MAX;
      if (!isBusy || signal.aborted) {
        if (attempt > 1) message.value = null;
        return failResults([result], error, signal);
      }
      message.value = { text: `${error.message.replace(/\.$/, "")}. Retrying in 1 s.` };
      await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
    }
  }
}

/** Sends all statements as one atomic request. The idempotency key makes it safe to retry. */
async function writeAll(all: Result[], settings: Settings, key: string, signal: AbortSignal): Promise<void> {
  const startedAt = performance.now();
  const retry = () => {
    latest = all.map(({ part, statement, level }) => newResult(part, statement, level));
    void runCancelable((signal) => writeAll(latest, settings, key, signal));
  };
  try {
    const statements = all.map((result) => result.statement);
    const hasRead = all.some((result) => isRead(result.part) || /\breturning\b/i.test(result.part.sql));
    const path = `${hasRead ? "/db/request" : "/db/execute"}${queryString(settings)}`;
    const send = all.some((result) => dependsOnForeignKeys(result.part)) ? sendWrites : sendStatements;
    const response = await sendWithKey(key, (headers) =>
      send(path, statements, rowCollector(all, startedAt, false), { signal, headers }),
    );
    completeResults(all, response, startedAt);
    // With these codes, the error itself reports whether the request has taken effect.
    if (response.code === "reply_not_kept" || response.code === "key_expired") return;
    if (all.every((result) => !result.error)) {
      if (all.some((result) => changesSchema(result.part.verb))) void readSchema();
    } else if (all.length > 1) {
      for (const result of all) if (result.state === "done") result.state = "rolled back";
      redraw();
      message.value = { text: "All statements were rolled back." };
    }
  } catch (error) {
    failResults(all, error, signal);
    if (error instanceof UnknownOutcomeError) message.value = { text: "The node did not confirm the write.", retry };
    else if (error instanceof HttpError && error.status === 503)
      message.value = { text: "Nothing was written.", retry };
  }
}

/** Whether these statements use savepoints or leave a transaction open, so that they cannot be sent as one request. */
function needsSession(all: Result[]): boolean {
  if (all.some((result) => result.part.verb === "SAVEPOINT")) return true;
  const beginIndex = all.findLastIndex((result) => result.part.verb === "BEGIN");
  return beginIndex >= 0 && !all.slice(beginIndex).some((result) => endsTransaction(result.part));
}

/** Runs statements one at a time in the session, and stops at the first error. */
async function runInTransaction(all: Result[], settings: Settings, signal: AbortSignal): Promise<void> {
  resetSession();
  for (const [position, result] of all.entries()) {
    const startedAt = performance.now();
    const onRows = rowCollector([result], startedAt, false);
    try {
      const response = await runInSession(result.part, result.statement, queryString(settings), onRows, signal);
      completeResults([result], response, startedAt);
    } catch (error) {
      failResults([result], error, signal);
    }
    if (!result.error) continue;
    for (const later of all.slice(position + 1)) later.state = "skipped";
    return redraw();
  }
}

/** Handles the buttons that commit or roll back the transaction. */
export function endTransaction(sql: string): Promise<void> {
  return runCancelable(async (signal) => {
    const part = splitStatements(sql)[0] as ParsedStatement;
    let text = part.verb === "ROLLBACK" ? "The transaction was rolled back." : "The transaction was committed.";
    try {
      const response = await runInSession(part, { sql }, "", () => true, signal);
      text = response.error ?? response.results[0]?.error ?? (transaction.value ? "The savepoint was released." : text);
    } catch (error) {
      text = (error as Error).message;
    }
    message.value = { text };
    if (location.hash !== "#query") showToast(text);
    void readSchema();
  });
}

/** Cancels the live query for the displayed result. Null if there is no live query. */
export const watching = signal<AbortController | null>(null);

export function stopWatching(): void {
  watching.value?.abort();
  watching.value = null;
}

/** Subscribes to the displayed query, and reruns it on every change notification until `stopWatching` is called. */
export async function startWatching(settings: Settings): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  watching.value = controller;
  while (!signal.aborted && latest[0]) {
    const { part, statement } = latest[0];
    try {
      const response = await sendRequest(`/db/subscribe?level=${settings.level}`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: encodeStatements([statement]),
        signal,
      });
      for await (const line of readLines(response)) {
        const { error } = JSON.parse(line) as { error?: string };
        if (error) throw new HttpError(200, error);
        const result = newResult(part, statement, settings.level);
        await readOne(result, settings, signal);
        if (signal.aborted) return;
        latest = [result];
        redraw();
      }
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof HttpError && error.status !== 503) {
        message.value = { text: `Could not watch this query: ${error.message}` };
        return stopWatching();
      }
    }
    // The node is restarting or overloaded. Resubscribe after a delay.
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
  }
}

async function runCancelable(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  stopWatching();
  const controller = new AbortController();
  running.value = controller;
  message.value = null;
  try {
    await work(controller.signal);
  } finally {
    if (running.value === controller) running.value = null;
  }
}

/** Runs statements. If any of them is a write, they run atomically. Otherwise each read is a separate request. */
export function runAll(parts: { part: ParsedStatement; statement: Statement }[], settings: Settings): Promise<void> {
  const all = parts.map(({ part, statement }) => newResult(part, statement, settings.level));
  latest = all;
  redraw();
  return runCancelable(async (signal) => {
    if (transaction.value || needsSession(all)) return runInTransaction(all, settings, signal);
    if (all.some((result) => !isRead(result.part))) return writeAll(all, settings, newIdempotencyKey(), signal);
    for (const result of all) {
      if (signal.aborted) failResults([result], null, signal);
      else await readOne(result, settings, signal);
    }
  });
}

/** Describes where and how a statement ran, e.g. `read on n1, the leader, at level weak`. */
export function describeOrigin(result: Result, localId: string, leader: string): string {
  if (!isRead(result.part)) return result.index ? `at log index ${result.index.toLocaleString("en-US")}` : "";
  const onLeader = result.level === "weak" || result.level === "strong";
  const node = onLeader ? leader || "the leader" : localId || "this node";
  return `read on ${node}${node === leader && (onLeader || isLeader.value) ? ", the leader," : ""} at level ${result.level}`;
}
