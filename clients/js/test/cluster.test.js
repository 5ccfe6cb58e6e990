// Tests the selection of nodes and the timers against simulated nodes, in virtual time. The shared scenarios in the
// repository's tests/drivers/retry_contract cover the rest of the retry contract.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cluster, transaction } from 'quorlite'

const TICK_MS = 10

const sleep = (delayMs) => new Promise((resolve) => setTimeout(resolve, delayMs))
const hang = () => new Promise(() => {})
const fail = () => Promise.reject(new Error('Network connection lost.'))
const respond = (headers, body = {}) =>
  Response.json(body, { headers: { 'X-Quorlite-Next': 'done', 'X-Quorlite-Key-Since': '7', ...headers } })
const follower = () => respond()
const replica = () => respond({ 'X-Quorlite-Replica': 'true' })
const leader = () => respond({ 'X-Quorlite-Leader': 'http://unlisted' })

/** Returns a node that passes probes like `node`, and handles statements with `handle`. */
const onStatement = (node, handle) => (init) => (init.body ? handle(init) : node())

/** Defines a test whose clock advances whenever nothing else can run. */
function testInVirtualTime(name, body) {
  test(name, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    t.mock.method(performance, 'now', () => Date.now())
    // This API uses a thread, during whose work the clock would advance.
    t.mock.getter(crypto, 'subtle', () => undefined)
    let isRunning = true
    const advance = async () => {
      while (isRunning) {
        assert.ok(Date.now() < 300_000, 'the test hangs')
        await new Promise(setImmediate)
        t.mock.timers.tick(TICK_MS)
      }
    }
    await Promise.all([
      body(t).finally(() => {
        isRunning = false
      }),
      advance(),
    ])
  })
}

/** Connects to `nodes`, which maps host names to handlers. `send` returns the host and mark of each attempt. */
function simulate(nodes, options) {
  const probes = []
  const attempts = []
  const config = cluster(
    Object.keys(nodes).map((host) => `http://${host}/prefix`),
    {
      ...options,
      fetch: (url, init) =>
        new Promise((resolve, reject) => {
          const { host } = new URL(url)
          if (init.body) attempts.push(`${host} ${init.headers.get('X-Quorlite-Attempt')}`)
          else probes.push(url)
          init.signal.addEventListener('abort', () => reject(init.signal.reason))
          Promise.resolve(nodes[host](init)).then(resolve, reject)
        }),
    },
  )
  async function send(signal, body = '{}') {
    await config.fetch(new URL('v2/pipeline', config.url), { method: 'POST', body, signal })
    return attempts.splice(0)
  }
  const execute = (sql) => send(undefined, JSON.stringify({ requests: [{ type: 'execute', stmt: { sql } }] }))
  return { send, execute, probes }
}

testInVirtualTime('all nodes are probed at first use, after idle time and after a failure', async () => {
  const nodes = { a: follower, b: leader, c: hang }
  const { send, probes } = simulate(nodes)
  const search = ['a', 'b', 'c'].map((host) => `http://${host}/prefix/version`)
  assert.deepEqual(await send(), ['b first'])
  assert.ok(Date.now() < 100, 'the frozen follower has delayed the request')
  for (let second = 0; second < 10; second++) await sleep(1000).then(send)
  assert.deepEqual(probes.splice(0), search)

  await sleep(5000).then(send)
  assert.deepEqual(probes.splice(0), search)

  nodes.b = fail
  assert.deepEqual(await send(), ['b first', 'a resend'])
  assert.deepEqual(probes, search)
})

testInVirtualTime('a busy client moves to a new leader', async () => {
  const nodes = { a: leader, b: follower }
  const { send } = simulate(nodes)
  await send()
  Object.assign(nodes, { a: follower, b: leader })
  for (let second = 0; second < 5; second++) await sleep(1000).then(send)
  assert.deepEqual(await send(), ['b first'])
})

testInVirtualTime('a deposed leader and its follower do not hide a healthy node', async () => {
  const reject = () => respond({ 'X-Quorlite-Next': 'retry' })
  const { send } = simulate({ a: onStatement(leader, reject), b: onStatement(follower, reject), c: follower })
  assert.equal((await send()).at(-1), 'c first')
})

testInVirtualTime('a long statement on a healthy node is not resent', async () => {
  const { send } = simulate({ a: onStatement(leader, () => sleep(100_000).then(leader)), b: follower })
  assert.deepEqual(await send(), ['a first'])
})

