// The driver loop of docs/internals/retries.md: send the same bytes with the same key until the outcome is known.

import { QuorliteError, UNAVAILABLE, UNKNOWN, describeError, isControlFlowError } from './errors.js'
import type { LocalRoute } from './local.js'
import type { NodeSet, Reply } from './nodes.js'
import { NodeSearch } from './search.js'
import { type Mark, type Step, classifyError, classifyReply, describeReply } from './steps.js'
import { type Scope, runInScope, sleep } from './time.js'
import { type Fetch, type HeaderFields, findDispatcher } from './transport.js'

const BACKOFF_MIN_MS = 10
const BACKOFF_MAX_MS = 200

/** The time for the other nodes to notice that the leader has crashed. Otherwise, one crash would count twice. */
const NODE_FAILURE_BACKOFF_MS = 100

/** After this many node failures, a request is not executed again, because it may be what crashes the nodes. */
const NODE_FAILURES_MAX = 2

const HEALTH_CHECK_INTERVAL_MS = 1000

type AttemptResult = { step: 'done'; reply: Reply } | { step: Exclude<Step, 'done'>; reason: string; reply?: Reply }

/** What every attempt of a request sends. */
interface Message {
  path: string
  headers: HeaderFields
  body: ArrayBuffer | null
  key: string
}

/** One request of the libSQL client, and the history of its attempts. */
export class RetriedRequest {
  private readonly search: NodeSearch
  private mark: Mark = 'first'
  private keySince = ''
  private attempts = 0
  private nodeFailures = 0
  private backoffMs = BACKOFF_MIN_MS

  constructor(
    private readonly nodes: NodeSet,
    private readonly request: Request,
    private readonly message: Message,
    private readonly retryTimeoutMs: number,
    private readonly route?: LocalRoute,
  ) {
    this.search = new NodeSearch(nodes, message.headers)
  }

  /** Returns the response that is the outcome of all attempts, or throws a {@link QuorliteError}. */
  async send(): Promise<Response> {
    this.checkCanceled()
    let url = (await this.findRoutedNode()) ?? this.nodes.getSelectedUrl() ?? (await this.waitForNode(this.nodes.urls))
    for (;;) {
      let result = await this.attempt(url)
      if (result.step === 'refresh') result = await this.attempt(url)
      if (result.step === 'done') {
        this.route?.recordOutcome(result.reply)
        return makeResponse(result.reply)
      }

      const { step, reason } = result
      this.search.recordFailure(url, reason)
      const isNodeFailure = step === 'lost' || step === 'resend-here'
      if (isNodeFailure) this.nodeFailures++
      if (step !== 'retry' && step !== 'refresh') {
        this.mark = this.nodeFailures < NODE_FAILURES_MAX ? 'resend' : 'resolve'
      }
      if (step === 'unknown') throw this.makeError('could not determine the outcome')
      if (step !== 'resend-here') this.route?.recordFailure(url, result.reply)
      await this.backOff(isNodeFailure ? NODE_FAILURE_BACKOFF_MS : 0)
      if (step === 'resend-here') url = await this.waitForNode([url])
      else url = (await this.findRoutedNode()) ?? (await this.waitForNode(this.nodes.urls))
    }
  }

  /** Returns the node that the rule for local reads selects, or nothing if the request should follow the leader. */
  private async findRoutedNode(): Promise<string | undefined> {
    for (let probes = 0; probes <= this.nodes.urls.length; probes++) {
      const url = this.route?.chooseUrl()
      if (!url) break
      // After a failure, use only a node that has just responded.
      if (this.attempts === 0 && this.nodes.hasRecentContact(url)) return url
      const reply = await this.probe([url])
      if (reply?.index) this.nodes.recordReply(reply)
      else this.route?.recordFailure(url)
      this.checkCanceled()
      // The response may show that the node is a voter, which receives no writes.
      if (this.route?.chooseUrl() === url) return url
    }
    return undefined
  }

  /** Returns the URL for the next attempt, which is one of `preferredUrls` if any of them responds. */
  private async waitForNode(preferredUrls: readonly string[]): Promise<string> {
    for (let urls = preferredUrls; ; urls = this.nodes.urls) {
      const reply = await this.probe(urls)
      this.checkCanceled()
      // If a gateway rejects the probe, e.g. for a wrong token, the caller should receive that error at once.
      if (reply && (reply.next !== null || classifyReply(reply, this.mark) === 'done')) {
        this.nodes.select(reply)
        return reply.url
      }
      await this.backOff(0)
    }
  }

  /** Searches `urls` once. Throws if nothing has run yet, and another search would fail in the same way. */
  private async probe(urls: readonly string[]): Promise<Reply | undefined> {
    const reply = await this.search.find(urls, this.request.signal)
    if (this.mark !== 'first') return reply
    if (this.search.controlFlowError) throw this.search.controlFlowError
    if (this.search.isEveryNodeUntrusted()) {
      throw this.makeError('no node has a trusted certificate; for a private CA, set NODE_EXTRA_CA_CERTS to its file')
    }
    return reply
  }

