// Finds a node for one request, and checks that the node keeps running.
//
// A search requests `/version` from all nodes at once, which finds the leader and a log index in one round trip. It is
// also the probe that the retry contract requires after a gateway's error. Statements therefore go only to a node that
// has just responded, so a node that is down does not use up the two executions of a request, even in a runtime that
// cannot distinguish a refused connection from a lost one.

import { describeError, isCertificateError, isControlFlowError } from './errors.js'
import type { NodeSet, Reply } from './nodes.js'
import { describeReply } from './steps.js'
import { runInScope } from './time.js'
import type { HeaderFields } from './transport.js'

/** The first timeout of a probe. It doubles, so that a slow network cannot make a request fail forever. */
const TIMEOUT_FIRST_MS = 3000

/** The time that a node has to respond, even if little of the retry timeout is left. */
const TIMEOUT_MIN_MS = 1000

/** How long a search waits for the leader after another node has responded. */
const LEADER_WAIT_MS = 250

export class NodeSearch {
  /** The time at which the request's retry timeout expires, on the clock of `performance.now()`. */
  deadline = Infinity
  /** The control-flow error that `fetch` has thrown for a probe, if any. */
  controlFlowError: unknown
  private readonly untrustedUrls = new Set<string>()
  private timeoutMs = TIMEOUT_FIRST_MS
  /** The node of each failed attempt, oldest first. */
  private readonly failedUrls: string[] = []
  private readonly reasonsByUrl = new Map<string, string>()

  /** Probes have the request's `headers`, because a gateway may require its credentials for every path. */
  constructor(
    private readonly nodes: NodeSet,
    private readonly headers: HeaderFields,
  ) {}

  /** Returns the best response to a probe of `urls`. It is a gateway's response only if no node has responded. */
  async find(urls: readonly string[], signal: AbortSignal): Promise<Reply | undefined> {
    const replies: Reply[] = []
    const timeout = new Error('timed out')
    let timeouts = 0
    await runInScope(signal, (scope) => {
      scope.cancelAfter(this.getTimeoutMs(), timeout)
      return Promise.all(
        urls.map(async (url) => {
          this.untrustedUrls.delete(url)
          try {
            const reply = await this.probe(url, 'version', scope.signal)
            replies.push(reply)
            if (reply.next === null) this.reasonsByUrl.set(url, describeReply(reply))
            if (reply.index !== null) scope.cancelAfter(this.isUsableLeader(reply) ? 0 : LEADER_WAIT_MS)
          } catch (error) {
            if (isControlFlowError(error)) this.controlFlowError = error
            if (isCertificateError(error)) this.untrustedUrls.add(url)
            const isTimeout = scope.signal.reason === timeout
            if (isTimeout) timeouts++
            if (isTimeout || !scope.signal.aborted) this.reasonsByUrl.set(url, describeError(error))
          }
        }),
      )
    })
    if (timeouts === urls.length) this.doubleTimeout()
    return replies.sort((left, right) => this.rank(left) - this.rank(right))[0]
  }

  /** Checks a node on another connection. Any response shows that the node is running, even status 401. */
  checkHealth(url: string, signal?: AbortSignal): Promise<Reply | undefined> {
    return runInScope(signal, (scope) => {
      scope.cancelAfter(this.getTimeoutMs())
      return this.probe(url, 'readyz', scope.signal).catch(() => undefined)
    })
  }

  /** Records a failed attempt, so that the next search prefers other nodes. */
  recordFailure(url: string, reason: string): void {
    this.failedUrls.push(url)
    this.reasonsByUrl.set(url, reason)
    this.nodes.recordFailure(url)
  }

  /** Returns whether the latest probe of every listed node has failed because of the node's certificate. */
  isEveryNodeUntrusted(): boolean {
    return this.untrustedUrls.size === this.nodes.urls.length
  }

  doubleTimeout(): void {
    this.timeoutMs *= 2
  }

  /** Lists the latest failure of each node. */
  describeFailures(): string {
    return Array.from(this.reasonsByUrl, ([url, reason]) => `${url}: ${reason}`).join('; ')
  }

  private probe(url: string, path: string, signal: AbortSignal): Promise<Reply> {
    const headers = { ...this.headers, 'x-quorlite-attempt': 'first' }
    return this.nodes.exchange(url, path, { method: 'GET', headers, body: null, signal })
  }

  private getTimeoutMs(): number {
    return Math.min(this.timeoutMs, Math.max(this.deadline - performance.now(), TIMEOUT_MIN_MS))
  }

  private isUsableLeader(reply: Reply): boolean {
    return reply.isLeader && reply.url !== this.failedUrls.at(-1)
  }

  /** Orders responses: the leader, untried nodes, failed nodes by the time of failure, starting nodes, and gateways. */
  private rank(reply: Reply): number {
    if (reply.next === null) return this.failedUrls.length + 2
    if (reply.index === null) return this.failedUrls.length + 1
    return this.isUsableLeader(reply) ? -1 : this.failedUrls.lastIndexOf(reply.url) + 1
  }
}
