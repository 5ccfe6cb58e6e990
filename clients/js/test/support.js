// Starts a node for a test. The server is the program in QUORLITED, or else quorlited in PATH.

import { spawn } from 'node:child_process'
import { createHash, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pipeline } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { createClient } from '@libsql/client'
import { cluster } from 'quorlite'

/** Has only the permissions `query` and `execute`. */
export const authToken = '5f1c0de5'

/** Runs a server for the duration of the test `t`. `listFlags` receives a temporary directory. */
async function launch(t, listFlags) {
  const directory = mkdtempSync(join(tmpdir(), 'quorlite-js-'))
  const env = { ...process.env, TMPDIR: directory }
  const server = spawn(process.env.QUORLITED ?? 'quorlited', listFlags(directory), { env })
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
  return { server, log }
}

/** Starts a node with an empty database, and returns its URL. */
export async function startNode(t) {
  const { server, log } = await launch(t, (directory) => {
    const users = join(directory, 'users.json')
    const hash = createHash('sha256').update(authToken).digest('hex')
    writeFileSync(users, JSON.stringify([{ username: 'app', token_hash: hash, perms: ['query', 'execute'] }]))
    return ['-ephemeral', '-auth', users]
  })
  for await (const url of createInterface(server.stdout)) return url
  throw new Error(`the node did not start: ${await log}`)
}

/** Listens on a random loopback address, where no other test takes the port, and returns HOST:PORT. */
async function listen(server) {
  await once(server.listen(0, `127.${randomInt(1, 250)}.${randomInt(250)}.${randomInt(1, 250)}`), 'listening')
  return `${server.address().address}:${server.address().port}`
}

async function findFreeAddress() {
  await using server = createServer()
  return await listen(server)
}

async function startMember(t, ...flags) {
  const address = await findFreeAddress()
  const { server, log } = await launch(t, (directory) => [`-http-addr=${address}`, ...flags, join(directory, 'data')])
  const url = `http://${address}`
  while (!(await fetch(`${url}/readyz`).catch(() => undefined))?.ok) {
    if (server.exitCode !== null) throw new Error(`the node did not start: ${await log}`)
    await setTimeout(20)
  }
  return { url, server }
}

/** Starts a voter and a read replica. After `cutOff()`, the voter can no longer reach the replica. */
export async function startWithReplica(t) {
  const [voterAddress, replicaAddress] = [await findFreeAddress(), await findFreeAddress()]
  const [host, port] = replicaAddress.split(':')
  const sockets = []
  const relay = createServer((socket) => {
    sockets.push(socket)
    pipeline(socket, connect(port, host), socket, () => {})
  })
  const cutOff = () => {
    relay.close()
    for (const socket of sockets) socket.destroy()
  }
  t.after(cutOff)
  const voter = await startMember(t, `-raft-addr=${voterAddress}`)
  const flags = [`-raft-addr=${replicaAddress}`, `-raft-adv-addr=${await listen(relay)}`, `-join=${voterAddress}`]
  return { voter, replica: await startMember(t, ...flags, '-raft-non-voter'), cutOff }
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
