// The dialog for inserting a row. It has one field per column, and an empty field uses the column's default.

import { useRef, useState } from "preact/hooks";
import type { Cell } from "../api/rows";
import { executeWrites, newIdempotencyKey, UnknownOutcomeError } from "../api/sql";
import { formatCount } from "../format";
import { quoteIdentifier } from "../ui/cell";
import { showToast } from "../ui/copy";
import { Dialog } from "../ui/dialog";
import { Identifier } from "../ui/identifier";
import { bindValue } from "./browse";
import { parseInput } from "./input";
import { type Column, conflictClause, readSchema, type Table } from "./schema";

const placeholderFor = (column: Column): string =>
  column.default !== null
    ? column.default
    : column.key && column.type === "integer"
      ? "auto"
      : column.notNull
        ? ""
        : "NULL";

export function InsertDialog({ table, close }: { table: Table; close: () => void }) {
  const [inputs, setInputs] = useState(new Map<string, string>());
  const [error, setError] = useState("");
  const key = useRef(newIdempotencyKey());
  const columns = table.columns.filter((column) => !column.generated);
  const insert = async () => {
    const filled = columns.filter((column) => inputs.get(column.name));
    const values: Cell[] = [];
    try {
      const placeholders = filled.map((column) => bindValue(parseInput(column, inputs.get(column.name) ?? ""), values));
      const clause = filled.length
        ? `(${filled.map((column) => quoteIdentifier(column.name)).join(", ")}) VALUES (${placeholders.join(", ")})`
        : "DEFAULT VALUES";
      const sql = `INSERT${conflictClause(table)} INTO ${quoteIdentifier(table.name)} ${clause}`;
      const index = await executeWrites([{ sql, values, rows: 1 }], key.current);
      showToast(`1 row inserted at log index ${formatCount(index)}.`);
      close();
      void readSchema();
    } catch (cause) {
      // Keeping the idempotency key makes it safe to click again.
      if (!(cause instanceof UnknownOutcomeError)) key.current = newIdempotencyKey();
      const { message, cause: code } = cause as Error;
      setError(code === "condition_failed" ? "No row was inserted, e.g. because a trigger skipped it." : message);
    }
  };
  return (
    <Dialog label={`Insert a row into ${table.name}`} class="insert" onClose={close}>
      <h2>
        Insert a row into <Identifier name={table.name} />
      </h2>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void insert();
        }}
      >
        <div class="fields">
          {columns.map((column, i) => (
            <label>
              <code>
                <Identifier name={column.name} />
              </code>
              <span class="faint">{column.type}</span>
              <input
                autofocus={i === 0}
                value={inputs.get(column.name) ?? ""}
                placeholder={placeholderFor(column)}
                autocomplete="off"
                spellcheck={false}
                onInput={(event) => {
                  setInputs(new Map(inputs).set(column.name, event.currentTarget.value));
                  key.current = newIdempotencyKey();
                }}
              />
            </label>
          ))}
        </div>
        {error && (
          <p class="error" role="alert">
            {error}
          </p>
        )}
        <button type="button" class="plain" onClick={close}>
          Cancel
        </button>
        <button class="write">Insert row</button>
      </form>
    </Dialog>
  );
}
