// A virtualized table: only the visible rows exist in the DOM. All rows have the same height, so a row's position
// follows from its index.
//
// In this file, a "row" is an index into the data, and a "line" is a position on the screen. They differ when the grid
// is sorted.

import type { Cell } from "../api/rows";
import { formatCount } from "../format";
import { isNumber, cellPreview, cellText } from "./cell";
import { copyToClipboard } from "./copy";

const ROW_HEIGHT = 26;

/** The number of extra rows to render above and below the viewport. */
const OVERSCAN_ROWS = 3;

/** The number of rows that are sampled to choose the column widths. */
const SAMPLE_ROWS = 100;

/** The maximum width of a column, in pixels. Only the last column can grow beyond it. */
const COLUMN_WIDTH_MAX = 360;

/** The last column can shrink to this width, in pixels, so that all columns fit. */
const LAST_COLUMN_WIDTH_MIN = 64;

/** Browsers cannot render elements that are much taller than this. */
const HEIGHT_MAX = 15_000_000;

export interface GridOptions {
  columns: string[];
  /** Overrides which columns are right-aligned. By default, this is inferred from the first rows. */
  numeric?: boolean[];
  value: (row: number, column: number) => Cell;
  /** Returns the CSS classes of a cell, or of the whole row if `column` is -1. */
  mark?: (row: number, column: number) => string;
  /** Returns the URL that a cell links to. */
  link?: (row: number, column: number) => string | undefined;
  numbered?: boolean;
  /** Whether clicking a column header sorts the rows. */
  sortable?: boolean;
  label: string;
  /** Called on Enter or a double click on a cell. */
  open?: (row: number, column: number) => void;
  /** Called when the selection moves to another row. */
  selected?: (row: number) => void;
  /** Called on Del in a cell. */
  clear?: (row: number, column: number) => void;
}

let gridCount = 0;

const textMeasurer = document.createElement("canvas").getContext("2d");

/**
 * Returns the width in pixels that a column header needs, including its padding. The font matches `.grid-head` in
 * console.css.
 */
function measureHeader(text: string): number {
  if (!textMeasurer) return COLUMN_WIDTH_MAX;
  textMeasurer.font = "600 12px system-ui, sans-serif";
  return Math.ceil(textMeasurer.measureText(text).width) + 28;
}

export class Grid {
  readonly element = document.createElement("div");
  #header = document.createElement("div");
  #body = document.createElement("div");
  #rendered = new Map<number, HTMLElement>();
  #rowCount = 0;
  #order: Int32Array | null = null;
  #sortColumn = -1;
  #isDescending = false;
  #selection: [number, number] = [0, 0];
  #widths: number[] = [];
  #numeric: boolean[] = [];
  #observer = new ResizeObserver(() => this.render());
  #id = `grid-${++gridCount}`;

