// Tests that kill nodes while the console is open. They run last, because they leave nodes stopped.
import assert from "node:assert/strict";
import { goTo, runScript } from "../steps.js";

export const failover = {
  "failover: the console reports a failed leader and its successor": async ({
    nodes,
    controlNode,
    leader,
    execute,
    open,
  }) => {
    const leaderId = await leader();
    const [follower] = Object.keys(nodes).filter((name) => name !== leaderId);
    const page = await open(nodes[follower]);
    await page.getByRole("heading", { name: `${leaderId} is the leader, and all 3 voters are up.` }).waitFor();
    await controlNode("kill", leaderId);
    await page.getByRole("heading", { name: `${leaderId}: node is unreachable.` }).waitFor();
    await page.getByText("Remedy: start the node, or replace it if it is lost").waitFor();
    await page.getByText("2 of 3 voters are available. If another voter fails, writes will stop.").waitFor();
    await page.getByRole("status").getByText("Connection refused").waitFor();
    assert.equal(await page.getByText("Connection refused").count(), 1);
    assert.doesNotMatch(await page.locator("main").innerText(), /timeout/);
    assert.doesNotMatch(await page.getByRole("row").filter({ hasText: "unreachable" }).textContent(), /up to date/);
    const successor = await leader();
    assert.notEqual(successor, leaderId);
    await execute(nodes[follower], "CREATE TABLE IF NOT EXISTS after_it(a)");
    await controlNode("start", leaderId);
    await page.getByRole("heading", { name: `${successor} is the leader, and all 3 voters are up.` }).waitFor();
    page.check();
  },

  "failover: the console suggests a longer timeout for a node that times out": async ({
    nodes,
    controlNode,
    leader,
    open,
  }) => {
    const leaderId = await leader();
    const follower = Object.keys(nodes).find((name) => name !== leaderId);
    const page = await open(nodes[leaderId]);
    await controlNode("freeze", follower);
    try {
      await page.getByText(/raise -raft-heartbeat-timeout\. Remedy: start the node/).waitFor();
    } finally {
      await controlNode("kill", follower);
      await controlNode("start", follower);
    }
    page.check();
  },

  "failover: the console reports within five seconds that its node hangs": async ({
    nodes,
    leader,
    controlNode,
    open,
  }) => {
    const leaderId = await leader();
    const follower = Object.keys(nodes).find((name) => name !== leaderId);
    const page = await open(nodes[follower]);
    await page.getByRole("heading", { name: "voters are up" }).waitFor();
    await controlNode("freeze", follower);
    try {
      // The extra second is for the test's own delays.
      await page.getByText("the data on this page is stale").waitFor({ timeout: 6000 });
    } finally {
      await controlNode("thaw", follower);
    }
    await page.getByRole("heading", { name: "voters are up" }).waitFor();
    page.check();
  },

  "failover: a transaction through a follower has a true outcome after a leader change": async ({
    nodes,
    leader,
    execute,
    select,
    open,
  }) => {
    const oldId = await leader();
    const [followerId, newId] = Object.keys(nodes).filter((name) => name !== oldId);
    await execute(nodes[oldId], "CREATE TABLE handed_over(n)");
    const page = await open(nodes[followerId]);
    await goTo(page, "Query");
    await runScript(page, "BEGIN IMMEDIATE; INSERT INTO handed_over VALUES(1)");
    await page.getByText("1 row changed.").waitFor();
    const transfer = await fetch(`${nodes[oldId]}/leader?wait`, {
      method: "POST",
      body: JSON.stringify({ id: newId }),
    });
    assert.equal(transfer.status, 200);
    await page.getByRole("button", { name: "Commit" }).click();
    await page.getByText("The transaction was committed.").waitFor();
    assert.deepEqual(await select(nodes[newId], "SELECT n FROM handed_over"), [[1]]);
    page.check();
  },

  "failover: only the banner reports a lost connection": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    page.mayFail = true;
    await page.route(/\/quorlite\/events/, (route) => route.abort());
    await page.getByRole("link", { name: "Events", exact: true }).click();
    await page.getByRole("alert").getByText("The node is unreachable.").waitFor();
    await page.context().setOffline(true);
    await page.getByText("The console cannot reach").waitFor();
    assert.equal(await page.getByRole("alert").count(), 0);
    page.check();
  },

  "failover: the console keeps the last known state and links to other nodes when its node fails": async ({
    nodes,
    controlNode,
    leader,
    open,
  }) => {
    const leaderId = await leader();
    const page = await open(nodes[leaderId]);
    await page.getByRole("heading", { name: `${leaderId} is the leader` }).waitFor();
    page.mayFail = true;
    await controlNode("kill", leaderId);
    await page.getByRole("heading", { name: `The console cannot reach ${leaderId}.` }).waitFor();
    assert.equal(await page.getByRole("table", { name: "Nodes" }).getByRole("row").count(), 4);
    assert.equal(await page.getByText("up to date").count(), 0);
    assert.equal(await page.title(), `The console cannot reach ${leaderId} · Quorlite`);
    const other = page.getByRole("status").getByRole("link").first();
    const name = await other.textContent();
    page.origin = nodes[name];
    await other.click();
    await page.getByRole("heading", { name: `${leaderId}: node is unreachable.` }).waitFor();
    await controlNode("start", leaderId);
    page.check();
  },

  "failover: without a quorum, the console lists the nodes to start and can still read": async ({
    nodes,
    controlNode,
    leader,
    open,
  }) => {
    const leaderId = await leader();
    const others = Object.keys(nodes).filter((name) => name !== leaderId);
    const page = await open(nodes[leaderId]);
    await page.getByRole("heading", { name: "voters are up" }).waitFor();
    page.mayFail = true;
    for (const name of others) await controlNode("kill", name);
    await page.getByRole("heading", { name: `${leaderId}: no leader, so writes are unavailable.` }).waitFor();
    await page.getByText(`${others.join(" and ")}: node is unreachable.`).waitFor();
    await page.getByRole("link", { name: "Query", exact: true }).click();
    await page.getByRole("textbox", { name: "SQL" }).click();
    await page.keyboard.insertText("SELECT 40 + 2");
    await page.getByRole("button", { name: "Switch to level none to read without a leader" }).click();
    await page.getByRole("button", { name: /^Run Ctrl/ }).click();
    await page.locator('[data-cell="0,0"]').getByText("42").waitFor();
    page.check();
  },
};
