// Formats the rows of an .xlsx file. Unlike in CSV, each cell has a type, so a spreadsheet neither runs text as a formula
// nor converts it to a number.

import type { Cell } from "../api/rows";
import { cellText, isNumber } from "../ui/cell";

/** The limits of Excel and LibreOffice. */
const ROWS_MAX = 1_048_576;
const CELL_CHARACTERS_MAX = 32_767;

/** A spreadsheet keeps only 15 digits, so a larger integer is stored as text. */
const INTEGER_MAX = 999_999_999_999_999;

/** Characters that XML cannot contain are written as `_xHHHH_`, and so is the start of text that looks like that. */
const escapeText = (text: string): string =>
  text
    .replace(
      /(?![\t\n])[\p{Cc}\ufffe\uffff]|_(?=x[\da-f]{4}_)/giu,
      (found) => `_x${found.charCodeAt(0).toString(16).padStart(4, "0")}_`,
    )
    .replace(/[&<>]/g, (found) => `&#${found.charCodeAt(0)};`);

function formatCell(cell: Cell): string {
  if (cell === null) return "<c/>";
  const text = cellText(cell);
  const isLongInteger = /^-?\d+$/.test(text) && Math.abs(Number(text)) > INTEGER_MAX;
  if (isNumber(cell) && Number.isFinite(Number(cell)) && !isLongInteger) return `<c><v>${text}</v></c>`;
  if (text.length > CELL_CHARACTERS_MAX)
    throw new Error("A value exceeds the 32,767 characters of a spreadsheet's cell. Download CSV or JSON instead.");
  return `<c t="inlineStr"><is><t xml:space="preserve">${escapeText(text)}</t></is></c>`;
}

/** Formats the row at a 0-based position in the sheet. */
export function formatSheetRow(row: Cell[], position: number): string {
  if (position >= ROWS_MAX) throw new Error("A spreadsheet has at most 1,048,576 rows. Download CSV or JSON instead.");
  return `<row>${row.map(formatCell).join("")}</row>`;
}
