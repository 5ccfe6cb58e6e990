// Preact wrapper for `Grid`.

import { useLayoutEffect, useRef } from "preact/hooks";
import { Grid, type GridOptions } from "./grid";

/**
 * `source` identifies the data: when it changes, a new grid is created. Change `version` to re-render values and
 * classes.
 */
export function GridView(props: {
  source: unknown;
  rows: number;
  version?: unknown;
  options: GridOptions;
  grid?: (grid: Grid | null) => void;
}) {
  const box = useRef<HTMLDivElement>(null);
  const grid = useRef<Grid | null>(null);
  useLayoutEffect(() => {
    const created = new Grid(props.options);
    grid.current = created;
    box.current?.replaceChildren(created.element);
    created.setRowCount(props.rows);
    props.grid?.(created);
    return () => {
      created.destroy();
      props.grid?.(null);
    };
  }, [props.source]);
  useLayoutEffect(() => grid.current?.setRowCount(props.rows), [props.rows]);
  useLayoutEffect(() => grid.current?.render(true), [props.version]);
  return <div class="result-body" ref={box} />;
}
