// Installs the packed package in test/node_modules, and generates the Prisma clients.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'

const installed = 'test/node_modules/quorlite'
rmSync(installed, { recursive: true, force: true })
mkdirSync(installed, { recursive: true })
execFileSync('npm', ['pack', '--loglevel=warn', '--pack-destination', installed], { stdio: 'inherit' })
execFileSync('tar', ['--strip-components=1', '-xzf', ...readdirSync(installed)], { cwd: installed })

// Prisma would otherwise check for updates, and download its migration engine, which `generate` does not run.
const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: process.execPath }
execFileSync('prisma', ['generate', '--schema', 'test/schema.prisma'], { env })
