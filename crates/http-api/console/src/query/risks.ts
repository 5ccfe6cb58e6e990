// Describes the statements that the Query page runs only after a confirmation.

import { formatList } from "../format";
import { droppedTable, isUnfilteredWrite, type ParsedStatement } from "./statements";

export interface Risk {
  title: string;
  lines: string[];
  confirmLabel: string;
}

/**
 * Returns the text of one confirmation for all of `parts`, or undefined if they need none. `dropWarnings` are added if
 * a table is dropped.
 */
export function describeRisk(parts: ParsedStatement[], dropWarnings: string[]): Risk | undefined {
  const unfiltered = parts.filter(isUnfilteredWrite);
  const unfilteredLines = unfiltered.length > 0 ? [describeUnfilteredWrites(unfiltered)] : [];
  const tables = [...new Set(parts.flatMap((part) => droppedTable(part) ?? []))];
  if (tables.length > 0) {
    const noun = tables.length === 1 ? "table" : "tables";
    return {
      title: `Drop ${noun} ${formatList(tables)}?`,
      lines: [
        `All rows in the ${noun} will be deleted on every node.`,
        ...dropWarnings,
        ...unfilteredLines,
        "After the change is committed, you can undo it only by restoring a backup.",
      ],
      confirmLabel: `Drop ${noun}`,
    };
  }
  if (unfiltered.length === 0) return undefined;
  const verbs = new Set(unfiltered.map((part) => part.verb));
  const action = verbs.size > 1 ? "Change" : verbs.has("DELETE") ? "Delete" : "Update";
  return {
    title: `${action} all rows?`,
    lines: [...unfilteredLines, "After the change is committed, you need a backup or the log archive to undo it."],
    confirmLabel: `${action} all rows`,
  };
}

function describeUnfilteredWrites(parts: ParsedStatement[]): string {
  const [first] = parts;
  if (first && parts.length === 1)
    return `The ${first.verb} on line ${first.line} has no WHERE clause, so it applies to every row of its table.`;
  return `${parts.length} statements, starting on line ${first?.line}, have no WHERE clause, so they apply to every row.`;
}
