// Sends one HTTP request, and reads the whole response. A redirect is not followed, because it can lead anywhere.
//
// In Node.js, most of the cost of a short query would be the streams and objects of `fetch`. Requests therefore go
// directly to the dispatcher that `fetch` uses, with the same proxy, certificates, timeouts and errors. If the
// application or a framework has replaced `fetch`, it must see the requests: Next.js would otherwise prerender a page
// with the data of its build.

/** The form in which this package calls `fetch`. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>

/** Headers, with names in lower case. */
export type HeaderFields = Record<string, string>

export interface HttpRequest {
  method: string
  headers: HeaderFields
  body: ArrayBuffer | null
  signal: AbortSignal
}

export interface HttpResponse {
  status: number
  headers: HeaderFields
  body: string
}

/** The part of undici's `Dispatcher` that this package uses. */
interface Dispatcher {
  dispatch(options: object, handler: DispatchHandler): void
}

interface Controller {
  abort(reason: unknown): void
}

interface DispatchHandler {
  onRequestStart(controller: Controller): void
  onResponseStart(controller: unknown, status: number, headers: HeaderFields): void
  onResponseData(controller: unknown, chunk: Uint8Array): void
  onResponseEnd(): void
  onResponseError(controller: unknown, error: unknown): void
}

declare const Buffer: { concat(chunks: Uint8Array[]): { toString(): string } }

/** Where undici stores the dispatcher for all of its copies. The number is the version of the interface above. */
const GLOBAL_DISPATCHER = Symbol.for('undici.globalDispatcher.2')

/** Calls the global `fetch`, even if it is replaced later. */
export const globalFetch: Fetch = (url, init) => fetch(url, init)

/** Returns the dispatcher of `send`, if `send` leads to the built-in `fetch` of Node.js. */
export function findDispatcher(send: Fetch): Dispatcher | undefined {
  const isBuiltIn = send === globalFetch && String(fetch).includes("require('internal/deps/undici/undici')")
  return isBuiltIn ? Reflect.get(globalThis, GLOBAL_DISPATCHER) : undefined
}

export async function sendRequest(send: Fetch, url: string, request: HttpRequest): Promise<HttpResponse> {
  const dispatcher = findDispatcher(send)
  if (dispatcher) return dispatchRequest(dispatcher, url, request)
  const headers = new Headers(request.headers)
  // Next.js would otherwise cache even the response to a POST.
  const response = await send(url, { ...request, headers, redirect: 'manual', cache: 'no-store' })
  // The request has been sent, so this error must not count as a control-flow error.
  const body = await response.text().catch((cause) => {
    throw new Error('incomplete response', { cause })
  })
  return { status: response.status, headers: Object.fromEntries(response.headers), body }
}

function dispatchRequest(dispatcher: Dispatcher, url: string, request: HttpRequest): Promise<HttpResponse> {
  const { method, body, signal } = request
  // Some firewalls reject a request without a user agent.
  const headers = { 'user-agent': 'node', ...request.headers }
  const { origin } = new URL(url)
  let head = { status: 0, headers: {} }
  const chunks: Uint8Array[] = []
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    let active: Controller | undefined
    signal.addEventListener('abort', () => {
      reject(signal.reason)
      active?.abort(signal.reason)
    })
    dispatcher.dispatch(
      // With HTTP/2, undici can repeat a request on its own, without changing its mark.
      { origin, path: url.slice(origin.length), method, headers, body, allowH2: false },
      {
        onRequestStart(controller) {
          active = controller
          // A request that was canceled while it waited for its connection must not be sent.
          if (signal.aborted) controller.abort(signal.reason)
        },
        onResponseStart(_, status, headers) {
          // An application's dispatcher may still use HTTP/2, whose headers have a symbol that `Response` rejects.
          head = { status, headers: Object.fromEntries(Object.entries(headers)) }
        },
        onResponseData: (_, chunk) => chunks.push(chunk),
        onResponseEnd: () => resolve({ ...head, body: Buffer.concat(chunks).toString() }),
        onResponseError: (_, error) => reject(error),
      },
    )
  })
}
