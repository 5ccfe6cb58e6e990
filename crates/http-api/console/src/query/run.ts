// Executes the editor's statements and stores their results.
//
// Reads are sent one at a time. A batch that contains a write is sent as one atomic request with an idempotency key. A
// BEGIN without a matching COMMIT or ROLLBACK opens an interactive transaction, and later statements run inside it.

import { signal } from "@preact/signals";
import { sendRequest, readLines, HttpError, NetworkError } from "../api/request";
import type { Cell, RowsCallback } from "../api/rows";
import {
  type SqlResponse,
  encodeStatements,
  foreignKeysPragma,
  type Level,
  newIdempotencyKey,
  sendStatements,
  sendWrites,
  type Statement,
  STORED_VALUES,
} from "../api/sql";
import { isLeader } from "../cluster/state";
import { changesSchema, readSchema } from "../data/schema";
import { isRead, type ParsedStatement } from "./statements";

/** A read is truncated when it reaches this many rows, or approximately this many bytes. */
const ROWS_MAX = 100_000;
const SIZE_MAX = 64 * 1024 * 1024;

/** Retry delay and maximum number of attempts for reads that fail with 503. */
const RETRY_DELAY_MS = 1000;
const ATTEMPTS_MAX = 5;

export interface Result {
  part: ParsedStatement;
  statement: Statement;
  state: "running" | "done" | "truncated" | "failed";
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

/** The token of the open transaction. While it is set, every statement runs in that transaction. */
export const transaction = signal<string | null>(null);

/**
 * Replaces the token after BEGIN or the transaction has failed. Later statements were meant to be part of the
 * transaction, so they must not run in autocommit mode.
 */
export const FAILED_TRANSACTION = "failed";

/**
 * The opaque state of the server's session, which carries out BEGIN, savepoints and PRAGMAs until the transaction ends.
 */
let session = "new";

// Roll back when the user leaves the page. The token would be lost, and the open transaction would block other writers.
addEventListener("pagehide", () => {
  if (transaction.value)
    sendRequest("/db/transaction/rollback", {
      method: "POST",
      headers: { "x-quorlite-transaction": transaction.value },
      keepalive: true,
    }).catch(() => {});
  transaction.value = null;
});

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
    result.error =
      outcome?.error ??
      response.error ??
      (outcome || response.isTruncated ? "" : "Skipped because an earlier statement failed.");
    result.state = response.isTruncated ? "truncated" : result.error ? "failed" : "done";
  });
  redraw();
}

