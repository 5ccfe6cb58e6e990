// Starts a node for a test. The server is the program in QUORLITED, or else quorlited in PATH.

import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { createClient } from '@libsql/client'
import { cluster } from 'quorlite'

/** Has only the permissions `query` and `execute`. */
export const authToken = '5f1c0de5'

/** Starts a node with an empty database for the duration of the test `t`, and returns its URL. */
export async function startNode(t) {
  const directory = mkdtempSync(join(tmpdir(), 'quorlite-js-'))
  const users = join(directory, 'users.json')
  const hash = createHash('sha256').update(authToken).digest('hex')
  writeFileSync(users, JSON.stringify([{ username: 'app', token_hash: hash, perms: ['query', 'execute'] }]))
  const env = { ...process.env, TMPDIR: directory }
  const server = spawn(process.env.QUORLITED ?? 'quorlited', ['-ephemeral', '-auth', users], { env })
  await once(server, 'spawn').catch((cause) => {
    throw new Error('could not start a node; add quorlited to PATH, or set QUORLITED to its path', { cause })
  })
  // If this process is killed, the kernel closes the watcher's input, and the watcher stops the node.
  const watcher = spawn('sh', ['-c', `read -r _; kill ${server.pid}`])
  server.once('exit', () => watcher.kill())
  const log = text(server.stderr)
  t.after(async () => {
    server.kill('SIGKILL')
    await log
    rmSync(directory, { recursive: true })
  })
  for await (const url of createInterface(server.stdout)) return url
  throw new Error(`the node did not start: ${await log}`)
}

/** Starts a node with the tables of schema.sql. */
export async function startDatabase(t) {
  const url = await startNode(t)
  const client = createClient({ url, authToken })
  await client.executeMultiple(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'))
  return {
    url,
    configure: (options) => ({ ...cluster([url], options), authToken }),
    async read() {
      const { rows } = await client.execute('SELECT balance, (SELECT count(*) FROM entry) AS entries FROM account')
      return { ...rows[0] }
    },
  }
}
