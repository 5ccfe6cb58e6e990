// Tests that users with limited permissions see explanations instead of errors. They use a node with authentication and
// HTTPS.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";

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

/** Sets a user's permissions, and waits until the node has reloaded the users file. */
async function setPermissions(username, permissions) {
  const others = JSON.parse(await readFile(file, "utf8")).filter((entry) => entry.username !== username);
  await writeFile(file, JSON.stringify([...others, { username, password: PASSWORD, perms: permissions }]));
  for (let granted; String(granted) !== String(permissions);) {
    const response = await fetchAs(`${username}:${PASSWORD}`, "/quorlite/me");
    granted = response.ok ? (await response.json()).permissions : undefined;
  }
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
  return open(node, { httpCredentials: { username, password: PASSWORD }, ignoreHTTPSErrors: true });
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
    page.check();
  },

  "a user whose permission was revoked is prompted for credentials, which are not stored": async (world) => {
    const page = await openAs("helper", ["snapshot", "status", "ui"], world);
    await page.getByRole("button", { name: "Check consistency…" }).click();
    await setPermissions("operator", [
      "execute",
      "query",
      "load",
      "backup",
      "snapshot",
      "status",
      "ready",
      "remove",
      "leader-ops",
      "ui",
    ]);
    await setPermissions("helper", ["status", "ui"]);
    page.mayFail = true;
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("button", { name: "Run check", exact: true }).click();
    await dialog.getByText("This operation requires the").waitFor();
    await dialog.getByLabel("Username").fill("operator");
    await dialog.getByLabel("Password").fill(PASSWORD);
    await dialog.getByRole("button", { name: "Run check", exact: true }).click();
    await page.getByText("Consistency check started.").waitFor();
    assert.equal(await page.evaluate((secret) => JSON.stringify(localStorage).includes(secret), PASSWORD), false);
    page.check();
  },
};
