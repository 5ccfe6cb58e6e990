// Tests Kysely: schema changes, queries, transactions and introspection.

const assert = require('node:assert/strict')
const { LibsqlDialect } = require('@libsql/kysely-libsql')
const { Kysely } = require('kysely')
const { one, run, three, token } = require('../cluster_link')

run(async () => {
  for (const url of [one, three[1]]) {
    const db = new Kysely({ dialect: new LibsqlDialect({ url, authToken: token }) })
    await db.schema.createTable('pets')
      .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
      .addColumn('name', 'text', (column) => column.notNull().unique())
      .execute()
    const inserted = await db.insertInto('pets').values({ name: 'Rex' }).executeTakeFirst()
    assert.equal(inserted.insertId, 1n)
    const returned = await db.insertInto('pets').values({ name: 'Tom' }).returningAll().executeTakeFirst()
    assert.deepEqual({ ...returned }, { id: 2, name: 'Tom' })
    await assert.rejects(db.insertInto('pets').values({ name: 'Tom' }).execute(), /UNIQUE constraint failed: pets\.name/)
    await assert.rejects(db.transaction().execute(async (trx) => {
      await trx.deleteFrom('pets').execute()
      throw new Error('on purpose')
    }), /on purpose/)
    await db.transaction().execute(async (trx) => {
      await trx.updateTable('pets').set({ name: 'Max' }).where('id', '=', 1).execute()
    })
    const names = await db.selectFrom('pets').select('name').orderBy('id').execute()
    assert.deepEqual(names.map(({ name }) => name), ['Max', 'Tom'])
    const tables = await db.introspection.getTables()
    assert.deepEqual(tables.map(({ name }) => name), ['pets'])
    await db.destroy()
  }
})
