// Bundles unit.test.ts and runs it, because Node.js supports neither JSX nor imports without a file extension.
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
