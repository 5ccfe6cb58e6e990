// Charts a query result: as a line over all rows if its labels are times, and otherwise as bars.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Cell } from "../api/rows";
import { pluralize } from "../format";
import { cellPreview, isNumber } from "../ui/cell";
import type { Result } from "./run";
import { parseTime, type TimeSeries, toTimeSeries } from "./series";

/** The chart becomes unreadable with more bars than this. */
const BARS_MAX = 40;

/** The columns that a chart starts with are chosen from this many rows. */
const SAMPLE_ROWS = 100;

export function ResultChart({ result }: { result: Result }) {
  const { columns, rows, count } = result;
  const [pickedValues, setValues] = useState<number | null>(null);
  const [pickedLabels, setLabels] = useState<number | null>(null);
  const samples = columns.map((_, i) =>
    rows
      .slice(0, SAMPLE_ROWS)
      .map((row) => row[i] ?? null)
      .filter((cell) => cell !== null),
  );
  const numeric = samples.map((cells) => rows.length > 0 && cells.every(isNumber));
  const temporal = samples.map((cells) => cells.length > 0 && cells.every((cell) => !Number.isNaN(parseTime(cell))));
  const lastMeasure = numeric.findLastIndex((isNumeric, i) => isNumeric && !temporal[i]);
  const values = pickedValues ?? (lastMeasure >= 0 ? lastMeasure : numeric.lastIndexOf(true));
  const firstTime = temporal.findIndex((isTime, i) => isTime && i !== values);
  const labels = pickedLabels ?? (firstTime >= 0 ? firstTime : Math.max(0, numeric.indexOf(false)));
  // `rows` grows in place while the result arrives.
  const series = useMemo(
    () => (labels === values ? null : toTimeSeries(rows, labels, values)),
    [rows, count, labels, values],
  );
  if (values < 0) return <div class="result-body empty">A chart requires a numeric column.</div>;
  const pick = (label: string, value: number, set: (value: number) => void, isEligible: (i: number) => boolean) => (
    <label class="pick">
      {label}{" "}
      <select value={value} onChange={(event) => set(Number(event.currentTarget.value))}>
        {columns.map((name, i) => isEligible(i) && <option value={i}>{name}</option>)}
      </select>
    </label>
  );
  return (
    <div class="result-body result-chart" tabIndex={0} role="group" aria-label="Chart">
      <p>
        {pick("Values", values, setValues, (i) => numeric[i] === true)} {pick("Labels", labels, setLabels, () => true)}
        {series && (
          <span class="soft">
            {" "}
            Showing {pluralize(series[0].length, "row")}. Drag to zoom, and double-click to reset.
          </span>
        )}
        {!series && rows.length > BARS_MAX && <span class="soft"> Showing the first {BARS_MAX} rows.</span>}
      </p>
      {series ? (
        <Line name={columns[values] ?? ""} series={series} />
      ) : (
        <Bars rows={rows.slice(0, BARS_MAX)} labels={labels} values={values} />
      )}
    </div>
  );
}

function Line({ name, series }: { name: string; series: TimeSeries }) {
  const box = useRef<HTMLDivElement>(null);
  const [bundle, setBundle] = useState<typeof import("./plot") | null>(null);
  const [error, setError] = useState("");
  useEffect(
    () => void import("./plot.js").then(setBundle, () => setError("Could not load the chart. Reload the page.")),
    [],
  );
  useEffect(() => (box.current ? bundle?.mountPlot(box.current, name, series) : undefined), [bundle, name, series]);
  if (error) return <p role="alert">{error}</p>;
  return <div class="plot" ref={box} role="img" aria-label={`${name} over time`} />;
}

function Bars({ rows, labels, values }: { rows: Cell[][]; labels: number; values: number }) {
  const numbers = rows.map((row) => Number(row[values])).map((value) => (Number.isFinite(value) ? value : 0));
  const lowest = Math.min(0, ...numbers);
  const toWidth = (value: number) => `${(value / (Math.max(0, ...numbers) - lowest || 1)) * 55}%`;
  // A negative bar extends to the left of zero.
  const placeBar = (value = 0) => ({
    marginLeft: toWidth(Math.min(0, value) - lowest),
    width: toWidth(Math.abs(value)),
  });
  return (
    <div class="bars">
      {rows.map((row, i) => (
        <div>
          <span title={cellPreview(row[labels] ?? null)}>{cellPreview(row[labels] ?? null)}</span>
          <i class={Number(row[values]) < 0 ? "negative" : ""} style={placeBar(numbers[i])} />
          <b>{cellPreview(row[values] ?? null)}</b>
        </div>
      ))}
    </div>
  );
}
