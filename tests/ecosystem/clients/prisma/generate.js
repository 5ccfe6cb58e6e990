// Generates a Prisma client for two tables, and the SQL that creates them.

const { execFileSync } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')

const CONFIG = "export default { schema: 'schema.prisma', datasource: { url: 'file:unused.db' } }"

const SCHEMA = `
generator client {
  provider = "prisma-client-js"
  output   = "./generated"
}

datasource db {
  provider = "sqlite"
}

model Owner {
  id    Int      @id @default(autoincrement())
  name  String   @unique
  since DateTime
  pets  Pet[]
}

model Pet {
  id      Int     @id @default(autoincrement())
  name    String
  tame    Boolean @default(true)
  owner   Owner   @relation(fields: [ownerId], references: [id], onDelete: Cascade)
  ownerId Int
}
`

// Returns the client class and the SQL. The generated files are removed when this process exits.
module.exports = function generate () {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'prisma-'))
  process.once('exit', () => fs.rmSync(directory, { recursive: true }))
  fs.writeFileSync(path.join(directory, 'prisma.config.ts'), CONFIG)
  fs.writeFileSync(path.join(directory, 'schema.prisma'), SCHEMA)
  fs.symlinkSync(process.env.NODE_PATH, path.join(directory, 'node_modules'))
  const prisma = (...args) => {
    const tool = path.join(process.env.NODE_PATH, 'prisma', 'build', 'index.js')
    return execFileSync(process.execPath, [tool, ...args], { cwd: directory, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
  }
  prisma('generate')
  const sql = prisma('migrate', 'diff', '--from-empty', '--to-schema', 'schema.prisma', '--script')
  return { PrismaClient: require(path.join(directory, 'generated')).PrismaClient, sql }
}
