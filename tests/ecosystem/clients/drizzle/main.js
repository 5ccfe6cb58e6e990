// Tests Drizzle: drizzle-kit push and migrate, queries, batches and nested transactions.

const assert = require('node:assert/strict')
const { execFileSync } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')
const { eq } = require('drizzle-orm')
const { drizzle } = require('drizzle-orm/libsql')
const { migrate } = require('drizzle-orm/libsql/migrator')
const { one, run, three, token } = require('../cluster_link')
const { posts, users } = require('./schema')

// Runs drizzle-kit in `directory` with a generated configuration.
function kit (directory, url, ...args) {
  const dbCredentials = { url, authToken: token }
  const config = { dialect: 'turso', schema: path.join(__dirname, 'schema.js'), out: './migrations', dbCredentials }
  fs.writeFileSync(path.join(directory, 'drizzle.config.json'), JSON.stringify(config))
  const program = path.join(process.env.NODE_PATH, 'drizzle-kit', 'bin.cjs')
  return execFileSync(process.execPath, [program, ...args], { cwd: directory, stdio: ['ignore', 'pipe', 'pipe'] })
}

async function queries (db) {
  const seen = new Date(1_700_000_000_000)
  const [ada] = await db.insert(users).values({ name: 'ada', seen }).returning()
  assert.deepEqual(ada, { id: 1, name: 'ada', seen })
  await db.insert(posts).values([{ user: ada.id, tags: ['a', 'b'] }, { user: ada.id }])
  const rows = await db.select().from(users).innerJoin(posts, eq(posts.user, users.id))
  assert.deepEqual(rows.map(({ posts }) => posts.tags), [['a', 'b'], null])
  const [inserted, all] = await db.batch([db.insert(users).values({ name: 'bob' }), db.select().from(users)])
  assert.equal(inserted.rowsAffected, 1)
  assert.equal(all.length, 2)
  await assert.rejects(db.insert(users).values({ name: 'bob' }), (error) => /UNIQUE/.test(String(error.cause ?? error)))
}

async function transactions (db) {
  await db.transaction(async (tx) => {
    await tx.insert(users).values({ name: 'eve' })
    await assert.rejects(tx.transaction(async (nested) => {
      await nested.delete(users)
      nested.rollback()
    }))
    assert.equal(await tx.$count(users), 3)
  })
  await assert.rejects(db.transaction(async (tx) => {
    await tx.delete(users)
    tx.rollback()
  }))
  assert.equal(await db.$count(users), 3)
}

run(async () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'drizzle-'))
  try {
    const connect = (url) => drizzle({ connection: { url, authToken: token } })
    kit(directory, one, 'push', '--force')
    kit(directory, one, 'push', '--force')
    kit(directory, three[1], 'generate')
    kit(directory, three[1], 'migrate')
    await migrate(connect(three[1]), { migrationsFolder: path.join(directory, 'migrations') })
    for (const url of [one, three[1]]) {
      const db = connect(url)
      await queries(db)
      await transactions(db)
    }
  } finally {
    fs.rmSync(directory, { recursive: true })
  }
})
