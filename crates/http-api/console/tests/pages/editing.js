// Tests that the Data page changes exactly the values that the user saw and edited.
import assert from "node:assert/strict";
import { cell, dropResponse, goTo, holdRequest, runScript, type } from "../steps.js";

const DEFAULT_SETUP = [
  "CREATE TABLE a_note(id INTEGER PRIMARY KEY, a TEXT, b TEXT COLLATE NOCASE, c TEXT, price REAL)",
  "INSERT INTO a_note VALUES(1, 'a1', 'b1', 'c1', 1.5), (2, 'a2', 'b2', NULL, 2.5), (3, 'a3', 'b3', 'c3', 3.5)",
];

/** Opens the table that `setup` creates, whose rows appear in the order 3, 2, 1. */
async function openNotes({ nodes, leader, execute, select, open }, ...setup) {
  const url = nodes[await leader()];
  await execute(url, "DROP TABLE IF EXISTS a_note", ...(setup.length > 0 ? setup : DEFAULT_SETUP));
  const page = await open(url);
  await page.goto(`${url}/console/#data/a_note`);
  await page.getByText("1–3 of 3").waitFor();
  const returnToPage = async (isLoaded) => {
    await goTo(page, "Events");
    await page.getByRole("heading", { name: "Recent events" }).waitFor();
    await page.goBack();
    await isLoaded.waitFor();
  };
  return {
    page,
    returnToPage,
    change: (sql) => execute(url, sql),
    stored: (columns) => select(url, `SELECT ${columns} FROM a_note ORDER BY id`),
    save: () => page.getByRole("button", { name: /^Save/ }).click(),
    panel: page.getByRole("region", { name: "Unsaved changes" }),
  };
}

