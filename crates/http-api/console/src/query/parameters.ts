// Binds user input to statement parameters, and infers each value's type from its syntax.

import { type Cell, NumberLiteral } from "../api/rows";
import type { Statement } from "../api/sql";
import type { ParsedStatement } from "./statements";

/** Parses `null`, `12`, `1.5` or `x'00ff'`. Any other input is text, and quotes force text: `'12'`. */
export function parseValue(input: string): Cell {
  if (/^null$/i.test(input.trim())) return null;
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(input.trim()))
    return new NumberLiteral(toJsonNumber(input.trim()));
  const blob = /^x'((?:[0-9a-f]{2})*)'$/i.exec(input.trim());
  if (blob) return Uint8Array.from(blob[1]?.match(/../g) ?? [], (byte) => parseInt(byte, 16));
  const quoted = /^'((?:[^']|'')*)'$/.exec(input);
  return quoted ? (quoted[1] ?? "").replaceAll("''", "'") : input;
}

/**
 * Converts a number to JSON syntax, which allows no leading `+` or zeros, and requires digits on both sides of the
 * point.
 */
const toJsonNumber = (number: string): string =>
  number
    .replace(/^\+/, "")
    .replace(/^(-?)0+(?=\d)/, "$1")
    .replace(/^(-?)\./, "$10.")
    .replace(/\.(?=e|$)/i, ".0");

/** Returns the name of the inferred type, which is shown next to the input. */
export function inferredType(input: string): string {
  if (input === "") return "";
  const parsed = parseValue(input);
  if (parsed === null) return "NULL";
  return parsed instanceof NumberLiteral ? "number" : parsed instanceof Uint8Array ? "blob" : "text";
}

/** Gives the numbered parameters of a statement their own fields, e.g. `?1 in statement 2`. Names remain shared. */
export const scopeParameters = (part: ParsedStatement, scope: string): ParsedStatement => ({
  ...part,
  parameters: part.parameters.map((name) => (name.startsWith("?") ? `${name} in ${scope}` : name)),
});

export const bindParameters = (part: ParsedStatement, inputs: Record<string, string>): Statement => ({
  sql: part.sql,
  values: part.parameters.map((name) => (name ? parseValue(inputs[name] ?? "") : null)),
});