testInVirtualTime('a frozen node is abandoned only if another node is available', async () => {
  for (const [other, attempts] of [
    [follower, ['a first', 'b resend']],
    [fail, ['a first']],
  ]) {
    const nodes = { a: leader, b: other }
    const { send } = simulate(nodes)
    await send()
    nodes.a = () => sleep(20_000).then(leader)
    assert.deepEqual(await send(), attempts)
  }
})

testInVirtualTime('a slow network only delays a request', async () => {
  assert.deepEqual(await simulate({ a: () => sleep(5000).then(leader) }).send(), ['a first'])
})

testInVirtualTime('a request ends 30 seconds after its first failure, with the reason for each node', async () => {
  const { send } = simulate({ a: hang, b: fail, c: () => new Response('', { status: 503 }) })
  const reasons = [/a\/prefix\/: timed out/, /b\/prefix\/: Network connection lost/, /c\/prefix\/: status 503/]
  await assert.rejects(
    send(),
    ({ code, message }) => code === 'CLUSTER_UNAVAILABLE' && reasons.every((reason) => reason.test(message)),
  )
  // The first search fails after 3 seconds.
  assert.ok(Math.abs(Date.now() - 33_000) < 1500, `it took ${Date.now()} ms`)
})

testInVirtualTime('only a failure to connect keeps the mark', async () => {
  for (const [syscall, mark] of [
    ['connect', 'first'],
    ['read', 'resend'],
    [undefined, 'resend'],
  ]) {
    const error = new TypeError('fetch failed', { cause: { code: 'ETIMEDOUT', syscall } })
    const { send } = simulate({ a: onStatement(leader, () => Promise.reject(error)), b: follower })
    assert.deepEqual(await send(), ['a first', `b ${mark}`])
  }
})

testInVirtualTime('a query is resent if the leader fails in the middle of its result', async () => {
  const results = [{ error: { code: 'SQLITE_BUSY', reason_code: 'LEADER_LOST' } }, {}]
  const { send } = simulate({ a: onStatement(follower, () => respond({}, results.shift())) })
  assert.deepEqual(await send(), ['a first', 'a resend'])
})

testInVirtualTime('a canceled request reports whether it may have run, and affects no other request', async () => {
  const nodes = { a: hang }
  const { send } = simulate(nodes)
  for (const [node, code] of [
    [hang, 'CLUSTER_UNAVAILABLE'],
    [onStatement(leader, hang), 'TRANSACTION_UNKNOWN'],
  ]) {
    nodes.a = node
    const controller = new AbortController()
    const canceled = send(controller.signal)
    await sleep(100)
    nodes.a = leader
    await send()
    controller.abort()
    await assert.rejects(canceled, { code })
  }
})

testInVirtualTime('local reads are recognized despite comments, strings and common table expressions', async () => {
  const { execute } = simulate({ a: follower, b: leader }, { consistency: 'none' })
  for (const [sql, node] of [
    ['/* SELECT */ INSERT INTO t SELECT 1', 'b'],
    ["-- it's a read\n select '; DELETE'", 'a'],
    ['WITH c AS (SELECT "update", replace(a, b, c) FROM t) SELECT * FROM c;', 'a'],
    ['WITH c AS (SELECT 1) REPLACE INTO t SELECT * FROM c', 'b'],
    ['PRAGMA table_info(t)', 'a'],
    ['PRAGMA user_version = 1', 'b'],
    ['BEGIN TRANSACTION READONLY', 'a'],
    ['BEGIN DEFERRED', 'b'],
    ['BEGIN DEFERRED; SELECT 1; COMMIT', 'a'],
  ]) {
    assert.deepEqual(await execute(sql), [`${node} first`], sql)
  }
})

testInVirtualTime('a frozen replica delays only the first read, and is used again when it is ready', async () => {
  const nodes = { a: hang, b: replica, c: leader }
  const { execute } = simulate(nodes, { consistency: 'auto' })
  await execute('SELECT 1')
  for (const sql of ['SELECT 1', 'DELETE FROM t']) {
    const startedAt = await sleep(6000).then(Date.now)
    assert.deepEqual(await execute(sql), ['b first'])
    assert.ok(Date.now() - startedAt < 250)
  }
  nodes.a = replica
  await sleep(2000)
  assert.deepEqual(await execute('DELETE FROM t'), ['a first'])
})

testInVirtualTime('a control-flow error of Next.js is rethrown only before anything was sent', async () => {
  const error = Object.assign(new Error('Dynamic server usage'), { digest: 'DYNAMIC_SERVER_USAGE' })
  const interrupt = () => Promise.reject(error)
  for (const consistency of [undefined, 'none']) {
    for (const node of [interrupt, onStatement(leader, interrupt)]) {
      const nodes = { a: node, b: interrupt }
      const { execute } = simulate(nodes, { consistency })
      await assert.rejects(execute('SELECT 1'), (thrown) => thrown === error)
    }
  }
  for (const lose of [fail, () => new Response(new ReadableStream({ pull: interrupt }))]) {
    const nodes = {
      a: onStatement(leader, () => {
        nodes.a = interrupt
        return lose()
      }),
    }
    await assert.rejects(simulate(nodes, { retryTimeoutMs: 1000 }).send(), { code: 'TRANSACTION_UNKNOWN' })
  }
})

