// Draws a time series with uPlot. This is a separate bundle, which is loaded for the first such chart.

import uPlot from "uplot";
import type { TimeSeries } from "./series";

const LEGEND_HEIGHT = 32;

const formatTick = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 6 }).format;
const formatUtc = (seconds: number): string =>
  new Date(seconds * 1000)
    .toISOString()
    .replace("T", " ")
    .replace(/(\.000)?Z$/, "");

/** Fills `box` with a line chart that follows its size and the theme. Returns a function that removes the chart. */
export function mountPlot(box: HTMLElement, name: string, series: TimeSeries): () => void {
  const color = (variable: string) => () => getComputedStyle(box).getPropertyValue(variable);
  const measure = () => ({ width: box.clientWidth, height: box.clientHeight - LEGEND_HEIGHT });
  const rule = { stroke: color("--rule"), width: 1 };
  const axis = { stroke: color("--ink-2"), grid: rule, ticks: rule };
  const options: uPlot.Options = {
    ...measure(),
    tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC"),
    axes: [axis, { ...axis, size: 72, values: (_, ticks) => ticks.map(formatTick) }],
    series: [
      { label: "UTC", value: (_, seconds) => (seconds === null ? "–" : formatUtc(seconds)) },
      { label: name, stroke: color("--blue"), width: 1.5, value: (_, value) => value ?? "–" },
    ],
    legend: { markers: { show: false } },
  };
  const plot = new uPlot(options, series, box);
  const sizeObserver = new ResizeObserver(() => plot.setSize(measure()));
  sizeObserver.observe(box);
  const themeObserver = new MutationObserver(() => plot.redraw());
  themeObserver.observe(document.documentElement, { attributeFilter: ["data-theme"] });
  return () => {
    sizeObserver.disconnect();
    themeObserver.disconnect();
    plot.destroy();
  };
}
