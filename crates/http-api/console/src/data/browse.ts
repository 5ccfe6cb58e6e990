// Reads a table one page at a time. It uses keyset pagination instead of OFFSET, so the last page is as fast as the
// first. Only a view or a virtual table, which has no key, needs OFFSET.

import { signal } from "@preact/signals";
import { type Cell, NumberLiteral } from "../api/rows";
import { isBlobLikeText, type Level, queryRows } from "../api/sql";
import { isNumber, sqlLiteral, quoteIdentifier } from "../ui/cell";
import { primaryKeyColumns, type Table } from "./schema";

export const PAGE_ROWS = 200;

/** Row counts by table name. A count is null if counting timed out. */
export const rowCounts = signal<ReadonlyMap<string, number | null>>(new Map());

/** If counting a table's rows takes longer, the list shows `?`. Clicking it counts again without a timeout. */
export const COUNT_TIMEOUT = "200ms";

export interface Row {
  /** The row's primary key or rowid. */
  key: Cell[];
  cells: Cell[];
}

export interface Page {
  /** The table as it was when the page was read. The cells are in the order of its columns. */
  table: Table;
  /** The number of rows before this page. */
  offset: number;
  rows: Row[];
  hasNewer: boolean;
  hasOlder: boolean;
}

/** The key and the offset where a page starts, and the direction to read in. Null selects the newest rows. */
export type PageCursor = { key: Cell[]; offset: number; direction: "older" | "newer" } | null;

/** Returns an alias for the rowid that no column shadows. */
const rowidAlias = (table: Table): string =>
  ["rowid", "_rowid_", "oid"].find((candidate) =>
    table.columns.every((column) => column.name.toLowerCase() !== candidate),
  ) ?? "rowid";

/**
 * Returns the quoted columns that uniquely identify a row. Views and virtual tables have none, and are read-only here.
 */
export function rowKeyColumns(table: Table): string[] {
  if (table.type !== "table") return [];
  const key = primaryKeyColumns(table);
  const columns = key.map((column) => table.columns.find((candidate) => candidate.name === column));
  const isInteger = columns.length === 1 && columns[0]?.type === "integer";
  // SQLite allows NULL in any other primary key, unless its columns are declared NOT NULL.
  const isKeyNotNull =
    isInteger || table.withoutRowid || (key.length > 0 && columns.every((column) => column?.notNull));
  return isKeyNotNull ? key.map(quoteIdentifier) : [rowidAlias(table)];
}

/**
 * Appends a value to `values` and returns its placeholder. A string that looks like a BLOB literal is inlined instead,
 * because the API would bind it as a BLOB. Infinity is also inlined, because it is not a valid parameter.
 */
export function bindValue(value: Cell, values: Cell[]): string {
  if (isBlobLikeText(value)) return sqlLiteral(value);
  if (value instanceof NumberLiteral && !Number.isFinite(Number(value))) return value.text;
  values.push(value);
  return "?";
}

export async function readPage(table: Table, filter: string, cursor: PageCursor, level: Level): Promise<Page> {
  const key = rowKeyColumns(table);
  const columns = table.columns.map((column) => quoteIdentifier(column.name));
  const offset = cursor?.offset ?? 0;
  const isAscending = key.length > 0 && cursor?.direction === "newer";
  const values: Cell[] = [];
  const conditions = filter.trim() ? [`(${filter}\n)`] : [];
  const rowValue = (terms: string[]) => (terms.length === 1 ? terms[0] : `(${terms.join(", ")})`);
  if (cursor && key.length)
    conditions.push(
      `${rowValue(key)} ${isAscending ? ">" : "<"} ${rowValue(cursor.key.map((value) => bindValue(value, values)))}`,
    );
  const order = key.length
    ? ` ORDER BY ${key.map((column) => `${column} ${isAscending ? "ASC" : "DESC"}`).join(", ")}`
    : "";
  const where = conditions.length ? ` WHERE ${conditions.join(" AND ")}` : "";
  // A view that does not compile has no columns. With `*`, the query fails with the reason.
  const sql = `SELECT ${[...key, ...columns].join(", ") || "*"} FROM ${quoteIdentifier(table.name)}${where}${order} LIMIT ${PAGE_ROWS + 1} OFFSET ${key.length ? 0 : offset}`;
  const [result] = await queryRows([{ sql, values }], `&level=${level}`);
  const rows = (result?.rows ?? []).map((cells) => ({
    key: cells.slice(0, key.length),
    cells: cells.slice(key.length),
  }));
  const hasMore = rows.length > PAGE_ROWS;
  const pageRows = rows.slice(0, PAGE_ROWS);
  if (isAscending) pageRows.reverse();
  return {
    table,
    offset,
    rows: pageRows,
    hasNewer: isAscending ? hasMore : offset > 0,
    hasOlder: isAscending || hasMore,
  };
}

/** Counts the rows that match `filter`. Returns null if the query fails or exceeds `timeout`. */
export async function countRows(table: Table, filter = "", timeout = ""): Promise<number | null> {
  const where = filter.trim() ? ` WHERE (${filter}\n)` : "";
  const query = `&level=none${timeout && `&db_timeout=${timeout}`}`;
  const results = await queryRows(
    [{ sql: `SELECT count(*) FROM ${quoteIdentifier(table.name)}${where}` }],
    query,
  ).catch(() => []);
  const n = results[0]?.rows[0]?.[0] ?? null;
  return isNumber(n) ? Number(n) : null;
}

export async function updateRowCount(table: Table, timeout = ""): Promise<void> {
  if (table.type !== "table") return;
  const count = await countRows(table, "", timeout);
  rowCounts.value = new Map(rowCounts.value).set(table.name, count);
}
