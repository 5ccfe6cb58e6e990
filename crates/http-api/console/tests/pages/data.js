// Tests for the Data page: browsing, filtering and editing tables.
import assert from "node:assert/strict";
import { cell, download, goTo, type } from "../steps.js";

const SCHEMA = [
  "DROP TABLE IF EXISTS parcel",
  "DROP TABLE IF EXISTS box",
  "CREATE TABLE box(id INTEGER PRIMARY KEY, size TEXT)",
  "CREATE TABLE parcel(id INTEGER PRIMARY KEY, code TEXT NOT NULL, box_id INTEGER REFERENCES box(id), note TEXT, at DATETIME, ok BOOLEAN)",
  "CREATE INDEX parcel_by_box ON parcel(box_id)",
  "INSERT INTO box VALUES(1, 'S'), (2, 'M')",
  "WITH RECURSIVE k(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM k WHERE i < 450) INSERT INTO parcel SELECT i, 'QL' || i, 1 + i % 2, NULL, '2026-07-31 09:' || (10 + i % 50), i % 2 FROM k",
];

async function openData({ nodes, leader, execute, open }) {
  const url = nodes[await leader()];
  await execute(url, ...SCHEMA);
  const page = await open(url);
  await page.getByRole("link", { name: "Data", exact: true }).click();
  await page.getByRole("navigation", { name: "Tables" }).getByRole("link", { name: "parcel" }).click();
  await cell(page, 0, 0).waitFor();
  return { page, url };
}

