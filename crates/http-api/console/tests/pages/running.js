// Tests that the Query page runs the marked statement once, with the entered values, and reports its true outcome.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { strFromU8, unzipSync } from "fflate";
import { cell, download, dropResponse, goTo, runScript, write } from "../steps.js";

async function openAccounts({ nodes, leader, execute, select, open }) {
  const url = nodes[await leader()];
  await execute(
    url,
    "DROP TABLE IF EXISTS account",
    "CREATE TABLE account(id INTEGER PRIMARY KEY, balance)",
    "INSERT INTO account VALUES(1, 10), (2, 20)",
  );
  const page = await open(url);
  await goTo(page, "Query");
  return { page, url, balances: async () => (await select(url, "SELECT balance FROM account ORDER BY id")).flat() };
}

export const running = {
  "running executes the marked statement, also after a comment": async (world) => {
    const { page, balances } = await openAccounts(world);
    await write(page, "SELECT count(*) FROM account; -- note\nDELETE FROM account WHERE id = 1;");
    await page.keyboard.press("Control+Home");
    await page.keyboard.press("End");
    assert.equal((await page.locator(".cm-current").allTextContents()).join(""), "SELECT count(*) FROM account");
    await page.keyboard.press("Control+Enter");
    await cell(page, 0, 0).getByText("2").waitFor();
    assert.deepEqual(await balances(), [10, 20]);
    page.check();
  },

  "running binds parameters by number, and needs a value for each": async (world) => {
    const { page, balances } = await openAccounts(world);
    const name = ":a_parameter_with_a_name_that_is_much_too_long_for_a_narrow_window";
    await runScript(
      page,
      `UPDATE account SET balance = ?2 WHERE id = ?1;\nINSERT INTO account VALUES(?, ${name});\nSELECT 1`,
    );
    await page.getByRole("alert").getByText("Enter a value for ?1 in statement 1.").waitFor();
    const values = { "?1 in statement 1": "2", "?2 in statement 1": "1", "?1 in statement 2": "3", [name]: "30" };
    for (const [field, value] of Object.entries(values)) await page.getByLabel(`Value of ${field}`).fill(value);
    await page.setViewportSize({ width: 390, height: 844 });
    assert.ok(await page.locator(".run").evaluate((bar) => bar.scrollWidth <= bar.clientWidth));
    await page.getByRole("button", { name: "Run all" }).click();
    await page.getByText("1 row in").waitFor();
    assert.deepEqual(await balances(), [10, 1, 30]);
    page.check();
  },

  "running a write twice in quick succession writes once": async (world) => {
    const { page, balances } = await openAccounts(world);
    await write(page, "UPDATE account SET balance = balance + 1 WHERE id = 1");
    // The page's clock stands still, so the second keystroke is quick however slow the machine is.
    await page.evaluate(() => (performance.now = () => 1));
    await page.keyboard.press("Control+Enter");
    await page.keyboard.press("Control+Enter");
    await page.getByText("1 row changed at log index").waitFor();
    await page.keyboard.press("Control+Enter");
    await page.getByText("This write has just run.").waitFor();
    assert.deepEqual(await balances(), [11, 20]);
    page.check();
  },

  "running reports a lost response to a commit as unknown, on every page": async (world) => {
    const { page, balances } = await openAccounts(world);
    await runScript(page, "BEGIN; UPDATE account SET balance = 0 WHERE id = 1");
    await page.getByText("1 row changed.").waitFor();
    await goTo(page, "Events");
    await page.getByText("A transaction is open.").waitFor();
    const warning = page.waitForEvent("dialog");
    await page.evaluate(() => void setTimeout(() => location.reload()));
    await (await warning).dismiss();
    await dropResponse(page, /\/db\/request/);
    await page.getByRole("button", { name: "Commit" }).click();
    await page.getByRole("button", { name: "Repeat the commit" }).waitFor();
    await goTo(page, "Query");
    await runScript(page, "SELECT 1");
    await page.getByRole("alert").getByText("Skipped. The outcome of the commit is unknown.").waitFor();
    await page.getByRole("button", { name: "Repeat the commit" }).click();
    await page.getByText("The transaction was committed.").waitFor();
    assert.deepEqual(await balances(), [0, 20]);
    page.check();
  },

  "running skips later statements if an error has rolled back the transaction": async (world) => {
    const { page, balances } = await openAccounts(world);
    await runScript(
      page,
      "BEGIN; UPDATE account SET balance = 5 WHERE id = 1; INSERT OR ROLLBACK INTO account VALUES(1, 0)",
    );
    await page.getByText("The transaction failed. None of its changes were committed.").waitFor();
    await runScript(page, "UPDATE account SET balance = 25 WHERE id = 2");
    await page.getByText("Skipped because the transaction has failed.").waitFor();
    assert.deepEqual(await balances(), [10, 20]);
    page.check();
  },

  "running sets user_version, and does not bind text as a BLOB": async (world) => {
    const { page, url } = await openAccounts(world);
    await runScript(page, "PRAGMA user_version = 5");
    await page.getByText("Done.").waitFor();
    assert.deepEqual(await world.select(url, "PRAGMA user_version"), [[5]]);
    await write(page, "SELECT ?");
    await page.getByLabel("Value of ?1").fill("'x''00'''");
    await page.keyboard.press("Enter");
    await page.getByRole("alert").getByText("would be bound as a BLOB").waitFor();
    page.check();
  },

  "running shows the failure of a long script, and that every statement was rolled back": async (world) => {
    const { page, balances } = await openAccounts(world);
    await runScript(page, `${"INSERT INTO account(balance) VALUES(1);\n".repeat(39)}INSERT INTO account VALUES(1, 1);`);
    await page.getByRole("alert").getByText("UNIQUE constraint failed").waitFor();
    await page.getByText("All statements were rolled back.").waitFor();
    assert.equal(await page.getByRole("button", { name: /rolled back$/ }).count(), 39);
    await page.waitForFunction(
      () => document.querySelector(".tabs .failed").getBoundingClientRect().right <= innerWidth,
    );
    assert.deepEqual(await balances(), [10, 20]);
    page.check();
  },

  "running works with large scripts, and keeps replaced SQL in the history": async (world) => {
    const { page, url } = await openAccounts(world);
    const padding = `/* ${"x".repeat(800_000)} */`;
    await page.evaluate((padding) => localStorage.setItem("other", padding.repeat(5)), padding);
    for (let version = 1; version <= 6; version++) {
      await runScript(page, `${padding}\nSELECT 'version ${version}'`);
      await cell(page, 0, 0).getByText(`version ${version}`).waitFor();
    }
    await write(page, "SELECT 'never run'");
    await page.goto(`${url}/console/#data/account`);
    await page.getByRole("button", { name: "Query…" }).click();
    await page.getByRole("button", { name: "History" }).click();
    await page.getByRole("button", { name: "SELECT 'never run'" }).click();
    await page.getByRole("textbox", { name: "SQL" }).getByText("never run").waitFor();
    page.check();
  },

  "running exports text as text and every column of a join, and charts negative values": async (world) => {
    const { page, url } = await openAccounts(world);
    await runScript(page, "SELECT '=1+1' AS id, '+4930123456' AS id, '007', 'café', 9007199254740993, 2.5");
    const save = async (name) => {
      await page.getByRole("button", { name: "Download all rows" }).click();
      return readFile(await (await download(page, page.getByRole("menuitem", { name }))).path());
    };
    const sheet = strFromU8(unzipSync(await save("spreadsheet"))["xl/sheet.xml"]);
    const texts = [...sheet.matchAll(/<t [^>]*>(.*?)<\/t>/g)].map((match) => match[1]);
    assert.deepEqual(texts.slice(6), ["=1+1", "+4930123456", "007", "café", "9007199254740993"]);
    assert.match(sheet, /<v>2.5<\/v>/);
    assert.deepEqual(Object.entries(JSON.parse(await save("JSON"))[0]).slice(0, 2), [
      ["id", "=1+1"],
      ["id:1", "+4930123456"],
    ]);

    await runScript(page, "VALUES('loss', -100), ('profit', 100)");
    await page.getByText("2 rows in").waitFor();
    await page.getByRole("button", { name: "Chart" }).click();
    const [loss, profit] = [
      await page.locator(".bars i").first().boundingBox(),
      await page.locator(".bars i").last().boundingBox(),
    ];
    assert.ok(Math.abs(loss.x + loss.width - profit.x) < 1, "the bars are on opposite sides of zero");
    await world.execute(url, "DROP TABLE account");
    page.check();
  },
};
