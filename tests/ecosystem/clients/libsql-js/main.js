// Tests libSQL's client as documented: values, parameters, batches, migrations and errors.

const assert = require('node:assert/strict')
const { createClient } = require('@libsql/client')
const Database = require('libsql')
const { one, run, three, token } = require('../cluster_link')

const TEXT = `it's "quoted" ünïcödé 😀 <b>&amp;</b>`

async function values (client) {
  await client.execute('CREATE TABLE v (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB, n TEXT)')
  const inserted = await client.execute({
    sql: 'INSERT INTO v(i, r, t, b, n) VALUES(?, ?, ?, ?, ?)',
    args: [4294967297, 1.5, TEXT, new Uint8Array([0, 137, 255]), null],
  })
  assert.equal(inserted.lastInsertRowid, 1n)
  assert.equal(inserted.rowsAffected, 1)
  await client.execute({ sql: 'INSERT INTO v(i, t) VALUES(:i, $t)', args: { i: 9007199254740991n, t: true } })
  const { columns, rows } = await client.execute('SELECT i, r, t, b, n FROM v ORDER BY id')
  assert.deepEqual(columns, ['i', 'r', 't', 'b', 'n'])
  assert.deepEqual([rows[0].i, rows[0].r, rows[0].t, rows[0].n], [4294967297, 1.5, TEXT, null])
  assert.deepEqual(new Uint8Array(rows[0].b), new Uint8Array([0, 137, 255]))
  assert.equal(rows[1].i, 9007199254740991)
  const limited = await client.execute({ sql: 'SELECT id, typeof(?) AS type FROM v LIMIT ?', args: [1, 1] })
  assert.deepEqual({ ...limited.rows[0] }, { id: 1, type: 'real' })
}

async function errors (client) {
  await client.execute('CREATE TABLE u (a UNIQUE)')
  await client.execute('INSERT INTO u VALUES(1)')
  await assert.rejects(client.execute('INSERT INTO u VALUES(1)'), (error) => {
    assert.equal(error.code, 'SQLITE_CONSTRAINT')
    assert.match(error.message, /UNIQUE constraint failed: u\.a/)
    return true
  })
  await assert.rejects(client.execute('SELECT * FROM nowhere'), /no such table: nowhere/)
}

async function batches (client) {
  const results = await client.batch([
    'CREATE TABLE b (a UNIQUE)',
    { sql: 'INSERT INTO b VALUES(?)', args: ['x'] },
    'SELECT a FROM b',
  ], 'write')
  assert.equal(results[2].rows[0].a, 'x')
  await assert.rejects(client.batch(["INSERT INTO b VALUES('y')", "INSERT INTO b VALUES('x')"]), /UNIQUE/)
  assert.equal((await client.execute('SELECT count(*) AS n FROM b')).rows[0].n, 1)
  const read = await client.batch(['SELECT 1 AS one', 'SELECT 2 AS two'], 'read')
  assert.equal(read[1].rows[0].two, 2)
  await client.executeMultiple("CREATE TABLE m (a); INSERT INTO m VALUES('a;b'); INSERT INTO m VALUES(2);")
  assert.equal((await client.execute('SELECT count(*) AS n FROM m')).rows[0].n, 2)
}

async function migrations (client) {
  await client.migrate([
    'CREATE TABLE parent (id INTEGER PRIMARY KEY)',
    'CREATE TABLE child (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES parent ON DELETE CASCADE)',
    'INSERT INTO child VALUES(1, 7)',
  ])
  // Foreign keys were disabled only during the migration.
  await assert.rejects(client.execute('INSERT INTO child VALUES(2, 8)'), /FOREIGN KEY/)
  await client.batch(['INSERT INTO parent VALUES(7)', 'DELETE FROM parent WHERE id = 7'])
  assert.equal((await client.execute('SELECT count(*) AS n FROM child')).rows[0].n, 0)
}

async function transactions (client) {
  const tx = await client.transaction('write')
  await tx.execute("INSERT INTO m VALUES('in')")
  assert.equal((await tx.execute('SELECT count(*) AS n FROM m')).rows[0].n, 3)
  await tx.rollback()
  const read = await client.transaction('read')
  assert.equal((await read.execute('SELECT count(*) AS n FROM m')).rows[0].n, 2)
  await assert.rejects(read.execute('DELETE FROM m'), /readonly/)
  read.close()
}

// The `libsql` package closes its stream after a statement that was prepared before BEGIN.
function abandonedTransaction (url) {
  const db = new Database(url, { authToken: token })
  db.exec('CREATE TABLE account (id INTEGER PRIMARY KEY, balance); INSERT INTO account VALUES (1, 100), (2, 0)')
  const add = db.prepare('UPDATE account SET balance = balance + ? WHERE id = ?')
  assert.throws(db.transaction(() => {
    add.run(-10, 1)
    add.run(10, 2)
  }))
  assert.deepEqual(db.prepare('SELECT balance FROM account').raw().all(), [[100], [0]])
}

run(async () => {
  for (const url of [one, three[1]]) {
    const client = createClient({ url, authToken: token })
    await values(client)
    await errors(client)
    await batches(client)
    await migrations(client)
    await transactions(client)
    client.close()
    abandonedTransaction(url)
  }
})
