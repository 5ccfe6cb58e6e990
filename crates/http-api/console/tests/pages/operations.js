// Tests that uploads, downloads and restores keep their progress and their outcome on every page.
import assert from "node:assert/strict";
import { goTo, holdRequest } from "../steps.js";

async function openBackup({ nodes, leader, execute, open }, ...statements) {
  const url = nodes[await leader()];
  for (const statement of statements) await execute(url, statement);
  const page = await open(url);
  await goTo(page, "Backup");
  return { page, url };
}

export const operations = {
  "operations: a failed upload and a failed download show their reasons on another page": async (world) => {
    const { page } = await openBackup(world);
    page.mayFail = true;
    const releaseUpload = await holdRequest(page, /\/db\/load/);
    await page
      .getByLabel("File to load")
      .setInputFiles({ name: "bad.sql", mimeType: "text/plain", buffer: Buffer.from("CREATE TABEL x(a);") });
    await page.getByRole("button", { name: "Run script" }).click();
    await page.getByLabel("in the hour before").fill("2001-01-01T00:00");
    await page.getByRole("button", { name: "Use this time" }).click();
    const releaseDownload = await holdRequest(page, /\/db\/backup/);
    await page.getByRole("button", { name: "Download database" }).click();
    await goTo(page, "Events");
    await page.getByRole("status").getByText("Upload bad.sql").waitFor();
    await page.getByRole("status").getByText("Preparing the backup…").waitFor();
    releaseUpload();
    releaseDownload();
    await page
      .getByRole("alert")
      .getByText(/syntax error/)
      .waitFor();
    await page.getByRole("alert").filter({ hasText: "Download before.sqlite3" }).getByText(/2001/).waitFor();
    page.check();
  },

  "operations: a running restore offers no Cancel, and ends on another page": async (world) => {
    const filter = `id IN (${Array.from({ length: 100 }, (_, i) => i).join(", ")})`;
    const { page, url } = await openBackup(
      world,
      "CREATE TABLE revived(id INTEGER PRIMARY KEY)",
      "INSERT INTO revived VALUES(1)",
      `DELETE FROM revived WHERE ${filter}`,
    );
    await page.getByLabel("Statements containing").fill("DELETE FROM revived");
    await page.getByRole("button", { name: "Find" }).click();
    assert.ok(await page.getByText(filter).evaluate((code) => code.scrollWidth <= code.clientWidth));
    await page.getByRole("button", { name: "Before this…" }).click();
    await page.getByLabel("Tables", { exact: true }).fill("revived");
    await page.getByRole("button", { name: "Preview" }).click();
    await page.getByRole("button", { name: "Restore…" }).click();
    const release = await holdRequest(page, /\/quorlite\/restore/);
    await page.getByRole("dialog").getByRole("button", { name: "Restore", exact: true }).click();
    await goTo(page, "Events");
    await page.getByRole("status").getByText("Restore revived").waitFor();
    assert.equal(await page.getByRole("button", { name: "Cancel" }).count(), 0);
    release();
    await page.getByText("revived: insert 1 row").waitFor();
    assert.deepEqual(await world.select(url, "SELECT id FROM revived"), [[1]]);
    await world.execute(url, "DROP TABLE revived");
    page.check();
  },

  "operations: the timeline stays current, and ages follow the node's clock": async (world) => {
    const { page, url } = await openBackup(world, "CREATE TABLE IF NOT EXISTS unrelated(a)");
    await page.clock.install({ time: Date.now() + 5 * 3600_000 });
    await page.reload();
    await page.getByText(/You can restore to any time up to \d+ s ago/).waitFor();
    const ticks = page.locator(".timeline i");
    await ticks.first().waitFor();
    const count = await ticks.count();
    await (await fetch(`${url}/quorlite/backups`, { method: "POST" })).text();
    await page.clock.fastForward(15_000);
    await ticks.nth(count).waitFor();
    page.check();
  },

  "operations: a large download is written directly to the chosen file": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    await page.route(/\/status$/, async (route) => {
      const json = await (await route.fetch()).json();
      json.store.sqlite3.db_size = 5e9;
      await route.fulfill({ json });
    });
    await goTo(page, "Backup");
    await page.getByText("5.00 GB on disk").waitFor();
    // A test cannot operate the native file dialog, so choose a file in the origin's private file system.
    await page.evaluate(async () => {
      window.chosen = await (await navigator.storage.getDirectory()).getFileHandle("backup", { create: true });
      window.showSaveFilePicker = async () => window.chosen;
    });
    await page.getByRole("button", { name: "Download", exact: true }).click();
    await page.getByText(/B saved\./).waitFor();
    assert.equal(
      await page.evaluate(async () => (await window.chosen.getFile()).slice(0, 15).text()),
      "SQLite format 3",
    );
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },
};
