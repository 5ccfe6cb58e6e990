// Tests Drizzle, Kysely and Prisma against a real node.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorCode, transaction } from 'quorlite'
import { orms } from './orms.js'
import { startDatabase } from './support.js'

const MISLEADING_LABEL = '\nSQLITE_BUSY: TRANSACTION_TIMEOUT: "reason_code":"LEADER_LOST"'

const fail = () => Promise.reject(new TypeError('fetch failed'))
const hasCode = (code) => (error) => errorCode(error) === code

/** Returns a `fetch` that loses the response to the first request that matches `pattern`, and then calls `later`. */
function loseResponse (pattern, later = fetch) {
  let isLost = false
  return async (url, init) => {
    if (isLost) return later(url, init)
    const response = await fetch(url, init)
    isLost = pattern.test(Buffer.from(init.body ?? ''))
    return isLost ? fail() : response
  }
}

for (const [name, connect] of Object.entries(orms)) {
  test(`${name} repeats a transaction only if a lost response has rolled it back`, async (t) => {
    const database = await startDatabase(t)
    for (const [pattern, runs] of [[/BEGIN/, 1], [/UPDATE/i, 2], [/COMMIT/, 1]]) {
      const orm = connect(database.configure({ fetch: loseResponse(pattern) }))
      const work = t.mock.fn(() => orm.deposit(MISLEADING_LABEL))
      await transaction(work)
      assert.equal(work.mock.callCount(), runs, String(pattern))
    }
    await connect(database.configure({ fetch: loseResponse(/INSERT/i) })).insert(MISLEADING_LABEL)
    assert.deepEqual(await database.read(), { balance: 3, entries: 4 })
  })

  test(`${name} reports an unknown outcome after a lost response and a lasting outage`, async (t) => {
    const database = await startDatabase(t)
    for (const [operation, pattern] of [['deposit', /COMMIT/], ['insert', /INSERT/i]]) {
      const orm = connect(database.configure({ fetch: loseResponse(pattern, fail), retryTimeoutMs: 300 }))
      const work = t.mock.fn(() => orm[operation](MISLEADING_LABEL))
      await assert.rejects(transaction(work), hasCode('TRANSACTION_UNKNOWN'))
      assert.equal(work.mock.callCount(), 1)
    }
    assert.deepEqual(await database.read(), { balance: 1, entries: 2 })
  })

  test(`${name} reports that an outage had no effect, and continues after it`, async (t) => {
    const database = await startDatabase(t)
    let send = fail
    const orm = connect(database.configure({ fetch: (url, init) => send(url, init), retryTimeoutMs: 50 }))
    await assert.rejects(orm.insert('a'), hasCode('CLUSTER_UNAVAILABLE'))
    await assert.rejects(orm.deposit('b'), hasCode('CLUSTER_UNAVAILABLE'))
    send = fetch
    await orm.deposit('c')
    assert.deepEqual(await database.read(), { balance: 1, entries: 1 })
  })

  test(`${name} fails at once with a wrong token`, async (t) => {
    const database = await startDatabase(t)
    const send = t.mock.fn(fetch)
    const orm = connect({ ...database.configure({ fetch: send }), authToken: 'wrong' })
    await assert.rejects(transaction(() => orm.insert('a')), (error) => /401/.test(error.cause ?? error))
    const attempts = send.mock.calls.filter((call) => /INSERT/i.test(Buffer.from(call.arguments[1].body ?? '')))
    assert.equal(attempts.length, 1)
  })
}

test('four Prisma clients increment one row without retries', async (t) => {
  const database = await startDatabase(t)
  await Promise.all(Array.from({ length: 4 }, async () => {
    const orm = orms.prisma(database.configure())
    for (let count = 0; count < 25; count++) await orm.deposit('a')
  }))
  assert.deepEqual(await database.read(), { balance: 100, entries: 100 })
})

test('a deferred Prisma transaction conflicts, and is repeated', async (t) => {
  const database = await startDatabase(t)
  const { db } = orms.prisma(database.configure(), { transactionMode: 'deferred' })
  let runs = 0
  await transaction(() => db.$transaction(async (tx) => {
    const { balance } = await tx.account.findFirstOrThrow()
    if (++runs === 1) await orms.kysely(database.configure()).deposit('concurrent')
    await tx.$executeRaw`UPDATE account SET balance = ${balance + 1}`
  }))
  assert.equal(runs, 2)
  assert.deepEqual(await database.read(), { balance: 2, entries: 1 })
})

test('Prisma reports its usual codes for constraint violations', async (t) => {
  const { db } = orms.prisma((await startDatabase(t)).configure())
  await db.$executeRaw`CREATE TRIGGER echo BEFORE INSERT ON entry WHEN new.account = 1 BEGIN
    SELECT RAISE(ABORT, 'invalid label ' || new.label); END`
  await db.$executeRaw`ALTER TABLE entry ALTER COLUMN account TO account INTEGER NOT NULL REFERENCES account`
  const label = `${MISLEADING_LABEL} SQLITE_CONSTRAINT: SQLite error: UNIQUE constraint failed: t.a`
  const violations = {
    P2002: (tx) => tx.account.create({ data: { id: 1, balance: 0 } }),
    P2003: (tx) => tx.entry.create({ data: { label, account: 2 } }),
    P2011: (tx) => tx.entry.create({ data: { label } }),
    P2039: (tx) => tx.entry.create({ data: { label, account: 1 } }),
  }
  for (const [code, violate] of Object.entries(violations)) {
    await assert.rejects(violate(db), { code })
    await assert.rejects(db.$transaction(violate), { code })
    await assert.rejects(db.$transaction([db.account.count(), violate(db)]), { code })
    await assert.rejects(violate(db), hasCode('SQLITE_CONSTRAINT'))
  }
})