export const editing = {
  "editing keeps line breaks, and changes nothing on Esc or for an untouched cell": async (world) => {
    const { page, change, stored, save, panel } = await openNotes(world);
    await change("UPDATE a_note SET a = 'one' || char(13, 10) || 'two' || char(10) || 'three' WHERE id = 3");
    await page.reload();
    await page.getByText("1–3 of 3").waitFor();
    for (const [line, column] of [
      [0, 1],
      [1, 3],
    ]) {
      await cell(page, line, column).dblclick();
      await page.getByLabel("New value").press("Enter");
    }
    await cell(page, 2, 1).dblclick();
    await page.getByLabel("New value").fill("abandoned");
    await page.keyboard.press("Escape");
    await page.getByLabel("New value").waitFor({ state: "detached" });
    assert.equal(await panel.count(), 0);
    await cell(page, 0, 1).dblclick();
    await page.getByLabel("New value").press("Shift+Enter");
    await page.keyboard.type("four");
    await page.keyboard.press("Enter");
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual(await stored("a, c"), [
      ["a1", "c1"],
      ["a2", null],
      ["one\r\ntwo\nthree\nfour", "c3"],
    ]);
    page.check();
  },

  "editing stores NULL for an emptied number, and rejects text": async (world) => {
    const { page, stored, save, panel } = await openNotes(world);
    await type(page, 0, 4, "12,50");
    await page.getByRole("alert").getByText("Column price needs a number").waitFor();
    await page.getByLabel("New value").fill("");
    await page.keyboard.press("Enter");
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual(await stored("price"), [[1.5], [2.5], [null]]);
    page.check();
  },

  "editing saves nothing if one row conflicts, and shows both values": async (world) => {
    const { page, change, stored, save, panel, returnToPage } = await openNotes(world);
    await type(page, 0, 2, "mine");
    await type(page, 2, 1, "other row");
    await change("UPDATE a_note SET b = 'B3', c = 'fresh' WHERE id = 3");
    await returnToPage(cell(page, 0, 3).getByText("fresh"));
    await type(page, 0, 1, "second cell");
    await save();
    await panel.getByText("b was 'b3' and is now 'B3'. Your value is 'mine'.").waitFor();
    await panel.getByText("3 cells changed (unsaved)").waitFor();
    assert.deepEqual(await stored("a, b"), [
      ["a1", "b1"],
      ["a2", "b2"],
      ["a3", "B3"],
    ]);
    await panel.getByRole("button", { name: "Keep my change" }).click();
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual(await stored("a, b"), [
      ["other row", "b1"],
      ["a2", "b2"],
      ["second cell", "mine"],
    ]);
    page.check();
  },

  "editing deletes the highlighted row, and updates the counts": async (world) => {
    const { page, stored, save } = await openNotes(world);
    await cell(page, 1, 1).click();
    await page.getByRole("button", { name: "Delete row 2" }).click();
    await save();
    await page.getByText("1–2 of 2").waitFor();
    await cell(page, 0, 1).click();
    await page.getByRole("button", { name: "Delete row 3" }).click();
    await save();
    await page.getByText("1–1 of 1").waitFor();
    assert.equal(await page.locator(".list li:has([aria-current]) span").textContent(), "1");
    assert.deepEqual(await stored("id"), [[1]]);
    page.check();
  },

  "editing keeps what is changed while a save is running or unconfirmed": async (world) => {
    const { page, stored, save, panel } = await openNotes(world);
    await type(page, 0, 1, "first");
    await type(page, 1, 1, "reverted");
    const release = await holdRequest(page, /\/db\/execute/);
    await save();
    await type(page, 0, 2, "meanwhile");
    await type(page, 1, 1, "a2");
    release();
    await panel.getByText("2 cells changed (unsaved)").waitFor();
    assert.deepEqual(await stored("a, b"), [
      ["a1", "b1"],
      ["reverted", "b2"],
      ["first", "b3"],
    ]);
    await dropResponse(page, /\/db\/execute/);
    await save();
    await panel.getByText("The outcome of this write is unknown.").waitFor();
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual(await stored("a, b"), [
      ["a1", "b1"],
      ["a2", "b2"],
      ["first", "meanwhile"],
    ]);
    page.check();
  },

  "editing keeps text as text, also if it looks like a BLOB or a number": async (world) => {
    const { page, stored, save, panel } = await openNotes(
      world,
      "CREATE TABLE a_note(id INTEGER PRIMARY KEY, a TEXT, b ANY) STRICT",
      "INSERT INTO a_note VALUES(1, ' x''01'' ', '007'), (2, '', 7), (3, '', 7)",
    );
    await type(page, 2, 1, "x'00'\n");
    await type(page, 2, 2, "008");
    await type(page, 1, 2, "'a' or 'b'");
    await type(page, 0, 2, "8");
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual(await stored("a, b"), [
      ["x'00'\n", "008"],
      ["", "'a' or 'b'"],
      ["", 8],
    ]);
    page.check();
  },

  "editing neither replaces another row nor reports a skipped row as written": async (world) => {
    const { page, stored, save, panel } = await openNotes(
      world,
      "CREATE TABLE a_note(id INTEGER PRIMARY KEY, a TEXT UNIQUE ON CONFLICT REPLACE, constructor TEXT)",
      "INSERT INTO a_note(a) VALUES('a1'), ('a2'), ('a3')",
      "CREATE TRIGGER skip_insert BEFORE INSERT ON a_note WHEN new.a = 'skip' BEGIN SELECT RAISE(IGNORE); END",
      "CREATE TRIGGER skip_update BEFORE UPDATE ON a_note WHEN new.a = 'skip' BEGIN SELECT RAISE(IGNORE); END",
    );
    await type(page, 0, 1, "a1");
    await save();
    await panel.getByText("UNIQUE constraint failed").waitFor();
    await type(page, 0, 1, "skip");
    await save();
    await panel.getByText("A trigger or cascade may have changed or skipped it.").waitFor();
    await page.getByRole("button", { name: "Insert row" }).click();
    const dialog = page.getByRole("dialog");
    for (const [value, error] of [
      ["a1", "UNIQUE constraint failed"],
      ["skip", "No row was inserted"],
    ]) {
      await dialog.getByRole("textbox").nth(1).fill(value);
      await page.keyboard.press("Enter");
      await dialog.getByText(error).waitFor();
    }
    assert.deepEqual((await stored("a")).flat(), ["a1", "a2", "a3"]);
    page.check();
  },

  "editing waits for the end of an open transaction": async (world) => {
    const { page, stored, save, panel } = await openNotes(world);
    await type(page, 0, 1, "afterward");
    await goTo(page, "Query");
    await runScript(page, "BEGIN");
    await page.getByText("A transaction is open.").waitFor();
    await page.goBack();
    await panel.getByText("Commit or roll back the transaction before you save.").waitFor();
    await page.keyboard.press("Control+Enter");
    assert.ok(await page.getByRole("button", { name: "Insert row" }).isDisabled());
    await page.getByRole("button", { name: "Roll back" }).click();
    await page.getByText("The transaction was rolled back.").waitFor();
    assert.deepEqual((await stored("a")).flat(), ["a1", "a2", "a3"]);
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual((await stored("a")).flat(), ["a1", "a2", "afterward"]);
    page.check();
  },

  "editing follows a column whose position has changed, and warns before a reload": async (world) => {
    const { page, change, stored, save, panel, returnToPage } = await openNotes(world);
    await type(page, 0, 2, "for b");
    const warning = page.waitForEvent("dialog");
    await page.evaluate(() => void setTimeout(() => location.reload()));
    await (await warning).dismiss();
    await change("ALTER TABLE a_note DROP COLUMN a");
    await returnToPage(cell(page, 1, 1).getByText("b2"));
    await type(page, 0, 3, "9");
    await save();
    await panel.waitFor({ state: "detached" });
    assert.deepEqual((await stored("b, c, price"))[2], ["for b", "c3", 9]);
    await change("DROP TABLE a_note");
    page.check();
  },
};
