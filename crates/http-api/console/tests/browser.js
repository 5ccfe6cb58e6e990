// Runs the browser tests against real nodes. It is started by `tests/api/test_console.py`, which manages the node
// processes.
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { activity } from "./pages/activity.js";
import { backup } from "./pages/backup.js";
import { cluster } from "./pages/cluster.js";
import { data } from "./pages/data.js";
import { editing } from "./pages/editing.js";
import { failover } from "./pages/failover.js";
import { accessibility } from "./pages/accessibility.js";
import { operations } from "./pages/operations.js";
import { permissions } from "./pages/permissions.js";
import { proxy } from "./pages/proxy.js";
import { query } from "./pages/query.js";
import { running } from "./pages/running.js";
import { stream } from "./pages/stream.js";

const nodes = Object.fromEntries(process.env.QUORLITE_NODES.split(",").map((pair) => pair.split("=")));
const acknowledgments = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** Requests the parent process to `kill`, `freeze`, `thaw` or `start` a node, and waits for the acknowledgment. */
async function controlNode(verb, name) {
  console.log(`${verb} ${name}`);
  await acknowledgments.next();
}

/** Executes statements directly through the HTTP API. */
async function execute(url, ...statements) {
  const response = await fetch(`${url}/db/execute`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(statements),
  });
  const { results, error } = await response.json();
  assert.equal(error ?? results.find((result) => result.error)?.error, undefined);
  return results;
}

/** Returns the rows of a query, which it sends directly through the HTTP API. */
async function select(url, sql) {
  const { results } = await (await fetch(`${url}/db/query?q=${encodeURIComponent(sql)}`)).json();
  assert.equal(results[0].error, undefined);
  return results[0].values ?? [];
}

async function leader() {
  for (;;) {
    for (const url of Object.values(nodes)) {
      const found = await fetch(`${url}/nodes?ver=2&timeout=1s`).then(
        (response) => response.json(),
        () => ({ nodes: [] }),
      );
      const leaderNode = found.nodes?.find((node) => node.leader);
      if (leaderNode) return leaderNode.id;
    }
  }
}

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--no-sandbox"],
});

/**
 * Opens the console. `page.check()` fails if the page logged an error or sent a cross-origin request. Set
 * `page.mayFail` to ignore failed requests, e.g. while a node is down.
 */
async function open(url, options = {}) {
  const context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    acceptDownloads: true,
    ...options,
  });
  const bundle = process.env.CONSOLE_BUNDLE;
  if (bundle)
    await context.route("**/console/**", async (route) => {
      const name = new URL(route.request().url()).pathname.replace("/console/", "") || "index.html";
      const policy = (await fetch(`${nodes.n1}/console/`).catch(() => fetch(`${nodes.n2}/console/`))).headers.get(
        "content-security-policy",
      );
      await route.fulfill({ path: `${bundle}/${name}`, headers: { "content-security-policy": policy } });
    });
  const page = await context.newPage();
  const problems = [];
  page.setDefaultTimeout(20_000);
  page.on("pageerror", (error) => problems.push(`error: ${error.stack}`));
  page.on("console", (message) => {
    // Status 401 from this path makes the console show its login form.
    const mayFail = page.mayFail || message.location().url.endsWith("/quorlite/me");
    const isExpected = mayFail && message.text().startsWith("Failed to load resource");
    if (message.type() === "error" && !isExpected)
      problems.push(`console: ${message.text()} ${message.location().url}`);
  });
  page.on("request", (request) => {
    if (!/^(blob|data):/.test(request.url()) && new URL(request.url()).origin !== new URL(page.origin ?? url).origin)
      problems.push(`loads ${request.url()}`);
  });
  page.check = () => assert.deepEqual(problems, []);
  await page.goto(`${url}/console/`);
  return page;
}

const world = { browser, nodes, controlNode, execute, select, leader, open };
const tests = {
  ...cluster,
  ...query,
  ...running,
  ...data,
  ...editing,
  ...backup,
  ...operations,
  ...activity,
  ...accessibility,
  ...permissions,
  ...stream,
  ...proxy,
  ...failover,
};
const filters = process.argv.slice(2);
let failed = 0;
for (const [name, test] of Object.entries(tests)) {
  if (filters.length && !filters.some((word) => name.includes(word))) continue;
  const startedAt = Date.now();
  try {
    await test(world);
    console.log(`ok   ${name} (${((Date.now() - startedAt) / 1000).toFixed(1)} s)`);
  } catch (error) {
    failed++;
    console.log(`FAIL ${name}: ${error.stack}`);
    const page = browser.contexts().at(-1)?.pages()[0];
    const screenshot = `${tmpdir()}/quorlite-console-${failed}.png`;
    if (page)
      await page.screenshot({ path: screenshot }).then(
        () => console.log(`screenshot: ${screenshot}`),
        () => {},
      );
  }
  for (const context of browser.contexts()) await context.close();
}
await browser.close();
process.exit(failed ? 1 : 0);
