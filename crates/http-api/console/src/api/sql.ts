// Executes SQL statements on the node, and streams the result rows.

import { signal } from "@preact/signals";
import { mayHaveExecuted, sendRequest, type RequestOptions } from "./request";
import { isRestricted } from "../login/user";
import { type Cell, type Envelope, NumberLiteral, ResultReader, type RowsCallback } from "./rows";

/** The URL parameters that make the API return values as they are stored, instead of converting them as rqlite does. */
export const STORED_VALUES = "stored_values&lossy_text";

/** A SQL statement with positional parameters. */
export interface Statement {
  sql: string;
  values?: Cell[];
  /** The request is rolled back unless the statement changes exactly this many rows. */
  rows?: number;
}

export const LEVELS = ["weak", "linearizable", "strong", "none"] as const;
export type Level = (typeof LEVELS)[number];

/** Whether the value is text that the API would bind as a BLOB, e.g. `x'00ff'`, also with surrounding white space. */
export const isBlobLikeText = (value: Cell): boolean =>
  typeof value === "string" && /^\p{space}*x'([0-9a-f]{2})*'\p{space}*$/iu.test(value);

function encodeValue(value: Cell): string {
  if (value instanceof NumberLiteral) return value.text;
  if (typeof value === "bigint") return value.toString();
  return value instanceof Uint8Array ? `[${value.join()}]` : JSON.stringify(value);
}

/** Encodes statements as a JSON request body. */
export function encodeStatements(statements: Statement[]): string {
  const encoded = statements.map(({ sql, values = [], rows }) => {
    const [text, parameters] = [JSON.stringify(sql), values.map(encodeValue).join()];
    if (rows !== undefined) return `{"sql":${text},"params":[${parameters}],"rows":${rows}}`;
    return parameters ? `[${text},${parameters}]` : text;
  });
  return `[${encoded.join()}]`;
}

/** A complete response, without its rows. */
export interface SqlResponse extends Envelope {
  /** The address of the node that executed the request, if it was forwarded. */
  servedBy: string | null;
  /** The log index of a write. */
  index: number;
  /** The state to send with the session's next request, if the request belongs to a session. */
  session?: string | null;
  /** The token of the session's open transaction. */
  transaction?: string | null;
  /** The row callback stopped the read early. */
  isTruncated: boolean;
}

/** Generates an `Idempotency-Key`. A write that is retried with the same key is applied only once. */
export const newIdempotencyKey = (): string => crypto.getRandomValues(new Uint32Array(4)).join("-");

const JSON_TYPE = { "content-type": "application/json" };

/** Sends statements to `path`, and passes rows to `onRows` as they arrive. */
export async function sendStatements(
  path: string,
  statements: Statement[],
  onRows: RowsCallback,
  request: RequestOptions = {},
): Promise<SqlResponse> {
  // Without `transaction`, every statement would report the error of the one that failed.
  const isTransaction = statements.length > 1 && !path.startsWith("/db/query");
  const response = await sendRequest(isTransaction ? `${path}${path.includes("?") ? "&" : "?"}transaction` : path, {
    method: "POST",
    body: encodeStatements(statements),
    ...request,
    headers: { ...JSON_TYPE, ...request.headers },
  });
  const reader = new ResultReader(onRows);
  const decoder = new TextDecoder();
  const body = response.body?.getReader();
  const header = (name: string) => response.headers.get(name);
  const metadata = {
    servedBy: header("x-rqlite-served-by"),
    index: Number(header("x-quorlite-index") ?? 0),
    session: header("x-quorlite-session"),
    transaction: header("x-quorlite-transaction"),
  };
  while (body) {
    const { done, value } = await body.read();
    if (done) break;
    if (reader.push(decoder.decode(value, { stream: true }))) continue;
    // Closing the connection makes the server cancel the read.
    await body.cancel();
    return { results: [], ...metadata, isTruncated: true };
  }
  return { ...reader.finish(), ...metadata, isTruncated: false };
}

/** Whether the console's writes enforce foreign keys, regardless of the cluster setting. */
export const enforcesForeignKeys = signal(true);

/** Returns the statement that applies `enforcesForeignKeys` to the rest of a request or session. */
export const foreignKeysPragma = (): Statement => ({
  sql: `PRAGMA foreign_keys=${enforcesForeignKeys.value ? "ON" : "OFF"}`,
});

/** Like `sendStatements`, but applies `enforcesForeignKeys`. The response contains only the results of `statements`. */
export async function sendWrites(
  path: string,
  statements: Statement[],
  onRows: RowsCallback,
  request?: RequestOptions,
): Promise<SqlResponse> {
  if (isRestricted()) return sendStatements(path, statements, onRows, request);
  const response = await sendStatements(
    path,
    [foreignKeysPragma(), ...statements],
    (index, header, rows) => onRows(index - 1, header, rows),
    request,
  );
  const [pragma, ...results] = response.results ?? [];
  return { ...response, results, error: response.error ?? pragma?.error };
}

/** A write may or may not have been committed. */
export class UnknownOutcomeError extends Error {
  override message = "The outcome of this write is unknown. It is safe to retry: the write will not be applied twice.";
}

/** The keys of writes with an unknown outcome. If a retry is rejected, the first attempt may still have succeeded. */
const unconfirmedKeys = new Set<string>();

/** Sends a write with an idempotency key. Throws `UnknownOutcomeError` unless the node reports what has happened. */
export async function sendWithKey(
  key: string,
  send: (headers: Record<string, string>) => Promise<SqlResponse>,
): Promise<SqlResponse> {
  try {
    const response = await send({ "idempotency-key": key });
    if (response.code !== "outcome_unknown") return response;
  } catch (error) {
    if (!mayHaveExecuted(error) && !unconfirmedKeys.has(key)) throw error;
  }
  unconfirmedKeys.add(key);
  throw new UnknownOutcomeError();
}

/** Executes statements atomically, and returns their log index. The `cause` of a thrown SQL error is the API's code. */
export async function executeWrites(statements: Statement[], key: string): Promise<number> {
  const response = await sendWithKey(key, (headers) => sendWrites("/db/execute", statements, () => true, { headers }));
  const error = response.error ?? response.results.find((result) => result.error)?.error;
  if (error) throw new Error(error, { cause: response.code });
  return response.index;
}

export interface Rows {
  columns: string[];
  rows: Cell[][];
}

/**
 * Runs the console's own queries, which the statement statistics omit, and returns all their rows. Throws if any query
 * fails.
 */
export async function queryRows(statements: Statement[], query = "", request?: RequestOptions): Promise<Rows[]> {
  const rowsByResult: Cell[][][] = statements.map(() => []);
  const response = await sendStatements(
    `/db/query?${STORED_VALUES}&skip_statistics${query}`,
    statements,
    (index, _, rows) => Boolean(rowsByResult[index]?.push(...rows)),
    request,
  );
  const error = response.error ?? response.results.find((result) => result.error)?.error;
  if (error) throw new Error(error);
  return response.results.map((result, index) => ({ columns: result.columns ?? [], rows: rowsByResult[index] ?? [] }));
}
