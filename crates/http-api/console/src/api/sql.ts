// Executes SQL statements on the node, and streams the result rows.

import { signal } from "@preact/signals";
import { sendRequest, type RequestOptions } from "./request";
import { type Cell, type Envelope, NumberLiteral, ResultReader, type RowsCallback } from "./rows";

/** The URL parameters that make the API return values as they are stored, instead of converting them as rqlite does. */
export const STORED_VALUES = "stored_values&lossy_text";

/** A SQL statement with positional or named parameters. */
export interface Statement {
  sql: string;
  values?: Cell[];
  named?: Record<string, Cell>;
}

export const LEVELS = ["weak", "linearizable", "strong", "none"] as const;
export type Level = (typeof LEVELS)[number];

function encodeValue(value: Cell): string {
  if (value instanceof NumberLiteral) return value.text;
  if (typeof value === "bigint") return value.toString();
  return value instanceof Uint8Array ? `[${value.join()}]` : JSON.stringify(value);
}

/** Encodes statements as a JSON request body. */
export function encodeStatements(statements: Statement[]): string {
  const encoded = statements.map(({ sql, values = [], named = {} }) => {
    const members = Object.entries(named).map(([name, value]) => `${JSON.stringify(name)}:${encodeValue(value)}`);
    const parameters = [...values.map(encodeValue), ...(members.length ? [`{${members.join()}}`] : [])];
    return parameters.length ? `[${[JSON.stringify(sql), ...parameters].join()}]` : JSON.stringify(sql);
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
  const response = await sendStatements(
    path,
    [foreignKeysPragma(), ...statements],
    (index, header, rows) => onRows(index - 1, header, rows),
    request,
  );
  const [pragma, ...results] = response.results ?? [];
  return { ...response, results, error: response.error ?? pragma?.error };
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
