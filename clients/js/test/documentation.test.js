// Type-checks and runs the examples of docs/connecting/javascript.md as they are printed.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { authToken, startNode } from './support.js'

const directory = join(import.meta.dirname, 'generated/examples')
const readFile = (path) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')

/** Writes each example to the file that its first line names, or else to a numbered file. Returns the names. */
function writeExamples() {
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory)
  symlinkSync('../node', join(directory, 'generated'))
  return Array.from(readFile('docs/connecting/javascript.md').matchAll(/```[jt]s\n(.*?)```/gs), ([, code], index) => {
    const name = /^\/\/ (\S+\.ts)\n/.exec(code)?.[1] ?? `example-${index}.ts`
    writeFileSync(join(directory, name), code)
    return name
  })
}

test('the examples pass tsc --strict, and run while the first node is down', async (t) => {
  const names = writeExamples()
  const options = ['--ignoreConfig', '--strict', '--skipLibCheck', '--module', 'nodenext', '--types', 'node']
  execFileSync('tsc', [...options, ...names], { cwd: directory, stdio: ['ignore', process.stderr, process.stderr] })

  const nodeUrl = await startNode(t)
  const { fetch } = globalThis
  t.mock.method(globalThis, 'fetch', async (url, init) => {
    const { host, pathname } = new URL(url)
    if (host !== 'db2:4001') throw new TypeError('fetch failed')
    return fetch(new URL(pathname, nodeUrl), init)
  })
  const log = t.mock.method(console, 'log', () => {})
  process.env.DATABASE_TOKEN = authToken
  for (const name of names) await import(join(directory, name.replace(/ts$/, 'js')))
  assert.deepEqual(
    log.mock.calls.map((call) => call.arguments[0]),
    [100, [{ id: 2 }], 130],
  )
})

test('the package has the version of the server and no dependencies', () => {
  const { version, dependencies } = JSON.parse(readFile('clients/js/package.json'))
  assert.ok(readFile('Cargo.toml').includes(`\nversion = "${version}"\n`))
  assert.equal(dependencies, undefined)
})

test('packing installs only the compiler and the types that the source imports', () => {
  const { devDependencies } = JSON.parse(readFile('clients/js/package.json'))
  assert.deepEqual(Object.keys(devDependencies), ['@prisma/adapter-libsql', 'typescript'])
})

// Like Jest, Node.js cannot require an ES module with this flag.
test('the package loads in CommonJS', () => {
  const program = "Object.keys({ ...require('quorlite'), ...require('quorlite/prisma') }).sort().join()"
  const options = { cwd: import.meta.dirname, encoding: 'utf8' }
  const names = execFileSync(process.execPath, ['--no-require-module', '--print', program], options)
  assert.equal(names, 'PrismaQuorlite,cluster,errorCode,transaction,watch\n')
})

test('the package passes publint and attw', () => {
  const { version } = JSON.parse(readFile('clients/js/package.json'))
  const archive = join(import.meta.dirname, `node_modules/quorlite/quorlite-${version}.tgz`)
  const stdio = ['ignore', process.stderr, process.stderr]
  execFileSync('publint', ['run', '--strict', archive], { stdio })
  execFileSync('attw', ['--no-definitely-typed', archive], { stdio })
})

// The package has copies, because npm does not pack symbolic links.
test('the package contains the licenses', () => {
  for (const name of ['LICENSE-APACHE', 'LICENSE-MIT']) {
    assert.equal(readFile(`clients/js/test/node_modules/quorlite/${name}`), readFile(name))
  }
})
