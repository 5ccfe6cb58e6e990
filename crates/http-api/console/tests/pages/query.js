// Tests for the Query page: statements, parameters, transactions and large results.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { cell, write } from "../steps.js";

/**
 * Scrolls in small steps, with a jump on every tenth step, and returns the cost of each step in milliseconds. The cost
 * is the CPU time of the page's main thread, including layout and painting, so other load on the machine does not
 * affect it.
 */
async function scroll(page) {
  const debug = await page.context().newCDPSession(page);
  await debug.send("Performance.enable", { timeDomain: "threadTicks" });
  const spent = async () =>
    (await debug.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration").value * 1000;
  const costs = [];
  for (let step = 0; step < 200; step++) {
    const before = await spent();
    await page.evaluate(async (step) => {
      const grid = document.querySelector(".grid");
      grid.scrollTop = step % 10 ? grid.scrollTop + 150 : (step * 7919 * 26) % grid.scrollHeight;
      for (let frames = 0; frames < 2; frames++) await new Promise(requestAnimationFrame);
    }, step);
    costs.push((await spent()) - before);
  }
  return costs;
}

const run = (page) => page.keyboard.press("Control+Enter");

async function openQuery({ nodes, leader, open }) {
  const page = await open(nodes[await leader()]);
  await page.getByRole("link", { name: "Query", exact: true }).click();
  return page;
}

export const query = {
  "query page shows a failure once after the last retry": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    page.mayFail = true;
    await page.getByRole("link", { name: "Query", exact: true }).click();
    await write(page, "SELECT 1");
    await page.route(/\/db\/query\?level/, (route) =>
      route.fulfill({ status: 503, headers: { "x-rqlite-version": "10" }, body: "too many reads" }),
    );
    await page.keyboard.press("Control+Enter");
    await page.getByRole("alert").getByText("too many reads").waitFor();
    assert.equal(await page.getByText("too many reads").count(), 1);
    page.check();
  },

  "query page enforces foreign keys, also in a transaction": async (world) => {
    await world.execute(
      world.nodes[await world.leader()],
      "CREATE TABLE tree(id INTEGER PRIMARY KEY, parent REFERENCES tree)",
    );
    for (const sql of ["INSERT INTO tree VALUES(1, 2)", "BEGIN; INSERT INTO tree VALUES(1, 2)"]) {
      const page = await openQuery(world);
      await write(page, sql);
      await page.keyboard.press("Control+Shift+Enter");
      await page.getByText("FOREIGN KEY constraint failed").first().waitFor();
      if (sql.startsWith("BEGIN")) {
        await page.getByRole("button", { name: "Roll back" }).click();
        await page.getByText("The transaction was rolled back.").waitFor();
      }
      page.check();
    }
    await world.execute(world.nodes[await world.leader()], "DROP TABLE tree");
  },

  "query page reports statements that had no effect": async (world) => {
    const page = await openQuery(world);
    await write(page, "PRAGMA foreign_keys=ON");
    await run(page);
    await page.getByText("quorlite settings set foreign_keys=on").waitFor();
    await write(page, "CREATE TABLE IF NOT EXISTS pet(id INTEGER PRIMARY KEY, name TEXT, weight REAL)");
    await run(page);
    await page.getByText("Done.").waitFor();
    await write(page, "UPDATE pet SET name = 'nobody' WHERE id = -1");
    await run(page);
    await page.getByText("0 rows changed at log index").waitFor();
    page.check();
  },

  "query page refreshes a watched result when it changes": async (world) => {
    const page = await openQuery(world);
    const url = world.nodes[await world.leader()];
    await world.execute(
      url,
      "DROP TABLE IF EXISTS watched",
      "CREATE TABLE watched(n)",
      "INSERT INTO watched VALUES(1)",
    );
    await write(page, "SELECT sum(n) AS total FROM watched");
    await run(page);
    await cell(page, 0, 0).getByText("1").waitFor();
    await page.getByRole("button", { name: "Watch" }).click();
    for (const total of ["42", "83"]) {
      await world.execute(url, "INSERT INTO watched VALUES(41)");
      await cell(page, 0, 0).getByText(total).waitFor();
    }
    await page.getByRole("button", { name: "Watch", pressed: true }).click();
    await page.getByRole("button", { name: "Watch", pressed: false }).waitFor();
    page.check();
  },

  "query page runs writes atomically and binds parameters": async (world) => {
    const page = await openQuery(world);
    await write(
      page,
      "DROP TABLE IF EXISTS pet;\nCREATE TABLE pet(id INTEGER PRIMARY KEY, name TEXT, weight REAL);\nINSERT INTO pet VALUES(9007199254740993, 'Momo', 4.5), (2, 'Rex', NULL);",
    );
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByRole("dialog").getByRole("button", { name: "Drop table" }).click();
    await page.getByText("2 rows changed at log index").waitFor();
    await write(page, "SELECT * FROM pet WHERE name = :name OR id < ?2 ORDER BY id DESC");
    await page.getByLabel("Value of :name").fill("Momo");
    await page.getByLabel("Value of ?2").fill("5");
    await page.getByLabel("Value of ?2").press("Enter");
    await page.getByText("2 rows in").waitFor();
    // This value exceeds Number.MAX_SAFE_INTEGER.
    assert.equal(await cell(page, 0, 0).textContent(), "9007199254740993");
    assert.equal(await cell(page, 1, 2).textContent(), "NULL");
    await page.getByText(/^read on n\d, the leader, at level weak$/).waitFor();
    page.check();
  },

  "query page drops a table only after a confirmation": async (world) => {
    const page = await openQuery(world);
    const url = world.nodes[await world.leader()];
    await world.execute(url, "CREATE TABLE doomed(a)");
    await write(page, "drop table doomed");
    await run(page);
    const dialog = page.getByRole("dialog", { name: "Drop table doomed?" });
    await dialog.getByText("DROP TABLE fails if it would delete or change rows in other tables").waitFor();
    await dialog.getByRole("button", { name: "Cancel" }).click();
    await world.execute(url, "INSERT INTO doomed VALUES(1)");
    await page.getByRole("button", { name: /^Run Ctrl/ }).click();
    await dialog.getByRole("button", { name: "Drop table" }).click();
    await page.getByText(/^Done/).waitFor();
    await assert.rejects(world.execute(url, "INSERT INTO doomed VALUES(2)"), /no such table/);
    page.check();
  },

  "query page changes all rows only after a confirmation": async (world) => {
    const page = await openQuery(world);
    const url = world.nodes[await world.leader()];
    await world.execute(url, "CREATE TABLE emptied(a)", "INSERT INTO emptied VALUES(1), (2)");
    await write(page, "DELETE FROM emptied");
    await run(page);
    const dialog = page.getByRole("dialog", { name: "Delete all rows?" });
    await dialog.getByRole("button", { name: "Cancel" }).click();
    await world.execute(url, "INSERT INTO emptied VALUES(3)");
    await page.getByRole("button", { name: /^Run Ctrl/ }).click();
    await dialog.getByRole("button", { name: "Delete all rows" }).click();
    await page.getByText("3 rows changed at log index").waitFor();
    await world.execute(url, "DROP TABLE emptied");
    page.check();
  },

  "query page runs a statement once for a key in a parameter field": async (world) => {
    const page = await openQuery(world);
    const url = world.nodes[await world.leader()];
    await world.execute(url, "CREATE TABLE typed(a)");
    let writeCount = 0;
    page.on("request", (request) => (writeCount += Number(request.url().includes("/db/execute"))));
    const field = page.getByLabel("Value of :a");

    await write(page, "INSERT INTO typed VALUES(:a), (:a)");
    await field.fill("1");
    await field.press("Control+Enter");
    await page.getByText("2 rows changed at log index").waitFor();
    assert.equal(writeCount, 1);

    await write(page, "UPDATE typed SET a = :a");
    await field.press("Enter");
    const dialog = page.getByRole("dialog", { name: "Update all rows?" });
    await dialog.getByRole("button", { name: "Cancel" }).click();
    assert.equal(writeCount, 1);
    await world.execute(url, "DROP TABLE typed");
    page.check();
  },

  "query page completes only SQLite's keywords, and closes the list on Run": async (world) => {
    const page = await openQuery(world);
    await write(page, "SELECT 1 AS ");
    await page.keyboard.type("re");
    const options = page.locator(".cm-tooltip-autocomplete li");
    await options.getByText("RETURNING").waitFor();
    // RESIGNAL is standard SQL, and RESTORE is a command of the sqlite3 shell.
    assert.deepEqual(
      (await options.allTextContents()).filter((word) => ["RESIGNAL", "RESTORE"].includes(word)),
      [],
    );
    await run(page);
    await page.getByText("1 row in").waitFor();
    assert.equal(await options.count(), 0);
    page.check();
  },

  "query page accepts a completion with Tab, which otherwise leaves the editor": async (world) => {
    const page = await openQuery(world);
    await write(page, "EXPLAIN ");
    await page.keyboard.type("selec");
    await page.locator(".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled)").getByText("SELECT").waitFor();
    // CodeMirror ignores keys in the first 75 ms after the list opens.
    await page.waitForTimeout(100);
    await page.keyboard.press("Tab");
    assert.equal(await page.locator(".cm-content:focus").textContent(), "EXPLAIN SELECT");
    await page.keyboard.press("Tab");
    assert.equal(await page.locator(".cm-content:focus").count(), 0);
    page.check();
  },

  "query page shows whole headers, and does not stretch a numeric last column": async (world) => {
    const page = await openQuery(world);
    await write(page, "SELECT 1 AS name, 2 AS amount, 3 AS MEMORY_MAX, 4 AS n");
    await run(page);
    await page.getByText("1 row in").waitFor();
    // Sorting adds an arrow to the header.
    await page.getByRole("button", { name: "amount" }).click();
    const headers = page.getByRole("columnheader").getByRole("button");
    assert.deepEqual(await headers.evaluateAll((all) => all.map((header) => header.scrollWidth > header.clientWidth)), [
      false,
      false,
      false,
      false,
    ]);
    assert.ok((await headers.last().boundingBox()).width < 100);
    page.check();
  },

  "query page keeps a transaction open until commit or rollback": async (world) => {
    const page = await openQuery(world);
    await world.execute(
      page.url().split("/console")[0],
      "DROP TABLE IF EXISTS stock",
      "CREATE TABLE stock(id INTEGER PRIMARY KEY, n)",
      "INSERT INTO stock VALUES(1, 5)",
    );
    const outside = async () => {
      const response = await fetch(`${page.url().split("/console")[0]}/db/query?q=SELECT n FROM stock`);
      return (await response.json()).results[0].values[0][0];
    };
    await write(page, "BEGIN;\nUPDATE stock SET n = n - 1 WHERE id = 1;\nSELECT n FROM stock;");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByText("A transaction is open.").waitFor();
    await page.getByText("1 row in").waitFor();
    assert.equal(await cell(page, 0, 0).textContent(), "4");
    assert.equal(await outside(), 5);
    await page.getByRole("button", { name: "Roll back" }).click();
    await page.getByText("The transaction was rolled back.").waitFor();
    assert.equal(await outside(), 5);
    for (const [text, expected] of [
      ["BEGIN IMMEDIATE", "Done."],
      ["UPDATE stock SET n = 3 WHERE id = 1", "1 row changed."],
      ["COMMIT", "Done."],
    ]) {
      await write(page, text);
      await run(page);
      await page.getByText(expected, { exact: true }).waitFor();
    }
    await page.getByText("A transaction is open.").waitFor({ state: "detached" });
    assert.equal(await outside(), 3);
    // Statements after a failed transaction must not run in autocommit mode.
    await write(page, "BEGIN;\nSELECT n FROM stock;");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByText("1 row in").waitFor();
    await world.execute(page.url().split("/console")[0], "UPDATE stock SET n = 7");
    // The conflict returns HTTP 409.
    page.mayFail = true;
    for (const expected of ["database is locked", "Skipped because the transaction has failed."]) {
      await write(page, "UPDATE stock SET n = 0 WHERE id = 1");
      await run(page);
      await page.getByText(expected).waitFor();
    }
    page.mayFail = false;
    assert.equal(await outside(), 7);
    await page.getByRole("button", { name: "Roll back" }).click();
    // Leaving the page rolls back the open transaction.
    await write(page, "BEGIN IMMEDIATE");
    await run(page);
    await page.getByText("A transaction is open.").waitFor();
    page.once("dialog", (warning) => warning.accept());
    await page.reload();
    const startedAt = Date.now();
    await world.execute(page.url().split("/console")[0], "UPDATE stock SET n = 2");
    assert.ok(Date.now() - startedAt < 900, "the abandoned transaction blocked a write");
    page.check();
  },

  "query page shows the error, its line and the rollback": async (world) => {
    const page = await openQuery(world);
    await write(page, "CREATE TABLE half(a);\nINSERT INTO nowhere VALUES(1);");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByRole("alert").getByText("no such table: nowhere").waitFor();
    await page.getByText("All statements were rolled back.").waitFor();
    assert.match(await page.locator(".cm-failed").textContent(), /INSERT INTO nowhere/);
    await write(page, "SELECT * FROM half");
    await run(page);
    await page.getByRole("alert").getByText("no such table: half").waitFor();
    page.check();
  },

  "query page draws a time series over all rows, and keeps charts inside their panel": async (world) => {
    const page = await openQuery(world);
    await write(
      page,
      "WITH RECURSIVE k(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM k LIMIT 365) SELECT date('2026-01-01', i || ' days') AS day, i AS orders FROM k",
    );
    await run(page);
    await page.getByText("365 rows in").waitFor();
    await page.getByRole("button", { name: "Chart" }).click();
    const area = await page.locator(".plot .u-over").boundingBox();
    await page.mouse.move(area.x + area.width - 1, area.y + 10);
    await page.locator(".plot").getByText("2026-12-31 00:00:00").waitFor();
    const fitsPage = () =>
      page
        .locator("main")
        .evaluate((main) => main.scrollHeight <= main.clientHeight && main.scrollWidth <= main.clientWidth);
    assert.ok(await fitsPage());
    await page.getByLabel("Labels").selectOption({ label: "orders" });
    await page.getByText("Showing the first 40 rows.").waitFor();
    assert.ok(await fitsPage());
    page.check();
  },

  "query page shows plans and charts, and copies results": async (world) => {
    const page = await openQuery(world);
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await write(page, "WITH t(city, n) AS (VALUES('Gent, BE', 3), ('Turku', 7)) SELECT * FROM t");
    await run(page);
    await page.getByText("2 rows in").waitFor();
    await page.getByRole("button", { name: "Chart" }).click();
    assert.match(await page.locator(".bars").textContent(), /Gent, BE3Turku7/);
    await page.getByRole("button", { name: "Plan" }).click();
    await page.getByText(/SCAN/).first().waitFor();
    const pasted = () => page.evaluate(() => navigator.clipboard.readText());
    await page.getByRole("button", { name: "Copy these rows" }).click();
    await page.getByRole("menuitem", { name: "Copy as CSV" }).click();
    await page.getByText("2 rows copied.").waitFor();
    assert.equal(await pasted(), 'city,n\r\n"Gent, BE",3\r\nTurku,7\r\n');
    await page.getByRole("button", { name: "Copy as curl" }).click();
    await page.getByText("Copied as a curl command.").waitFor();
    assert.match(
      await pasted(),
      /^curl -H 'Content-Type: application\/json' --data-binary '\["WITH .*\/db\/query\?level=weak/,
    );
    page.check();
  },

  "query page scrolls smoothly through 100,000 rows": async (world) => {
    const page = await openQuery(world);
    const row =
      "i, 'QL' || i, i * 7 % 384, i * 31 % 20000, 'waiting', 40 + i % 9400, '2026-07-31 09:36', NULL, 'second reminder sent'";
    const select = async (count) => {
      await write(
        page,
        `WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i < ${count}) SELECT ${row} FROM k`,
      );
      await run(page);
    };
    await select(2000);
    await page.getByText("2,000 rows in").waitFor();
    const small = await scroll(page);
    await select(100_500);
    await page.getByText("Result truncated. Use Download to get all rows.").waitFor();
    await page.getByText("First 100,000 rows in").waitFor();
    const large = await scroll(page);
    const total = (costs) => costs.reduce((sum, cost) => sum + cost);
    const describe = (costs) =>
      `mean ${(total(costs) / costs.length).toFixed(1)} ms, max ${Math.max(...costs).toFixed(1)} ms`;
    console.log(`     scroll step: ${describe(large)}; with 2,000 rows: ${describe(small)}`);
    // The time of a step depends on the machine, but must not depend on the number of rows.
    assert.ok(total(large) < 1.5 * total(small), "scrolling costs more with more rows");
    const rows = await page.locator(".grid-row").count();
    assert.ok(rows > 10 && rows < 80, `${rows} rows are in the DOM`);
    await page.locator(".grid").focus();
    await page.keyboard.press("End");
    assert.equal(await cell(page, 99_999, 0).textContent(), "100000");
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download all rows" }).click();
    await page.getByRole("menuitem", { name: "Download CSV" }).click();
    const text = await readFile(await (await saved).path(), "utf8");
    assert.equal(text.trimEnd().split("\n").length, 100_501);
    page.check();
  },

  "query page lists and cancels running queries": async (world) => {
    const page = await openQuery(world);
    await write(
      page,
      "WITH RECURSIVE endless(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM endless) SELECT count(*) FROM endless",
    );
    await run(page);
    await page.getByRole("button", { name: /^Running/ }).click();
    await page.locator(".reads li", { hasText: "endless" }).getByRole("button", { name: "Cancel" }).click();
    await page.getByText("query was canceled by an operator").waitFor();
    await page.getByRole("button", { name: /^Run Ctrl/ }).click();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("Canceled.", { exact: true }).waitFor();
    await page.getByText("No queries are running.").waitFor();
    page.check();
  },

  "query page stores the history and recalls it with the up arrow": async (world) => {
    const page = await openQuery(world);
    for (const text of ["SELECT 'one'", "SELECT 'two'"]) {
      await write(page, text);
      await run(page);
      await page.getByText("1 row in").waitFor();
    }
    await write(page, "");
    await page.keyboard.press("Delete");
    const editor = page.getByRole("textbox", { name: "SQL" });
    await page.keyboard.press("ArrowUp");
    assert.equal(await editor.textContent(), "SELECT 'two'");
    await page.keyboard.press("ArrowUp");
    assert.equal(await editor.textContent(), "SELECT 'one'");
    await page.reload();
    assert.equal(await editor.textContent(), "SELECT 'one'");
    await page.getByRole("button", { name: "History" }).click();
    await page.getByRole("button", { name: "SELECT 'two'" }).click();
    assert.equal(await editor.textContent(), "SELECT 'two'");
    page.check();
  },
};
