// A small line chart over clock time. Its legend shows the latest values, or the values at the pointer.

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatCount, formatTime, toLocalIso } from "../format";

export interface ChartOptions {
  title: string;
  unit: string;
  /** The minimum for the top of the y-axis, so that noise near zero does not look like a spike. */
  minScale?: number;
}

interface Props extends ChartOptions {
  /** The visible range and the time of each value, in milliseconds since the Unix epoch. */
  axis: { startMs: number; endMs: number; times: number[] };
  /** NaN leaves a gap. */
  lines: { name: string; values: number[] }[];
  /** Shown instead of the lines. */
  placeholder?: ComponentChildren;
}

/** The time at the pointer, shared by all charts. */
const hoveredMs = signal<number | null>(null);

const MARGIN = 44;
const TOP = 6;
const HEIGHT = 104;
const TICK_DISTANCE_MIN = 56;
const TICK_STEPS_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360];

const formatValue = (value: number): string =>
  Number.isNaN(value) ? "–" : value < 10 ? String(Number(value.toFixed(2))) : formatCount(value);

/** Returns the smallest round number that is at least `value`, for the top of the y-axis. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 3, 4, 6, 8].map((step) => step * power).find((step) => step >= value) ?? power * 10;
}

/** Returns round local times that are at least `distanceMinMs` apart. */
function chooseTicks({ startMs, endMs }: Props["axis"], distanceMinMs: number): number[] {
  const stepMs = (TICK_STEPS_MINUTES.find((minutes) => minutes * 60_000 >= distanceMinMs) ?? 720) * 60_000;
  const offsetMs = new Date(endMs).getTimezoneOffset() * 60_000;
  const ticks = [];
  for (let atMs = endMs - ((endMs - offsetMs) % stepMs); atMs >= startMs; atMs -= stepMs) ticks.push(atMs);
  return ticks;
}

export function Chart({ title, unit, axis, lines, minScale = 1, placeholder }: Props) {
  const figure = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(400);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setWidth(figure.current?.clientWidth ?? 0));
    if (figure.current) observer.observe(figure.current);
    return () => observer.disconnect();
  }, []);
  const { startMs, endMs, times } = axis;
  const shownLines = placeholder ? [] : lines;
  const [right, bottom] = [width - MARGIN, HEIGHT - 20];
  const msPerPixel = (endMs - startMs) / right;
  const yMax = roundUp(Math.max(minScale, ...lines.flatMap((line) => line.values.filter(Number.isFinite))));
  const x = (atMs: number) => Math.round((atMs - startMs) / msPerPixel);
  const y = (value: number) => bottom - (value / yMax) * (bottom - TOP);
  // An isolated value is drawn as a dot.
  const toSegment = (value: number, i: number, values: number[]) => {
    const point = `${x(times[i] ?? 0)} ${y(value).toFixed(1)}`;
    return Number.isNaN(value) ? "" : Number.isFinite(values[i - 1]) ? `L${point}` : `M${point}h.1`;
  };
  const hovered = hoveredMs.value;
  // A value describes the time before it.
  const position = hovered === null ? -1 : times.findIndex((atMs) => atMs >= hovered);
  const onPointerMove = (event: PointerEvent) => {
    const left = figure.current?.getBoundingClientRect().left ?? 0;
    hoveredMs.value = Math.min(endMs, startMs + (event.clientX - left) * msPerPixel);
  };
  return (
    <figure class="chart" ref={figure} onPointerMove={onPointerMove} onPointerLeave={() => (hoveredMs.value = null)}>
      <figcaption>
        <b>{title}</b>
        {shownLines.map(({ name, values }, i) => (
          <span class={`key c${i} ${lines.length === 1 ? "only" : ""}`}>
            {name} <em>{formatValue(values.at(position) ?? NaN)}</em> {unit}
          </span>
        ))}
      </figcaption>
      {placeholder && <p class="placeholder soft">{placeholder}</p>}
      <svg role="img" aria-label={`${title} over time`} height={HEIGHT}>
        {[0, yMax / 2, yMax].map((value) => (
          <>
            <line x1="0" x2={right} y1={y(value)} y2={y(value)} />
            <text x={width} y={y(value) + 4} text-anchor="end">
              {!placeholder && formatValue(value)}
            </text>
          </>
        ))}
        {shownLines.map(({ values }, i) => (
          <path class={`c${i}`} d={values.map(toSegment).join("")} />
        ))}
        {hovered !== null && <line class="cursor" x1={x(hovered)} x2={x(hovered)} y1={TOP} y2={bottom} />}
        {(hovered === null ? chooseTicks(axis, TICK_DISTANCE_MIN * msPerPixel) : [hovered]).map((atMs) => (
          <text class="time" x={x(atMs)} y={HEIGHT - 4} text-anchor={x(atMs) < 30 ? "start" : "middle"}>
            {hovered === null ? toLocalIso(atMs).slice(11, 16) : formatTime(atMs)}
          </text>
        ))}
      </svg>
    </figure>
  );
}
