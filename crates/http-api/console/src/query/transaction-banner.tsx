// Shows the state of the tab's transaction on every page.

import { endTransaction, running } from "./run";
import { transaction } from "./transaction";

const DESCRIPTIONS = {
  open: "A transaction is open.",
  failed: "The transaction failed. None of its changes were committed.",
  unknown: "The outcome of the commit is unknown.",
};

export function TransactionBanner() {
  const current = transaction.value;
  if (!current) return null;
  const button = (label: string, sql: string) => (
    <button class="plain" disabled={running.value !== null} onClick={() => endTransaction(sql)}>
      {label}
    </button>
  );
  return (
    <div class="banner operation transaction" role="status">
      <p>{DESCRIPTIONS[current.status]}</p>
      {current.status === "open" && button("Commit", "COMMIT")}
      {current.status === "unknown" ? button("Repeat the commit", current.commit.sql) : button("Roll back", "ROLLBACK")}
    </div>
  );
}
