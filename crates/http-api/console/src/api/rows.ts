// Streaming parser for query responses, so that rows can be displayed before the response is complete.
//
// A response has the form `{"results":[{"columns":[…],"types":[…],"values":[[row],[row],…],…},…]}`. The parser extracts
// the rows and parses them one chunk at a time. The remaining text, called the envelope, is parsed at the end.

/** A number that keeps its notation, so that `5.0` is shown and bound as a REAL and not as an INTEGER. */
export class NumberLiteral {
  constructor(readonly text: string) {}

  toString(): string {
    return this.text;
  }

  valueOf(): number {
    return Number(this.text);
  }
}

/**
 * A SQLite value. Integers outside JavaScript's safe range are `bigint`, and BLOBs are byte arrays. A REAL is a
 * `NumberLiteral` if JavaScript would not format it as a REAL, e.g. `1.0` or infinity.
 */
export type Cell = null | number | bigint | NumberLiteral | string | Uint8Array;

export interface Columns {
  columns: string[];
  types: string[];
}

/** The result of one statement, without its rows. */
export interface StatementResult extends Partial<Columns> {
  error?: string;
  time?: number;
  rows_affected?: number;
  last_insert_id?: number;
  /** Set if the statement had no lasting effect, and explains why. */
  warning?: string;
}

export interface Envelope {
  results: StatementResult[];
  error?: string;
  code?: string;
  time?: number;
}

/** Receives the rows of result `index` that have arrived since the last call. Returns false to stop reading. */
export type RowsCallback = (index: number, header: Columns, rows: Cell[][]) => boolean;

const QUOTE = 34;
const BACKSLASH = 92;
const OPEN_ARRAY = 91;
const CLOSE_ARRAY = 93;
const OPEN_OBJECT = 123;
const CLOSE_OBJECT = 125;

/** JSON nesting depths of a result object, of its `values` array, and of a row. */
const RESULT_DEPTH = 3;
const VALUES_DEPTH = 4;
const ROW_DEPTH = 5;

export class ResultReader {
  #depth = 0;
  #inString = false;
  #escaped = false;
  #inValues = false;
  #index = -1;
  #envelope = "";
  /** Undelivered rows of the current result, possibly followed by an incomplete row. */
  #rows = "";
  #header: Columns | null = null;
  /** Total length of the rows delivered so far, in characters. */
  size = 0;

  constructor(readonly onRows: RowsCallback) {}

  /** Parses the next chunk of the response. Returns false if the callback wants to stop reading. */
  push(text: string): boolean {
    // The text from `start` onward has not been appended to the envelope or the row buffer yet.
    let start = 0;
    // Offset in the row buffer of the end of the last complete row.
    let completeEnd = 0;
    const bufferUpTo = (end: number) => {
      const part = text.slice(start, end);
      if (this.#inValues) this.#rows += part;
      else this.#envelope += part;
      start = end;
    };
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (this.#inString) {
        if (this.#escaped) this.#escaped = false;
        else if (code === BACKSLASH) this.#escaped = true;
        else if (code === QUOTE) this.#inString = false;
        continue;
      }
      if (code === QUOTE) this.#inString = true;
      else if (code === OPEN_ARRAY || code === OPEN_OBJECT) {
        this.#depth++;
        if (this.#depth === RESULT_DEPTH && code === OPEN_OBJECT) this.#index++;
        // An object at this depth is a part of `error_v2`.
        if (this.#depth === ROW_DEPTH && code === OPEN_ARRAY && !this.#inValues) {
          bufferUpTo(i);
          this.#beginValues();
        }
      } else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) {
        this.#depth--;
        if (!this.#inValues) continue;
        if (this.#depth === VALUES_DEPTH) {
          bufferUpTo(i + 1);
          completeEnd = this.#rows.length;
        } else if (this.#depth < VALUES_DEPTH) {
          // End of `values`. The closing bracket belongs to the envelope.
          if (!this.#deliverRows(completeEnd)) return false;
          this.#rows = "";
          completeEnd = 0;
          this.#inValues = false;
          start = i;
        }
      }
    }
    bufferUpTo(text.length);
    return !this.#inValues || this.#deliverRows(completeEnd);
  }

  #beginValues(): void {
    // The envelope ends just inside `values`. Closing the open brackets makes it valid JSON, which gives us the
    // columns.
    const results = (JSON.parse(`${this.#envelope}]}]}`) as Envelope).results;
    const { columns = [], types = [] } = results[this.#index] ?? {};
    this.#header = { columns, types };
    this.#inValues = true;
    this.#rows = "";
  }

  #deliverRows(completeEnd: number): boolean {
    if (completeEnd === 0 || !this.#header) return true;
    const text = this.#rows.slice(0, completeEnd);
    this.#rows = this.#rows.slice(completeEnd);
    this.size += text.length;
    // The chunk may start with the comma that separates it from the previous row.
    return this.onRows(this.#index, this.#header, parseRows(text.startsWith(",") ? text.slice(1) : text));
  }

  /** Returns the response without its rows. */
  finish(): Envelope {
    return JSON.parse(this.#envelope) as Envelope;
  }
}

const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

const isLongInteger = (token: string): boolean => /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token));

/** Wraps a number in an object if JSON.parse would lose its value or its type. */
function wrapInexactNumber(token: string): string {
  if (isLongInteger(token)) return `{"integer":"${token}"}`;
  return /(\.0|e\+999)$/.test(token) ? `{"real":"${token}"}` : token;
}

/** Parses a comma-separated list of rows. */
export function parseRows(text: string): Cell[][] {
  // JSON.parse rounds integers above 2^53, and an edit would then update the wrong row. It also turns 1.0 into 1.
  const exact = /\d{16}|\.0[,\]]|e\+999/.test(text) ? text.replace(STRING_OR_NUMBER, wrapInexactNumber) : text;
  const rows = JSON.parse(`[${exact}]`) as unknown[][];
  for (const row of rows) {
    for (let i = 0; i < row.length; i++) {
      const cell = row[i];
      if (typeof cell !== "object" || cell === null) continue;
      const wrapped = cell as { integer: string } | { real: string };
      row[i] = Array.isArray(cell)
        ? Uint8Array.from(cell)
        : "real" in wrapped
          ? new NumberLiteral(wrapped.real)
          : BigInt(wrapped.integer);
    }
  }
  return rows as Cell[][];
}
