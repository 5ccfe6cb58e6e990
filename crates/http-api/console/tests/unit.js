// Bundles unit.test.ts and runs it, because not every Node.js version can run TypeScript directly.
import { build } from "esbuild";

const outfile = "node_modules/.unit.test.mjs";
await build({
  entryPoints: ["tests/unit.test.ts"],
  outfile,
  bundle: true,
  platform: "node",
  format: "esm",
  jsx: "automatic",
  jsxImportSource: "preact",
});
await import(`../${outfile}`);
