// Bundles worker.js into the current directory, and serves it in workerd. Usage: node workerd.js PORT SETTINGS_JSON

import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import workerd from 'workerd'

const [port, settings] = process.argv.slice(2)

await build({
  entryPoints: [join(import.meta.dirname, 'worker.js')],
  outfile: 'worker.js',
  bundle: true,
  format: 'esm',
  conditions: ['workerd'],
  define: { SETTINGS: settings },
  external: ['node:*'],
  loader: { '.wasm': 'copy' },
  assetNames: 'prisma',
})

// Without the second flag, workerd would tolerate a promise that one request creates and another awaits.
writeFileSync(
  'config.capnp',
  `
  using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (
        modules = [
          (name = "worker.js", esModule = embed "worker.js"),
          (name = "prisma.wasm?module", wasm = embed "prisma.wasm"),
        ],
        compatibilityDate = "2026-01-01",
        compatibilityFlags = ["nodejs_compat", "no_handle_cross_request_promise_resolution"],
      )),
      (name = "internet", network = (allow = ["local"])),
    ],
    sockets = [(name = "http", address = "127.0.0.1:${port}", service = "main")],
  );
`,
)
execFileSync(workerd.default, ['serve', 'config.capnp'], { stdio: 'inherit' })
