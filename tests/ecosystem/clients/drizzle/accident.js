// The application in docs/operations/backup-and-restore.md, whose test runs this script.
//
// `accident.js cause` fills the tables, deletes all customers by mistake, and then makes an unrelated write.
// `accident.js check` verifies that the commands in the guide have undone the accident, and nothing else.

const assert = require('node:assert/strict')
const { sql } = require('drizzle-orm')
const { drizzle } = require('drizzle-orm/libsql')
const { blob, integer, real, sqliteTable, text } = require('drizzle-orm/sqlite-core')

const customers = sqliteTable('customers', { id: integer().primaryKey(), name: text() })
const orders = sqliteTable('orders', { id: integer().primaryKey(), customer: integer(), total: real() })
const items = sqliteTable('items', { order: integer(), label: blob({ mode: 'buffer' }) })
const audit = sqliteTable('audit', { event: text() })

const SCHEMA = [
  'CREATE TABLE `customers` (`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL, `name` text)',
  'CREATE UNIQUE INDEX `customers_name_unique` ON `customers` (`name`)',
  'CREATE TABLE `orders` (`id` integer PRIMARY KEY NOT NULL, `customer` integer, `total` real, ' +
    'FOREIGN KEY (`customer`) REFERENCES `customers`(`id`) ON UPDATE no action ON DELETE cascade)',
  'CREATE TABLE `items` (`order` integer, `label` blob, ' +
    'FOREIGN KEY (`order`) REFERENCES `orders`(`id`) ON UPDATE no action ON DELETE cascade)',
  'CREATE TABLE `audit` (`event` text)',
  "CREATE TRIGGER `welcome` AFTER INSERT ON `customers` BEGIN INSERT INTO `audit` VALUES ('welcome ' || new.name); END",
]

const ROWS = [
  [customers, [{ id: 1, name: 'Ada' }, { id: 2, name: "O'Brien\n" }]],
  [orders, [{ id: 1, customer: 1, total: 0.1 + 0.2 }, { id: 2, customer: 1, total: 1 }, { id: 3, customer: 2, total: null }]],
  [items, [1, 1, 2, 3].map((order) => ({ order, label: Buffer.from([0, 255, order]) }))],
]

const db = drizzle('http://localhost:4001')

async function assertEmpty () {
  for (const [table] of ROWS) assert.deepEqual(await db.select().from(table), [])
}

async function cause () {
  for (const statement of SCHEMA) await db.run(sql.raw(statement))
  for (const [table, rows] of ROWS) await db.insert(table).values(rows)
  await db.delete(customers)
  await assertEmpty()
  await db.insert(audit).values({ event: 'later' })
}

async function check () {
  for (const [table, rows] of ROWS) assert.deepEqual(await db.select().from(table), rows)
  const events = async () => (await db.select().from(audit)).map(({ event }) => event)
  assert.deepEqual(await events(), ['welcome Ada', "welcome O'Brien\n", 'later'])
  // The index, the trigger and the cascades still work.
  await assert.rejects(db.insert(customers).values({ name: 'Ada' }), (error) => /UNIQUE/.test(String(error.cause ?? error)))
  await db.insert(customers).values({ name: 'Eve' })
  assert.equal((await events()).at(-1), 'welcome Eve')
  await db.delete(customers)
  await assertEmpty()
}

({ cause, check })[process.argv[2]]()