function failResults(all: Result[], error: unknown, signal: AbortSignal): void {
  for (const result of all) {
    result.state = "failed";
    result.error = signal.aborted ? "Canceled." : (error as Error).message;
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
  const retry = () => void runCancelable(async (signal) => writeAll(all, settings, key, signal));
  try {
    const statements = all.map((result) => result.statement);
    const hasRead = all.some((result) => isRead(result.part) || /\breturning\b/i.test(result.part.sql));
    const path = `${hasRead ? "/db/request" : "/db/execute"}${queryString(settings)}`;
    const send = all.some((result) => dependsOnForeignKeys(result.part)) ? sendWrites : sendStatements;
    const response = await send(path, statements, rowCollector(all, startedAt, false), {
      signal,
      headers: { "idempotency-key": key },
    });
    completeResults(all, response, startedAt);
    const failed = all.some((result) => result.error);
    if (response.code === "outcome_unknown")
      message.value = {
        text: "The outcome of this write is unknown. It is safe to retry: the write will not be applied twice.",
        retry,
      };
    else if (failed && all.length > 1) message.value = { text: "All statements were rolled back." };
    if (!failed && all.some((result) => changesSchema(result.part.verb))) void readSchema();
  } catch (error) {
    failResults(all, error, signal);
    if (error instanceof HttpError && error.status === 503) message.value = { text: "Nothing was written.", retry };
    else if (error instanceof NetworkError || signal.aborted)
      message.value = {
        text: "The outcome of this write is unknown. It is safe to retry: the write will not be applied twice.",
        retry,
      };
  }
}

const END_VERBS = ["COMMIT", "END", "ROLLBACK"];

/** Whether the statement ends the transaction; ROLLBACK TO a savepoint does not. */
const endsTransaction = (part: ParsedStatement): boolean => END_VERBS.includes(part.verb) && !part.words.has("to");

/** Whether these statements use savepoints or leave a transaction open, so that they cannot be sent as one request. */
function needsSession(all: Result[]): boolean {
  if (all.some((result) => result.part.verb === "SAVEPOINT")) return true;
  const beginIndex = all.findLastIndex((result) => result.part.verb === "BEGIN");
  return beginIndex >= 0 && !all.slice(beginIndex).some((result) => endsTransaction(result.part));
}

/** Starts a session that follows the Foreign keys switch, and returns its state. */
async function startSession(signal?: AbortSignal): Promise<string> {
  const response = await sendStatements("/db/request", [foreignKeysPragma()], () => true, {
    signal,
    headers: { "x-quorlite-session": "new" },
  });
  const error = response.error ?? response.results[0]?.error;
  if (error || !response.session) throw new Error(error ?? "The node did not start a session.");
  return response.session;
}

/** Runs one statement in the session. */
async function runInSession(
  part: ParsedStatement,
  statement: Statement,
  query: string,
  onRows: RowsCallback,
  signal?: AbortSignal,
): Promise<SqlResponse> {
  const begins = !transaction.value
    ? ["BEGIN", "SAVEPOINT"].includes(part.verb)
    : transaction.value === FAILED_TRANSACTION && part.verb === "BEGIN";
  if (transaction.value === FAILED_TRANSACTION) {
    session = "new";
    if (!begins && !endsTransaction(part))
      throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
    if (!begins) {
      transaction.value = null;
      if (part.verb === "ROLLBACK") return { results: [{}], servedBy: null, index: 0, isTruncated: false };
      throw new Error("could not commit: the transaction has already failed");
    }
  }
  if (begins) transaction.value = FAILED_TRANSACTION;
  if (session === "new") session = await startSession(signal);
  const headers: Record<string, string> = { "x-quorlite-session": session };
  if (!begins && transaction.value) headers["x-quorlite-transaction"] = transaction.value;
  const response = await sendStatements(`/db/request${query}`, [statement], onRows, { signal, headers });
  // While the outcome of a COMMIT is unknown, keep the transaction, so that the COMMIT can be repeated.
  if (response.session && response.code !== "outcome_unknown") {
    session = response.session;
    transaction.value = response.transaction ?? (begins ? FAILED_TRANSACTION : null);
  }
  return response;
}

/** Runs statements one at a time in the session, and stops at the first error. */
async function runInTransaction(all: Result[], settings: Settings, signal: AbortSignal): Promise<void> {
  if (!transaction.value) session = "new";
  for (const [position, result] of all.entries()) {
    const startedAt = performance.now();
    try {
      completeResults(
        [result],
        await runInSession(
          result.part,
          result.statement,
          queryString(settings),
          rowCollector([result], startedAt, false),
          signal,
        ),
        startedAt,
      );
    } catch (error) {
      // The node has aborted the transaction, or will abort it because the client disconnected.
      const isAborted = (error instanceof HttpError && error.status === 409) || signal.aborted;
      // An interrupted COMMIT or RELEASE may have succeeded. Keep the token, so that the COMMIT can be retried.
      const isEnding = endsTransaction(result.part);
      if (isAborted && transaction.value && !((isEnding || result.part.verb === "RELEASE") && signal.aborted))
        transaction.value = isEnding ? null : FAILED_TRANSACTION;
      failResults(
        [result],
        error instanceof HttpError && error.status === 409 ? new Error(JSON.parse(error.message).error) : error,
        signal,
      );
    }
    if (result.error)
      return failResults(all.slice(position + 1), new Error("Skipped because an earlier statement failed."), signal);
  }
}

/** Handles the Commit and Roll back buttons. */
export async function endTransaction(verb: "COMMIT" | "ROLLBACK"): Promise<void> {
  try {
    const { error } = await runInSession(
      { verb, words: new Set<string>() } as ParsedStatement,
      { sql: verb },
      "",
      () => true,
    );
    if (error) throw new Error(error);
    message.value = { text: verb === "COMMIT" ? "The transaction was committed." : "The transaction was rolled back." };
  } catch (error) {
    const isAborted = error instanceof HttpError && error.status === 409;
    if (isAborted) transaction.value = null;
    message.value = { text: isAborted ? JSON.parse(error.message).error : (error as Error).message };
  }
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
  running.value?.abort();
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