testInVirtualTime('untrusted certificates fail at once only on all nodes, and before anything was sent', async () => {
  const cause = { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' }
  const untrusted = () => Promise.reject(new TypeError('fetch failed', { cause }))
  for (const consistency of [undefined, 'none']) {
    const { execute } = simulate({ a: untrusted, b: untrusted }, { consistency })
    await assert.rejects(execute('SELECT 1'), { code: 'CLUSTER_UNAVAILABLE', message: /NODE_EXTRA_CA_CERTS/ })
  }
  assert.ok(Date.now() < 100)

  const nodes = { a: untrusted, b: fail }
  const { send } = simulate(nodes)
  const loseResponse = onStatement(leader, () => {
    nodes.b = untrusted
    return fail()
  })
  for (const [node, attempts] of [
    [fail, ['b first']],
    [loseResponse, ['b first', 'b resend']],
  ]) {
    nodes.b = node
    setTimeout(() => {
      nodes.b = leader
    }, 2000)
    assert.deepEqual(await send(), attempts)
  }
})

test('each key is drawn afresh, without the call that Next.js rejects', async (t) => {
  const generateKey = t.mock.method(crypto.subtle, 'generateKey')
  t.mock.method(crypto, 'getRandomValues', assert.fail)
  const keys = new Set()
  const { send } = simulate({
    a: onStatement(leader, ({ headers }) => keys.add(headers.get('X-Quorlite-Proxy-Key')) && leader()),
  })
  await Promise.all([send(), send()])
  assert.deepEqual([keys.size, generateKey.mock.callCount()], [2, 2])
})

test('QUORLITE_URL lists the nodes, and the returned url leads to none of them', async (t) => {
  const send = t.mock.fn(async (url) => (url.includes('db2') ? leader() : follower()))
  const { url, fetch } = cluster('https://db1:4001,https://db2:4001', { consistency: 'weak', fetch: send })
  assert.equal(url, 'https://pass-the-fetch-of-cluster.invalid/')
  await fetch(`${url}v2/pipeline`, { method: 'POST', body: '{}' })
  assert.ok(send.mock.calls.every((call) => call.arguments[1].cache === 'no-store'))
  assert.deepEqual(
    send.mock.calls.slice(0, 3).map((call) => call.arguments[0]),
    ['https://db1:4001/version', 'https://db2:4001/version', 'https://db2:4001/v2/pipeline?level=weak'],
  )
})

testInVirtualTime('transaction() decides by error codes, and stops after ten runs', async (t) => {
  const cyclic = new Error('cyclic')
  cyclic.cause = cyclic
  for (const [error, runs] of [
    [{ code: 'SQLITE_BUSY' }, 10],
    [{ cause: { code: 'TRANSACTION_TIMEOUT' } }, 10],
    [{ code: 'TRANSACTION_UNKNOWN', cause: { code: 'SQLITE_BUSY' } }, 1],
    [{ code: 'CLUSTER_UNAVAILABLE' }, 1],
    [new Error('SQLITE_BUSY: user data'), 1],
    [cyclic, 1],
    [null, 1],
  ]) {
    const work = t.mock.fn(() => Promise.reject(error))
    await assert.rejects(transaction(work), (thrown) => thrown === error)
    assert.equal(work.mock.callCount(), runs)
  }
})

test('invalid settings are rejected without revealing a secret', async () => {
  for (const [urls, options] of [
    [[]],
    [undefined],
    ['http://a,'],
    ['http://a', { consistency: 'secret' }],
    ['http://a', { transactionMode: 'deferred' }],
    [['a:4001']],
    [['ws://a']],
    [['http://ada:secret@a']],
    [['http://ada:12/secret@a']],
    ['https://:secret@a:4001,b:4001'],
    [['http://a?authToken=secret']],
    [['http://a'], { authToken: 'secret' }],
    [['http://a'], { retryTimeoutMs: NaN }],
  ]) {
    assert.throws(
      () => cluster(urls, options),
      (error) => error instanceof TypeError && !/secret/.test(error),
    )
  }
  await assert.rejects(cluster(['http://a']).fetch('http://ab/v2/pipeline'), /only together with its url/)
})
