// Formats SQLite values for display and as SQL literals.

import { type Cell, NumberLiteral } from "../api/rows";

/** Maximum number of characters that a grid cell shows. */
const CELL_CHARS_MAX = 300;

export const hex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** Returns the full value as text. */
export const cellText = (cell: Cell): string =>
  cell === null ? "" : cell instanceof Uint8Array ? `x'${hex(cell)}'` : String(cell);

/** Returns a single-line, truncated form of the value for a grid cell. */
export function cellPreview(cell: Cell): string {
  if (cell === null) return "NULL";
  if (cell instanceof Uint8Array)
    return `x'${hex(cell.subarray(0, 16))}${cell.length > 16 ? `…' ${cell.length} bytes` : "'"}`;
  return typeof cell === "string" ? cell.slice(0, CELL_CHARS_MAX).replace(/[\r\n]+/g, " ↵ ") : String(cell);
}

/** Returns the value as a SQL literal. */
export function sqlLiteral(cell: Cell): string {
  if (cell === null) return "NULL";
  return typeof cell === "string" ? `'${cell.replaceAll("'", "''")}'` : cellText(cell);
}

/** Splits generated SQL for syntax highlighting. The parts at odd indexes are keywords or string literals. */
export const splitForHighlighting = (sql: string): string[] =>
  sql.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|COLLATE BINARY|IS NULL|IS|NULL)\b(?!"))/);

export const isNumber = (cell: Cell): boolean =>
  typeof cell === "number" || typeof cell === "bigint" || cell instanceof NumberLiteral;

/** Quotes an identifier if necessary. */
export const quoteIdentifier = (word: string): string =>
  /^[a-z_][a-z0-9_]*$/i.test(word) && !KEYWORDS.has(word.toLowerCase()) ? word : `"${word.replaceAll('"', '""')}"`;

/** SQLite's keywords, from https://sqlite.org/lang_keywords.html. */
export const KEYWORDS = new Set(
  `abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(
    /\s+/,
  ),
);
