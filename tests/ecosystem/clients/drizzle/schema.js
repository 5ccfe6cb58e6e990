// The test schema, shared by Drizzle and drizzle-kit.

const { integer, sqliteTable, text } = require('drizzle-orm/sqlite-core')

const users = sqliteTable('users', {
  id: integer('id').primaryKey({ autoIncrement: true }),
  name: text('name').notNull().unique(),
  seen: integer('seen', { mode: 'timestamp' }),
})

const posts = sqliteTable('posts', {
  id: integer('id').primaryKey(),
  user: integer('user').notNull().references(() => users.id, { onDelete: 'cascade' }),
  tags: text('tags', { mode: 'json' }),
})

module.exports = { posts, users }
