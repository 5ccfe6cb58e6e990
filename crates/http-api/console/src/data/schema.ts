// Loads the database schema: tables, columns, keys, indexes and triggers.

import { signal } from "@preact/signals";
import type { Cell } from "../api/rows";
import { type Level, queryRows, type Rows, STORED_VALUES, sendStatements } from "../api/sql";
import { currentUser, hasPermission } from "../login/user";
import { sqlLiteral } from "../ui/cell";

export interface Column {
  name: string;
  /** The declared type, in lower case. */
  type: string;
  notNull: boolean;
  default: string | null;
  /** The 1-based position in the primary key, or 0 if the column is not part of it. */
  key: number;
  /** Generated columns cannot be written. */
  generated: boolean;
}

export interface ForeignKey {
  id: number;
  from: string[];
  table: string;
  /** The referenced columns. They default to the parent table's primary key. */
  to: string[];
  /** The ON DELETE action, e.g. `CASCADE` or `NO ACTION`. */
  onDelete: string;
}

export interface Index {
  name: string;
  columns: string[];
  unique: boolean;
  /** Created by CREATE INDEX rather than by a constraint, so it can be dropped. */
  isExplicit: boolean;
}

export interface Table {
  name: string;
  /** A user who is restricted to some tables cannot distinguish a view from a table without a primary key. */
  type: "table" | "view" | "virtual" | "relation";
  sql: string;
  withoutRowid: boolean;
  columns: Column[];
  foreignKeys: ForeignKey[];
  indexes: Index[];
  triggers: { name: string; sql: string }[];
}

export interface Schema {
  tables: Table[];
}

export const schema = signal<Schema | null>(null);
/** The error from the last attempt to load the schema. */
export const schemaError = signal("");

const SELECT_COLUMNS = `SELECT m.name, c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c`;

