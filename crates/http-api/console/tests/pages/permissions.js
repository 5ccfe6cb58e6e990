// Tests that users with limited permissions see explanations instead of errors. They use a node with authentication and
// HTTPS.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { cell, goTo, logIn, type } from "../steps.js";

const node = process.env.QUORLITE_SECURED;
const file = process.env.QUORLITE_USERS;
const PASSWORD = "secret";

/** Sends a request directly to the node. `user` has the form `name:password`. */
function fetchAs(user, path, request = {}) {
  return fetch(`${node}${path}`, {
    ...request,
    headers: { "content-type": "application/json", authorization: `Basic ${btoa(user)}` },
  });
}

/** Adds a user or changes their password, and waits until the node has reloaded the users file. */
async function setPermissions(username, permissions, password = PASSWORD) {
  const others = JSON.parse(await readFile(file, "utf8")).filter((entry) => entry.username !== username);
  await writeFile(file, JSON.stringify([...others, { username, password, perms: permissions }]));
  while (!(await fetchAs(`${username}:${password}`, "/quorlite/me")).ok)
    await new Promise((resolve) => setTimeout(resolve, 500));
}

/** Opens the console as a user with the given permissions. */
async function openAs(username, permissions, { open }) {
  const body = JSON.stringify([
    "CREATE TABLE IF NOT EXISTS seen(id INTEGER PRIMARY KEY, a)",
    "INSERT INTO seen(a) VALUES('here')",
  ]);
  const created = await fetchAs(process.env.QUORLITE_USER, "/db/execute", { method: "POST", body });
  assert.equal(created.status, 200);
  await setPermissions(username, permissions);
  const page = await open(node, { ignoreHTTPSErrors: true });
  await logIn(page, { Username: username, Password: PASSWORD });
  return page;
}

export const permissions = {
  "a read-only user sees no write controls": async (world) => {
    const page = await openAs("reader", ["query", "status", "ui"], world);
    await page.getByRole("heading", { name: "is the only voter" }).waitFor();
    assert.equal(await page.getByRole("button", { name: "Check consistency…" }).count(), 0);
    await page.getByRole("link", { name: "Data", exact: true }).click();
    await page.getByRole("navigation", { name: "Tables" }).getByRole("link", { name: "seen" }).click();
    await page.locator('[data-cell="0,1"]').getByText("here").waitFor();
    await page.locator('[data-cell="0,1"]').dblclick();
    assert.equal(await page.getByLabel("New value").count(), 0);
    await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
    assert.equal(await page.getByRole("button", { name: "Insert row" }).count(), 0);
    await page.getByRole("link", { name: "Query", exact: true }).click();
    await page.getByText("reader has read-only access.").waitFor();
    await page.getByRole("link", { name: "Statements", exact: true }).click();
    await page.getByText("requires the leader-ops permission").waitFor();
    await page.getByRole("link", { name: "Backup", exact: true }).click();
    await page.getByText("requires the backup permission").waitFor();
    await page.getByText("requires the load permission").waitFor();
    page.check();
  },

  "a user without the status permission starts on the Data page, and can run statements": async (world) => {
    const page = await openAs("writer", ["execute", "query", "ui"], world);
    await page.getByRole("navigation", { name: "Tables" }).getByRole("link", { name: "seen" }).waitFor();
    await page.getByRole("banner").getByText("writer").waitFor();
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await page.getByRole("heading", { name: "You cannot view the cluster status." }).waitFor();
    await page.getByRole("link", { name: "Query", exact: true }).click();
    await page.getByRole("textbox", { name: "SQL" }).click();
    await page.keyboard.insertText("INSERT INTO seen(a) VALUES('by writer')");
    await page.keyboard.press("Control+Enter");
    await page.getByText("1 row changed at log index").waitFor();
    page.check();
  },

  "a user without the query permission sees statement statistics but no plans": async (world) => {
    const page = await openAs("monitor", ["leader-ops", "ui"], world);
    await page.getByRole("link", { name: "Statements", exact: true }).click();
    await page.getByRole("button", { name: "INSERT INTO seen(a) VALUES(?)" }).click();
    await page.getByText("Viewing the query plan requires the query permission.").waitFor();
    await page.getByRole("link", { name: "Events", exact: true }).click();
    await page.getByText("This page requires the status permission.").waitFor();
    await goTo(page, "Data");
    await page.getByText("This page requires the query permission.").waitFor();
    await goTo(page, "Backup");
    await page.getByText("point-in-time recovery require the status permission").waitFor();
    page.check();
  },

  "a user who is restricted to a table can browse and edit it": async (world) => {
    const page = await openAs("clerk", ["ui", "seen:select", "seen:update"], world);
    await cell(page, 0, 1).waitFor();
    assert.deepEqual(await page.getByRole("navigation", { name: "Tables" }).getByRole("link").allTextContents(), [
      "seen",
    ]);
    await type(page, 0, 1, "by clerk");
    await page.getByRole("button", { name: "Save 1 row" }).click();
    await page.getByText("1 row changed at log index").waitFor();
    page.check();
  },

  "a user who is restricted to tables is not promised a cascade that depends on the cluster setting": async (world) => {
    const body = JSON.stringify([
      "CREATE TABLE team(id INTEGER PRIMARY KEY)",
      "CREATE TABLE team_member(id INTEGER PRIMARY KEY, team REFERENCES team ON DELETE CASCADE)",
      "INSERT INTO team VALUES(1)",
      "INSERT INTO team_member VALUES(1, 1)",
    ]);
    await fetchAs(process.env.QUORLITE_USER, "/db/execute", { method: "POST", body });
    const page = await openAs("coach", ["ui", "team:select", "team:delete", "team_member:select"], world);
    await page.getByRole("button", { name: "Delete row 1" }).click();
    await page.getByText("If the cluster enforces foreign keys, the delete can cascade").waitFor();
    assert.equal(await page.getByText("The delete cascades").count(), 0);
    assert.equal(await page.getByRole("button", { name: "Actions for team" }).count(), 0);
    await page.getByRole("button", { name: "Save 1 row" }).click();
    await page.getByText("1 row changed at log index").waitFor();
    const members = await fetchAs(process.env.QUORLITE_USER, "/db/query?q=SELECT+count(*)+FROM+team_member");
    assert.deepEqual((await members.json()).results[0].values, [[1]]);
    page.check();
  },

  "a login lasts until a revocation or a logout, and only in its tab": async (world) => {
    const page = await openAs("helper", ["execute", "query", "ui"], world);
    await cell(page, 0, 1).waitFor();
    await page.reload();
    await page.getByText(/^1–\d of \d/).waitFor();
    assert.equal(await page.evaluate(() => JSON.stringify(localStorage).includes("Basic") || document.cookie), "");
    await type(page, 0, 1, "still unsaved");
    await setPermissions("helper", ["execute", "query", "ui"], "changed");
    await page.getByRole("alert").getByText("You were logged out").waitFor();
    assert.equal(await page.getByRole("grid").count(), 0);
    await logIn(page, { Username: "helper", Password: PASSWORD });
    await page.getByRole("alert").getByText("The credentials are invalid").waitFor();
    await logIn(page, { Password: "changed" });
    await page.getByRole("button", { name: "Discard" }).click();
    await page.getByRole("button", { name: "Logged in as helper" }).click();
    await page.getByRole("menuitem", { name: "Log out" }).click();
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
    page.check();
  },
};
