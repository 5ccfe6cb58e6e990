// Transfers money in an interactive transaction, and retries the transaction after a conflict.
//
// usage: node transfer.mjs FROM TO AMOUNT URL

/** The transaction ended without any effect, so it is safe to run it again. */
class RolledBack extends Error {}

/** Sends one request and returns the response body. Throws if the request or a statement failed. */
async function post(url, body, token) {
  const headers = { "Content-Type": "application/json" };
  if (token) headers["X-Quorlite-Transaction"] = token;
  const response = await fetch(url, { method: "POST", headers, body: body && JSON.stringify(body) });
  if (!response.ok && response.status !== 409) throw new Error(`${response.status}: ${await response.text()}`);
  const reply = await response.json();
  // Check the code, not only the status: 409 with transaction_committed must not be retried.
  if (["transaction_conflict", "transaction_aborted"].includes(reply.code)) throw new RolledBack(reply.error);
  const failed = [reply, ...(reply.results ?? [])].find((part) => part.error);
  if (failed) throw new Error(failed.error);
  return reply;
}

/** Commits. If the outcome is unknown, repeats the request, which returns the outcome of the first attempt. */
async function commit(url, token) {
  for (let tries = 1; ; tries++) {
    try {
      return await post(`${url}/db/transaction/commit`, undefined, token);
    } catch (error) {
      if (error instanceof RolledBack || tries === 10) throw error;
    }
  }
}

/** Runs `work` in a transaction, and retries after conflicts. `work` receives a function that executes a statement. */
async function transaction(url, work) {
  for (;;) {
    const { transaction: token } = await post(`${url}/db/transaction`, { mode: "write" });
    const execute = async (...statement) => (await post(`${url}/db/request`, [statement], token)).results[0];
    try {
      const result = await work(execute);
      await commit(url, token);
      return result;
    } catch (error) {
      if (error instanceof RolledBack) continue;
      await post(`${url}/db/transaction/rollback`, undefined, token);
      throw error;
    }
  }
}

const [source, destination, amount] = process.argv.slice(2, 5).map(Number);
const left = await transaction(process.argv[5], async (execute) => {
  const { values } = await execute("SELECT balance FROM account WHERE id = ?", source);
  const balance = values[0][0];
  if (balance < amount) throw new Error(`account ${source} has only ${balance}`);
  await execute("UPDATE account SET balance = balance - ? WHERE id = ?", amount, source);
  await execute("UPDATE account SET balance = balance + ? WHERE id = ?", amount, destination);
  return balance - amount;
});
console.log("left:", left);
