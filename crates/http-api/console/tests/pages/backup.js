// Tests for the Backup page: download, restore and point-in-time recovery.
import assert from "node:assert/strict";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { gunzipSync, gzipSync } from "node:zlib";
import { download } from "../steps.js";

/** Passes each JSON response from a matching URL through `edit`. */
function editResponses(page, pattern, edit) {
  return page.route(pattern, async (route) => {
    const json = await (await route.fetch()).json();
    edit(json);
    await route.fulfill({ json });
  });
}

export const backup = {
  "backup can be downloaded and restored on all nodes": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, "DROP TABLE IF EXISTS kept", "CREATE TABLE kept(a)", "INSERT INTO kept VALUES('before')");
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download", exact: true }).click();
    const path = await (await saved).path();
    assert.equal((await readFile(path)).subarray(0, 15).toString(), "SQLite format 3");

    await execute(url, "UPDATE kept SET a = 'after'");
    await page.getByLabel("File to load").setInputFiles(path);
    const dialog = page.getByRole("dialog");
    await dialog.getByText("All current data will be overwritten on all 3 nodes.").waitFor();
    await dialog.getByRole("button", { name: "Replace" }).click();
    await page.getByText("Restored the database from").waitFor();
    for (const node of Object.values(nodes)) {
      const response = await fetch(`${node}/db/query?level=linearizable&q=SELECT+a+FROM+kept`);
      assert.deepEqual((await response.json()).results[0].values, [["before"]]);
    }
    page.check();
  },

  "backup download offers two formats, and folds the other options away": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE freed AS SELECT zeroblob(100000)", "DROP TABLE freed");
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    const download = async () => {
      const saved = page.waitForEvent("download");
      await page.getByRole("button", { name: "Download", exact: true }).click();
      return readFile(await (await saved).path());
    };
    const parseHeader = (file) => ({ isWal: file[18] === 2, hasFreePages: file.readUInt32BE(36) > 0 });
    assert.deepEqual(parseHeader(await download()), { isWal: true, hasFreePages: true });
    assert.deepEqual(await page.locator(".choice b:visible").allTextContents(), ["SQLite file", "SQL text"]);
    await page.getByText("More options").click();
    await page.getByLabel("DELETE journal mode").check();
    assert.deepEqual(parseHeader(await download()), { isWal: false, hasFreePages: true });
    await page.getByLabel("Vacuum").check();
    await page.getByLabel("gzip").check();
    assert.deepEqual(parseHeader(gunzipSync(await download())), { isWal: false, hasFreePages: false });
    await page.getByLabel("SQL text").check();
    assert.match(gunzipSync(await download()).toString(), /BEGIN TRANSACTION/);
    page.check();
  },

  "backup page shows a failing backup once": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    const description = "the bucket does not exist";
    const problem = {
      name: "backup_failing",
      severity: "critical",
      node: "n1",
      summary: "backups are failing",
      description,
      remedy: "create it",
    };
    await editResponses(page, /\/quorlite\/problems/, (json) => (json.problems = [problem]));
    await editResponses(page, /\/status$/, (json) => (json.auto_backups.last_error = description));
    await page.getByRole("link", { name: "Query", exact: true }).click();
    await page.locator(".banner").getByText(description).waitFor();
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByRole("heading", { name: "n1: backups are failing." }).waitFor();
    assert.equal(await page.getByText(description).count(), 1);
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "backup page of a read replica links to a voter": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    await editResponses(page, /\/nodes\?/, (json) => {
      for (const node of json.nodes) node.voter = node.id === "n2";
    });
    await editResponses(page, /\/status$/, (json) => delete json.auto_backups);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    assert.equal(
      await page.getByRole("link", { name: "Open this page on n2" }).getAttribute("href"),
      `${nodes.n2}/console/#backup`,
    );
    assert.equal(await page.getByText("backups are disabled").count(), 0);
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "backup as SQL text contains only the selected tables, and invalid uploads are rejected": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE IF NOT EXISTS wanted(a)", "CREATE TABLE IF NOT EXISTS unwanted(a)");
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByLabel("SQL text").check();
    await page.getByText("More options").click();
    await page.getByLabel("wanted", { exact: true }).check();
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download", exact: true }).click();
    const text = await readFile(await (await saved).path(), "utf8");
    assert.ok(text.includes("CREATE TABLE wanted") && !text.includes("unwanted"), text);
    const field = page.getByLabel("File to load");
    for (const buffer of [
      Buffer.from("PGDMP\x01\x0f\0"),
      Buffer.from("toc.dat\0\0"),
      gzipSync("--\n-- PostgreSQL database dump\n"),
    ]) {
      await field.setInputFiles({ name: "dump", mimeType: "application/octet-stream", buffer });
      await page.getByRole("alert").getByText("docs/guides/postgresql.md").waitFor();
      await field.setInputFiles({
        name: "backup.gz",
        mimeType: "application/gzip",
        buffer: Buffer.from([0x1f, 0x8b, 8, 0]),
      });
      await page.getByRole("alert").getByText("This file is compressed with gzip. Decompress it first.").waitFor();
    }
    await field.setInputFiles({
      name: "bad.sql",
      mimeType: "text/plain",
      buffer: Buffer.from("CREATE TABLE half(a); CREATE TABEL x(a);"),
    });
    await page.getByRole("button", { name: "Run script" }).click();
    await page
      .getByRole("alert")
      .getByText(/syntax error/)
      .waitFor();
    page.check();
  },

  "backup page lists, takes and verifies automatic backups through a follower": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const leaderId = await leader();
    const url = nodes[Object.keys(nodes).find((id) => id !== leaderId)];
    await execute(url, "CREATE TABLE IF NOT EXISTS unrelated(a)");
    const { destination } = await (await fetch(`${url}/quorlite/backups`)).json();
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByText(`The leader archives every write to ${destination}.`).waitFor();
    await page.getByRole("button", { name: "Back up now…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Back up", exact: true }).click();
    await page.getByText("Stored a backup of the database.").waitFor();
    assert.deepEqual(await page.locator(".automatic th").allTextContents(), ["Time", "Kind", "Size"]);
    await page.getByLabel("Show names").check();
    await page.getByRole("row").filter({ hasText: "main.sqlite" }).getByText("requested").waitFor();
    await page.getByText("The leader takes an extra backup when").waitFor();
    await page.getByText("Restorable from").waitFor();
    await page.getByRole("button", { name: "Verify latest" }).click();
    await page.getByText("The restore drill passed").waitFor();

    // The file under the configured name is only an export. A drill reads the backups in the repository.
    const directory = `${destination}.archive/data`;
    const intact = await Promise.all(
      (await readdir(directory)).map(async (name) => [`${directory}/${name}`, await readFile(`${directory}/${name}`)]),
    );
    for (const [path, content] of intact) await writeFile(path, content.subarray(0, content.length / 2));
    try {
      await page.getByRole("button", { name: "Verify backup" }).first().click();
      await page.getByRole("alert").getByText("The restore drill failed").waitFor();
    } finally {
      for (const [path, content] of intact) await writeFile(path, content);
    }
    page.check();
  },

  "backup page fits the table of backups on a phone": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE IF NOT EXISTS unrelated(a)");
    await (await fetch(`${url}/quorlite/backups`, { method: "POST" })).text();
    const page = await open(url, { viewport: { width: 390, height: 844 } });
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    const table = page.getByRole("group", { name: "Automatic backups, newest first" });
    await table.getByText("requested").first().waitFor();
    for (const showsNames of [false, true]) {
      await page.getByLabel("Show names").setChecked(showsNames);
      for (const width of [390, 360, 320]) {
        await page.setViewportSize({ width, height: 844 });
        const overflow = await table.evaluate((box) =>
          Math.max(box.scrollWidth - box.clientWidth, box.getBoundingClientRect().right - innerWidth),
        );
        assert.equal(overflow, 0, `at ${width} px, ${showsNames ? "with" : "without"} names`);
      }
    }
    page.check();
  },

  "backup page chooses a restorable time with a click on the timeline": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE IF NOT EXISTS unrelated(a)");
    await (await fetch(`${url}/quorlite/backups`, { method: "POST" })).text();
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.locator(".timeline i").first().waitFor();
    await page.locator(".timeline").click();
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download database" }).click();
    const file = await readFile(await (await saved).path());
    assert.equal(file.subarray(0, 15).toString(), "SQLite format 3");
    page.check();
  },

  "backup page searches only on request, and replaces the old list with the progress": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const url = nodes[await leader()];
    const insert = `INSERT INTO searched VALUES${"(1), ".repeat(60)}(2)`;
    await execute(url, "CREATE TABLE IF NOT EXISTS searched(a)", insert);
    const page = await open(url);
    const searches = [];
    page.on("request", (request) => request.url().includes("/quorlite/archive") && searches.push(request.url()));
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByText("Restorable from").waitFor();
    assert.deepEqual(searches, []);
    await page.getByRole("button", { name: "Find" }).click();
    const list = page.getByRole("list", { name: "Log entries, newest first" });
    const isWhole = (code) => code.scrollWidth <= code.clientWidth && code.scrollHeight <= code.clientHeight;
    assert.ok(await list.getByText(insert).evaluate(isWhole));

    // The next search reports its progress, and never ends.
    await page.evaluate(() => {
      const line = new TextEncoder().encode(
        `${JSON.stringify({ progress: { stage: "searching", bytes: 1000, total_bytes: 4000 } })}\n`,
      );
      const realFetch = window.fetch;
      window.fetch = async (resource, options) =>
        resource.includes("/quorlite/archive")
          ? new Response(new ReadableStream({ start: (stream) => stream.enqueue(line) }))
          : realFetch(resource, options);
    });
    await page.getByRole("button", { name: "Find" }).click();
    await page.getByText(/Progress: searching, 1.* of 4/).waitFor();
    assert.equal(await list.count(), 0);
    page.check();
  },

  "backup page undoes writes, and resolves conflicts with new IDs or by skipping them": async ({
    nodes,
    leader,
    execute,
    select,
    open,
  }) => {
    const url = nodes[await leader()];
    await execute(
      url,
      "CREATE TABLE undone(id INTEGER PRIMARY KEY, name)",
      "INSERT INTO undone VALUES(1, 'a'), (2, 'b'), (3, 'c')",
    );
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByRole("heading", { name: "Point-in-time recovery is available." }).waitFor();
    await execute(url, "DELETE FROM undone WHERE id=1");
    await execute(url, "DELETE FROM undone WHERE id=2");
    await execute(url, "DELETE FROM undone WHERE id=3");
    await execute(url, "INSERT INTO undone VALUES(1, 'later')");
    await page.getByLabel("Statements containing").fill("DELETE FROM undone");
    await page.getByRole("button", { name: "Find" }).click();
    const preview = (hasText) =>
      page.getByRole("listitem").filter({ hasText }).getByRole("button", { name: "Undo…" }).click();
    const undo = page.getByRole("button", { name: "Undo this write…" });
    await preview("id=1");
    await page.getByText("Conflict in undone (reused id)").waitFor();
    assert.ok(await undo.isDisabled());
    await preview("id=2");
    await page.getByText("insert 1 row, update 0, delete 0").waitFor();
    await undo.waitFor();
    await page.getByRole("listitem").filter({ hasText: "id=3" }).getByRole("checkbox").check();
    await page.getByText("insert id=3: name='c'").waitFor();
    await page.getByRole("button", { name: "Undo these writes…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Undo", exact: true }).click();
    await page.getByText("The undo made these changes:").waitFor();
    const names = async () => (await select(url, "SELECT name FROM undone ORDER BY id")).flat();
    assert.deepEqual(await names(), ["later", "b", "c"]);
    await preview("id=1");
    await page.getByLabel("Skip conflicts").waitFor();
    await page.getByLabel("Give new IDs").check();
    await page.getByText("assign 1 new ID").waitFor();
    await undo.click();
    const details = await download(page, page.getByRole("dialog").getByRole("button", { name: "Undo", exact: true }));
    assert.match(await readFile(await details.path(), "utf8"), /undone/);
    await page.getByText("undo-details.jsonl lists the new IDs").waitFor();
    assert.deepEqual(await names(), ["later", "b", "c", "a"]);

    await execute(url, "UPDATE undone SET name = 'oops'");
    await execute(url, "UPDATE undone SET name = 'kept' WHERE id = 2");
    await page.getByLabel("Statements containing").fill("oops");
    await page.getByRole("button", { name: "Find" }).click();
    await preview("oops");
    await page.getByLabel("Skip conflicts").check();
    await undo.click();
    await download(page, page.getByRole("dialog").getByRole("button", { name: "Undo", exact: true }));
    assert.deepEqual(await names(), ["later", "kept", "c", "a"]);
    await execute(url, "DROP TABLE undone");
    page.check();
  },

  "backup page finds an accidental DELETE and restores only the selected tables": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE IF NOT EXISTS unrelated(a)");
    await execute(
      url,
      "DROP TABLE IF EXISTS lost",
      "CREATE TABLE lost(id INTEGER PRIMARY KEY, day DATE)",
      "INSERT INTO lost VALUES(7, '2026-03-01')",
    );
    await execute(
      url,
      "DROP TABLE IF EXISTS part",
      "CREATE TABLE part(lost REFERENCES lost)",
      "INSERT INTO part VALUES(7)",
    );
    await assert.rejects(execute(url, "DELETE FROM lost_and_found"), /no such table/);
    await execute(url, "DELETE FROM lost");
    await execute(url, "DELETE FROM part");
    await execute(url, "INSERT INTO unrelated VALUES('later')");
    const page = await open(url);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByRole("heading", { name: "Point-in-time recovery is available." }).waitFor();
    await page.getByLabel("Statements containing").fill("delete from LOST");
    const entry = page.getByRole("listitem").filter({ has: page.getByText("DELETE FROM lost", { exact: true }) });
    await page.getByRole("button", { name: "Find" }).click();
    await page.getByText("Returned an error DELETE FROM lost_and_found").waitFor();
    assert.equal(await page.getByText("DELETE FROM part").count(), 0);
    assert.doesNotMatch(await entry.textContent(), /Returned an error/);
    await entry.getByRole("button", { name: "Before this…" }).click();
    const [tables, preview] = [
      page.getByLabel("Tables", { exact: true }),
      page.getByRole("button", { name: "Preview" }),
    ];
    await tables.fill("typo");
    await preview.click();
    await page.getByRole("alert").getByText("no such table: typo").waitFor();
    await tables.fill("lost");
    await preview.click();
    await page.getByText("insert 1 row, update 0, delete 0").waitFor();
    await page.getByText("Child table part may need a restore too: 1 row missing, 0 changed.").waitFor();
    // Editing the tables discards the preview, and the page explains why the restore is disabled.
    await tables.fill("lost ");
    await page.getByText("A restore requires a preview of the same tables and time.").waitFor();
    assert.ok(await page.getByRole("button", { name: "Restore…" }).isDisabled());
    await preview.click();
    await page.getByRole("button", { name: "Add part" }).click();
    await page.getByRole("button", { name: "Restore…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Restore", exact: true }).click();
    await page.getByText("Restored lost, part to the state before entry").waitFor();
    const response = await fetch(
      `${url}/db/query?stored_dates&q=SELECT+day,(SELECT+count(*)+FROM+unrelated)+FROM+lost,part`,
    );
    assert.deepEqual((await response.json()).results[0].values, [["2026-03-01", 1]]);
    page.check();
  },
};
