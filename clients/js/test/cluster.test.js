// Tests the selection of nodes and the timers against simulated nodes, in virtual time. The shared scenarios in the
// repository's tests/contract cover the rest of the retry contract.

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
const leader = () => respond({ 'X-Quorlite-Leader': 'http://unlisted' })

/** Returns a node that passes probes like `node`, and handles statements with `handle`. */
const onStatement = (node, handle) => (init) => init.body ? handle(init) : node()

/** Defines a test whose clock advances whenever nothing else can run. */
function testInVirtualTime (name, body) {
  test(name, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    t.mock.method(performance, 'now', () => Date.now())
    let isRunning = true
    const advance = async () => {
      while (isRunning) {
        assert.ok(Date.now() < 300_000, 'the test hangs')
        await new Promise(setImmediate)
        t.mock.timers.tick(TICK_MS)
      }
    }
    await Promise.all([body(t).finally(() => { isRunning = false }), advance()])
  })
}

/** Connects to `nodes`, which maps host names to handlers. `send` returns the host and mark of each attempt. */
function simulate (nodes) {
  const probes = []
  const attempts = []
  const config = cluster(Object.keys(nodes).map((host) => `http://${host}/prefix`), {
    fetch: (url, init) => new Promise((resolve, reject) => {
      const { host } = new URL(url)
      if (init.body) attempts.push(`${host} ${init.headers.get('X-Quorlite-Attempt')}`)
      else probes.push(url)
      init.signal.addEventListener('abort', () => reject(init.signal.reason))
      Promise.resolve(nodes[host](init)).then(resolve, reject)
    }),
  })
  async function send (signal) {
    await config.fetch(new URL('v2/pipeline', config.url), { method: 'POST', body: '{}', signal })
    return attempts.splice(0)
  }
  return { send, probes }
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
  for (const [other, attempts] of [[follower, ['a first', 'b resend']], [fail, ['a first']]]) {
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
  await assert.rejects(send(), ({ code, message }) =>
    code === 'CLUSTER_UNAVAILABLE' && reasons.every((reason) => reason.test(message)))
  // The first search fails after 3 seconds.
  assert.ok(Math.abs(Date.now() - 33_000) < 1500, `it took ${Date.now()} ms`)
})

testInVirtualTime('only a failure to connect keeps the mark', async () => {
  for (const [syscall, mark] of [['connect', 'first'], ['read', 'resend'], [undefined, 'resend']]) {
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
  for (const [node, code] of [[hang, 'CLUSTER_UNAVAILABLE'], [onStatement(leader, hang), 'TRANSACTION_UNKNOWN']]) {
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
    ['http://a'],
    [['a:4001']],
    [['ws://a']],
    [['http://ada:secret@a']],
    [['http://a?authToken=secret']],
    [['http://a'], { authToken: 'secret' }],
    [['http://a'], { retryTimeoutMs: NaN }],
  ]) {
    assert.throws(() => cluster(urls, options), (error) => error instanceof TypeError && !/secret/.test(error))
  }
  await assert.rejects(cluster(['http://a']).fetch('http://ab/v2/pipeline'), /only together with its url/)
})
