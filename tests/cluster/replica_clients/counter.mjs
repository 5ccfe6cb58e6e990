// Counts rows with @libsql/client; see test_distant_replica.py.
import { createInterface } from "node:readline";
import { createClient } from "@libsql/client/http";

const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) FROM t";
const client = createClient({ url: `http://${process.argv[2]}` });

async function executeInTransaction(mode, sql) {
  const transaction = await client.transaction(mode);
  const result = await transaction.execute(sql);
  await transaction.commit();
  return result;
}

for await (const line of createInterface({ input: process.stdin })) {
  if (line === "write") await client.execute(INSERT);
  if (line === "commit") await executeInTransaction("write", INSERT);
  const result = line === "transaction" ? await executeInTransaction("read", COUNT) : await client.execute(COUNT);
  console.log(String(result.rows[0][0]));
}
client.close();