  constructor(readonly options: GridOptions) {
    this.element.className = "grid";
    this.element.tabIndex = 0;
    this.element.setAttribute("role", "grid");
    this.element.setAttribute("aria-label", options.label);
    this.#header.className = "grid-head";
    this.#header.setAttribute("role", "row");
    this.#body.className = "grid-space";
    this.#body.setAttribute("role", "rowgroup");
    this.element.append(this.#header, this.#body);
    this.element.addEventListener("scroll", () => this.render(), { passive: true });
    this.element.addEventListener("click", (event) => this.#onClick(event));
    this.element.addEventListener("dblclick", () => options.open?.(this.rowAt(this.#selection[0]), this.#selection[1]));
    this.element.addEventListener("keydown", (event) => this.#onKeyDown(event));
    this.#observer.observe(this.element);
  }

  destroy(): void {
    this.#observer.disconnect();
  }

  /** Returns the data row that is displayed at a line. */
  rowAt(line: number): number {
    return this.#order?.[line] ?? line;
  }

  /** Updates the row count. Existing rows are assumed to be unchanged. */
  setRowCount(rows: number): void {
    const isFirst = this.#rowCount === 0 || rows < this.#rowCount;
    if (rows < this.#rowCount) this.#order = null;
    this.#rowCount = rows;
    if (isFirst) this.#measure();
    this.element.setAttribute("aria-rowcount", String(rows + 1));
    this.#body.style.height = `${Math.min(HEIGHT_MAX, rows * ROW_HEIGHT)}px`;
    if (this.#order && this.#order.length !== rows) this.#sort();
    this.render();
  }

  #measure(): void {
    const { columns, value, numbered = true } = this.options;
    const measured = Math.min(SAMPLE_ROWS, this.#rowCount);
    const lines = Array.from({ length: measured }, (_, row) => row);
    this.#numeric = columns.map((_, column) => {
      const cells = lines.map((row) => value(row, column)).filter((cell) => cell !== null);
      return this.options.numeric?.[column] ?? (cells.length > 0 && cells.every(isNumber));
    });
    const headerWidths = columns.map((name) =>
      Math.min(COLUMN_WIDTH_MAX, measureHeader(this.options.sortable ? `${name} ↓` : name)),
    );
    this.#widths = headerWidths.map((headerWidth, column) => {
      const longest = Math.max(...lines.map((row) => cellPreview(value(row, column)).length), 4);
      return Math.round(Math.min(COLUMN_WIDTH_MAX, Math.max(56, headerWidth, longest * 7.3 + 26)));
    });
    const number = numbered ? 64 : 12;
    const last = this.#widths.at(-1) ?? 0;
    const others = this.#widths.reduce((sum, width) => sum + width, number) - last;
    // Shrink the last column if that avoids horizontal scrolling, but never below the width of its header.
    const shrunk = Math.min(last, Math.max(LAST_COLUMN_WIDTH_MIN, headerWidths.at(-1) ?? 0));
    const lastWidthMin = others + shrunk <= this.element.clientWidth ? shrunk : last;
    // Text may use the remaining space. Numbers are right-aligned, and would end up far away from the other columns.
    const lastWidthMax = this.#numeric.at(-1) ? `${last}px` : "1fr";
    const tracks = this.#widths.slice(0, -1).map((width) => `${width}px`);
    this.element.style.setProperty(
      "--columns",
      [`${number}px`, ...tracks, `minmax(${lastWidthMin}px, ${lastWidthMax})`].join(" "),
    );
    this.element.style.setProperty("--least", `${others + lastWidthMin}px`);
    this.#renderHeader();
  }

  #renderHeader(): void {
    const cells = this.options.columns.map((name, column) => {
      const cell = document.createElement("div");
      cell.setAttribute("role", "columnheader");
      cell.className = this.#numeric[column] ? "num" : "";
      const inner = document.createElement(this.options.sortable ? "button" : "span");
      if (inner instanceof HTMLButtonElement) inner.tabIndex = -1;
      inner.textContent = name;
      inner.title = name;
      inner.dataset.column = String(column);
      cell.append(inner);
      if (column === this.#sortColumn) {
        cell.setAttribute("aria-sort", this.#isDescending ? "descending" : "ascending");
        inner.insertAdjacentText("beforeend", this.#isDescending ? " ↓" : " ↑");
      }
      return cell;
    });
    this.#header.replaceChildren(document.createElement("span"), ...cells);
  }

  #renderRow(line: number): HTMLElement {
    const { columns, value, mark, link, numbered = true } = this.options;
    const row = this.rowAt(line);
    const element = document.createElement("div");
    element.className = `grid-row ${mark?.(row, -1) ?? ""}`;
    element.setAttribute("role", "row");
    element.setAttribute("aria-rowindex", String(line + 2));
    element.style.top = `${line * ROW_HEIGHT}px`;
    const number = document.createElement("span");
    number.className = "grid-number";
    if (numbered) number.textContent = formatCount(line + 1);
    element.append(number);
    for (let column = 0; column < columns.length; column++) {
      const cell = value(row, column);
      const cellElement = document.createElement("span");
      const isSelected = line === this.#selection[0] && column === this.#selection[1];
      cellElement.setAttribute("role", "gridcell");
      cellElement.className = `${cell === null ? "null" : this.#numeric[column] ? "num" : ""} ${mark?.(row, column) ?? ""} ${isSelected ? "at" : ""}`;
      cellElement.dataset.cell = `${line},${column}`;
      if (isSelected) cellElement.id = `${this.#id}-at`;
      const href = cell === null ? undefined : link?.(row, column);
      if (href) {
        const anchor = document.createElement("a");
        anchor.href = href;
        anchor.tabIndex = -1;
        anchor.textContent = cellPreview(cell);
        cellElement.append(anchor);
      } else {
        cellElement.textContent = cellPreview(cell);
      }
      element.append(cellElement);
    }
    return element;
  }

  /** Renders the visible rows. With `force`, rows that are already in the DOM are rendered again. */
  render(force = false): void {
    const first = Math.max(0, Math.floor(this.element.scrollTop / ROW_HEIGHT) - OVERSCAN_ROWS);
    const last = Math.min(
      this.#rowCount,
      first + Math.ceil(this.element.clientHeight / ROW_HEIGHT) + 2 * OVERSCAN_ROWS,
    );
    for (const [line, element] of this.#rendered) {
      if (!force && line >= first && line < last) continue;
      element.remove();
      this.#rendered.delete(line);
    }
    const added = document.createDocumentFragment();
    for (let line = first; line < last; line++) {
      if (this.#rendered.has(line)) continue;
      const element = this.#renderRow(line);
      this.#rendered.set(line, element);
      added.append(element);
    }
    this.#body.append(added);
    if (this.#rowCount > 0) this.element.setAttribute("aria-activedescendant", `${this.#id}-at`);
  }

  #onClick(event: MouseEvent): void {
    const target = event.target as HTMLElement;
    const cell = target.closest<HTMLElement>("[data-cell]")?.dataset.cell;
    const column = target.closest<HTMLElement>("button[data-column]")?.dataset.column;
    if (cell) this.select(...(cell.split(",").map(Number) as [number, number]));
    if (column) this.#sortBy(Number(column));
  }

  /** Selects the cell at a line and column. */
  select(line: number, column: number): void {
    const before = this.#selection;
    this.#selection = [
      Math.min(this.#rowCount - 1, Math.max(0, line)),
      Math.min(this.options.columns.length - 1, Math.max(0, column)),
    ];
    this.#scrollToSelection();
    if (before[0] !== this.#selection[0]) this.options.selected?.(this.rowAt(this.#selection[0]));
    this.render();
    // Update the existing elements instead of replacing them, because both clicks of a double click must hit the same
    // element.
    this.#cell(...before)?.classList.remove("at");
    this.#cell(...before)?.removeAttribute("id");
    const cell = this.#cell(...this.#selection);
    cell?.classList.add("at");
    if (cell) cell.id = `${this.#id}-at`;
  }

  #cell(line: number, column: number): HTMLElement | null | undefined {
    return this.#rendered.get(line)?.querySelector(`[data-cell="${line},${column}"]`);
  }

  #scrollToSelection(): void {
    const [line, column] = this.#selection;
    const top = line * ROW_HEIGHT;
    const [head, height] = [this.#header.offsetHeight, this.element.clientHeight];
    if (top < this.element.scrollTop) this.element.scrollTop = top;
    if (top + ROW_HEIGHT > this.element.scrollTop + height - head)
      this.element.scrollTop = top + ROW_HEIGHT - height + head;
    const left = this.#widths
      .slice(0, column)
      .reduce((sum, width) => sum + width, this.options.numbered === false ? 12 : 64);
    const width = this.#widths[column] ?? 0;
    if (left < this.element.scrollLeft) this.element.scrollLeft = column === 0 ? 0 : left;
    if (left + width > this.element.scrollLeft + this.element.clientWidth)
      this.element.scrollLeft = left + width - this.element.clientWidth;
  }

  #sortBy(column: number): void {
    // Cycle through ascending, descending and unsorted.
    if (this.#sortColumn === column && this.#isDescending) [this.#sortColumn, this.#isDescending] = [-1, false];
    else [this.#sortColumn, this.#isDescending] = [column, this.#sortColumn === column];
    this.#sort();
    this.#renderHeader();
    this.render(true);
  }

  #sort(): void {
    const column = this.#sortColumn;
    if (column < 0) {
      this.#order = null;
      return;
    }
    // SQLite's order: NULL, numbers, text, BLOBs.
    const rank = (cell: Cell) => (cell === null ? 0 : isNumber(cell) ? 1 : typeof cell === "string" ? 2 : 3);
    const keys = Array.from({ length: this.#rowCount }, (_, row) => this.options.value(row, column));
    const ranks = Uint8Array.from(keys, rank);
    const sign = this.#isDescending ? -1 : 1;
    this.#order = Int32Array.from({ length: this.#rowCount }, (_, row) => row).sort((a, b) => {
      const [left, right] = [keys[a] as string, keys[b] as string];
      const rankDifference = (ranks[a] ?? 0) - (ranks[b] ?? 0);
      return rankDifference ? rankDifference * sign : left < right ? -sign : left > right ? sign : a - b;
    });
  }

  #onKeyDown(event: KeyboardEvent): void {
    if (event.target !== this.element) return;
    const [line, column] = this.#selection;
    const page = Math.max(1, Math.floor(this.element.clientHeight / ROW_HEIGHT) - 2);
    const hasModifier = event.ctrlKey || event.metaKey;
    const last = this.#rowCount - 1;
    const moves: Record<string, [number, number]> = {
      ArrowUp: [hasModifier ? 0 : line - 1, column],
      ArrowDown: [hasModifier ? last : line + 1, column],
      ArrowLeft: [line, column - 1],
      ArrowRight: [line, column + 1],
      PageUp: [line - page, column],
      PageDown: [line + page, column],
      Home: [0, column],
      End: [last, column],
    };
    const to = moves[event.key];
    const row = this.rowAt(line);
    if (to) this.select(...to);
    else if (this.#rowCount === 0) return;
    else if (event.key === "Enter") this.options.open?.(row, column);
    else if (event.key === "Delete") this.options.clear?.(row, column);
    else if (hasModifier && event.key === "c" && !getSelection()?.toString())
      void copyToClipboard(cellText(this.options.value(row, column)));
    else if (event.key === "Escape") this.element.blur();
    else return;
    event.preventDefault();
  }

  /** Returns a cell's position in the viewport. */
  cellBox(row: number, column: number): DOMRect | undefined {
    const line = this.#order ? this.#order.indexOf(row) : row;
    return this.#cell(line, column)?.getBoundingClientRect();
  }
}
