// Retries writes across a failover. Each retry goes to the next node with the same idempotency key, so the write is
// applied exactly once. See docs/internals/retries.md for the complete contract.
//
// usage: node client.mjs ROWS URL…     inserts ROWS rows into the table `visits`, one at a time
import { randomUUID } from "node:crypto";

/** Runs the statements exactly once and returns their results; throws if one fails. */
async function execute(nodes, statements, timeoutMs = 30_000) {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": randomUUID(), "X-Quorlite-Attempt": "first" };
  const request = { method: "POST", headers, body: JSON.stringify(statements) };
  for (const deadline = Date.now() + timeoutMs; Date.now() < deadline; ) {
    let [step, text] = ["resend", ""];
    try {
      const response = await fetch(`${nodes[0]}/db/execute`, { ...request, signal: AbortSignal.timeout(10_000) });
      text = await response.text();
      step = response.headers.get("X-Quorlite-Next") ?? ([502, 503, 504].includes(response.status) ? "resend" : "unknown");
    } catch {
      // The node is unreachable, or the connection dropped. Try the next node.
    }
    if (step === "unknown") throw new Error(`the write may or may not have been applied: ${text}`);
    if (step === "done") {
      const reply = text.startsWith("{") ? JSON.parse(text) : { results: [], error: text };
      const failed = [reply, ...reply.results].find((part) => "error" in part);
      if (failed) throw new Error(failed.error);
      return reply.results;
    }
    if (step !== "retry") headers["X-Quorlite-Attempt"] = "resend";
    nodes.push(nodes.shift());
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error("no node responded before the timeout");
}

const [rows, ...nodes] = process.argv.slice(2);
for (let row = 0; row < Number(rows); row++) {
  await execute(nodes, [["INSERT INTO visits(who) VALUES(?)", row]]);
}
