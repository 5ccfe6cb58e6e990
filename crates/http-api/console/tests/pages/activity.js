// Tests for the Statements and Events pages.
import assert from "node:assert/strict";

export const activity = {
  "statements page lists the cluster's statements, sorts them and shows their plans": async ({
    nodes,
    leader,
    execute,
    open,
  }) => {
    const leaderId = await leader();
    const followerId = Object.keys(nodes).find((id) => id !== leaderId);
    const url = nodes[followerId];
    await execute(
      url,
      "CREATE TABLE measured(id INTEGER PRIMARY KEY, nick TEXT)",
      "INSERT INTO measured VALUES(1, 'a'), (2, 'b')",
    );
    const page = await open(url);
    await page.getByRole("link", { name: "Statements", exact: true }).click();
    await page.getByRole("button", { name: "Reset…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Reset", exact: true }).click();
    await page.getByText("No statements have run yet.").waitFor();

    // The console's own queries are not counted.
    await page.goto(`${url}/console/#data/measured`);
    await page.locator('[data-cell="0,1"]').waitFor();
    await page.getByRole("link", { name: "Statements", exact: true }).click();
    await page.getByText("No statements have run yet.").waitFor();

    for (const nick of ["secret", "a", "b"])
      await fetch(`${url}/db/query?q=${encodeURIComponent(`SELECT id FROM measured WHERE nick = '${nick}'`)}`);
    await execute(url, "INSERT INTO measured VALUES(3, 'secret'), (4, 'secret'), (5, 'secret')");
    await page.getByRole("button", { name: "Refresh" }).click();
    const table = page.getByRole("table", { name: "Statements" });
    const firstRow = table.getByRole("row").nth(1);
    await table.getByRole("button", { name: "Rows" }).click();
    await firstRow.getByText("INSERT INTO measured VALUES(?, ?)").waitFor();
    await table.getByRole("button", { name: "Full scans" }).click();
    const select = firstRow.getByRole("button", { name: "SELECT id FROM measured WHERE nick = ?" });
    await select.waitFor();
    const [, calls, , , , rows, errors, scans] = await firstRow.getByRole("cell").allTextContents();
    assert.deepEqual([calls, rows, errors, scans], ["3", "2", "0", "3"]);
    assert.doesNotMatch(await table.textContent(), /secret/);
    assert.match(await firstRow.locator("time").textContent(), /\d\d:\d\d:\d\d \S+$/);

    await select.click();
    await page.getByRole("group", { name: "Plan" }).getByText("SCAN measured").waitFor();
    // The follower has forwarded everything to the leader.
    await page.locator(".toolbar select").selectOption(followerId);
    await page.getByText("No statements have run yet.").waitFor();
    await page.locator(".toolbar select").selectOption(leaderId);
    await select.click();
    await page.getByRole("button", { name: "Open in editor" }).click();
    await page.getByRole("textbox", { name: "SQL" }).getByText("FROM measured WHERE nick").waitFor();
    await execute(url, "DROP TABLE measured");
    page.check();
  },

  "statements page fits every column on a phone": async ({ nodes, leader, open }) => {
    const url = nodes[await leader()];
    const sql = `SELECT name AS ${"long_".repeat(30)}name FROM sqlite_schema WHERE type = 'table' ORDER BY name`;
    await fetch(`${url}/db/query?q=${encodeURIComponent(sql)}`);
    const page = await open(url, { viewport: { width: 390, height: 844 } });
    // Use counters as large as those of a busy cluster.
    await page.route(/\/quorlite\/statements\?/, async (route) => {
      const json = await (await route.fetch()).json();
      Object.assign(json.statements[0], { calls: 1_234_567_890, rows: 987_654_321_000, full_scans: 1_234_567_890 });
      await route.fulfill({ json });
    });
    await page.getByRole("link", { name: "Statements", exact: true }).click();
    const table = page.getByRole("table", { name: "Statements" });
    await table.getByRole("button", { name: "SELECT … FROM sqlite_schema WHERE type = ? ORDER BY name" }).click();
    await table.getByRole("button", { name: "SELECT name AS long_" }).waitFor();
    await page.getByRole("group", { name: "Plan" }).waitFor();
    assert.equal(await table.getByRole("row").nth(1).getByRole("cell").count(), 8);
    for (const width of [390, 360, 320]) {
      await page.setViewportSize({ width, height: 844 });
      const cutOff = await table
        .locator("th.num, td")
        .evaluateAll((cells) =>
          cells
            .filter((cell) => cell.getBoundingClientRect().right > innerWidth || cell.scrollWidth > cell.clientWidth)
            .map((cell) => cell.textContent),
        );
      assert.deepEqual(cutOff, [], `at ${width} px`);
    }
    await page.unrouteAll({ behavior: "wait" });
    page.check();
  },

  "events page shows an election and its reason as it happens, and names a node that is down": async ({
    nodes,
    leader,
    controlNode,
    open,
  }) => {
    const oldId = await leader();
    const [newId, otherId] = Object.keys(nodes).filter((id) => id !== oldId);
    const page = await open(nodes[newId]);
    await page.getByRole("link", { name: "Events", exact: true }).click();
    const table = page.getByRole("table", { name: "Events" });
    await table.getByText(`${newId} started`, { exact: true }).waitFor();
    const transfer = await fetch(`${nodes[oldId]}/leader?wait`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ id: newId }),
    });
    assert.equal(transfer.status, 200);
    await page.locator(".toolbar select").selectOption("election");
    const newest = table.getByRole("row").nth(1);
    await newest.getByText(`${newId} was elected leader in term`).waitFor();
    await newest.getByText(`${oldId} transferred leadership because an operator requested it`).waitFor();
    assert.equal(await table.getByText(`${newId} started`, { exact: true }).count(), 0);
    await controlNode("kill", otherId);
    try {
      await page.getByText(`${otherId} did not respond, so this list may be incomplete.`).waitFor();
    } finally {
      await controlNode("start", otherId);
    }
    page.check();
  },
};
