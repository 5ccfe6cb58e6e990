// Recognizes times in a query result, and converts its rows to a time series.

import type { Cell } from "../api/rows";
import { isNumber } from "../ui/cell";

/** Unix times in seconds, in ascending order, and the value at each time. Null leaves a gap. */
export type TimeSeries = [times: number[], values: (number | null)[]];

/** SQLite's time formats, and their prefixes down to a month, which `strftime` produces for GROUP BY. */
const TIME_TEXT = /^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/;

/** A number counts as a Unix time only between the years 2001 and 2096, so that IDs and counts do not. */
const isUnixTime = (seconds: number): boolean => seconds >= 1e9 && seconds < 4e9;

/**
 * Returns the Unix time in seconds, or NaN if `cell` is not a time. As in SQLite, a time without an offset is in UTC.
 */
export function parseTime(cell: Cell): number {
  if (isNumber(cell)) return [Number(cell), Number(cell) / 1000].find(isUnixTime) ?? NaN;
  const match = typeof cell === "string" && TIME_TEXT.exec(cell);
  if (!match) return NaN;
  const [, month, day = "01", hour = "00", rest = "00", offset = "Z"] = match;
  return Date.parse(`${month}-${day}T${hour}:${rest}${offset}`) / 1000;
}

/**
 * Omits the rows whose time is NULL. Returns null if the column has other values than times, or fewer than two times.
 */
export function toTimeSeries(rows: Cell[][], timeColumn: number, valueColumn: number): TimeSeries | null {
  const points = [];
  for (const row of rows) {
    const [label, cell] = [row[timeColumn] ?? null, row[valueColumn] ?? null];
    if (label === null) continue;
    const time = parseTime(label);
    if (Number.isNaN(time)) return null;
    points.push({ time, value: isNumber(cell) && Number.isFinite(Number(cell)) ? Number(cell) : null });
  }
  points.sort((a, b) => a.time - b.time);
  if (points[0]?.time === points.at(-1)?.time) return null;
  return [points.map((point) => point.time), points.map((point) => point.value)];
}
