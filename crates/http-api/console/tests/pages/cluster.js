// Tests for the Cluster page: the health headline, the node table and cluster operations.
import assert from "node:assert/strict";
import { goTo } from "../steps.js";

export const cluster = {
  "cluster page shows the leader and the followers": async ({ nodes, leader, open }) => {
    const leaderId = await leader();
    const page = await open(nodes[leaderId]);
    await page.getByRole("heading", { name: `${leaderId} is the leader, and all 3 voters are up.` }).waitFor();
    assert.equal(await page.title(), `${leaderId} is the leader · Quorlite`);
    await page.getByText(new RegExp(`backup.* of disk space free on ${leaderId}`)).waitFor();
    const table = page.getByRole("table", { name: "Nodes" });
    assert.equal(await table.getByRole("row").count(), 4);
    await table.getByRole("row", { name: new RegExp(`^${leaderId}.*this node.*leader.*up to date`) }).waitFor();
    for (const title of ["Writes", "Reads", "Write latency", "Replication lag", "Disk", "Memory"])
      await page.getByRole("img", { name: `${title} over time` }).waitFor();
    await page.getByRole("button", { name: "Raft" }).click();
    await page.getByText("commit_index", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Status as JSON" }).click();
    assert.equal(JSON.parse(await page.locator(".more pre").textContent()).store.node_id, leaderId);
    page.check();
  },

  "cluster page has no overlapping labels at any width": async ({ nodes, leader, open }) => {
    const page = await open(nodes[await leader()]);
    // Use names as long as those in Kubernetes.
    await page.route(/\/nodes\?/, async (route) => {
      const json = await (await route.fetch()).json();
      for (const node of json.nodes)
        Object.assign(node, {
          id: `quorlite-production-${node.id}`,
          api_addr: `http://${node.id}.quorlite.default.svc.cluster.local:4001`,
        });
      await route.fulfill({ json });
    });
    await page.reload();
    const table = page.getByRole("table", { name: "Nodes" });
    await table.getByText("quorlite-production-n1").waitFor();
    for (let width = 780; width <= 1920; width += 30) {
      await page.setViewportSize({ width, height: 900 });
      const overlaps = await table.evaluate((element) => {
        const labels = [];
        const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
        while (walker.nextNode()) {
          const range = document.createRange();
          range.selectNode(walker.currentNode);
          if (!walker.currentNode.parentElement.matches(".sr-only"))
            for (const box of range.getClientRects()) labels.push({ text: range.toString(), box });
        }
        const overlap = (a, b) =>
          a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom;
        return labels.flatMap((a, i) =>
          labels
            .slice(i + 1)
            .filter((b) => overlap(a.box, b.box))
            .map((b) => `${a.text} / ${b.text}`),
        );
      });
      assert.deepEqual(overlaps, [], `at ${width} px`);
    }
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "cluster page keeps each legend inside its chart": async ({ nodes, leader, open }) => {
    const page = await open(nodes[await leader()], { viewport: { width: 1280, height: 900 } });
    await page.getByRole("img", { name: "Disk over time" }).waitFor();
    for (const width of [800, 1024, 1280, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      const overflowing = await page
        .locator("figcaption")
        .evaluateAll((legends) =>
          legends.filter((legend) => legend.scrollWidth > legend.clientWidth).map((legend) => legend.textContent),
        );
      assert.deepEqual(overflowing, [], `at ${width} px`);
    }
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "cluster page labels the lag axis at any width": async ({ nodes, leader, open }) => {
    const page = await open(nodes[await leader()]);
    const axis = page.getByRole("columnheader", { name: "entries behind" });
    assert.deepEqual((await axis.innerText()).split("\n"), ["Entries behind", "10k", "1k", "100", "0"]);
    for (const width of [770, 1024, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      const title = await axis.getByText("Entries behind").boundingBox();
      const zero = await axis.getByText("0", { exact: true }).boundingBox();
      const dot = await page.locator(".dot.leader").boundingBox();
      assert.ok(title.y + title.height <= zero.y, `the title is above the ticks at ${width} px`);
      assert.ok(
        Math.abs(zero.x + zero.width / 2 - (dot.x + dot.width / 2)) < 1,
        `the leader is at zero at ${width} px`,
      );
    }
    page.check();
  },

  "cluster page charts the node's history, with the reads of all nodes": async ({
    nodes,
    leader,
    execute,
    select,
    open,
  }) => {
    const leaderId = await leader();
    const url = nodes[leaderId];
    const page = await open(url);
    const follower = await open(nodes[Object.keys(nodes).find((id) => id !== leaderId)]);
    await execute(url, "CREATE TABLE IF NOT EXISTS beat(n INTEGER)");
    const heading = page.getByRole("heading", { name: /^An average write takes [\d.]+ ms$/ });
    const reads = follower.locator("figcaption", { hasText: "all nodes" }).locator("em");
    for (let n = 0; !(await heading.isVisible()) || !(Number.parseFloat(await reads.textContent()) > 0.5); n++) {
      assert.ok(n < 1000, "the charts do not show the load");
      await Promise.all([
        execute(url, ["INSERT INTO beat VALUES(?)", n]),
        select(url, "SELECT 1"),
        page.waitForTimeout(50),
      ]);
    }
    await page.getByText("replication to a quorum").waitFor();
    page.check();
    follower.check();
  },

  "cluster page charts a day with clock times, and a gap only where the node was down": async ({ nodes, open }) => {
    const page = await open(nodes.n1, { timezoneId: "Asia/Kolkata", locale: "en-US" });
    let endMinute = -300;
    await page.route(/\/metrics\/samples/, async (route) => {
      const json = await (await route.fetch({ url: `${nodes.n1}/metrics/samples` })).json();
      const since = Date.parse(new URL(route.request().url()).searchParams.get("since"));
      const { values } = json.values.at(-1);
      const samples = [];
      for (let minute = -1438; minute < endMinute; minute += 2) {
        const at = Date.now() + minute * 60_000;
        const process = { ...values.process, uptime: (minute + 1440) * 60_000 };
        const isDown = minute > -700 && minute < -600;
        const readings = { ...values, process, "cdc.service": { fifo_size: 77 } };
        if (!isDown && at > since + 60_000) samples.push({ timestamp: new Date(at).toISOString(), values: readings });
      }
      await route.fulfill({ json: { ...json, cdc_enabled: true, values: samples } });
    });
    await page.getByRole("button", { name: "24 h" }).click();
    await page.locator("figcaption", { hasText: "Webhook backlog" }).getByText("77").waitFor();
    await page.getByText("Times in GMT+5:30").waitFor();
    const errors = page.getByRole("img", { name: "Errors over time" });
    await errors.getByText("12:00").waitFor();
    const lines = await errors
      .locator("path")
      .evaluateAll((all) => all.map((path) => [getComputedStyle(path).stroke, path.getAttribute("d")]));
    assert.notEqual(lines[0][0], lines[1][0]);
    assert.equal(lines[0][1].match(/M/g).length, 2);

    // The samples from the time when the tab was hidden extend the line without a gap.
    const setHidden = (value) =>
      page.evaluate((value) => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
      }, value);
    await setHidden(true);
    endMinute = -30;
    await setHidden(false);
    const line = errors.locator("path").first();
    await page.waitForFunction(
      ([path, length]) => path.getAttribute("d").length > length * 1.1,
      [await line.elementHandle(), lines[0][1].length],
    );
    assert.equal((await line.getAttribute("d")).match(/M/g).length, 2);
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "cluster page links a remedy to its pages": async ({ nodes, open }) => {
    const page = await open(nodes.n1);
    const path = "docs/reference/backups.md#histories";
    const problem = {
      name: "backup_failing",
      severity: "critical",
      node: "n1",
      summary: "failing",
      description: "none",
      remedy: `see ${path}`,
    };
    await page.evaluate(() =>
      document.head.insertAdjacentHTML("afterbegin", '<meta name="repository" content="https://example.com/a/b">'),
    );
    await page.route(/\/quorlite\/problems/, (route) => route.fulfill({ json: { problems: [problem] } }));
    assert.equal(
      await page.getByRole("link", { name: path }).getAttribute("href"),
      `https://example.com/a/b/blob/main/${path}`,
    );
    await goTo(page, "Open the backup page.");
    await page.getByRole("heading", { name: "Restore from a file" }).waitFor();
    page.check();
  },

  "cluster page demotes and promotes a node, and shows the text of an error": async ({ nodes, leader, open }) => {
    const leaderId = await leader();
    const id = Object.keys(nodes).find((name) => name !== leaderId);
    const page = await open(nodes[leaderId]);
    const choose = async (verb) => {
      await page.getByRole("button", { name: `Actions for ${id}` }).click();
      await page.getByRole("menuitem", { name: verb }).click();
      await page.getByRole("button", { name: `${verb} ${id}` }).click();
    };
    page.mayFail = true;
    await page.route(/\/demote/, (route) => route.continue({ postData: '{"id":"nobody"}' }), { times: 1 });
    await choose("Demote");
    assert.equal(await page.getByRole("dialog").getByRole("alert").textContent(), "node not found in cluster");
    await page.getByRole("button", { name: `Demote ${id}` }).click();
    await page.getByRole("row", { name: new RegExp(`^${id} read replica`) }).waitFor();
    await choose("Promote");
    await page.getByRole("row", { name: new RegExp(`^${id} voter`) }).waitFor();
    page.check();
  },

  "cluster page transfers leadership after a confirmation": async ({ nodes, leader, open }) => {
    const leaderId = await leader();
    const successor = Object.keys(nodes).find((name) => name !== leaderId);
    const page = await open(nodes[leaderId]);
    await page.getByRole("button", { name: `Actions for ${successor}` }).click();
    await page.getByRole("menuitem", { name: "Make leader…" }).click();
    const dialog = page.getByRole("dialog", { name: `Make ${successor} the leader?` });
    await dialog.getByText(`POST /leader?wait {"id":"${successor}"}`).waitFor();
    assert.equal(await page.evaluate(() => document.activeElement.textContent), "Cancel");
    await dialog.getByRole("button", { name: "Transfer leadership" }).click();
    await page.getByRole("heading", { name: `${successor} is the leader, and all 3 voters are up.` }).waitFor();
    assert.equal(await leader(), successor);
    page.check();
  },

  "cluster page starts a consistency check and compacts the log": async ({ nodes, leader, open }) => {
    const leaderId = await leader();
    const page = await open(nodes[leaderId]);
    await page.getByRole("button", { name: "Check consistency…" }).click();
    await page.getByRole("button", { name: "Run check", exact: true }).click();
    await page.getByText("Consistency check started.").waitFor();
    await page.getByRole("button", { name: `Actions for ${leaderId}` }).click();
    await page.getByRole("menuitem", { name: "Compact log…" }).click();
    await page.getByRole("dialog").getByText("This does not create a backup.").waitFor();
    await page.keyboard.press("Escape");
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: "Go to" }).fill("compact");
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Compact log", exact: true }).click();
    await page.getByText(`Compacted the log on ${leaderId}.`).waitFor();
    page.check();
  },

  "keyboard shortcuts open pages, tables and actions": async ({ nodes, leader, execute, open }) => {
    const url = nodes[await leader()];
    await execute(url, "CREATE TABLE IF NOT EXISTS found_by_name(a)");
    const page = await open(url);
    await page.getByRole("navigation", { name: "Pages" }).waitFor();
    for (const [key, name] of [
      ["d", "Data"],
      ["b", "Backup"],
      ["q", "Query"],
      ["c", "Cluster"],
    ]) {
      await page.keyboard.press("g");
      await page.keyboard.press(key);
      await page.locator(`.pages [aria-current=page]:text-is("${name}")`).waitFor();
      // The editor takes the focus once it has loaded, and would capture the shortcuts.
      if (key === "q") {
        await page.locator(".cm-focused").waitFor();
        await page.locator(".brand").focus();
      }
    }
    await page.keyboard.press("Control+k");
    await page.getByRole("combobox", { name: "Go to" }).fill("found_by");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "found_by_name" }).waitFor();
    await page.keyboard.press("?");
    await page.getByRole("dialog", { name: "Keyboard shortcuts" }).waitFor();
    await page.keyboard.press("Escape");
    const before = await page.evaluate(() => document.documentElement.dataset.theme);
    await page.getByRole("button", { name: "Toggle theme" }).click();
    await page.reload();
    assert.notEqual(await page.evaluate(() => document.documentElement.dataset.theme), before);
    page.check();
  },

  "theme follows a change of the system's setting": async ({ nodes, leader, open }) => {
    const page = await open(nodes[await leader()], { colorScheme: "light" });
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    }
    page.check();
  },
};
