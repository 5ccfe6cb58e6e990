// A small line chart with one line per series, three grid lines, and a legend that shows the latest values.

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { POINTS_MAX, STEP_S } from "../cluster/points";
import { formatCount } from "../format";

export interface Series {
  name?: string;
  /** The values, oldest first. NaN leaves a gap. */
  points: number[];
}

interface Props {
  title: string;
  unit: string;
  lines: Series[];
  format?: (value: number) => string;
  /** The minimum for the top of the y-axis, so that noise near zero does not look like a spike. */
  minScale?: number;
  /** The top of the y-axis, for values that have an upper bound. */
  fixedScale?: number;
  /** Shown instead of the lines. */
  placeholder?: preact.ComponentChildren;
}

/** The index of the hovered point, shared by all charts. Null selects the latest point. */
const hoveredIndex = signal<number | null>(null);

const MARGIN = 40;
const TOP = 6;

/** Returns the next round number above `value`, for the top of the y-axis. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 1.5, 2, 3, 4, 5, 6, 8, 10].map((step) => step * power).find((step) => step >= value * 1.02) ?? power * 10;
}

/** Builds an SVG path with gaps for missing values. An isolated point is drawn as a short dash. */
function svgPath(points: number[], x: (i: number) => number, y: (value: number) => number): string {
  const first = POINTS_MAX - points.length;
  return points
    .map((value, i) => {
      if (Number.isNaN(value)) return "";
      const isConnected = i > 0 && !Number.isNaN(points[i - 1]);
      return `${isConnected ? "L" : "M"}${x(first + i).toFixed(1)} ${y(value).toFixed(1)}${isConnected ? "" : "h.1"}`;
    })
    .join("");
}

export function Chart({ title, unit, lines, format = formatCount, minScale = 1, fixedScale, placeholder }: Props) {
  const figure = useRef<HTMLElement>(null);
  const [size, setSize] = useState({ width: 400, height: 116 });
  useLayoutEffect(() => {
    const measure = () => {
      const box = figure.current?.querySelector("svg")?.getBoundingClientRect();
      if (box?.width) setSize({ width: box.width, height: box.height });
    };
    const observer = new ResizeObserver(measure);
    if (figure.current) observer.observe(figure.current);
    measure();
    return () => observer.disconnect();
  }, []);
  const { width, height } = size;
  const [right, bottom] = [width - MARGIN, height - 20];
  const yMax =
    fixedScale ??
    roundUp(Math.max(minScale * 0.98, ...lines.flatMap((line) => line.points.filter((value) => !Number.isNaN(value)))));
  const x = (i: number) => (i / (POINTS_MAX - 1)) * right;
  const y = (value: number) => bottom - (value / yMax) * (bottom - TOP);
  const hovered = hoveredIndex.value;
  const value = (line: Series) =>
    line.points[hovered === null ? line.points.length - 1 : hovered - (POINTS_MAX - line.points.length)] ?? NaN;
  // Omit a series from the legend if it has no value at the selected time, unless no series has one.
  const isInLegend = (line: Series) => !Number.isNaN(value(line)) || lines.every((other) => Number.isNaN(value(other)));
  const colorClass = (i: number) => (i === lines.length - 1 ? "c1" : "c2");
  const onPointerMove = (event: PointerEvent) => {
    const box = figure.current?.getBoundingClientRect();
    if (box)
      hoveredIndex.value = Math.min(
        POINTS_MAX - 1,
        Math.max(0, Math.round(((event.clientX - box.left) / right) * (POINTS_MAX - 1))),
      );
  };
  const ago = hovered === null ? "now" : `${Math.round(((POINTS_MAX - 1 - hovered) * STEP_S) / 60)} min ago`;
  return (
    <figure class="chart" ref={figure} onPointerMove={onPointerMove} onPointerLeave={() => (hoveredIndex.value = null)}>
      <figcaption>
        <b>{title}</b>
        {!placeholder &&
          lines.map(
            (line, i) =>
              isInLegend(line) && (
                <span class={`key ${colorClass(i)} ${lines.length === 1 ? "only" : ""}`}>
                  {line.name} <em>{Number.isNaN(value(line)) ? "–" : format(value(line))}</em> {unit}
                </span>
              ),
          )}
      </figcaption>
      {placeholder ? <p class="placeholder soft">{placeholder}</p> : null}
      <svg role="img" aria-label={`${title}, last 15 minutes`}>
        {[0, 0.5, 1].map((fraction) => (
          <line x1="0" x2={right} y1={Math.round(y(yMax * fraction))} y2={Math.round(y(yMax * fraction))} />
        ))}
        {!placeholder &&
          [0.5, 1].map((fraction) => (
            <text x={width} y={Math.round(y(yMax * fraction)) + 4} text-anchor="end">
              {format(yMax * fraction)}
            </text>
          ))}
        {!placeholder && lines.map((line, i) => <path class={colorClass(i)} d={svgPath(line.points, x, y)} />)}
        {hovered !== null && !placeholder && (
          <line class="cursor" x1={x(hovered)} x2={x(hovered)} y1={TOP} y2={bottom} />
        )}
        <text class="time" x="0" y={height - 4}>
          15 min ago
        </text>
        <text class="time" x={right} y={height - 4} text-anchor="end">
          {ago}
        </text>
      </svg>
    </figure>
  );
}
