// Checks every page with axe in both themes and at phone size, and optionally takes the screenshots for the
// documentation.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";

const AXE = await readFile(new URL("../../node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
const SCREENSHOT_DIR = new URL("../../../../../docs/console/", import.meta.url).pathname;

const CITIES = "CASE i % 4 WHEN 0 THEN 'Gent' WHEN 1 THEN 'Aarhus' WHEN 2 THEN 'Bilbao' ELSE 'Turku' END";
const numbers = (count, select) =>
  `WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i < ${count}) ${select} FROM k`;
const SCHEMA = [
  ...[
    "event",
    "reminder",
    "parcel",
    "customer",
    "box",
    "site",
    "pet",
    "kept",
    "wanted",
    "unwanted",
    "beat",
    "found_by_name",
    "after_it",
  ].map((table) => `DROP TABLE IF EXISTS ${table}`),
  "CREATE TABLE site(id INTEGER PRIMARY KEY, city TEXT NOT NULL, street TEXT)",
  "CREATE TABLE box(id INTEGER PRIMARY KEY, site_id INTEGER REFERENCES site(id), size TEXT)",
  "CREATE TABLE customer(id INTEGER PRIMARY KEY, name TEXT NOT NULL)",
  `CREATE TABLE parcel(id INTEGER PRIMARY KEY, code TEXT NOT NULL UNIQUE, box_id INTEGER REFERENCES box(id), customer_id INTEGER REFERENCES customer(id),
   status TEXT NOT NULL, weight_g INTEGER, arrived_at TEXT, picked_up_at TEXT, note TEXT)`,
  "CREATE TABLE event(id INTEGER PRIMARY KEY, parcel_id INTEGER REFERENCES parcel(id), what TEXT)",
  "CREATE TABLE reminder(id INTEGER PRIMARY KEY, parcel_id INTEGER REFERENCES parcel(id), sent_at TEXT)",
  "CREATE INDEX parcel_by_box ON parcel(box_id, status)",
  "CREATE TRIGGER parcel_event AFTER UPDATE OF status ON parcel BEGIN INSERT INTO event(parcel_id, what) VALUES(new.id, new.status); END",
  numbers(12, `INSERT INTO site SELECT i, ${CITIES}, 'Quay ' || i`),
  numbers(384, "INSERT INTO box SELECT i, 1 + i % 12, 'M'"),
  numbers(2000, "INSERT INTO customer SELECT i, 'Customer ' || i"),
  numbers(
    5000,
    `INSERT INTO parcel SELECT i, printf('QL%07d', i * 26544 % 9999991), 1 + i * 7 % 384, 1 + i * 31 % 2000, CASE WHEN i % 13 = 0 THEN 'on its way' WHEN i % 5 = 0 THEN 'waiting' ELSE 'picked up' END,
     40 + i * 97 % 9400, datetime(1784900000 + i * 300, 'unixepoch'), CASE WHEN i % 5 THEN datetime(1784950000 + i * 300, 'unixepoch') END, CASE i % 11 WHEN 3 THEN 'label damaged' END`,
  ),
];

const SQL = `-- Waiting parcels by city
SELECT s.city, count(*) AS waiting, min(p.arrived_at) AS oldest,
       round(avg(p.weight_g) / 1000.0, 1) AS avg_kg
FROM parcel p
JOIN box b ON b.id = p.box_id
JOIN site s ON s.id = b.site_id
WHERE p.status = 'waiting' AND p.arrived_at < :before
GROUP BY s.city
ORDER BY waiting DESC;

SELECT * FROM parcel ORDER BY id DESC;`;

/** Generates a varying read and write load until `signal` aborts, so that the charts in the screenshots have data. */
async function traffic(url, signal) {
  const post = (path, ...statements) =>
    fetch(url + path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(statements),
    }).then((response) => response.text());
  for (let step = 0; !signal.aborted; step++) {
    const pace = 2 + Math.sin(step / 170) + Math.sin(step / 47) / 2 + Math.random() / 2;
    const writes = Array.from({ length: Math.round(2 * pace) }, (_, i) =>
      post("/db/execute", ["INSERT INTO event(parcel_id, what) VALUES(?, 'seen')", 1 + ((step + i) % 5000)]),
    );
    const reads = Array.from({ length: Math.round(6 * pace) }, (_, i) =>
      post("/db/query", ["SELECT * FROM parcel WHERE id = ?", 1 + ((step * i) % 5000)]),
    );
    await Promise.all([...writes, ...reads, new Promise((resolve) => setTimeout(resolve, 200))]);
  }
}

/** Prepares each page for its accessibility check and screenshot. */
const PAGES = {
  cluster: async (page) => {
    await page.getByRole("heading", { name: "voters are up" }).waitFor();
    await page.getByRole("img", { name: "Memory over time" }).waitFor();
  },
  query: async (page) => {
    const editor = page.getByRole("textbox", { name: "SQL" });
    await editor.click();
    await page.keyboard.press("Control+a");
    await page.keyboard.insertText(SQL);
    await page.keyboard.press("Control+Enter");
    await page.getByText("5,000 rows in").waitFor();
  },
  data: async (page) => {
    await page.goto(page.url().replace(/#.*/, "#data/parcel"));
    await page.locator('[data-cell="4,4"]').dblclick();
    await page.getByLabel("New value").fill("returned");
    await page.keyboard.press("Enter");
    await page.getByText("1 cell changed (unsaved)").waitFor();
    page.once("dialog", (warning) => warning.accept());
  },
  statements: async (page) => {
    const body = JSON.stringify(Array(20).fill([SQL.split(";")[0], { before: "2030" }]));
    await fetch(new URL("/db/query", page.url()), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    }).then((response) => response.text());
    await page.getByRole("button", { name: "Refresh" }).click();
    await page.getByRole("button", { name: "FROM parcel p JOIN box b" }).click();
    await page.getByRole("group", { name: "Plan" }).waitFor();
  },
  events: async (page) => page.getByRole("table", { name: "Events" }).waitFor(),
  backup: async (page) => {
    await fetch(new URL("/quorlite/backups", page.url()), { method: "POST" }).then((response) => response.text());
    await page.reload();
    await page.getByRole("button", { name: "Verify backup" }).first().waitFor();
    await page.getByRole("button", { name: "Find" }).click();
    await page.getByRole("list", { name: "Log entries, newest first" }).waitFor();
  },
};

async function findViolations(page) {
  // The Content Security Policy blocks injected script tags, but does not apply to code that the debugger evaluates.
  await page.evaluate(AXE);
  const { violations } = await page.evaluate(() =>
    window.axe.run(document, { runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"] }),
  );
  return violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.html.slice(0, 160)} ${node.failureSummary}`),
  );
}

/** Saves a screenshot for the documentation, with an example path in place of the test's temporary backup directory. */
async function takeScreenshot(page, name) {
  await page.evaluate(() => {
    const replacePaths = () => {
      const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
      while (walker.nextNode()) {
        const text = walker.currentNode.data.replace(/\/\S+\/bucket\//g, "/mnt/backups/");
        if (text !== walker.currentNode.data) walker.currentNode.data = text;
      }
    };
    replacePaths();
    // A poll can render the path again before the screenshot is taken.
    new MutationObserver(replacePaths).observe(document.body, { subtree: true, childList: true, characterData: true });
  });
  await page.screenshot({ path: `${SCREENSHOT_DIR}${name}.png` });
  // The narrower screenshots are only for a review of the layout.
  const original = page.viewportSize();
  for (const width of [1024, 390]) {
    await page.setViewportSize({ width, height: 844 });
    await page.screenshot({ path: `${tmpdir()}/quorlite-console-${name}-${width}.png` });
  }
  await page.setViewportSize(original);
}

const SCREENS = [
  { name: "light", colorScheme: "light" },
  { name: "dark", colorScheme: "dark" },
  { name: "phone", colorScheme: "light", viewport: { width: 390, height: 844 } },
];

/** Describes the elements that extend beyond the window, and that the user cannot scroll to within their container. */
function findOverflows(page) {
  return page.evaluate(() => {
    const isInScroller = ({ parentElement: parent }) =>
      !parent.matches("body, main, .page") &&
      (getComputedStyle(parent).overflowX !== "visible" || isInScroller(parent));
    return [...document.querySelectorAll("body :is(header, nav, main, .banner) *")]
      .filter((element) => element.checkVisibility() && element.getBoundingClientRect().right > innerWidth + 1)
      .filter((element) => !element.closest(".sr-only, thead") && !isInScroller(element))
      .map((element) => element.outerHTML.slice(0, 100));
  });
}

export const accessibility = {
  "every page fits a width of 320 px, and shows the commands of a problem as code": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const url = nodes[await leader()];
    await execute(url, ...SCHEMA);
    const page = await open(url, {
      viewport: { width: 320, height: 640 },
      permissions: ["clipboard-read", "clipboard-write"],
    });
    const found = [];
    for (const [hash, show] of Object.entries(PAGES)) {
      await page.goto(`${url}/console/#${hash}`);
      await show(page);
      found.push(...(await findOverflows(page)).map((element) => `${hash}: ${element}`));
    }
    const command = "quorlite restore backup --history 5d1c0a7e93b2f648";
    const problem = {
      name: "backup_conflict",
      severity: "critical",
      node: "n1",
      summary: "backup location contains another database",
      description: `this cluster does not have the database in s3://${"example".repeat(9)}; run \`${command}\``,
      remedy: "see docs/operations/backup-and-restore.md#histories",
    };
    await page.route(/\/quorlite\/problems/, (route) => route.fulfill({ json: { problems: [problem] } }));
    for (const hash of ["cluster", "events", "backup"]) {
      await page.goto(`${url}/console/#${hash}`);
      await page.getByRole("button", { name: `Copy ${command}` }).click();
      assert.equal(await page.evaluate(() => navigator.clipboard.readText()), command);
      assert.equal(await page.locator("code", { hasText: command }).count(), 1);
      found.push(...(await findOverflows(page)), ...(await findViolations(page)));
    }
    assert.deepEqual(found, []);
    page.check();
  },

  "axe finds no violations on any page, in either theme or on a phone": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, ...SCHEMA);
    const stopTraffic = new AbortController();
    if (process.env.SCREENSHOT_MINUTES) {
      void traffic(url, stopTraffic.signal);
      await new Promise((resolve) => setTimeout(resolve, Number(process.env.SCREENSHOT_MINUTES) * 60_000));
    }
    const found = [];
    for (const { name, ...screen } of SCREENS) {
      const page = await open(url, screen);
      for (const [hash, show] of Object.entries(PAGES)) {
        await page.goto(`${url}/console/#${hash}`);
        await show(page);
        if (process.env.SCREENSHOT_MINUTES && !screen.viewport) await takeScreenshot(page, `${hash}-${name}`);
        found.push(...(await findViolations(page)).map((violation) => `${hash}, ${name}: ${violation}`));
      }
      page.check();
    }
    stopTraffic.abort();
    assert.deepEqual(found, []);
  },
};
