// Exports rows as a workbook, CSV, JSON or Markdown. CSV and JSON use the notation of the shell's `.export`
// (output/export.rs), so that `.import` can distinguish NULL, empty strings, numbers, text and BLOBs.

import type { Cell, Columns } from "../api/rows";
import { sendStatements, STORED_VALUES } from "../api/sql";
import { cellPreview, hex } from "../ui/cell";
import { saveFile } from "../ui/copy";
import { startOperation } from "../ui/operations";
import { pluralize } from "../format";
import type { Result } from "./run";
import { formatSheetRow } from "./sheet";

export type Format = "xlsx" | "csv" | "json" | "markdown";

const quote = (text: string): string => `"${text.replaceAll('"', '""')}"`;

const csvField = (text: string): string => (/^\s|\s$|[",;|\t\r\n]/.test(text) ? quote(text) : text);

/** Matches text that would be imported as NULL, a number or a BLOB unless it is quoted. */
const AMBIGUOUS_TEXT =
  /^(|NA|#?N\/A|n\/a|NULL|null|None|NaN|nan|\\N|\\x[\da-fA-F]*|[-+]?\d+([.\u00a0\u202f]\d{3})+|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/;

/** Matches the declared types in whose columns `.import` converts or rejects unquoted text. */
const NUMBER_TYPE = /int|real|double|float|decimal|num|bool/i;

function csvValue(cell: Cell, type = ""): string {
  if (cell === null) return "";
  if (cell instanceof Uint8Array) return `\\x${hex(cell)}`;
  if (typeof cell !== "string") return String(cell);
  return AMBIGUOUS_TEXT.test(cell) || NUMBER_TYPE.test(type) ? quote(cell) : csvField(cell);
}

/** Escapes markup. An underscore inside a word, as in `user_id`, is never emphasis. */
const escapeMarkdown = (text: string): string => text.replace(/[\\`*[\]<>&~|]|(?<![^\W_])_|_(?![^\W_])/g, "\\$&");

function jsonValue(cell: Cell): string {
  if (cell instanceof Uint8Array) return `{"$blob":"${hex(cell)}"}`;
  return cell === null || typeof cell === "string" ? JSON.stringify(cell) : String(cell);
}

const HEADERS: Record<Format, (columns: string[]) => string> = {
  csv: (columns) => `${columns.map(csvField).join()}\r\n`,
  xlsx: (columns) => formatSheetRow(columns, 0),
  json: () => "[\n",
  markdown: (columns) => `| ${columns.map(escapeMarkdown).join(" | ")} |\n|${columns.map(() => " --- |").join("")}\n`,
};

function formatRow(format: Format, columns: string[], types: string[], row: Cell[], position: number): string {
  // `.import` skips empty rows.
  if (format === "csv" && row.every((cell) => cell === null)) return `${row.map(() => "\\N").join()}\r\n`;
  if (format === "csv") return `${row.map((cell, i) => csvValue(cell, types[i])).join()}\r\n`;
  if (format === "xlsx") return formatSheetRow(row, position + 1);
  if (format === "markdown") return `| ${row.map((cell) => escapeMarkdown(cellPreview(cell))).join(" | ")} |\n`;
  return `${position === 0 ? "" : ",\n"}{${row.map((cell, i) => `${JSON.stringify(columns[i])}:${jsonValue(cell)}`).join()}}`;
}

const footer = (format: Format): string => (format === "json" ? "\n]\n" : "");

/** Renames repeated columns as SQLite does for a view, e.g. to `id:1`, because a JSON object has each key once. */
function makeUnique(columns: string[]): string[] {
  const unique: string[] = [];
  for (const column of columns) {
    let name = column;
    for (let n = 1; unique.includes(name) || (name !== column && columns.includes(name)); n++) name = `${column}:${n}`;
    unique.push(name);
  }
  return unique;
}

export function formatRows(format: Format, columns: string[], rows: Cell[][], types: string[] = []): string {
  const keys = makeUnique(columns);
  return (
    HEADERS[format](columns) + rows.map((row, i) => formatRow(format, keys, types, row, i)).join("") + footer(format)
  );
}

/** Saves a result as a file. If the result was truncated, the query runs again to fetch all rows. */
export function downloadResult(format: Format, result: Result): Promise<void> {
  const name = `result.${format}`;
  return startOperation(`Download ${name}`, async (report) => {
    const request = new AbortController();
    const parts: string[] = [];
    let written = 0;
    const add = ({ columns, types }: Columns, rows: Cell[][]) => {
      const keys = makeUnique(columns);
      if (parts.length === 0) parts.push(HEADERS[format](columns));
      parts.push(rows.map((row) => formatRow(format, keys, types, row, written++)).join(""));
      report({ text: `${pluralize(written, "row")}…`, cancel: () => request.abort(new Error("Canceled.")) });
      return true;
    };
    if (result.state === "truncated") {
      const path = `/db/query?${STORED_VALUES}&level=${result.level}`;
      const response = await sendStatements(path, [result.statement], (_, header, rows) => add(header, rows), {
        signal: request.signal,
      }).catch((error: unknown) => {
        request.abort();
        throw error;
      });
      const error = response.error ?? response.results[0]?.error;
      if (error) throw new Error(error);
    }
    if (parts.length === 0) add(result, result.state === "truncated" ? [] : result.rows);
    saveFile(
      format === "xlsx" ? [await (await import("./workbook.js")).packWorkbook(parts)] : [...parts, footer(format)],
      name,
    );
    return `${pluralize(written, "row")} saved.`;
  });
}
