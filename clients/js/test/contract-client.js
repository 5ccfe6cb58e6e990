// Runs the commands of the repository's tests/drivers/retry_contract, whose README describes them. The program keeps
// the baton itself, because `@libsql/client` has no sessions outside its own transactions.

import { createInterface } from 'node:readline'
import { cluster, errorCode } from 'quorlite'

const OUTCOMES_BY_CODE = {
  CLUSTER_UNAVAILABLE: 'unavailable',
  RESPONSE_TOO_LARGE: 'result_lost',
  SQLITE_BUSY: 'retry',
  TRANSACTION_TIMEOUT: 'retry',
  TRANSACTION_UNKNOWN: 'unknown',
}

/** Returns a function that sends one request on a new stream, and returns its rows. */
function openStream(driverUrl) {
  const [, credentials, hosts, query] = /^http:\/\/(?:(.*)@)?([^?]*)\?(.*)$/.exec(driverUrl)
  const parameters = new URLSearchParams(query)
  const retryTimeoutMs = 1000 * parameters.get('retry_timeout')
  const consistency = parameters.get('consistency') ?? undefined
  const { url, fetch } = cluster(
    hosts.split(',').map((host) => `http://${host}`),
    { retryTimeoutMs, consistency },
  )
  const headers = credentials ? { Authorization: `Basic ${btoa(credentials)}` } : {}
  let baton = null
  return async (request) => {
    const body = JSON.stringify({ baton, requests: [request] })
    const response = await fetch(new Request(`${url}v2/pipeline`, { method: 'POST', headers, body }))
    if (!response.ok) throw new Error(await response.text())
    const pipeline = await response.json()
    baton = pipeline.baton
    const [result] = pipeline.results
    if (result.error) throw result.error
    return result.response.result?.rows.map((row) => row.map(({ value }) => Number(value)))
  }
}

let send
for await (const line of createInterface(process.stdin)) {
  const { connect, execute = 'SELECT 1', close } = JSON.parse(line)
  if (connect) send = openStream(connect)
  try {
    const rows = await send(close ? { type: 'close' } : { type: 'execute', stmt: { sql: execute } })
    console.log(JSON.stringify({ outcome: 'ok', rows }))
  } catch (error) {
    console.log(JSON.stringify({ outcome: OUTCOMES_BY_CODE[errorCode(error)] ?? 'error', message: error.message }))
  }
}
