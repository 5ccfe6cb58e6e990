// The query page: statements, parameters, results, and what is too long for a page.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";

/** Writes a text into the editor, in the place of what is there. */
async function write(page, text) {
  const editor = page.getByRole("textbox", { name: "SQL" });
  await editor.click();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(text);
}

/**
 * Scrolls by small steps, every tenth a jump, and answers what each costs: milliseconds of the page's thread, with layout
 * and painting. Other work on the machine does not count.
 */
async function scroll(page) {
  const debug = await page.context().newCDPSession(page);
  await debug.send("Performance.enable", { timeDomain: "threadTicks" });
  const spent = async () => (await debug.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration").value * 1000;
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
const cell = (page, line, column) => page.locator(`[data-cell="${line},${column}"]`);

async function openQuery({ nodes, leader, open }) {
  const page = await open(nodes[await leader()]);
  await page.getByRole("link", { name: "Query", exact: true }).click();
  return page;
}

export const query = {
  "query says what had no effect": async (world) => {
    const page = await openQuery(world);
    await write(page, "PRAGMA foreign_keys=ON");
    await run(page);
    await page.getByText("quorlite settings set foreign_keys=on").waitFor();
    await write(page, "CREATE TABLE IF NOT EXISTS pet(id INTEGER PRIMARY KEY, name TEXT, weight REAL)");
    await run(page);
    await page.getByText("Done.").waitFor();
    await write(page, "UPDATE pet SET name = 'nobody' WHERE id = -1");
    await run(page);
    await page.getByText("0 rows changed, at index").waitFor();
    page.check();
  },

  "query shows a watched result again when it changes": async (world) => {
    const page = await openQuery(world);
    const url = world.nodes[await world.leader()];
    await world.execute(url, "DROP TABLE IF EXISTS watched", "CREATE TABLE watched(n)", "INSERT INTO watched VALUES(1)");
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

  "query runs writes as one unit, and reads with parameters": async (world) => {
    const page = await openQuery(world);
    await write(page, "DROP TABLE IF EXISTS pet;\nCREATE TABLE pet(id INTEGER PRIMARY KEY, name TEXT, weight REAL);\nINSERT INTO pet VALUES(9007199254740993, 'Momo', 4.5), (2, 'Rex', NULL);");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByText("2 rows changed, at index").waitFor();
    await write(page, "SELECT * FROM pet WHERE name = :name OR id < ?2 ORDER BY id DESC");
    await page.getByLabel("Value of :name").fill("Momo");
    await page.getByLabel("Value of ?2").fill("5");
    await page.getByLabel("Value of ?2").press("Enter");
    await page.getByText("2 rows in").waitFor();
    // It is beyond what JavaScript's numbers hold.
    assert.equal(await cell(page, 0, 0).textContent(), "9007199254740993");
    assert.equal(await cell(page, 1, 2).textContent(), "NULL");
    await page.getByText(/^read on n\d, the leader, at level weak$/).waitFor();
    page.check();
  },

  "query keeps a transaction open until it is ended": async (world) => {
    const page = await openQuery(world);
    await world.execute(page.url().split("/console")[0], "DROP TABLE IF EXISTS stock", "CREATE TABLE stock(id INTEGER PRIMARY KEY, n)", "INSERT INTO stock VALUES(1, 5)");
    const outside = async () => {
      const answer = await page.request.get(`${page.url().split("/console")[0]}/db/query?q=SELECT n FROM stock`);
      return (await answer.json()).results[0].values[0][0];
    };
    await write(page, "BEGIN;\nUPDATE stock SET n = n - 1;\nSELECT n FROM stock;");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByText("A transaction is open.").waitFor();
    await page.getByText("1 row in").waitFor();
    assert.equal(await cell(page, 0, 0).textContent(), "4");
    assert.equal(await outside(), 5);
    await page.getByRole("button", { name: "Roll back" }).click();
    await page.getByText("Nothing of the transaction was written.").waitFor();
    assert.equal(await outside(), 5);
    for (const [text, answer] of [["BEGIN IMMEDIATE", "Done."], ["UPDATE stock SET n = 3", "1 row changed."], ["COMMIT", "Done."]]) {
      await write(page, text);
      await run(page);
      await page.getByText(answer, { exact: true }).waitFor();
    }
    await page.getByText("A transaction is open.").waitFor({ state: "detached" });
    assert.equal(await outside(), 3);
    // What follows a transaction that has failed does not run by itself.
    await write(page, "BEGIN;\nSELECT n FROM stock;");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByText("1 row in").waitFor();
    await world.execute(page.url().split("/console")[0], "UPDATE stock SET n = 7");
    // The conflict is answered with 409.
    page.mayFail = true;
    for (const answer of ["database is locked", "Not run: the transaction has failed."]) {
      await write(page, "UPDATE stock SET n = 0");
      await run(page);
      await page.getByText(answer).waitFor();
    }
    page.mayFail = false;
    assert.equal(await outside(), 7);
    await page.getByRole("button", { name: "Roll back" }).click();
    // A page that is left leaves no transaction behind.
    await write(page, "BEGIN IMMEDIATE");
    await run(page);
    await page.getByText("A transaction is open.").waitFor();
    await page.reload();
    const began = Date.now();
    await world.execute(page.url().split("/console")[0], "UPDATE stock SET n = 2");
    assert.ok(Date.now() - began < 900, "a write has waited for it");
    page.check();
  },

  "query says what is wrong, where, and that nothing was written": async (world) => {
    const page = await openQuery(world);
    await write(page, "CREATE TABLE half(a);\nINSERT INTO nowhere VALUES(1);");
    await page.keyboard.press("Control+Shift+Enter");
    await page.getByRole("alert").getByText("no such table: nowhere").waitFor();
    await page.getByText("Nothing of this run was written.").waitFor();
    assert.match(await page.locator(".cm-failed").textContent(), /INSERT INTO nowhere/);
    await write(page, "SELECT * FROM half");
    await run(page);
    await page.getByRole("alert").getByText("no such table: half").waitFor();
    page.check();
  },

  "query explains, draws bars, copies and saves": async (world) => {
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
    await page.getByRole("button", { name: "Request as curl" }).click();
    await page.getByText("Copied as a curl command.").waitFor();
    assert.match(await pasted(), /^curl -H 'Content-Type: application\/json' --data-binary '\["WITH .*\/db\/query\?level=weak/);
    page.check();
  },

  "query scrolls through 100,000 rows without a pause": async (world) => {
    const page = await openQuery(world);
    const row = "i, 'QL' || i, i * 7 % 384, i * 31 % 20000, 'waiting', 40 + i % 9400, '2026-07-31 09:36', NULL, 'second reminder sent'";
    await write(page, `WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i < 100500) SELECT ${row} FROM k`);
    await run(page);
    await page.getByText("There are more: Download gets them all.").waitFor();
    await page.getByText("First 100,000 rows in").waitFor();
    const costs = await scroll(page);
    const most = Math.max(...costs);
    console.log(`     a step of scrolling takes ${(costs.reduce((sum, cost) => sum + cost) / costs.length).toFixed(1)} ms, the longest ${most.toFixed(1)} ms`);
    assert.ok(most < 50, `a step took ${most} ms`);
    const rows = await page.locator(".grid-row").count();
    assert.ok(rows > 10 && rows < 80, `${rows} rows exist`);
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

  "query lists what runs on the node, and ends it": async (world) => {
    const page = await openQuery(world);
    await write(page, "WITH RECURSIVE endless(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM endless) SELECT count(*) FROM endless");
    await run(page);
    await page.getByRole("button", { name: /^Running/ }).click();
    await page.locator(".reads li", { hasText: "endless" }).getByRole("button", { name: "End it" }).click();
    await page.getByText("query was ended by an operator").waitFor();
    await page.getByRole("button", { name: /^Run Ctrl/ }).click();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("Ended by you.").waitFor();
    await page.getByText("No read runs on this node.").waitFor();
    page.check();
  },

  "query keeps texts, and gives them back with the arrow": async (world) => {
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
