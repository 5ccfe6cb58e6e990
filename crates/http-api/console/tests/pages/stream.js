// Tests a plain EventSource, as an application would use it, through `quorlite proxy` and with authentication.
import assert from "node:assert/strict";

const proxy = process.env.QUORLITE_PROXY;
const headers = { authorization: `Basic ${btoa(process.env.QUORLITE_USER)}`, "content-type": "application/json" };

async function post(path, body) {
  const response = await fetch(`${proxy}${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  const reply = await response.json();
  assert.equal(reply.error ?? reply.results?.[0].error, undefined);
  return reply;
}

export const stream = {
  "stream: a live query and a change feed with tickets keep updating when the leader is killed": async ({
    browser,
    controlNode,
  }) => {
    const q = "SELECT max(n) FROM counter";
    await post("/db/execute", ["CREATE TABLE counter(n INTEGER PRIMARY KEY)", "INSERT INTO counter VALUES(0)"]);
    const urls = {};
    for (const [path, scope] of [
      ["subscribe", { q }],
      ["changes", { tables: "counter" }],
    ]) {
      const { ticket } = await post(`/db/ticket?${new URLSearchParams(scope)}`);
      assert.equal((await fetch(`${proxy}/db/${path}?${new URLSearchParams(scope)}`)).status, 401);
      urls[path] = `/db/${path}?${new URLSearchParams({ ...scope, ticket })}`;
    }
    const page = await (await browser.newContext()).newPage();
    page.setDefaultTimeout(60_000);
    await page.goto(`${proxy}/version`);
    await page.evaluate((urls) => {
      Object.assign(window, {
        inserted: [],
        errors: 0,
        live: new EventSource(urls.subscribe),
        feed: new EventSource(urls.changes),
      });
      live.onmessage = ({ data }) => (window.latest = (JSON.parse(data).rows ?? JSON.parse(data).added)[0][0]);
      feed.onmessage = ({ data }) => inserted.push(...JSON.parse(data).events.map((event) => event.after.n));
      live.onerror = feed.onerror = () => errors++;
    }, urls);
    await page.waitForFunction(() => window.latest === 0 && feed.readyState === EventSource.OPEN);
    for (const n of [1, 2, 3]) {
      if (n === 2) await controlNode("kill", "proxied-leader");
      await post("/db/execute", [`INSERT INTO counter VALUES(${n})`]);
      await page.waitForFunction((n) => window.latest === n && inserted.includes(n), n);
    }
    // The proxy resumed both streams, so the browser never had to reconnect.
    assert.deepEqual(await page.evaluate(() => [inserted, errors]), [[1, 2, 3], 0]);
    await controlNode("start", "proxied-stopped");
  },
};
