// Exports rows as CSV, JSON or Markdown. CSV and JSON use the notation of the shell's `.export` (output/export.rs), so
// that `.import` can distinguish NULL, empty strings, numbers, text and BLOBs.

import type { Cell } from "../api/rows";
import { type Level, sendStatements, type Statement, STORED_VALUES } from "../api/sql";
import { cellPreview, hex } from "../ui/cell";
import { saveFile, showToast } from "../ui/copy";
import { pluralize } from "../format";

export type Format = "csv" | "json" | "markdown";

/** The number of rows that are formatted at a time. */
const CHUNK_ROWS = 10_000;

const quote = (text: string): string => `"${text.replaceAll('"', '""')}"`;

const csvField = (text: string): string => (/^ |[",\r\n]/.test(text) ? quote(text) : text);

/** Matches text that would be imported as NULL, a number or a BLOB unless it is quoted. */
const AMBIGUOUS_TEXT =
  /^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/;

function csvValue(cell: Cell, columnCount: number): string {
  // CSV readers skip empty lines.
  if (cell === null) return columnCount === 1 ? "\\N" : "";
  if (cell instanceof Uint8Array) return `\\x${hex(cell)}`;
  if (typeof cell !== "string") return String(cell);
  return AMBIGUOUS_TEXT.test(cell) ? quote(cell) : csvField(cell);
}

function jsonValue(cell: Cell): string {
  if (cell instanceof Uint8Array) return `{"$blob":"${hex(cell)}"}`;
  return cell === null || typeof cell === "string" ? JSON.stringify(cell) : String(cell);
}

const HEADERS: Record<Format, (columns: string[]) => string> = {
  csv: (columns) => `${columns.map(csvField).join()}\r\n`,
  json: () => "[\n",
  markdown: (columns) => `| ${columns.join(" | ")} |\n|${columns.map(() => " --- |").join("")}\n`,
};

function formatRow(format: Format, columns: string[], row: Cell[], isFirst: boolean): string {
  if (format === "csv") return `${row.map((cell) => csvValue(cell, row.length)).join()}\r\n`;
  if (format === "markdown") return `| ${row.map((cell) => cellPreview(cell).replaceAll("|", "\\|")).join(" | ")} |\n`;
  return `${isFirst ? "" : ",\n"}{${row.map((cell, i) => `${JSON.stringify(columns[i])}:${jsonValue(cell)}`).join()}}`;
}

const footer = (format: Format): string => (format === "json" ? "\n]\n" : "");

export function formatRows(format: Format, columns: string[], rows: Cell[][]): string {
  return (
    HEADERS[format](columns) + rows.map((row, i) => formatRow(format, columns, row, i === 0)).join("") + footer(format)
  );
}

const MIME_TYPES = { csv: "text/csv", json: "application/json", markdown: "text/markdown" };

/** Saves a result as a file. If the result was truncated, the query runs again to fetch all rows. */
export async function downloadResult(
  format: "csv" | "json",
  result: { columns: string[]; rows: Cell[][]; state: string; statement: Statement; level: Level },
): Promise<void> {
  let { columns } = result;
  const parts: string[] = [];
  let written = 0;
  const add = (rows: Cell[][]) => {
    for (let from = 0; from < rows.length; from += CHUNK_ROWS) {
      parts.push(
        rows
          .slice(from, from + CHUNK_ROWS)
          .map((row) => formatRow(format, columns, row, written++ === 0))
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
        ({ columns } = header);
        return add(rows);
      },
    );
    const error = response.error ?? response.results[0]?.error;
    if (error) return showToast(`Download failed: ${error}`);
  } else {
    add(result.rows);
  }
  saveFile([HEADERS[format](columns), ...parts, footer(format)], `result.${format}`, MIME_TYPES[format]);
  showToast(`${pluralize(written, "row")} saved.`);
}
