/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export function sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', wake)
      resolve()
    }
    const timer = setTimeout(wake, delayMs)
    signal?.addEventListener('abort', wake)
  })
}

/** Why a scope is canceled after its work. Creating an error each time would cost more than the rest of the scope. */
const ENDED = new Error('the request has ended')

/** A group of requests and timers that are canceled together. */
export interface Scope {
  signal: AbortSignal
  /** Cancels the group after `delayMs`. Its requests then fail with `reason`. */
  cancelAfter: (delayMs: number, reason?: Error) => void
}

/** Runs `work` in a scope that is canceled with `parent`, and when `work` ends, so that nothing outlives `work`. */
export async function runInScope<T>(parent: AbortSignal | undefined, work: (scope: Scope) => Promise<T>): Promise<T> {
  const controller = new AbortController()
  const { signal } = controller
  const cancel = () => controller.abort(parent?.reason)
  const cancelAfter = async (delayMs: number, reason?: Error) => {
    await sleep(delayMs, signal)
    controller.abort(reason)
  }
  if (parent?.aborted) cancel()
  parent?.addEventListener('abort', cancel)
  try {
    return await work({ signal, cancelAfter })
  } finally {
    parent?.removeEventListener('abort', cancel)
    controller.abort(ENDED)
  }
}
