import { type Fetch, NodeSet } from './nodes.js'
import { RetriedRequest } from './request.js'

/** The options of {@link cluster}. */
export interface ClusterOptions {
  /** How long to resend a request after its first failure, in milliseconds. The default is 30,000. */
  retryTimeoutMs?: number
  /** Sends each HTTP request, e.g. with a client certificate. It must not retry. The default is the global `fetch`. */
  fetch?: Fetch
}

/** The part of the configuration of `@libsql/client` that connects it to a cluster. */
export interface ClusterConfig {
  /** The first listed URL. */
  url: string
  /** Sends a request for a path below `url` to an available node. */
  fetch: (input: Request | URL | string, init?: RequestInit) => Promise<Response>
}

/**
 * Returns settings with which `@libsql/client` follows the leader, fails over between the nodes at `urls`, and applies
 * each write once. No other address is contacted, and nothing is sent before the first statement.
 *
 * @example
 * createClient({ ...cluster(['http://db1:4001', 'http://db2:4001', 'http://db3:4001']), authToken })
 */
export function cluster (urls: readonly string[], options: ClusterOptions = {}): ClusterConfig {
  const { retryTimeoutMs = 30_000, fetch: send = (url, init) => fetch(url, init), ...unknown } = options
  const [unknownName] = Object.keys(unknown)
  if (unknownName) throw new TypeError(`unknown option "${unknownName}"; cluster() accepts retryTimeoutMs and fetch`)
  if (typeof retryTimeoutMs !== 'number' || !(retryTimeoutMs >= 0)) {
    throw new TypeError('retryTimeoutMs must be a number of milliseconds that is not negative')
  }
  const nodes = new NodeSet(Array.isArray(urls) ? urls.map(parseNodeUrl) : [], send)
  const [url] = nodes.urls
  if (!url) throw new TypeError("cluster() needs an array of at least one URL, such as ['http://db1:4001']")

  return {
    url,
    async fetch (input, init) {
      // Some versions of `@libsql/client` use a polyfill, whose requests the global constructor rejects.
      const request = typeof input === 'string' || input instanceof URL || init ? new Request(input, init) : input
      if (!request.url.startsWith(url)) throw new TypeError('use the fetch of cluster() only together with its url')
      const body = request.body && await request.arrayBuffer()
      return new RetriedRequest(nodes, request, request.url.slice(url.length), body, retryTimeoutMs).send()
    },
  }
}

/** Returns the URL with a final slash. Errors do not quote the URL, because it may contain a secret. */
function parseNodeUrl (text: string, index: number): string {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (!url || !['http:', 'https:'].includes(url.protocol)) {
    throw new TypeError(`URL ${index + 1} is invalid; it must have the form http://HOST:PORT or https://HOST:PORT`)
  }
  if (url.username || url.password || url.search || url.hash) {
    throw new TypeError(`URL ${index + 1} must not have credentials or parameters; pass a token in the client's authToken`)
  }
  return url.origin + url.pathname.replace(/\/?$/, '/')
}
