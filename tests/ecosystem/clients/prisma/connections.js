// Prisma, through its raw query interface.

const { PrismaLibSql } = require('@prisma/adapter-libsql')
const generate = require('./generate')

// By default, Prisma itself aborts an idle transaction after 5 s.
const OPTIONS = { maxWait: 60_000, timeout: 60_000 }

module.exports = {
  prisma: (url, authToken) => {
    const { PrismaClient } = generate()
    const db = new PrismaClient({ adapter: new PrismaLibSql({ url, authToken }) })
    const runs = (db) => async (sql, args) => {
      if (/^SELECT/.test(sql)) return db.$queryRawUnsafe(sql, ...args)
      await db.$executeRawUnsafe(sql, ...args)
    }
    return { run: runs(db), transaction: (body) => db.$transaction((tx) => body(runs(tx)), OPTIONS) }
  },
}
