// Selects nodes at the consistency levels `none` and `auto`. See "Local reads" in docs/internals/retries.md.
//
// Reads use the first listed node that serves them. If that is a read replica, writes go through it too, because it
// responds to a write after it has applied the write. All other requests search for the leader as usual.

import type { NodeSet, Reply } from './nodes.js'
import type { Pipeline } from './pipeline.js'
import { NodeSearch } from './search.js'
import { runInScope, sleep } from './time.js'
import type { HeaderFields } from './transport.js'

const RECOVERY_CHECK_INTERVAL_MS = 2000

/** How long a request waits for the check that it has started. workerd cancels the check when the request ends. */
const RECOVERY_CHECK_WAIT_MS = 100

/** Limits the memory for transactions that the application has abandoned. A forgotten transaction still works. */
const TRANSACTIONS_MAX = 1024

/** The error of a node whose data is older than `freshness`. User data cannot match, because its quotes are escaped. */
const STALE_READ = '{"message":"SQLite error: stale read","code":"SQLITE_UNKNOWN"'

/** What a node has failed to do since its last readiness check. A node without a leader fails only writes. */
type Outage = 'writes' | 'everything'

interface OpenTransaction {
  url: string
  isRead: boolean
}

/** What the requests to one cluster share. */
export class LocalReads {
  readonly outagesByUrl = new Map<string, Outage>()
  private readonly transactionsByBaton = new Map<string, OpenTransaction>()
  private recoveryCheckAt = 0

  constructor(readonly nodes: NodeSet) {}

  async startRoute(pipeline: Pipeline, headers: HeaderFields): Promise<LocalRoute> {
    const transaction = this.transactionsByBaton.get(pipeline.baton)
    this.transactionsByBaton.delete(pipeline.baton)
    await this.checkRecovery(headers)
    return new LocalRoute(this, pipeline, transaction)
  }

  findLocalUrl(): string | undefined {
    return this.nodes.urls.find((url) => this.outagesByUrl.get(url) !== 'everything')
  }

  recordTransaction(baton: string, transaction: OpenTransaction): void {
    this.transactionsByBaton.set(baton, transaction)
    const [oldest = baton] = this.transactionsByBaton.keys()
    if (this.transactionsByBaton.size > TRANSACTIONS_MAX) this.transactionsByBaton.delete(oldest)
  }

  /** Checks the readiness of the failed nodes up to the local node, if that is due. */
  private async checkRecovery(headers: HeaderFields): Promise<void> {
    if (this.outagesByUrl.size === 0 || performance.now() < this.recoveryCheckAt) return
    this.recoveryCheckAt = performance.now() + RECOVERY_CHECK_INTERVAL_MS
    const search = new NodeSearch(this.nodes, headers)
    const checkNode = async (url: string) => {
      const reply = await search.checkHealth(url)
      // A user without the `ready` permission learns only that the node is running, and has opened its database.
      if (reply?.index && reply.status < 500) this.outagesByUrl.delete(url)
    }
    const localUrl = this.findLocalUrl()
    const checks: Promise<void>[] = []
    for (const url of this.nodes.urls) {
      if (this.outagesByUrl.has(url)) checks.push(checkNode(url))
      if (url === localUrl) break
    }
    await runInScope(undefined, ({ signal }) => {
      return Promise.race([Promise.all(checks), sleep(RECOVERY_CHECK_WAIT_MS, signal)])
    })
  }
}

/** Selects the node for the attempts of one request. */
export class LocalRoute {
  private readonly isRead: boolean
  private readonly leavesTransactionOpen: boolean
  private transactionUrl: string | undefined

  constructor(
    private readonly shared: LocalReads,
    pipeline: Pipeline,
    transaction?: OpenTransaction,
  ) {
    const change = pipeline.transactionChange
    this.isRead = transaction?.isRead ?? pipeline.isRead
    this.leavesTransactionOpen = transaction ? change !== 'end' : change === 'begin'
    this.transactionUrl = transaction?.url
  }

  /** Returns the node for the next attempt, or nothing if the request should follow the leader. */
  chooseUrl(): string | undefined {
    if (this.transactionUrl) return this.transactionUrl
    const url = this.shared.findLocalUrl()
    if (!url || this.isRead) return url
    return this.shared.outagesByUrl.has(url) || this.shared.nodes.isKnownVoter(url) ? undefined : url
  }

  /** Returns whether another node should serve this read. An open transaction stays on its node. */
  isStaleRead(reply: Reply): boolean {
    return this.isRead && !this.transactionUrl && reply.body.includes(STALE_READ)
  }

  /** Records a failed attempt or probe. `reply` is its response, if there was one. */
  recordFailure(url: string, reply?: Reply): void {
    const { outagesByUrl } = this.shared
    this.transactionUrl = undefined
    if (this.isRead || !reply?.next) outagesByUrl.set(url, 'everything')
    else if (!outagesByUrl.has(url)) outagesByUrl.set(url, 'writes')
  }

  /** Records the outcome of the request, so that its transaction continues on the same node. */
  recordOutcome({ url, json }: Reply): void {
    const { shared, isRead } = this
    // After all nodes have failed, none may become ready, e.g. because the cluster has no leader.
    if (isRead && !shared.findLocalUrl()) shared.outagesByUrl.set(url, 'writes')
    const baton = this.leavesTransactionOpen && json?.baton
    if (baton) shared.recordTransaction(baton, { url, isRead })
  }
}
