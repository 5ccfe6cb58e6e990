// Exports rows as CSV, JSON or Markdown. CSV and JSON use the notation of the shell's `.export` (output/export.rs), so
// that `.import` can distinguish NULL, empty strings, numbers, text and BLOBs.

import type { Cell } from "../api/rows";
import { type Level, sendStatements, type Statement, STORED_VALUES } from "../api/sql";
import { cellPreview, hex } from "../ui/cell";
import { saveFile, showToast } from "../ui/copy";
import { pluralize } from "../format";

/** `spreadsheet` is CSV for Excel and similar programs, which is safe to open but does not import exactly. */
export type Format = "csv" | "spreadsheet" | "json" | "markdown";

/** The number of rows that are formatted at a time. */
const CHUNK_ROWS = 10_000;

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

/** Puts an apostrophe before text that a spreadsheet would run as a formula. */
const spreadsheetValue = (cell: Cell): string =>
  typeof cell === "string" ? csvField(cell.replace(/^(?=\s*[=+\-@])/, "'")) : csvValue(cell);

/** Escapes markup. An underscore inside a word, as in `user_id`, is never emphasis. */
const escapeMarkdown = (text: string): string => text.replace(/[\\`*[\]<>&~|]|(?<![^\W_])_|_(?![^\W_])/g, "\\$&");

function jsonValue(cell: Cell): string {
  if (cell instanceof Uint8Array) return `{"$blob":"${hex(cell)}"}`;
  return cell === null || typeof cell === "string" ? JSON.stringify(cell) : String(cell);
}

const HEADERS: Record<Format, (columns: string[]) => string> = {
  csv: (columns) => `${columns.map(csvField).join()}\r\n`,
  // Without a byte order mark, Excel assumes a legacy encoding.
  spreadsheet: (columns) => `\ufeff${columns.map(spreadsheetValue).join()}\r\n`,
  json: () => "[\n",
  markdown: (columns) => `| ${columns.map(escapeMarkdown).join(" | ")} |\n|${columns.map(() => " --- |").join("")}\n`,
};

function formatRow(format: Format, columns: string[], types: string[], row: Cell[], isFirst: boolean): string {
  // `.import` skips empty rows.
  if (format === "csv" && row.every((cell) => cell === null)) return `${row.map(() => "\\N").join()}\r\n`;
  if (format === "csv") return `${row.map((cell, i) => csvValue(cell, types[i])).join()}\r\n`;
  if (format === "spreadsheet") return `${row.map(spreadsheetValue).join()}\r\n`;
  if (format === "markdown") return `| ${row.map((cell) => escapeMarkdown(cellPreview(cell))).join(" | ")} |\n`;
  return `${isFirst ? "" : ",\n"}{${row.map((cell, i) => `${JSON.stringify(columns[i])}:${jsonValue(cell)}`).join()}}`;
}

const footer = (format: Format): string => (format === "json" ? "\n]\n" : "");

export function formatRows(format: Format, columns: string[], rows: Cell[][], types: string[] = []): string {
  return (
    HEADERS[format](columns) +
    rows.map((row, i) => formatRow(format, columns, types, row, i === 0)).join("") +
    footer(format)
  );
}

/** Saves a result as a file. If the result was truncated, the query runs again to fetch all rows. */
export async function downloadResult(
  format: "csv" | "spreadsheet" | "json",
  result: { columns: string[]; types: string[]; rows: Cell[][]; state: string; statement: Statement; level: Level },
): Promise<void> {
  let { columns, types } = result;
  const parts: string[] = [];
  let written = 0;
  const add = (rows: Cell[][]) => {
    for (let from = 0; from < rows.length; from += CHUNK_ROWS) {
      parts.push(
        rows
          .slice(from, from + CHUNK_ROWS)
          .map((row) => formatRow(format, columns, types, row, written++ === 0))
          .join(""),
      );
    }
    return true;
  };
  if (result.state === "truncated") {
    showToast("Fetching all rows…");
    const response = await sendStatements(
      `/db/query?${STORED_VALUES}&level=${result.level}`,
      [result.statement],
      (_, header, rows) => {
        ({ columns, types } = header);
        return add(rows);
      },
    );
    const error = response.error ?? response.results[0]?.error;
    if (error) return showToast(`Download failed: ${error}`);
  } else {
    add(result.rows);
  }
  const [name, mimeType] = format === "json" ? ["result.json", "application/json"] : ["result.csv", "text/csv"];
  saveFile([HEADERS[format](columns), ...parts, footer(format)], name, mimeType);
  showToast(`${pluralize(written, "row")} saved.`);
}
