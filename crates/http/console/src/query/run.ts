// Runs statements of the editor and keeps what they answered.

import { signal } from "@preact/signals";
import { ask, json, lines, Refused, Unanswered } from "../api/request";
import type { Cell } from "../api/rows";
import { type Answer, encode, type Level, newKey, run, type Statement } from "../api/sql";
import { isLeader } from "../cluster/watch";
import { changesSchema, readSchema } from "../data/schema";
import { isRead, type Part } from "./statements";

/** A read is cut off after so many rows, or characters of them. */
const ROWS_MAX = 100_000;
const SIZE_MAX = 64 * 1024 * 1024;

/** How long the page waits before it asks a busy node again, and how often. */
const BUSY_MS = 1000;
const BUSY_TRIES = 5;

export interface Result {
  part: Part;
  statement: Statement;
  state: "running" | "done" | "cut" | "failed";
  columns: string[];
  rows: Cell[][];
  /** How many of them there are: changes while they arrive. */
  count: number;
  error: string;
  /** Seconds, as this page measured them. */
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
  /** `5s`; for level none. */
  freshness: string;
  strict: boolean;
}

export const results = signal<Result[]>([]);
/** Ends what runs. */
export const running = signal<AbortController | null>(null);
/** What the page waits for, or says of the whole run. */
export const message = signal<{ text: string; again?: () => void } | null>(null);

/** The token of the open transaction, in which every statement runs. */
export const transaction = signal<string | null>(null);

/** Stands for the token after a BEGIN or a transaction has failed: what follows belongs to it, and must not run by itself. */
export const LOST = "lost";

const inTransaction = (): Record<string, string> => ({ "x-quorlite-transaction": transaction.value ?? "" });

// Nobody could end it any more, and others would wait for it.
addEventListener("pagehide", () => {
  if (transaction.value) ask("/db/transaction/rollback", { method: "POST", headers: inTransaction(), keepalive: true }).catch(() => {});
  transaction.value = null;
});

/** The query string for reads with these settings. */
export function parameters({ level, freshness, strict }: Settings): string {
  const fresh = level === "none" && freshness ? `&freshness=${encodeURIComponent(freshness)}${strict ? "&freshness_strict" : ""}` : "";
  return `?level=${level}${fresh}&blob_array&stored_dates&timings`;
}

/** Those of the latest run. They change while answers arrive; what is shown are copies, with the same rows. */
let latest: Result[] = [];
const redraw = (): void => void (results.value = latest.map((result) => ({ ...result })));

function begin(part: Part, statement: Statement, level: Level): Result {
  return { part, statement, state: "running", columns: [], rows: [], count: 0, error: "", warning: "", seconds: 0, index: 0, servedBy: null, level };
}

/** Takes the rows of `all` as they come; draws at most once a frame. */
function taker(all: Result[], began: number, limit: boolean) {
  let size = 0;
  let planned = false;
  return (index: number, head: { columns: string[] }, rows: Cell[][]): boolean => {
    const result = all[index];
    if (!result) return true;
    result.columns = head.columns;
    const room = limit ? ROWS_MAX - result.rows.length : Infinity;
    for (const row of rows.length > room ? rows.slice(0, room) : rows) result.rows.push(row);
    size += rows.reduce((sum, row) => sum + row.reduce<number>((bytes, cell) => bytes + (typeof cell === "string" || cell instanceof Uint8Array ? cell.length : 8), 0), 0);
    result.count = result.rows.length;
    result.seconds = (performance.now() - began) / 1000;
    if (!planned) {
      planned = true;
      requestAnimationFrame(() => {
        planned = false;
        redraw();
      });
    }
    return !limit || (rows.length <= room && size < SIZE_MAX);
  };
}

const changesRows = (verb: string): boolean => ["INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"].includes(verb);

function finish(all: Result[], answer: Answer, began: number): void {
  const seconds = (performance.now() - began) / 1000;
  all.forEach((result, i) => {
    const outcome = answer.results[i];
    result.seconds = seconds;
    result.servedBy = answer.servedBy;
    result.index = answer.index;
    result.columns = outcome?.columns ?? result.columns;
    // Other statements answer the count of an older one, and a count of 0 is left out.
    result.affected = changesRows(result.part.verb) ? (outcome?.rows_affected ?? 0) : undefined;
    result.warning = outcome?.warning ?? "";
    result.lastId = outcome?.last_insert_id;
    result.error = outcome?.error ?? answer.error ?? (outcome || answer.isCut ? "" : "Not run, since a statement before it failed.");
    result.state = answer.isCut ? "cut" : result.error ? "failed" : "done";
  });
  redraw();
}

