// Tests Drizzle, Kysely and Prisma against a real node.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient } from '@libsql/client'
import { errorCode, transaction } from 'quorlite'
import { orms } from './orms.js'
import { startDatabase } from './support.js'

const MISLEADING_LABEL = '\nSQLITE_BUSY: TRANSACTION_TIMEOUT: "reason_code":"LEADER_LOST"'

const fail = () => Promise.reject(new TypeError('fetch failed'))
const hasCode = (code) => (error) => errorCode(error) === code

/** Returns a `fetch` that loses the response to the first request that matches `pattern`, and then calls `later`. */
function loseResponse(pattern, later = fetch) {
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
    for (const [pattern, runs] of [
      [/BEGIN/, 1],
      [/UPDATE/i, 2],
      [/COMMIT/, 1],
    ]) {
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
    for (const [operation, pattern] of [
      ['deposit', /COMMIT/],
      ['insert', /INSERT/i],
    ]) {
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

  test(`${name} takes no lock in the concurrent mode, and is repeated after a conflict`, async (t) => {
    const database = await startDatabase(t)
    const bodies = []
    const orm = connect(
      database.configure({
        transactionMode: 'concurrent',
        async fetch(url, init) {
          bodies.push(String(Buffer.from(init.body ?? '')))
          const isFirstCommit = bodies.at(-1).includes('COMMIT') && work.mock.callCount() === 1
          if (isFirstCommit) await connect(database.configure()).deposit('other')
          return fetch(url, init)
        },
      }),
    )
    const work = t.mock.fn(() => orm.deposit('a'))
    await transaction(work)
    assert.deepEqual(bodies.join().match(/BEGIN \w+/g), ['BEGIN CONCURRENT', 'BEGIN CONCURRENT'])
    assert.deepEqual(await database.read(), { balance: 2, entries: 2 })
  })

  test(`${name} fails at once with a wrong token`, async (t) => {
    const database = await startDatabase(t)
    const send = t.mock.fn(fetch)
    const orm = connect({ ...database.configure({ fetch: send }), authToken: 'wrong' })
    await assert.rejects(
      transaction(() => orm.insert('a')),
      (error) => /401/.test(error.cause ?? error),
    )
    const attempts = send.mock.calls.filter((call) => /INSERT/i.test(Buffer.from(call.arguments[1].body ?? '')))
    assert.equal(attempts.length, 1)
  })
}

test('the concurrent mode changes neither batches, other modes nor values', async (t) => {
  const send = t.mock.fn(fetch)
  const db = createClient((await startDatabase(t)).configure({ transactionMode: 'concurrent', fetch: send }))
  const statement = { sql: "SELECT ? || 'BEGIN IMMEDIATE'", args: ['BEGIN IMMEDIATE 🦀'.slice(0, -1)] }
  await db.batch([statement], 'write')
  for (const mode of ['deferred', 'write']) {
    const tx = await db.transaction(mode)
    assert.equal((await tx.execute(statement)).rows[0][0], 'BEGIN IMMEDIATE \ufffdBEGIN IMMEDIATE')
    await tx.commit()
  }
  const bodies = send.mock.calls.map((call) => Buffer.from(call.arguments[1].body ?? '')).join()
  assert.deepEqual(bodies.match(/(?<="sql":"BEGIN )\w+/g), ['IMMEDIATE', 'DEFERRED', 'CONCURRENT'])
})

const INSERT_TAG = 'INSERT INTO tag VALUES (hex(randomblob(16)))'

/** Each returns a function that inserts a row with a text key, awaits `beforeCommit`, and commits without retries. */
const tagWriters = {
  libSQL(config) {
    const db = createClient(config)
    return async (beforeCommit) => {
      const tx = await db.transaction('write')
      assert.equal((await tx.execute(INSERT_TAG)).lastInsertRowid, undefined)
      await beforeCommit()
      await tx.commit()
    }
  },
  Prisma(config) {
    const { db } = orms.prisma(config)
    return (beforeCommit) => db.$transaction((tx) => tx.tag.create({ data: {} }).then(beforeCommit))
  },
}

for (const [name, connect] of Object.entries(tagWriters)) {
  test(`eight ${name} clients insert text keys in the concurrent mode without a conflict`, async (t) => {
    const database = await startDatabase(t)
    const other = createClient(database.configure())
    await other.execute('CREATE TABLE tag (id TEXT PRIMARY KEY)')
    const writers = Array.from({ length: 8 }, () => connect(database.configure({ transactionMode: 'concurrent' })))
    const rounds = Number(process.env.QUORLITE_INSERT_ROUNDS ?? 5)
    for (let round = 0; round < rounds; round++) {
      await Promise.all(writers.map((write) => write(() => other.execute(INSERT_TAG))))
    }
    assert.equal((await other.execute('SELECT count(*) FROM tag')).rows[0][0], 16 * rounds)
  })
}

test('Prisma reads 64-bit integers, and keeps the types of other values', async (t) => {
  const { db } = orms.prisma((await startDatabase(t)).configure())
  await db.$executeRaw`CREATE TABLE item (id INTEGER PRIMARY KEY, isSold BOOLEAN)`
  const items = [
    { id: 1n, isSold: false },
    { id: 2n ** 60n + 1n, isSold: true },
  ]
  for (const data of items) assert.deepEqual(await db.item.create({ data }), data)
  assert.deepEqual(await db.$transaction((tx) => tx.item.findMany()), items)
  assert.deepEqual(await db.$queryRaw`SELECT * FROM item`, items)
  assert.deepEqual(await db.$queryRaw`SELECT count(*) AS count, max(id) AS id FROM item`, [
    { count: 2, id: items[1].id },
  ])
})

test('Prisma throws instead of truncating a float in a column of integers', async (t) => {
  const { db } = orms.prisma((await startDatabase(t)).configure())
  await db.$executeRaw`CREATE TABLE mixed AS SELECT CAST(1 AS INTEGER) AS n`
  await db.$executeRaw`INSERT INTO mixed VALUES(1.5)`
  await assert.rejects(db.$queryRaw`SELECT n FROM mixed`, /mixes integers and floats/)
  await assert.rejects(db.$queryRaw`SELECT 1 << 60 AS n UNION ALL SELECT 1.5`, /mixes integers and floats/)
  assert.deepEqual(await db.$queryRaw`SELECT 1 AS n UNION ALL SELECT 1.5`, [{ n: 1 }, { n: 1.5 }])
})

test('four Prisma clients increment one row without retries', async (t) => {
  const database = await startDatabase(t)
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      const orm = orms.prisma(database.configure())
      for (let count = 0; count < 25; count++) await orm.deposit('a')
    }),
  )
  assert.deepEqual(await database.read(), { balance: 100, entries: 100 })
})

test('a deferred Prisma transaction conflicts, and is repeated', async (t) => {
  const database = await startDatabase(t)
  const { db } = orms.prisma(database.configure(), { transactionMode: 'deferred' })
  let runs = 0
  await transaction(() =>
    db.$transaction(async (tx) => {
      const { balance } = await tx.account.findFirstOrThrow()
      if (++runs === 1) await orms.kysely(database.configure()).deposit('concurrent')
      await tx.$executeRaw`UPDATE account SET balance = ${balance + 1}`
    }),
  )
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

test('a missing table has the same code as in libSQL', async (t) => {
  const database = await startDatabase(t)
  const client = createClient(database.configure())
  await assert.rejects(client.execute('SELECT * FROM missing'), hasCode('SQLITE_UNKNOWN'))
  await assert.rejects(client.execute('SELEC 1'), hasCode('SQL_INPUT_ERROR'))
})
