// The workloads of tests/harness/benchmark_drivers.py, for @libsql/client with our package, and for node-postgres.

import { randomBytes } from 'node:crypto'
import { createInterface } from 'node:readline'
import { createClient } from '@libsql/client'
import pg from 'pg'
import { cluster } from 'quorlite'

const BLOB = randomBytes(64 * 1024)

/**
 * @typedef {(sql: string, args?: unknown[]) => Promise<{ rows: Record<string, any>[] }>} Execute
 * @typedef {object} Database
 * @property {Execute} execute
 * @property {(work: (execute: Execute) => Promise<void>) => Promise<void>} runTransaction
 * @property {(sql: string, rows: unknown[][]) => Promise<unknown>} insertAll
 */

/** @type {(address: string) => Promise<Database>} */
async function connectToPostgres(address) {
  const client = new pg.Client(`postgresql://postgres@${address}/postgres`)
  await client.connect()
  const execute = (sql, args) => client.query(sql, args)
  async function runTransaction(work) {
    await execute('BEGIN')
    await work(execute)
    await execute('COMMIT')
  }
  // node-postgres has no batches.
  const insertAll = (sql, rows) =>
    runTransaction(async () => {
      for (const row of rows) await execute(sql, row)
    })
  return { execute, runTransaction, insertAll }
}

/** @type {(address: string) => Database} */
function connectToQuorlite(address) {
  const client = createClient(cluster(`http://${address}`))
  return {
    execute: (sql, args = []) => client.execute({ sql, args }),
    async runTransaction(work) {
      const transaction = await client.transaction('write')
      await work((sql, args = []) => transaction.execute({ sql, args }))
      await transaction.commit()
    },
    insertAll: (sql, rows) =>
      client.batch(
        rows.map((args) => ({ sql, args })),
        'write',
      ),
  }
}

const [system, address] = process.argv.slice(2)
const db = system === 'postgresql' ? await connectToPostgres(address) : connectToQuorlite(address)

/** @type {Record<string, (count: number) => Promise<number>>} */
const WORKLOADS = {
  async point(count) {
    let total = 0
    for (let key = 1; key <= count; key++) {
      total += (await db.execute('SELECT id, name, price, note FROM item WHERE id = $1', [key])).rows[0].id
    }
    return total
  },
  async transaction(count) {
    let total = 0
    for (let key = 1; key <= count; key++) {
      await db.runTransaction(async (execute) => {
        await execute('UPDATE account SET balance = balance - 1 WHERE id = $1', [key])
        await execute('UPDATE account SET balance = balance + 1 WHERE id = $1', [key + 1])
        total += (await execute('SELECT id, balance FROM account WHERE id = $1', [key])).rows[0].id
      })
    }
    return total
  },
  async insert(count) {
    const rows = []
    for (let key = 1; key <= count; key++) {
      rows.push([key, `item ${key}`, key + 0.5, 'a note of about forty characters in all'])
    }
    await db.insertAll('INSERT INTO new_item VALUES ($1, $2, $3, $4)', rows)
    return Number((await db.execute('SELECT sum(id) AS total FROM new_item')).rows[0].total)
  },
  async rows(count) {
    const { rows } = await db.execute('SELECT id, name, price, note FROM item WHERE id <= $1', [count])
    return rows.reduce((total, row) => total + row.id, 0)
  },
  async blobs(count) {
    let total = 0
    for (let key = 1; key <= count; key++) {
      await db.execute('INSERT INTO file VALUES ($1, $2)', [key, BLOB])
      const { rows } = await db.execute('SELECT content FROM file WHERE id = $1', [key])
      if (BLOB.equals(Buffer.from(rows[0].content))) total += key
    }
    return total
  },
}

for await (const line of createInterface(process.stdin)) {
  const [name, size] = line.split(' ')
  console.log(await WORKLOADS[name](Number(size)))
}
// The connection to PostgreSQL would keep the process running.
process.exit()