function fail(all: Result[], error: unknown, signal: AbortSignal): void {
  for (const result of all) {
    result.state = "failed";
    result.error = signal.aborted ? "Ended by you." : (error as Error).message;
  }
  redraw();
}

async function readOne(result: Result, settings: Settings, signal: AbortSignal): Promise<void> {
  const path = `/db/query${parameters(settings)}`;
  for (let tries = 1; ; tries++) {
    const began = performance.now();
    try {
      const answer = await run(path, [result.statement], taker([result], began, true), { signal });
      message.value = null;
      return finish([result], answer, began);
    } catch (error) {
      const isBusy = error instanceof Refused && error.status === 503 && tries < BUSY_TRIES;
      if (!isBusy || signal.aborted) return fail([result], error, signal);
      message.value = { text: `${error.message.replace(/\.$/, "")}. Tried again in 1 s.` };
      await new Promise((resolve) => setTimeout(resolve, BUSY_MS));
    }
  }
}

/** Sends all as one unit; a key makes it harmless to send it again. */
async function writeAll(all: Result[], settings: Settings, key: string, signal: AbortSignal): Promise<void> {
  const began = performance.now();
  const again = () => void execute(async (signal) => writeAll(all, settings, key, signal));
  try {
    const statements = all.map((result) => result.statement);
    const hasRead = all.some((result) => isRead(result.part) || /\breturning\b/i.test(result.part.sql));
    const path = `${hasRead ? "/db/request" : "/db/execute"}${parameters(settings)}`;
    const answer = await run(path, statements, taker(all, began, false), { signal, headers: { "idempotency-key": key } });
    finish(all, answer, began);
    const failed = all.some((result) => result.error);
    if (answer.code === "outcome_unknown") message.value = { text: "It is not known whether this was written. Ask again: it will not run twice.", again };
    else if (failed && all.length > 1) message.value = { text: "Nothing of this run was written." };
    if (!failed && all.some((result) => changesSchema(result.part.verb))) void readSchema();
  } catch (error) {
    fail(all, error, signal);
    if (error instanceof Refused && error.status === 503) message.value = { text: "Nothing was written.", again };
    else if (error instanceof Unanswered || signal.aborted) message.value = { text: "It is not known whether this was written. Ask again: it will not run twice.", again };
  }
}

const MODES: Record<string, string> = { immediate: "write", exclusive: "write", concurrent: "concurrent", readonly: "read" };
const ENDS = ["COMMIT", "END", "ROLLBACK"];

/** Whether the statement ends the transaction; ROLLBACK TO a savepoint does not. */
const isEnd = (part: Part): boolean => ENDS.includes(part.verb) && !part.words.has("to");

/** Whether a BEGIN among these is to stay open when they have run. */
function staysOpen(all: Result[]): boolean {
  const begin = all.findLastIndex((result) => result.part.verb === "BEGIN");
  return begin >= 0 && !all.slice(begin).some((result) => isEnd(result.part));
}

/** Begins a transaction, commits it or rolls it back. */
async function control(part: Part, signal?: AbortSignal): Promise<void> {
  const request = { method: "POST" as const, headers: inTransaction(), signal };
  if (part.verb === "BEGIN") {
    if (transaction.value && transaction.value !== LOST) throw new Error("cannot start a transaction within a transaction");
    transaction.value = LOST;
    const mode = Object.keys(MODES).find((word) => part.words.has(word)) ?? "";
    const body = JSON.stringify({ mode: MODES[mode] ?? "deferred" });
    const begun = await json<{ transaction?: string; error?: string }>("/db/transaction", { method: "POST", body, signal });
    if (!begun.transaction) throw new Error(begun.error);
    transaction.value = begun.transaction;
    return;
  }
  if (!transaction.value) throw new Error(`cannot ${part.verb === "ROLLBACK" ? "rollback" : "commit"} - no transaction is active`);
  if (transaction.value === LOST) {
    transaction.value = null;
    if (part.verb === "ROLLBACK") return;
    throw new Error("nothing was committed: the transaction had failed before");
  }
  const ended = await json<{ error?: string }>(`/db/transaction/${part.verb === "ROLLBACK" ? "rollback" : "commit"}`, request);
  // The transaction is still open: a foreign key is violated, or the outcome is to be asked for again.
  if (ended.error) throw new Error(ended.error);
  transaction.value = null;
}

