// The same operations in each ORM, with the documented settings.
//
//   insert(label)    stores an entry outside a transaction
//   deposit(label)   reads the balance of account 1, writes it back plus 1, and stores an entry, in one transaction

import { LibsqlDialect } from '@libsql/kysely-libsql'
import { drizzle } from 'drizzle-orm/libsql'
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { Kysely } from 'kysely'
import { PrismaQuorlite } from 'quorlite/prisma'
import { PrismaClient } from '#prisma'

const account = sqliteTable('account', { balance: integer() })
const entry = sqliteTable('entry', { label: text() })

export const orms = {
  drizzle(config) {
    const db = drizzle({ connection: config })
    return {
      insert: async (label) => db.insert(entry).values({ label }),
      deposit: (label) =>
        db.transaction(async (tx) => {
          const [{ balance }] = await tx.select().from(account)
          await tx.update(account).set({ balance: balance + 1 })
          await tx.insert(entry).values({ label })
        }),
    }
  },

  kysely(config) {
    const db = new Kysely({ dialect: new LibsqlDialect(config) })
    return {
      insert: (label) => db.insertInto('entry').values({ label }).execute(),
      deposit: (label) =>
        db.transaction().execute(async (tx) => {
          const { balance } = await tx.selectFrom('account').selectAll().executeTakeFirstOrThrow()
          await tx
            .updateTable('account')
            .set({ balance: balance + 1 })
            .execute()
          await tx.insertInto('entry').values({ label }).execute()
        }),
    }
  },

  prisma(config, options) {
    const db = new PrismaClient({
      adapter: new PrismaQuorlite(config, options),
      transactionOptions: { maxWait: 60_000, timeout: 60_000 },
    })
    return {
      db,
      insert: async (label) => db.entry.create({ data: { label } }),
      deposit: (label) =>
        db.$transaction(async (tx) => {
          const { balance } = await tx.account.findFirstOrThrow()
          await tx.account.update({ where: { id: 1 }, data: { balance: balance + 1 } })
          await tx.entry.create({ data: { label } })
        }),
    }
  },
}
