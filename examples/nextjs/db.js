import { drizzle } from 'drizzle-orm/libsql'
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { cluster } from 'quorlite'

export const entry = sqliteTable('entry', { id: integer().primaryKey(), message: text().notNull() })

export const db = drizzle({
  connection: { ...cluster(process.env.QUORLITE_URL), authToken: process.env.QUORLITE_TOKEN },
})
