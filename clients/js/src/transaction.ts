import { errorCode } from './errors.js'
import { sleep } from './time.js'

const RUNS_MAX = 10
const BACKOFF_MIN_MS = 10
const BACKOFF_MAX_MS = 1000

/**
 * Runs `work`, and repeats it if its transaction was rolled back by a conflict, a timeout or a node failure. The error
 * of the tenth run is final. A transaction whose outcome is unknown is never repeated.
 *
 * `work` must run exactly one transaction and no other write, and must end with the commit. Otherwise, a failure would
 * repeat writes that are already committed.
 *
 * @example
 * await transaction(() => db.transaction(async (tx) => { … }))
 */
export async function transaction<T>(work: () => PromiseLike<T>): Promise<T> {
  for (let run = 1; ; run++) {
    try {
      return await work()
    } catch (error) {
      const code = errorCode(error)
      const isRolledBack = code === 'SQLITE_BUSY' || code === 'TRANSACTION_TIMEOUT'
      if (!isRolledBack || run === RUNS_MAX) throw error
    }
    await sleep(Math.random() * Math.min(BACKOFF_MIN_MS * 2 ** run, BACKOFF_MAX_MS))
  }
}
