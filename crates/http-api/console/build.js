// Builds src/ into dist/. `node build.js DIR` writes to another directory, e.g. to compare it with the committed
// bundle.
import { cpSync, rmSync } from "node:fs";
import { build } from "esbuild";

const outDir = process.argv[2] ?? "dist";
rmSync(outDir, { recursive: true, force: true });
await build({
  // The editor, the plot and the workbook are separate bundles, so that only the Query page has to load them.
  entryPoints: {
    "js/theme": "src/theme.ts",
    "js/console": "src/main.tsx",
    "js/editor": "src/query/editor.ts",
    "js/plot": "src/query/plot.ts",
    "js/workbook": "src/query/workbook.ts",
    "css/console": "src/console.css",
  },
  external: ["./editor.js", "./plot.js", "./workbook.js"],
  outdir: `${outDir}/static`,
  bundle: true,
  format: "esm",
  target: "es2022",
  jsx: "automatic",
  jsxImportSource: "preact",
  minify: true,
  // Short lines keep git diffs of the bundle manageable.
  lineLimit: 160,
  legalComments: "none",
  logLevel: "warning",
});
cpSync("src/index.html", `${outDir}/index.html`);
cpSync("src/icon.svg", `${outDir}/static/favicon.ico`);
