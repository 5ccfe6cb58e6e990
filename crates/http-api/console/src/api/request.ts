// HTTP client for the node that served this page.

import { signal } from "@preact/signals";

/** The `Authorization` header of the user who has logged in. Session storage keeps it until the tab is closed. */
export const authorization = signal(sessionStorage.getItem("authorization"));

/** A non-2xx response. The message is the error in the response body, or a default text if there is none. */
export class HttpError extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text);
  }
}

/** No response was received from a node, because the node is down or the network failed. */
export class NetworkError extends Error {}

/** Whether a request that has failed with `error` may nevertheless have taken effect. */
export const mayHaveExecuted = (error: unknown): boolean => !(error instanceof HttpError) || error.status === 504;

export interface RequestOptions {
  method?: "GET" | "POST" | "DELETE";
  headers?: Record<string, string>;
  body?: BodyInit;
  signal?: AbortSignal;
  /** Lets the request outlive the page. */
  keepalive?: boolean;
}

const DEFAULT_MESSAGES: Record<number, string> = {
  401: "Permission denied.",
  404: "This node does not support this operation.",
  503: "The node is overloaded or has no leader.",
};

/**
 * Returns the URL of an API path such as `/status`. A reverse proxy may serve the API and the console under a path
 * prefix.
 */
export const apiUrl = (path: string): string => new URL(`..${path}`, location.href).href;

/** Returns the headers of every request. With the first one, status 401 does not open the browser's login dialog. */
export const commonHeaders = (): Record<string, string> => ({
  "x-quorlite-console": "1",
  ...(authorization.value && { authorization: authorization.value }),
});

/**
 * Whether the body is a regular result. Besides a 2xx status, that applies to status 507 for a write, which has the same
 * JSON as any other failed request.
 */
export const hasOutcomeInBody = (status: number, contentType: string | null): boolean =>
  (status >= 200 && status <= 299) || (status === 507 && Boolean(contentType?.startsWith("application/json")));

/** Sends a request. Throws `HttpError` unless `hasOutcomeInBody`, and `NetworkError` if there is no response. */
export async function sendRequest(path: string, request: RequestOptions = {}): Promise<Response> {
  let response: Response;
  try {
    response = await fetch(apiUrl(path), {
      ...request,
      headers: { ...commonHeaders(), ...request.headers },
      cache: "no-store",
    });
  } catch (error) {
    if (request.signal?.aborted) throw error;
    throw new NetworkError("The node is unreachable.");
  }
  if (hasOutcomeInBody(response.status, response.headers.get("content-type"))) return response;
  // A gateway's error says nothing about a write, because the node may have committed it before the connection broke.
  if ([502, 503, 504].includes(response.status) && !response.headers.has("x-rqlite-version")) {
    throw new NetworkError(`The node is unreachable. A gateway returned HTTP ${response.status}.`);
  }
  throw toHttpError(response.status, await response.text().catch(() => ""));
}

/** Converts a failed response, whose body is either plain text or `{"error": …}`. */
export function toHttpError(status: number, body: string): HttpError {
  let text = body.trim();
  try {
    text = (JSON.parse(text) as { error?: string }).error ?? text;
  } catch {
    // The body is plain text.
  }
  return new HttpError(status, text || DEFAULT_MESSAGES[status] || `The node returned HTTP ${status}.`);
}

export async function fetchJson<T>(path: string, request?: RequestOptions): Promise<T> {
  return (await sendRequest(path, request)).json() as Promise<T>;
}

/** Yields the lines of a streaming response as they arrive. */
export async function* readLines(response: Response): AsyncGenerator<string> {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; reader;) {
    const { value = "", done } = await reader.read();
    const parts = (rest + value).split("\n");
    // The last line may have no trailing newline.
    rest = done ? "" : (parts.pop() ?? "");
    yield* parts.filter((line) => line !== "");
    if (done) return;
  }
}

/** Returns the equivalent curl command for a request. */
export function curlCommand(path: string, request: { method?: string; type?: string; body?: string } = {}): string {
  const shellQuote = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`;
  const args = ["curl"];
  if (request.method) args.push("-X", request.method);
  if (request.type) args.push("-H", shellQuote(`Content-Type: ${request.type}`));
  if (request.body !== undefined) args.push("--data-binary", shellQuote(request.body));
  return [...args, shellQuote(apiUrl(path))].join(" ");
}