  private attempt(url: string): Promise<AttemptResult> {
    if (this.mark === 'first') this.keySince = this.nodes.index
    const headers = {
      ...this.message.headers,
      // Unlike with Idempotency-Key, the server cancels the write of a client that has disconnected.
      'x-quorlite-proxy-key': this.message.key,
      'x-quorlite-key-since': this.keySince,
      'x-quorlite-attempt': this.mark,
      'x-quorlite-attempt-number': String(this.attempts++),
    }

    return runInScope(this.request.signal, async (scope) => {
      void this.cancelIfUnresponsive(url, scope)
      try {
        const init = { method: this.request.method, headers, body: this.message.body, signal: scope.signal }
        const reply = await this.nodes.exchange(url, this.message.path, init)
        this.nodes.recordReply(reply)
        const step = classifyReply(reply, this.mark)
        if (step === 'done' && this.route?.isStaleRead(reply)) return { step: 'retry', reason: 'stale read', reply }
        return step === 'done' ? { step, reply } : { step, reason: describeReply(reply), reply }
      } catch (error) {
        if (this.mark === 'first' && isControlFlowError(error)) throw error
        return { step: scope.signal.aborted ? 'resend' : classifyError(error), reason: describeError(error) }
      }
    })
  }

  /**
   * Monitors the node of an attempt. The attempt itself has no timeout, because it may be waiting for the write lock or
   * running a long statement. While no other node is available, it keeps waiting until the retry timeout.
   */
  private async cancelIfUnresponsive(url: string, { signal, cancelAfter }: Scope): Promise<void> {
    const otherUrls = this.nodes.urls.filter((other) => other !== url)
    const originalDeadline = this.search.deadline
    for (;;) {
      await sleep(HEALTH_CHECK_INTERVAL_MS, signal)
      if (signal.aborted) return
      const reply = await this.search.checkHealth(url, signal)
      if (signal.aborted) return
      if (reply) {
        this.search.deadline = originalDeadline
        continue
      }
      this.nodes.recordFailure(url)
      if (this.startRetryTimeout() <= 0 || (await this.search.find(otherUrls, signal))?.index) {
        this.search.doubleTimeout()
        cancelAfter(0, new Error('the node did not respond to a health check'))
        return
      }
    }
  }

  /** Starts the retry timeout, unless an earlier failure has started it. Returns the remaining milliseconds. */
  private startRetryTimeout(): number {
    const now = performance.now()
    this.search.deadline = Math.min(this.search.deadline, now + this.retryTimeoutMs)
    return this.search.deadline - now
  }

  /** Waits before the next search, or throws if the request must end. */
  private async backOff(delayMinMs: number): Promise<void> {
    const delayMs = Math.max((this.backoffMs * (1 + Math.random())) / 2, delayMinMs)
    this.backoffMs = Math.min(2 * this.backoffMs, BACKOFF_MAX_MS)
    if (delayMs >= this.startRetryTimeout()) {
      throw this.makeError(`no node was available within ${this.retryTimeoutMs} ms`)
    }
    await sleep(delayMs, this.request.signal)
    this.checkCanceled()
  }

  private checkCanceled(): void {
    if (this.request.signal?.aborted) throw this.makeError('canceled by the caller')
  }

  private makeError(summary: string): QuorliteError {
    const failures = this.search.describeFailures()
    const cause = failures ? `${summary} (${failures})` : summary
    if (this.mark === 'first') return new QuorliteError(UNAVAILABLE, `${cause}; the request had no effect`)
    return new QuorliteError(UNKNOWN, `${cause}; the request may have taken effect, so check the data before you retry`)
  }
}

/** Returns a response whose `json()` does not parse the body a second time. */
function makeResponse({ body, status, headers, json }: Reply): Response {
  const response = new Response(body, { status, headers })
  if (json !== undefined) response.json = async () => json
  return response
}

/**
 * Returns 128 new random bits. A stored prefix or counter would repeat in instances that start from one memory
 * snapshot.
 *
 * Next.js rejects `getRandomValues()` while it prerenders a page, but accepts the far slower `generateKey()`. It
 * replaces `fetch`, so a request that has a dispatcher is not affected. Browsers provide `crypto.subtle` only to pages
 * that use HTTPS.
 */
export async function generateKey(send: Fetch): Promise<string> {
  if (findDispatcher(send) || !crypto.subtle?.generateKey) return crypto.getRandomValues(new Uint32Array(4)).join('-')
  const key = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt'])
  return new Uint32Array(await crypto.subtle.exportKey('raw', key)).join('-')
}
