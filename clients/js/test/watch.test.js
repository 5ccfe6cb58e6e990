// Tests live queries and `freshness` against real nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient } from '@libsql/client'
import { cluster, errorCode, watch } from 'quorlite'
import { authToken, startNode, startWithReplica } from './support.js'

const QUERY = 'SELECT n FROM t ORDER BY n'

/** Returns a function that waits for the next result. */
function follow(t, config, statement = QUERY) {
  const results = watch(config, statement, { signal: t.signal })
  return async () => (await results.next()).value
}

/** Starts a voter and a read replica that both have the table `t`. */
async function startReplicated(t) {
  const nodes = await startWithReplica(t)
  const db = createClient(cluster(nodes.voter.url))
  await db.execute('CREATE TABLE t (n)')
  assert.deepEqual(await follow(t, cluster(nodes.replica.url))(), [])
  return { ...nodes, db }
}

test('watch yields each result, until the query is rejected', async (t) => {
  const config = { ...cluster(await startNode(t)), authToken }
  const db = createClient(config)
  await db.execute('CREATE TABLE t (n)')
  const next = follow(t, config, { sql: 'SELECT n FROM t WHERE n < :max ORDER BY n DESC', args: { max: 5 } })
  assert.deepEqual(await next(), [])
  await db.execute('INSERT INTO t VALUES (1), (2), (9)')
  assert.deepEqual(await next(), [{ n: 2 }, { n: 1 }])
  await db.execute('DROP TABLE t')
  await assert.rejects(next, /no such table: t/)
  await assert.rejects(follow(t, { ...config, authToken: 'wrong' }, 'SELECT 1'), /status 401/)
})

test('watch keeps values exact, and ends when its signal is aborted', async (t) => {
  const config = { ...cluster(await startNode(t)), authToken }
  const row = { a: null, b: 2n ** 63n - 1n, c: 0.5, d: "x'41'\n", e: new Uint8Array([0, 255]).buffer }
  const sql = 'SELECT :a AS a, :b AS b, :c AS c, :d AS d, :e AS e, -9e999 AS real, 1e20 AS blob'
  const controller = new AbortController()
  const results = watch(config, { sql, args: row }, controller)
  assert.deepEqual((await results.next()).value, [{ ...row, real: -Infinity, blob: 1e20 }])
  const waiting = results.next()
  controller.abort()
  await assert.rejects(waiting, { name: 'AbortError' })
  await assert.rejects(follow(t, config, { sql: 'SELECT ?', args: [undefined] }), TypeError)
})

for (const signal of ['SIGKILL', 'SIGSTOP']) {
  test(`watch continues on another node after ${signal}`, async (t) => {
    const { voter, replica, db } = await startReplicated(t)
    const next = follow(t, cluster([replica.url, voter.url]))
    assert.deepEqual(await next(), [])
    replica.server.kill(signal)
    await db.execute('INSERT INTO t VALUES (1)')
    assert.deepEqual(await next(), [{ n: 1 }])
  })
}

test('with freshness, watch and queries leave a replica that is cut off', async (t) => {
  const { voter, replica, cutOff, db } = await startReplicated(t)
  const config = cluster([replica.url, voter.url], { consistency: 'none', freshness: 2 })
  const next = follow(t, config)
  assert.deepEqual(await next(), [])
  cutOff()
  await db.execute('INSERT INTO t VALUES (1)')
  assert.deepEqual(await next(), [{ n: 1 }])
  const connect = (...nodes) => {
    const urls = nodes.map((node) => node.url)
    return createClient(cluster(urls, { consistency: 'none', freshness: 2 }))
  }
  assert.equal((await connect(replica, voter).execute(QUERY)).rows.length, 1)
  const snapshot = await connect(replica, voter).transaction('read')
  for (let query = 0; query < 2; query++) assert.equal((await snapshot.execute(QUERY)).rows.length, 1)
  await snapshot.commit()
  await assert.rejects(connect(replica).execute(QUERY), /stale read/)
  const unbounded = createClient(cluster([replica.url, voter.url], { consistency: 'none' }))
  assert.equal((await unbounded.execute(QUERY)).rows.length, 0)
})

test('watch never returns to an older result', async (t) => {
  const { voter, replica, cutOff, db } = await startReplicated(t)
  cutOff()
  await db.execute('INSERT INTO t VALUES (1)')
  const next = follow(t, cluster([voter.url, replica.url], { consistency: 'none', retryTimeoutMs: 1000 }))
  assert.deepEqual(await next(), [{ n: 1 }])
  voter.server.kill('SIGKILL')
  await assert.rejects(next, (error) => errorCode(error) === 'CLUSTER_UNAVAILABLE' && /is behind/.test(error.message))
})

test('freshness needs a local consistency level and a number of seconds', () => {
  assert.throws(() => cluster('http://db1', { freshness: 1 }), /freshness requires/)
  assert.throws(() => cluster('http://db1', { consistency: 'none', freshness: '1s' }), /number of seconds/)
})
