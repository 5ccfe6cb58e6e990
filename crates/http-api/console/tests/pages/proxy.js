// Tests the console through `quorlite proxy`, on a cluster with authentication. They end by removing a node.
import assert from "node:assert/strict";
import { download, goTo, logIn, runScript } from "../steps.js";

const url = process.env.QUORLITE_PROXY;
const token = process.env.QUORLITE_TOKEN;

export const proxy = {
  "proxy: the login survives a failover, and an action reaches only the node that it names": async ({
    open,
    controlNode,
  }) => {
    const page = await open(url);
    await logIn(page, { "API token": token });
    const badge = page.locator(".here b");
    const first = await badge.textContent();
    await page.getByRole("button", { name: `Actions for ${first}` }).click();
    await page.getByRole("menuitem", { name: "Compact log…" }).click();
    page.mayFail = true;
    await controlNode("kill", `proxied-${first}`);
    await badge.filter({ hasNotText: first }).waitFor();
    await page.getByRole("button", { name: "Compact log", exact: true }).click();
    await page.getByRole("dialog").getByRole("alert").getByText(`is meant for node ${first}`).waitFor();
    await page.keyboard.press("Escape");
    // The cluster is idle, so any rate would come from the counters of two different nodes.
    const reads = page.locator("figcaption", { hasText: `without ${first}` }).locator("em");
    assert.match(await reads.textContent(), /^(–|\d(\.\d+)?)$/);
    await goTo(page, "Query");
    await runScript(page, "CREATE TABLE after_failover(a)");
    await page.getByText("Done.").waitFor();
    await goTo(page, "Backup");
    assert.equal(
      await (await download(page, page.getByRole("button", { name: "Download", exact: true }))).failure(),
      null,
    );
    await controlNode("start", "proxied-stopped");
    page.check();
  },

  "proxy: the console of a removed node reports the removal": async ({ open }) => {
    const headers = { authorization: `Bearer ${token}` };
    const { nodes } = await (await fetch(`${url}/nodes?ver=2`, { headers })).json();
    const { id, api_addr } = nodes.find((node) => node.reachable && !node.leader);
    const page = await open(api_addr);
    await logIn(page, { "API token": token });
    await page.getByRole("button", { name: `Actions for ${id}` }).click();
    await page.getByRole("menuitem", { name: "Remove…" }).click();
    await page.getByRole("button", { name: `Remove ${id}` }).click();
    await page.getByRole("heading", { name: `${id} was removed from the cluster.` }).waitFor();
    assert.doesNotMatch(await page.locator("#app").innerText(), /no leader/);
    page.check();
  },
};
