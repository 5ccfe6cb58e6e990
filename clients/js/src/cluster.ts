import { LocalReads } from './local.js'
import { NodeSet } from './nodes.js'
import { Pipeline } from './pipeline.js'
import { RetriedRequest, generateKey } from './request.js'
import { type Fetch, globalFetch } from './transport.js'

const CONSISTENCY_LEVELS = ['linearizable', 'strong', 'weak', 'none', 'auto'] as const
const TRANSACTION_MODES = ['write', 'concurrent'] as const

/** This name never resolves (RFC 6761), so a library that drops our `fetch` fails instead of losing failover. */
const PLACEHOLDER_URL = 'https://pass-the-fetch-of-cluster.invalid/'

/** The options of {@link cluster}. */
export interface ClusterOptions {
  /**
   * The level of reads outside a transaction and in `read` transactions. With `none` or `auto`, they use the first
   * listed node that serves them. The default is `linearizable`, unless the node has a `-default-read-level`.
   */
  consistency?: (typeof CONSISTENCY_LEVELS)[number]
  /**
   * With `none` or `auto`, the maximum age of the data, in seconds as in the other drivers. If a node's data may be
   * older, queries and `watch()` move to another listed node. By default, there is no limit.
   */
  freshness?: number
  /**
   * How interactive `write` transactions begin. With `concurrent`, they conflict instead of waiting for the write lock,
   * so run them in `transaction()`. The default is `write`.
   */
  transactionMode?: (typeof TRANSACTION_MODES)[number]
  /** How long to resend a request after its first failure, in milliseconds. The default is 30,000. */
  retryTimeoutMs?: number
  /** Sends each HTTP request, e.g. with a client certificate. It must not retry. The default is the global `fetch`. */
  fetch?: Fetch
}

/** The part of the configuration of `@libsql/client` that connects it to a cluster. */
export interface ClusterConfig {
  /** A placeholder, which works only together with `fetch`. */
  url: string
  /** Sends a request for a path below `url` to an available node. */
  fetch: (input: Request | URL | string, init?: RequestInit) => Promise<Response>
}

/** What `watch()` needs from {@link cluster}. */
export interface ClusterSettings {
  urls: readonly string[]
  send: Fetch
  /** The URL parameters that select the consistency of reads. */
  readParameters: string[]
  retryTimeoutMs: number
}

/** Keeps the settings out of the configuration, which libraries copy and validate. */
export const settingsByFetch = new WeakMap<ClusterConfig['fetch'], ClusterSettings>()

/**
 * Returns settings with which `@libsql/client` follows the leader, fails over between the nodes at `urls`, and applies
 * each write once. No other address is contacted, and nothing is sent before the first statement.
 *
 * `urls` is an array, or a comma-separated list such as `QUORLITE_URL`. Invalid settings throw a `TypeError`.
 *
 * @example
 * createClient({ ...cluster(['http://db1:4001', 'http://db2:4001', 'http://db3:4001']), authToken })
 */
export function cluster(urls: string | readonly string[], options: ClusterOptions = {}): ClusterConfig {
  checkOptions(options)
  const { consistency, freshness, retryTimeoutMs = 30_000, fetch: send = globalFetch } = options
  const isConcurrent = options.transactionMode === 'concurrent'
  const nodes = new NodeSet(parseNodeUrls(urls), send)
  const readsLocally = consistency === 'none' || consistency === 'auto'
  const localReads = readsLocally && nodes.urls.length > 1 ? new LocalReads(nodes) : undefined
  const readParameters = consistency ? [`level=${consistency}`] : []
  // To the server, 0 means that there is no limit.
  if (freshness !== undefined) {
    readParameters.push(`freshness=${Math.max(Math.round(freshness * 1000), 1)}ms`, 'freshness_strict')
  }

  const config: ClusterConfig = {
    url: PLACEHOLDER_URL,
    async fetch(input, init) {
      // Some versions of `@libsql/client` use a polyfill, whose requests the global constructor rejects.
      const request = typeof input === 'string' || input instanceof URL || init ? new Request(input, init) : input
      if (!request.url.startsWith(PLACEHOLDER_URL)) {
        throw new TypeError('use the fetch of cluster() only together with its url')
      }
      let path = request.url.slice(PLACEHOLDER_URL.length)
      if (consistency) path += `${path.includes('?') ? '&' : '?'}${readParameters.join('&')}`
      let body = request.body && (await request.arrayBuffer())
      const pipeline = body && (isConcurrent || localReads) ? Pipeline.parse(body) : undefined
      if (isConcurrent) body = pipeline?.encodeAsConcurrent() ?? body

      const headers = Object.fromEntries(request.headers)
      const key = await generateKey(send)
      const route = pipeline && (await localReads?.startRoute(pipeline, headers))
      return new RetriedRequest(nodes, request, { path, headers, body, key }, retryTimeoutMs, route).send()
    },
  }
  settingsByFetch.set(config.fetch, { urls: nodes.urls, send, readParameters, retryTimeoutMs })
  return config
}

function checkOptions(options: ClusterOptions): void {
  const { consistency, freshness, transactionMode, retryTimeoutMs = 0, fetch: _, ...unknown } = options
  const [unknownName] = Object.keys(unknown)
  if (unknownName) {
    const names = 'consistency, freshness, transactionMode, retryTimeoutMs and fetch'
    throw new TypeError(`unknown option "${unknownName}"; cluster() accepts ${names}`)
  }
  if (consistency !== undefined && !CONSISTENCY_LEVELS.includes(consistency)) {
    throw new TypeError(`consistency must be one of ${CONSISTENCY_LEVELS.join(', ')}`)
  }
  if (freshness !== undefined && !(Number.isFinite(freshness) && freshness >= 0)) {
    throw new TypeError('freshness must be a number of seconds that is not negative')
  }
  if (freshness !== undefined && consistency !== 'none' && consistency !== 'auto') {
    throw new TypeError("freshness requires the consistency 'none' or 'auto'")
  }
  if (transactionMode !== undefined && !TRANSACTION_MODES.includes(transactionMode)) {
    throw new TypeError(`transactionMode must be one of ${TRANSACTION_MODES.join(', ')}`)
  }
  if (typeof retryTimeoutMs !== 'number' || !(retryTimeoutMs >= 0)) {
    throw new TypeError('retryTimeoutMs must be a number of milliseconds that is not negative')
  }
}

function parseNodeUrls(urls: string | readonly string[]): string[] {
  const list = [urls].flat().join(',')
  if (!list) throw new TypeError("cluster() needs at least one URL, such as 'http://db1:4001'")
  return [...new Set(list.split(',').map(parseNodeUrl))]
}

/** Returns the URL with a final slash. Errors do not quote the URL, because it may contain a secret. */
function parseNodeUrl(text: string, index: number): string {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (!url || !['http:', 'https:'].includes(url.protocol)) {
    throw new TypeError(`URL ${index + 1} is invalid; it must have the form http://HOST:PORT or https://HOST:PORT`)
  }
  // A slash in a password would turn the rest of the password into the path.
  if (text.includes('@') || url.search || url.hash) {
    throw new TypeError(
      `URL ${index + 1} must not have credentials or parameters; pass a token in the client's authToken`,
    )
  }
  return url.origin + url.pathname.replace(/\/?$/, '/')
}
