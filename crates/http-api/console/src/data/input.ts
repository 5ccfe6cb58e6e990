// Converts between a cell's value and the text that the user edits.

import type { Cell } from "../api/rows";
import { parseValue } from "../query/parameters";
import { cellText } from "../ui/cell";
import type { Column } from "./schema";

/** A text field would turn a carriage return into a line feed, so this symbol stands in for it. */
const CARRIAGE_RETURN_SYMBOL = "␍";

export const toInputText = (cell: Cell): string => cellText(cell).replaceAll("\r", CARRIAGE_RETURN_SYMBOL);

/**
 * Converts user input that replaces the value `before`. Text columns take the input as is, unless it replaces a BLOB.
 * Otherwise the type is inferred, and empty input is NULL. Throws if a numeric column would receive unquoted text.
 */
export function parseInput({ name, type }: Column, input: string, before: Cell = null): Cell {
  const text = cellText(before).includes("\r") ? input.replaceAll(CARRIAGE_RETURN_SYMBOL, "\r") : input;
  // These types store any value as it is, so `008` must not replace the text `007` as a number.
  const isText = /char|clob|text/.test(type) || (/^(any|blob|)$/.test(type) && typeof before === "string");
  if (isText && !(before instanceof Uint8Array)) return text;
  if (text.trim() === "") return null;
  const value = parseValue(text);
  if (value === text && /^(\w*int(eger)?\d*\b|real|floa|doub|dec|num|bool)/.test(type))
    throw new Error(`Column ${name} needs a number, such as 12.5. To store text, enclose it in single quotes.`);
  return value;
}
