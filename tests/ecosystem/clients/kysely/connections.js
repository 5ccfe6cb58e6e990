// Kysely, with its dialect for libSQL.

const { LibsqlDialect } = require('@libsql/kysely-libsql')
const { CompiledQuery, Kysely } = require('kysely')

module.exports = {
  kysely: (url, authToken) => {
    const db = new Kysely({ dialect: new LibsqlDialect({ url, authToken }) })
    const runs = (db) => async (sql, args) => (await db.executeQuery(CompiledQuery.raw(sql, args))).rows
    return { run: runs(db), transaction: (body) => db.transaction().execute((tx) => body(runs(tx))) }
  },
}
