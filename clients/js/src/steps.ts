// Determines the next step after an attempt. These are the tables under "Responses" in docs/internals/retries.md.

import { isCertificateError, listCauses } from './errors.js'
import type { Reply } from './nodes.js'

const NODE_STEPS = ['done', 'unknown', 'retry', 'refresh', 'resend', 'resend-here'] as const

/** A value of `X-Quorlite-Next`, or `lost`, which is like `resend` but counts as a node failure. */
export type Step = (typeof NODE_STEPS)[number] | 'lost'

/** A value of `X-Quorlite-Attempt`. */
export type Mark = 'first' | 'resend' | 'resolve'

/** Returns the step after a response to an attempt that had `mark`. */
export function classifyReply(reply: Reply, mark: Mark): Step {
  if (isTruncated(reply)) return 'lost'
  // The leader failed in the middle of a forwarded result. User data cannot match, because its quotes are escaped.
  if (reply.next === 'done' && reply.body.includes('"reason_code":"LEADER_LOST"')) return 'resend-here'
  if (reply.next !== null) return NODE_STEPS.find((step) => step === reply.next) ?? 'unknown'
  if (reply.status >= 502 && reply.status <= 504) return 'lost'
  return mark === 'first' && reply.status >= 400 && reply.status < 500 ? 'done' : 'unknown'
}

/** Detects results that `fetch` considers complete, e.g. because a gateway ends each body by closing the connection. */
function isTruncated({ status, headers, body, json }: Reply): boolean {
  if (status !== 200) return false
  return body === '' || (headers['content-type'] === 'application/json' && json === undefined)
}

/**
 * Returns the step after `fetch` has failed. The Fetch standard does not reveal whether a request was sent, so every
 * error counts as a lost response, except for the errors with which Node.js fails to connect.
 */
export function classifyError(error: unknown): 'retry' | 'lost' {
  if (isCertificateError(error)) return 'retry'
  const { code, syscall } = listCauses(error).at(-1) ?? {}
  if (syscall !== undefined) return syscall === 'connect' || syscall === 'getaddrinfo' ? 'retry' : 'lost'
  return code === 'ECONNREFUSED' || code === 'UND_ERR_CONNECT_TIMEOUT' ? 'retry' : 'lost'
}

/** Describes a response that was not the outcome of its request. Results are omitted, because they are user data. */
export function describeReply({ status, next, body, json }: Reply): string {
  if (next === null) return `status ${status} without X-Quorlite-Next, from a gateway or another server`
  if (status === 200) return 'incomplete response'
  return `${json?.error ?? body.trim()} (status ${status})`
}
