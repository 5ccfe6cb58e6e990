// Follows a live query across nodes. See "Live queries" in docs/internals/retries.md.

import { type ClusterConfig, type ClusterSettings, settingsByFetch } from './cluster.js'
import { QuorliteError, UNAVAILABLE, describeError } from './errors.js'
import { sleep } from './time.js'
import { type Statement, type Value, encodeStatement, parseWithValues } from './values.js'

/** How long to wait for any data. A node sends a heartbeat every 2 seconds. */
const SILENCE_MAX_MS = 6000

const RECONNECT_DELAY_MS = 100

interface Message {
  cluster_id: string
  index: number
  columns: string[]
  rows: Value[][]
  error?: string
}

/** A response that another attempt would receive too, e.g. for a missing table or a wrong token. */
class RejectionError extends Error {}

/**
 * Yields all rows of a query, and then all rows again whenever they change. Changes in quick succession may be combined.
 *
 * After a node failure, it continues on another node, and never yields an older result. It throws if the query is
 * rejected, if no node is available within `retryTimeoutMs`, or if `signal` is aborted.
 *
 * @example
 * for await (const rows of watch({ ...cluster(urls), authToken }, 'SELECT name FROM flag')) console.log(rows)
 */
export async function* watch(
  config: ClusterConfig & { authToken?: string },
  statement: Statement,
  { signal }: { signal?: AbortSignal } = {},
): AsyncGenerator<Record<string, Value>[], never> {
  const settings = settingsByFetch.get(config.fetch)
  if (!settings) throw new TypeError('watch() needs the configuration that cluster() returns')
  const { urls, readParameters, retryTimeoutMs } = settings
  const headers = new Headers(config.authToken ? { Authorization: `Bearer ${config.authToken}` } : {})
  const init = { method: 'POST', headers, body: `{"stmt":${encodeStatement(statement)}}`, signal }
  const reasonsByUrl = new Map<string, string>()
  let position = '0'
  let previous = ''
  let deadline = Infinity
  // It doubles, so that a slow query or network cannot make every attempt fail.
  let responseTimeoutMs = SILENCE_MAX_MS

  for (let attempt = 0; ; attempt++) {
    const url = urls[attempt % urls.length] as string
    const target = `${url}db/watch?${[`after=${position}`, ...readParameters].join('&')}`
    try {
      for await (const line of readLines(settings, target, init, responseTimeoutMs)) {
        const { cluster_id: clusterId, index, columns, rows, error } = parseWithValues(line) as Message
        // If the error persists, the node rejects the next subscription.
        if (error !== undefined) throw new Error(error)
        position = `${clusterId}-${index}`
        deadline = Infinity
        responseTimeoutMs = SILENCE_MAX_MS
        const content = line.slice(line.indexOf('"columns":'))
        if (content === previous) continue
        previous = content
        yield rows.map((row) => Object.fromEntries(row.map((value, column) => [columns[column], value])))
      }
      reasonsByUrl.set(url, 'the node ended the stream')
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof RejectionError) throw error
      if (error instanceof DOMException && error.name === 'TimeoutError' && deadline !== Infinity)
        responseTimeoutMs *= 2
      reasonsByUrl.set(url, describeError(error))
    }
    deadline = Math.min(deadline, performance.now() + retryTimeoutMs)
    if (performance.now() >= deadline) {
      const reasons = Array.from(reasonsByUrl, (entry) => entry.join(': ')).join('; ')
      throw new QuorliteError(UNAVAILABLE, `no node was available within ${retryTimeoutMs} ms (${reasons})`)
    }
    await sleep(RECONNECT_DELAY_MS, signal)
  }
}

/** Yields the lines of one response, except for heartbeats. No timer runs while the caller handles a line. */
async function* readLines({ send }: ClusterSettings, url: string, init: RequestInit, responseTimeoutMs: number) {
  const controller = new AbortController()
  const signal = AbortSignal.any(init.signal ? [init.signal, controller.signal] : [controller.signal])
  const waitFor = <T>(work: Promise<T>, timeoutMs = SILENCE_MAX_MS) => {
    const timer = setTimeout(() => controller.abort(new DOMException('timed out', 'TimeoutError')), timeoutMs)
    return work.finally(() => clearTimeout(timer))
  }
  try {
    const response = await waitFor(
      send(url, { ...init, signal, redirect: 'manual', cache: 'no-store' }),
      responseTimeoutMs,
    )
    const { status, body } = response
    if (status !== 200 || !body) {
      const reason = `${(await waitFor(response.text())).trim()} (status ${status})`.trim()
      throw status >= 502 && status <= 504 ? new Error(reason) : new RejectionError(reason)
    }
    const reader = body.pipeThrough(new TextDecoderStream()).getReader()
    for (let pending = ''; ;) {
      const { done, value } = await waitFor(reader.read())
      if (done) return
      const lines = value.split('\n')
      lines[0] = pending + lines[0]
      pending = lines.pop() ?? ''
      yield* lines.filter(Boolean)
    }
  } finally {
    controller.abort()
  }
}
