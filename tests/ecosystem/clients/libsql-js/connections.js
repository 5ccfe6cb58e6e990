// libSQL's packages for JavaScript: `@libsql/client` over HTTP and over a WebSocket, and `libsql`, which is like better-sqlite3.
// Turso's `@tursodatabase/serverless` uses the same protocol.

const { createClient } = require('@libsql/client')
const { connect } = require('@tursodatabase/serverless')
const Database = require('libsql')

function client (url, authToken) {
  const db = createClient({ url, authToken })
  return {
    run: async (sql, args) => (await db.execute({ sql, args })).rows,
    transaction: async (body) => {
      const tx = await db.transaction('write')
      try {
        await body(async (sql, args) => (await tx.execute({ sql, args })).rows)
        await tx.commit()
      } finally {
        tx.close()
      }
    },
  }
}

function betterSqlite (url, authToken) {
  const db = new Database(url, { authToken })
  const run = async (sql, args) => {
    const statement = db.prepare(sql)
    return statement.reader ? statement.raw().all(args) : statement.run(args) && []
  }
  return {
    run,
    transaction: async (body) => {
      db.exec('BEGIN IMMEDIATE')
      try {
        await body(run)
        db.exec('COMMIT')
      } catch (error) {
        try {
          db.exec('ROLLBACK')
        } catch {
          // A failed COMMIT has already ended the transaction.
        }
        throw error
      }
    },
  }
}

function serverless (url, authToken) {
  const db = connect({ url, authToken })
  const runOn = (target) => async (sql, args) => (await target.prepare(sql)).all(args)
  return {
    run: runOn(db),
    transaction: (body) => db.transactionAsync((tx) => body(runOn(tx))).immediate(),
  }
}

module.exports = {
  'http': client,
  'websocket': (url, authToken) => client(url.replace('http', 'ws'), authToken),
  'libsql': betterSqlite,
  'serverless': serverless,
}