export const data = {
  "data page does not truncate the names of tables": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    const name = "django_content_type_permissions";
    await execute(url, `CREATE TABLE ${name}(id INTEGER PRIMARY KEY)`);
    const page = await open(url);
    await page.goto(`${url}/console/#data/${name}`);
    for (const width of [800, 1200, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      for (const label of [page.getByRole("link", { name }), page.getByRole("heading", { name })])
        assert.ok(await label.evaluate((element) => element.scrollWidth <= element.clientWidth), `at ${width} px`);
    }
    page.check();
    await page.close();
    await execute(url, `DROP TABLE ${name}`);
  },

  "data page keeps long names apart and wraps them between words": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    const name = "wagtailcore_groupcollectionpermission_value_multi_option";
    await execute(
      url,
      `CREATE TABLE ${name}(id INTEGER PRIMARY KEY, recommended_product_id bigint REFERENCES ${name})`,
      `CREATE INDEX catalogue_product_recommended_product_id_9bfd2382 ON ${name}(recommended_product_id)`,
      `ALTER TABLE ${name} ADD COLUMN entity_content_type_id integer`,
      `CREATE UNIQUE INDEX catalogue_product_1e8e7112_uniq ON ${name}(entity_content_type_id, recommended_product_id)`,
    );
    const page = await open(url);
    await page.setViewportSize({ width: 1280, height: 900 });
    await page.goto(`${url}/console/#data/${name}`);
    await page.getByRole("heading", { name }).waitFor();
    await page.locator(".list li:has([aria-current]) span").waitFor();
    const overflowing = await page
      .locator(".table > header, .structure, .structure b, .columns.two span")
      .evaluateAll((all) => all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent));
    assert.deepEqual(overflowing, []);
    const brokenWords = await page.locator(".list [aria-current]").evaluate((link) =>
      [...link.childNodes]
        .filter((word) => {
          const range = document.createRange();
          range.selectNodeContents(word);
          return range.getClientRects().length > 1;
        })
        .map((word) => word.textContent),
    );
    assert.deepEqual(brokenWords, []);
    page.check();
    await page.close();
    await execute(url, `DROP TABLE ${name}`);
  },

  "data page shows the other tables and views if a view is broken": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    const views = { early: "'first' AS word", broken: "* FROM dropped", late: "'last' AS word" };
    await execute(url, ...Object.entries(views).map(([name, query]) => `CREATE VIEW ${name} AS SELECT ${query}`));
    const { page } = await openData({ nodes, leader, execute, open });
    for (const [name, text] of Object.entries({
      early: "first",
      broken: "no such table: main.dropped",
      late: "last",
    })) {
      await page.getByRole("navigation", { name: "Tables" }).getByRole("link", { name }).click();
      await page
        .getByText(text, { exact: name !== "broken" })
        .first()
        .waitFor();
    }
    page.check();
    await page.close();
    await execute(url, ...Object.keys(views).map((name) => `DROP VIEW ${name}`));
  },

  "data page counts the selected table first, and selects any table on a phone": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE a_slow(a)", "CREATE TABLE [z  spaced ](a)", "INSERT INTO [z  spaced ] VALUES(1)");
    const page = await open(url, { viewport: { width: 390, height: 844 } });
    await page.route(/\/db\/query/, (route) => {
      if (!route.request().postData().includes("count(*) FROM a_slow")) return route.continue();
    });
    await page.goto(`${url}/console/#data/a_slow`);
    await page.getByLabel("Table", { exact: true }).selectOption("z  spaced ");
    await page.getByText("1–1 of 1").waitFor();
    page.check();
    await execute(url, "DROP TABLE a_slow", "DROP TABLE [z  spaced ]");
  },

  "data page paginates by key": async (world) => {
    const { page } = await openData(world);
    await page.getByText("1–200 of 450, sorted by id descending").waitFor();
    assert.equal(await cell(page, 0, 0).textContent(), "450");
    await page.getByRole("button", { name: "Older ›" }).click();
    await page.getByText("201–400 of 450").waitFor();
    await page.getByRole("button", { name: "Older ›" }).click();
    await page.getByText("401–450 of 450").waitFor();
    assert.ok(await page.getByRole("button", { name: "Older ›" }).isDisabled());
    await page.getByRole("button", { name: "‹ Newer" }).click();
    await page.getByText("201–400 of 450").waitFor();
    assert.equal(await cell(page, 0, 0).textContent(), "250");
    page.check();
  },

  "data page filters rows and links foreign keys": async (world) => {
    const { page } = await openData(world);
    await page.getByLabel("Filter").fill("code = 'QL7'");
    await page.keyboard.press("Enter");
    await page.getByText("1–1 of 1").waitFor();
    await cell(page, 0, 2).getByRole("link", { name: "2" }).click();
    await page.getByRole("heading", { name: "box" }).waitFor();
    assert.equal(await page.getByLabel("Filter").inputValue(), "id = 2");
    assert.equal(await cell(page, 0, 1).textContent(), "M");
    await page.getByLabel("Filter").fill("nonsense");
    await page.keyboard.press("Enter");
    await page.getByRole("alert").getByText("no such column: nonsense").waitFor();
    page.check();
  },

  "data page runs a filter from a link only after confirmation": async (world) => {
    const { page, url } = await openData(world);
    const sent = [];
    page.on("request", (request) => sent.push(request.postData() ?? ""));
    const link = `${url}/console/#data/parcel/${encodeURIComponent("code = 'QL77'")}`;
    await page.goto(link);
    await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();
    await cell(page, 0, 1).getByText("QL450").waitFor();
    await page.goto(link);
    await page.reload();
    await page.getByRole("dialog").getByText("code = 'QL77'").waitFor();
    assert.ok(!sent.join().includes("QL77"));
    await page.getByRole("button", { name: "Run filter" }).click();
    await cell(page, 0, 1).getByText("QL77").waitFor();
    assert.ok(sent.join().includes("QL77"));
    page.check();
  },

  "data page and downloads work at an address without Sec-Fetch-Site": async (world) => {
    // Like a LAN address, this spelling of the loopback address is not a secure context.
    const open = (url) => world.open(url.replace("127.0.0.1", "[::ffff:7f00:1]"));
    const { page } = await openData({ ...world, open });
    assert.equal(await page.evaluate(() => isSecureContext), false);
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    const saved = await download(page, page.getByRole("button", { name: "Download", exact: true }));
    assert.equal(await saved.failure(), null);
    page.check();
  },

  "data page pages through views and FTS5 tables, and shows a read-only value in full": async (world) => {
    const { page, url } = await openData(world);
    await world.execute(
      url,
      "CREATE VIEW wordy AS SELECT code, printf('%.400c', 'x') || 'end' AS words FROM parcel",
      "CREATE VIRTUAL TABLE indexed_codes USING fts5(code)",
      "INSERT INTO indexed_codes SELECT code FROM parcel",
    );
    await page.reload();
    for (const name of ["indexed_codes", "wordy"]) {
      await goTo(page, name);
      await page.getByRole("heading", { name }).waitFor();
      await page.getByRole("button", { name: "Next ›" }).click();
      await cell(page, 0, 0).getByText("QL201").waitFor();
      await page.getByRole("button", { name: "‹ Previous" }).click();
      await page.getByText("1–200").waitFor();
    }
    await cell(page, 0, 1).dblclick();
    await page
      .getByRole("dialog")
      .getByText(/^x{400}end$/)
      .waitFor();
    await world.execute(url, "DROP VIEW wordy", "DROP TABLE indexed_codes");
    page.check();
  },

  "data page follows links with unusual names, and shows the structure at any width": async (world) => {
    const url = world.nodes[await world.leader()];
    await world.execute(
      url,
      'CREATE TABLE Vendor("Shop ID" INTEGER PRIMARY KEY, name)',
      "CREATE TABLE [100%](vendor REFERENCES vendor)",
      "INSERT INTO Vendor VALUES(7, 'Acme')",
      "INSERT INTO [100%] VALUES(7)",
    );
    const page = await world.open(url);
    await page.getByRole("button", { name: "Go to…" }).click();
    await page.getByRole("option", { name: "100%" }).waitFor();
    await page.keyboard.press("Escape");
    await page.goto(`${url}/console/#data/100%`);
    await cell(page, 0, 0).getByRole("link").click();
    await cell(page, 0, 1).getByText("Acme").waitFor();
    for (const width of [1180, 390]) {
      await page.setViewportSize({ width, height: 844 });
      await page.getByRole("button", { name: "Structure" }).click();
      await page.getByRole("dialog").getByText("primary key").waitFor();
      await page.keyboard.press("Escape");
    }
    await world.execute(url, "DROP TABLE [100%]", "DROP TABLE Vendor");
    page.check();
  },

  "data page shows and edits date and boolean columns as stored": async (world) => {
    const { page, url } = await openData(world);
    assert.equal(await cell(page, 0, 4).textContent(), "2026-07-31 09:10");
    assert.equal(await cell(page, 0, 5).textContent(), "0");
    await type(page, 0, 4, "2026-08-01 10:00");
    await type(page, 0, 5, "1");
    await page.getByRole("button", { name: "Save 1 row" }).click();
    await page.getByText("1 row changed at log index").waitFor();
    const stored = await fetch(`${url}/db/query?q=SELECT+at||typeof(at),typeof(ok)+FROM+parcel+WHERE+id=450`).then(
      (response) => response.json(),
    );
    assert.deepEqual(stored.results[0].values, [["2026-08-01 10:00text", "integer"]]);
    page.check();
  },

  "data page shows and edits BLOB and REAL values exactly": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(
      url,
      "CREATE TABLE sample(id BLOB PRIMARY KEY, data, n, note TEXT) WITHOUT ROWID",
      "INSERT INTO sample VALUES(x'ff80', x'00fe', 1.0, CAST(x'61ff' AS TEXT))",
    );
    const page = await open(url);
    await page.goto(`${url}/console/#data/sample`);
    await cell(page, 0, 0).getByText("x'ff80'").waitFor();
    assert.equal(await cell(page, 0, 2).textContent(), "1.0");
    await type(page, 0, 1, "x'fd'");
    await type(page, 0, 2, "2.0");
    await page.getByRole("button", { name: "Save 1 row" }).click();
    await page.getByText("1 row changed at log index").waitFor();
    const stored = await fetch(`${url}/db/query?q=SELECT+quote(data),quote(n)+FROM+sample`).then((response) =>
      response.json(),
    );
    assert.deepEqual(stored.results[0].values, [["X'FD'", "2.0"]]);
    await execute(url, "DROP TABLE sample");
    page.check();
  },

  "data page enforces foreign keys until they are switched off": async (world) => {
    const { page } = await openData(world);
    await type(page, 0, 2, "99");
    await page.getByRole("button", { name: "Save 1 row" }).click();
    const color = await page
      .getByText("FOREIGN KEY constraint failed")
      .evaluate((error) => getComputedStyle(error).color);
    const [red, green] = color.match(/\d+/g).map(Number);
    assert.ok(red > 2 * green, `the error is ${color}`);
    await page.getByRole("checkbox", { name: "Foreign keys" }).uncheck();
    await page.getByRole("button", { name: "Save 1 row" }).click();
    await page.getByText("1 row changed at log index").waitFor();
    page.check();
  },

  "data page names the tables that a delete cascades to": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(
      url,
      "CREATE TABLE project(id INTEGER PRIMARY KEY)",
      "CREATE TABLE ticket(id INTEGER PRIMARY KEY, project REFERENCES Project ON DELETE CASCADE)",
      "CREATE TABLE reply(id INTEGER PRIMARY KEY, ticket REFERENCES ticket ON DELETE CASCADE, parent REFERENCES reply ON DELETE CASCADE)",
      "CREATE TABLE invoice(id INTEGER PRIMARY KEY, ticket REFERENCES ticket ON DELETE SET NULL)",
      "CREATE TABLE payment(invoice REFERENCES invoice ON DELETE CASCADE, project REFERENCES project)",
      "INSERT INTO project VALUES(1)",
    );
    const page = await open(url);
    await page.goto(`${url}/console/#data/project`);
    await page.getByRole("button", { name: "Delete row 1" }).click();
    const warning = page.getByText(
      "it also deletes all related rows in ticket and reply, and resets the references in invoice.",
    );
    await warning.waitFor();
    await page.getByRole("checkbox", { name: "Foreign keys" }).uncheck();
    await warning.waitFor({ state: "detached" });
    await execute(url, ...["payment", "invoice", "reply", "ticket", "project"].map((table) => `DROP TABLE ${table}`));
    page.check();
  },

  "data page inserts a row and shows constraint errors": async (world) => {
    const { page } = await openData(world);
    await page.getByRole("button", { name: "Insert row" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("note").fill("first");
    await dialog.getByRole("button", { name: "Insert row" }).click();
    await dialog.getByText("NOT NULL constraint failed: parcel.code").waitFor();
    await dialog.getByLabel("code").fill("QL451");
    await dialog.getByRole("button", { name: "Insert row" }).click();
    await page.getByText("1–200 of 451").waitFor();
    assert.equal(await cell(page, 0, 1).textContent(), "QL451");
    page.check();
  },

  "data page shows a table's structure and drops the table after its name is typed": async (world) => {
    const { page } = await openData(world);
    const structure = page.getByRole("complementary", { name: "Structure of parcel" });
    await structure.getByText("→ box").waitFor();
    await structure.getByText("parcel_by_box").waitFor();
    await structure.getByRole("button", { name: "CREATE TABLE" }).click();
    await structure.getByText("CREATE TABLE parcel(id INTEGER PRIMARY KEY").waitFor();
    const more = page.getByRole("button", { name: "Actions for parcel" });
    await more.click();
    await page.getByRole("menuitem", { name: "Drop index parcel_by_box…" }).click();
    await page.getByRole("button", { name: "Drop index" }).click();
    await structure.getByText("parcel_by_box").waitFor({ state: "detached" });
    await more.click();
    await page.getByRole("menuitem", { name: "Drop table…" }).click();
    const drop = page.getByRole("button", { name: "Drop table" });
    assert.ok(await drop.isDisabled());
    await page.getByRole("dialog").getByRole("textbox").fill("parcel");
    await drop.click();
    await page
      .getByRole("navigation", { name: "Tables" })
      .getByRole("link", { name: "parcel" })
      .waitFor({ state: "detached" });
    page.check();
  },
};
