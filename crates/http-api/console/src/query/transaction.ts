// The interactive transaction of this tab. Its statements run in a session of the server, which carries out BEGIN,
// savepoints and PRAGMAs.

import { signal } from "@preact/signals";
import { HttpError, mayHaveExecuted, sendRequest } from "../api/request";
import type { RowsCallback } from "../api/rows";
import { foreignKeysPragma, sendStatements, type SqlResponse, type Statement } from "../api/sql";
import { isRestricted } from "../login/user";
import type { ParsedStatement } from "./statements";

type Transaction =
  | { status: "open"; token: string }
  /** Nothing was committed. Later statements were meant to be part of the transaction, so they must not run. */
  | { status: "failed" }
  /** The response to `commit` was lost. Only repeating that statement reveals the outcome. */
  | { status: "unknown"; token: string; commit: ParsedStatement };

export const transaction = signal<Transaction | null>(null);

export class UnknownCommitError extends Error {
  override message = "The outcome of the commit is unknown. Repeat the commit to find out.";
}

/** The opaque state of the server's session. */
let session = "new";

/** Whether the statement ends the transaction; ROLLBACK TO a savepoint does not. */
export const endsTransaction = (part: ParsedStatement): boolean =>
  ["COMMIT", "END", "ROLLBACK"].includes(part.verb) && !part.words.has("to");

/** RELEASE commits if its savepoint has begun the transaction. */
const mayCommit = (part: ParsedStatement): boolean => ["COMMIT", "END", "RELEASE"].includes(part.verb);

/** Gives up the open transaction, so that it does not block other writers until it times out. */
function abandonTransaction(): void {
  if (transaction.value?.status !== "open") return;
  const headers = { "x-quorlite-transaction": transaction.value.token };
  sendRequest("/db/transaction/rollback", { method: "POST", headers, keepalive: true }).catch(() => {});
  transaction.value = { status: "failed" };
}

addEventListener("pagehide", abandonTransaction);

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

/** Makes the next statement start a new session, unless a transaction needs the current one. */
export function resetSession(): void {
  if (!transaction.value) session = "new";
}

/** Runs one statement in the session. `query` is the query string of the request. */
export async function runInSession(
  part: ParsedStatement,
  statement: Statement,
  query: string,
  onRows: RowsCallback,
  signal?: AbortSignal,
): Promise<SqlResponse> {
  const before = transaction.value;
  if (before?.status === "unknown" && !mayCommit(part)) throw new Error(`Skipped. ${new UnknownCommitError().message}`);
  if (before?.status === "failed") session = "new";
  if (before?.status === "failed" && part.verb !== "BEGIN") {
    if (!endsTransaction(part))
      throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
    transaction.value = null;
    if (part.verb === "ROLLBACK") return { results: [{}], servedBy: null, index: 0, isTruncated: false };
    throw new Error("could not commit: the transaction has already failed");
  }
  const token = before && "token" in before ? before.token : undefined;
  const begins = !token && ["BEGIN", "SAVEPOINT"].includes(part.verb);
  try {
    if (session === "new" && !isRestricted()) session = await startSession(signal);
    const headers = { "x-quorlite-session": session, ...(token && { "x-quorlite-transaction": token }) };
    const response = await sendStatements(`/db/request${query}`, [statement], onRows, { signal, headers });
    if (response.code === "outcome_unknown" || (begins && !response.session)) throw new Error(response.error);
    if (!response.session) return response;
    session = response.session;
    // An error can roll back the whole transaction, e.g. with INSERT OR ROLLBACK or a trigger's RAISE(ROLLBACK).
    const isAborted = token && !endsTransaction(part) && (response.error || response.results[0]?.error);
    transaction.value = response.transaction
      ? { status: "open", token: response.transaction }
      : begins || isAborted
        ? { status: "failed" }
        : null;
    return response;
  } catch (error) {
    if (error instanceof HttpError && error.status === 409) {
      transaction.value = (token && !endsTransaction(part)) || begins ? { status: "failed" } : null;
    } else if (begins) {
      transaction.value = { status: "failed" };
    } else if (token && mayCommit(part) && (mayHaveExecuted(error) || before?.status === "unknown")) {
      transaction.value = { status: "unknown", token, commit: part };
      throw new UnknownCommitError();
    } else if (mayHaveExecuted(error)) {
      // The statement may or may not be a part of the transaction, so the transaction must not be committed.
      abandonTransaction();
    }
    throw error;
  }
}
