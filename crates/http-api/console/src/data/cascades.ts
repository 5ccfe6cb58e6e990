// Finds the tables that a DELETE changes through the actions of foreign keys.

import { formatList } from "../format";
import type { Table } from "./schema";

/** Returns a warning that names the tables to which a DELETE from `table` cascades, or "" if there are none. */
export function describeCascades(table: string, tables: Table[]): string {
  const deleted = new Set<string>();
  const updated = new Set<string>();
  // The loop also visits the names that it adds.
  const parents = new Set([table]);
  for (const parent of parents) {
    for (const child of tables) {
      for (const key of child.foreignKeys) {
        if (key.table !== parent) continue;
        if (key.onDelete === "CASCADE") {
          deleted.add(child.name);
          parents.add(child.name);
        } else if (key.onDelete === "SET NULL" || key.onDelete === "SET DEFAULT") {
          updated.add(child.name);
        }
      }
    }
  }
  const effects = [];
  if (deleted.size > 0) effects.push(`deletes all related rows in ${formatList([...deleted])}`);
  if (updated.size > 0) effects.push(`resets the references in ${formatList([...updated])}`);
  return effects.length > 0 ? `The delete cascades: it also ${effects.join(", and ")}.` : "";
}
