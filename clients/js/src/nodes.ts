// What the requests to one cluster share: the node to use, and a recent log index.

import { type Fetch, type HttpRequest, type HttpResponse, sendRequest } from './transport.js'

/** A complete response from a node or a gateway. */
export interface Reply extends HttpResponse {
  /** The listed URL that responded. */
  url: string
  /** The parsed body, unless it has another content type or is invalid. */
  json: { error?: string; baton?: string | null } | undefined
  /** The header `X-Quorlite-Next`, which a gateway's own responses do not have. */
  next: string | null
  /** A recent log index. A node that is starting has none. */
  index: string | null
  isLeader: boolean
  isReplica: boolean
}

/** How long a node and its log index are used without a new search. It is far below any retention of keys. */
const SELECTION_AGE_MAX_MS = 5000

export class NodeSet {
  /** The value for `X-Quorlite-Key-Since`. */
  index = '1'
  private selection?: { url: string; expiresAt: number }
  /** The latest response of each node since its last failure. */
  private readonly contactsByUrl = new Map<string, { isVoter: boolean; expiresAt: number }>()

  constructor(
    readonly urls: readonly string[],
    private readonly fetch: Fetch,
  ) {}

  /** Returns the node for a new request, or nothing if the request must search for a node. */
  getSelectedUrl(): string | undefined {
    return this.selection && performance.now() < this.selection.expiresAt ? this.selection.url : undefined
  }

  /** Sends new requests to the node of `reply`. */
  select({ url, index }: Reply): void {
    if (index === null) return
    this.index = index
    this.selection = { url, expiresAt: performance.now() + SELECTION_AGE_MAX_MS }
  }

  /** Returns whether a request can use the node and the log index without a probe. */
  hasRecentContact(url: string): boolean {
    return performance.now() < (this.contactsByUrl.get(url)?.expiresAt ?? 0)
  }

  isKnownVoter(url: string): boolean {
    return this.contactsByUrl.get(url)?.isVoter ?? false
  }

  /** Records a node's response. A follower's selection is not renewed, so a later request finds the leader. */
  recordReply(reply: Reply): void {
    if (reply.index === null) return
    this.index = reply.index
    const expiresAt = performance.now() + SELECTION_AGE_MAX_MS
    this.contactsByUrl.set(reply.url, { isVoter: !reply.isReplica, expiresAt })
    if (reply.next === 'done' && (reply.isLeader || this.urls.length === 1)) this.select(reply)
  }

  /** Makes new requests search for a node, unless another node has been selected already. */
  recordFailure(url: string): void {
    this.contactsByUrl.delete(url)
    if (this.selection?.url === url) this.selection = undefined
  }

  /** Sends one HTTP request, and reads the whole response. */
  async exchange(url: string, path: string, request: HttpRequest): Promise<Reply> {
    const { status, headers, body } = await sendRequest(this.fetch, url + path, request)
    return {
      url,
      status,
      headers,
      body,
      json: headers['content-type'] === 'application/json' ? parseJson(body) : undefined,
      next: headers['x-quorlite-next'] ?? null,
      index: headers['x-quorlite-key-since'] ?? null,
      isLeader: 'x-quorlite-leader' in headers,
      isReplica: 'x-quorlite-replica' in headers,
    }
  }
}

function parseJson(text: string): Reply['json'] {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