const QUERIES = [
  `SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('table', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,
  `${SELECT_COLUMNS} WHERE m.sql LIKE 'CREATE TABLE%' ORDER BY m.name, c.cid`,
  `SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_foreign_key_list(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,
  `SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,
  `SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name`,
].map((sql) => ({ sql }));

const text = (value: unknown): string => (value === null || value === undefined ? "" : String(value));

function buildSchema([tables, columns, foreign, indexes, triggers]: Rows[]): Schema {
  const tablesByName = new Map<string, Table>();
  for (const [name, type, withoutRowid, sql] of tables?.rows ?? []) {
    const table = {
      name: text(name),
      type: text(type) as Table["type"],
      withoutRowid: withoutRowid === 1,
      sql: text(sql),
    };
    tablesByName.set(table.name, { ...table, columns: [], foreignKeys: [], indexes: [], triggers: [] });
  }
  for (const [table, name, type, notNull, value, key, hidden] of columns?.rows ?? []) {
    // `hidden` is 1 for hidden columns of virtual tables, and 2 or 3 for generated columns.
    if (hidden === 1) continue;
    const column = {
      name: text(name),
      type: text(type).toLowerCase(),
      notNull: notNull === 1,
      key: Number(key),
      generated: hidden !== 0,
    };
    tablesByName.get(text(table))?.columns.push({ ...column, default: value === null ? null : text(value) });
  }
  for (const [table, id, from, to, column, onDelete] of foreign?.rows ?? []) {
    const keys = tablesByName.get(text(table))?.foreignKeys ?? [];
    const key = keys.find((candidate) => candidate.id === id) ?? {
      id: Number(id),
      from: [],
      table: text(to),
      to: [],
      onDelete: text(onDelete),
    };
    if (!keys.includes(key)) keys.push(key);
    key.from.push(text(from));
    if (column !== null) key.to.push(text(column));
  }
  for (const [table, name, unique, origin, column] of indexes?.rows ?? []) {
    const tableIndexes = tablesByName.get(text(table))?.indexes ?? [];
    const index = tableIndexes.find((candidate) => candidate.name === name) ?? {
      name: text(name),
      unique: unique === 1,
      isExplicit: origin === "c",
      columns: [],
    };
    if (!tableIndexes.includes(index)) tableIndexes.push(index);
    index.columns.push(column === null ? "(expression)" : text(column));
  }
  for (const [table, name, sql] of triggers?.rows ?? [])
    tablesByName.get(text(table))?.triggers.push({ name: text(name), sql: text(sql) });
  const all = [...tablesByName.values()];
  for (const key of all.flatMap((table) => table.foreignKeys)) {
    const parent = findTable(all, key.table);
    key.table = parent?.name ?? key.table;
    if (key.to.length === 0) key.to = primaryKeyColumns(parent);
  }
  return { tables: all };
}

/** Finds a table as SQLite does, which ignores the case of ASCII letters. */
export function findTable(tables: Table[], name: string): Table | undefined {
  const fold = (word: string) => word.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  const folded = fold(name);
  return tables.find((table) => fold(table.name) === folded);
}

/**
 * Returns the clause that makes an INSERT or UPDATE fail where the table's ON CONFLICT clause would skip it or delete
 * another row. Other tables get none, because it also overrides the statements in their triggers.
 */
export const conflictClause = (table: Table): string =>
  /\bon\s+conflict\s+(replace|ignore)\b/i.test(table.sql) ? " OR ABORT" : "";

/** Returns the columns of a table's primary key, in key order. */
export const primaryKeyColumns = (table: Table | undefined): string[] =>
  (table?.columns ?? [])
    .filter((column) => column.key > 0)
    .sort((a, b) => a.key - b.key)
    .map((column) => column.name);

/**
 * Reads the columns of each view and virtual table among `tables` with a query of its own. A view that does not compile,
 * or a table whose module is missing, then has no columns, and does not hide the other tables.
 */
async function readOtherColumns(tables: Cell[][], level: Level): Promise<Cell[][]> {
  const statements = tables
    .filter(([, type]) => type !== "table")
    .map(([name]) => ({ sql: `${SELECT_COLUMNS} WHERE m.type <> 'trigger' AND m.name = ${sqlLiteral(text(name))}` }));
  const columns: Cell[][] = [];
  if (statements.length === 0) return columns;
  const path = `/db/query?${STORED_VALUES}&skip_statistics&level=${level}`;
  const response = await sendStatements(path, statements, (_index, _header, rows) => {
    columns.push(...rows);
    return true;
  });
  if (response.error) throw new Error(response.error);
  return columns;
}

async function readAllTables(level: Level): Promise<Rows[]> {
  const results = await queryRows(QUERIES, `&level=${level}`);
  const [tables, columns] = results;
  if (tables && columns) columns.rows = columns.rows.concat(await readOtherColumns(tables.rows, level));
  return results;
}

/** Returns results like those of `QUERIES` for a user who may read only some tables, and not `sqlite_schema`. */
async function readGrantedTables(grants: string[], level: Level): Promise<Rows[]> {
  const names = grants.flatMap((grant) => /^(.*):select$/s.exec(grant)?.[1] ?? []);
  const [tables, columns, foreignKeys]: [Cell[][], Cell[][], Cell[][]] = [[], [], []];
  for (const name of names) {
    const pragmas = ["table_xinfo", "foreign_key_list"].map((pragma) => ({
      sql: `PRAGMA ${pragma}(${sqlLiteral(name)})`,
    }));
    const [info, keys] = await queryRows(pragmas, `&level=${level}`);
    // A grant can name a table that does not exist.
    if (!info?.rows.length) continue;
    tables.push([name, info.rows.some(([, , , , , key]) => key) ? "table" : "relation"]);
    for (const [, ...column] of info.rows) columns.push([name, ...column]);
    for (const [id, , parent, from, to, , onDelete] of keys?.rows ?? [])
      foreignKeys.push([name, id, from, parent, to, onDelete] as Cell[]);
  }
  return [tables, columns, foreignKeys].map((rows) => ({ columns: [], rows }));
}

/**
 * Reloads the schema, and with it the rows and counts of the Data page.
 * If that fails, e.g. because there is no leader, it falls back to a local read at level `none`.
 */
export async function readSchema(level: Level = "weak"): Promise<void> {
  if (!hasPermission("query")) return;
  const grants = currentUser.value?.grants;
  try {
    schema.value = buildSchema(await (grants ? readGrantedTables(grants, level) : readAllTables(level)));
    schemaError.value = "";
  } catch (error) {
    if (level !== "none") return readSchema("none");
    schemaError.value = (error as Error).message;
  }
}

/** Whether a statement that starts with this keyword changes the schema. */
export const changesSchema = (verb: string): boolean => ["CREATE", "DROP", "ALTER"].includes(verb);