/** Runs statements one by one in the open transaction, up to the first that fails. */
async function runWithin(all: Result[], settings: Settings, signal: AbortSignal): Promise<void> {
  for (const [place, result] of all.entries()) {
    const began = performance.now();
    try {
      if (result.part.verb === "BEGIN" || isEnd(result.part)) {
        await control(result.part, signal);
        finish([result], { results: [{}], servedBy: null, index: 0, isCut: false }, began);
      } else if (transaction.value === LOST) {
        throw new Error("Not run: the transaction has failed. Roll it back, and begin again.");
      } else {
        const path = `${transaction.value ? "/db/request" : "/db/execute"}${parameters(settings)}`;
        const headers = transaction.value ? inTransaction() : {};
        finish([result], await run(path, [result.statement], taker([result], began, false), { signal, headers }), began);
      }
    } catch (error) {
      // Its node has ended the transaction, or does so since nobody waits for the answer.
      const isOver = (error instanceof Refused && error.status === 409) || signal.aborted;
      // A COMMIT that was cut off may have taken effect: it can be sent again.
      const isEnding = isEnd(result.part);
      if (isOver && transaction.value && !(isEnding && signal.aborted)) transaction.value = isEnding ? null : LOST;
      fail([result], error instanceof Refused && error.status === 409 ? new Error(JSON.parse(error.message).error) : error, signal);
    }
    if (result.error) return fail(all.slice(place + 1), new Error("Not run, since a statement before it failed."), signal);
  }
}

/** Ends the open transaction, by a button. */
export async function end(verb: "COMMIT" | "ROLLBACK"): Promise<void> {
  try {
    await control({ verb, words: new Set<string>() } as Part);
    message.value = { text: verb === "COMMIT" ? "The transaction was committed." : "Nothing of the transaction was written." };
  } catch (error) {
    const isOver = error instanceof Refused && error.status === 409;
    if (isOver) transaction.value = null;
    message.value = { text: isOver ? JSON.parse(error.message).error : (error as Error).message };
  }
}

/** Ends the watch on the result that is shown. */
export const watching = signal<AbortController | null>(null);

export function unwatch(): void {
  watching.value?.abort();
  watching.value = null;
}

/** Reads the only result again whenever the node says that it has changed, until `unwatch`. */
export async function watch(settings: Settings): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  watching.value = controller;
  while (!signal.aborted && latest[0]) {
    const { part, statement } = latest[0];
    try {
      const answer = await ask(`/db/subscribe?level=${settings.level}`, { method: "POST", headers: { "content-type": "application/json" }, body: encode([statement]), signal });
      for await (const line of lines(answer)) {
        const { error } = JSON.parse(line) as { error?: string };
        if (error) throw new Refused(200, error);
        const result = begin(part, statement, settings.level);
        await readOne(result, settings, signal);
        if (signal.aborted) return;
        latest = [result];
        redraw();
      }
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof Refused && error.status !== 503) {
        message.value = { text: `This is not watched: ${error.message}` };
        return unwatch();
      }
    }
    // The node restarts, or is too busy.
    await new Promise((resolve) => setTimeout(resolve, BUSY_MS));
  }
}

async function execute(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  unwatch();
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

/** Runs statements: with a write among them as one unit, otherwise each read by itself. */
export function runAll(parts: { part: Part; statement: Statement }[], settings: Settings): Promise<void> {
  const all = parts.map(({ part, statement }) => begin(part, statement, settings.level));
  latest = all;
  redraw();
  return execute(async (signal) => {
    if (transaction.value || staysOpen(all)) return runWithin(all, settings, signal);
    if (all.some((result) => !isRead(result.part))) return writeAll(all, settings, newKey(), signal);
    for (const result of all) {
      if (signal.aborted) fail([result], null, signal);
      else await readOne(result, settings, signal);
    }
  });
}

/** Who answered, and how: `read on n1, the leader, at level weak`. */
export function origin(result: Result, here: string, leader: string): string {
  if (!isRead(result.part)) return result.index ? `at index ${result.index.toLocaleString("en-US")}` : "";
  const onLeader = result.level === "weak" || result.level === "strong";
  const node = onLeader ? leader || "the leader" : here || "this node";
  return `read on ${node}${node === leader && (onLeader || isLeader.value) ? ", the leader," : ""} at level ${result.level}`;
}
