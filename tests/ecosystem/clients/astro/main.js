// Tests Astro DB: `astro db push --remote` creates a schema in an empty database, and later changes it.
//
// The first push reads a history table that does not exist yet. It continues only if the error is the same as libSQL's.

const assert = require('node:assert/strict')
const { spawnSync } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')
const { createClient } = require('@libsql/client')
const { run, three, token } = require('../cluster_link')

const follower = three[1]

function createProject () {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorlite-astro-'))
  fs.mkdirSync(path.join(directory, 'db'))
  fs.symlinkSync(process.env.NODE_PATH, path.join(directory, 'node_modules'))
  fs.writeFileSync(path.join(directory, 'package.json'), '{"type": "module"}')
  fs.writeFileSync(
    path.join(directory, 'astro.config.mjs'),
    "import db from '@astrojs/db'\nexport default { integrations: [db()] }\n"
  )
  return directory
}

// Pushes a table `Comment` with these column definitions, and returns Astro's output.
function push (directory, columns) {
  fs.writeFileSync(
    path.join(directory, 'db/config.ts'),
    `import { column, defineDb, defineTable } from 'astro:db'
    export default defineDb({ tables: { Comment: defineTable({ columns: { ${columns} } }) } })`
  )
  const env = { ...process.env, ASTRO_DB_REMOTE_URL: follower, ASTRO_DB_APP_TOKEN: token, ASTRO_TELEMETRY_DISABLED: '1' }
  const program = path.join(process.env.NODE_PATH, 'astro', 'bin', 'astro.mjs')
  const done = spawnSync(process.execPath, [program, 'db', 'push', '--remote'], { cwd: directory, env, encoding: 'utf8' })
  assert.equal(done.status, 0, done.stdout + done.stderr)
  return done.stdout
}

run(async () => {
  const directory = createProject()
  const client = createClient({ url: follower, authToken: token })
  try {
    const columns = 'id: column.number({ primaryKey: true }), body: column.text()'
    push(directory, columns)
    await client.execute("INSERT INTO Comment(body) VALUES('first')")
    assert.match(push(directory, columns), /up to date/)
    push(directory, `${columns}, likes: column.number({ default: 0 })`)
    const { rows } = await client.execute('SELECT id, body, likes FROM Comment')
    assert.deepEqual(rows.map((row) => Array.from(row)), [[1, 'first', 0]])
  } finally {
    client.close()
    fs.rmSync(directory, { recursive: true })
  }
})
