// The table browser: one page of rows, which the user can edit.

import { useEffect, useRef, useState } from "preact/hooks";
import { encodeStatements, executeWrites, foreignKeysPragma, newIdempotencyKey } from "../api/sql";
import { isLeaderless, offlineSince } from "../cluster/state";
import { formatCount, pluralize } from "../format";
import { hasPermission, isRestricted } from "../login/user";
import { openInEditor } from "../query/page";
import { transaction } from "../query/transaction";
import { sqlLiteral, quoteIdentifier, cellText } from "../ui/cell";
import { copyToClipboard, showToast } from "../ui/copy";
import { confirmation, Dialog, shownValue } from "../ui/dialog";
import { dropTableCascadeWarning, ForeignKeysSwitch } from "../ui/foreign-keys";
import { Identifier } from "../ui/identifier";
import type { Grid } from "../ui/grid";
import { Dots, MenuButton } from "../ui/menu";
import { GridView } from "../ui/rows";
import {
  COUNT_TIMEOUT,
  countRows,
  rowCounts,
  updateRowCount,
  type PageCursor,
  rowKeyColumns,
  type Page,
  PAGE_ROWS,
  readPage,
} from "./browse";
import { CellEditor } from "./cell-editor";
import { editCell, currentValue, findEdit, edits, toggleDeleted } from "./edits";
import { parseInput, toInputText } from "./input";
import { InsertDialog } from "./insert";
import { readSchema, schema, type Table } from "./schema";
import { Structure, tableUrl } from "./structure";
import { UnsavedEdits } from "./unsaved";

/** Larger BLOBs are read-only, because a text field is too slow for their hexadecimal form. */
const EDITABLE_BLOB_BYTES_MAX = 64 * 1024;

/** Asks the user to confirm, and then drops a table, view or index. */
function confirmDrop(kind: "table" | "view" | "index", objectName: string, rows: number | null | undefined): void {
  const sql = `DROP ${kind.toUpperCase()} ${quoteIdentifier(objectName)}`;
  const body = encodeStatements([foreignKeysPragma(), { sql }]);
  const key = newIdempotencyKey();
  confirmation.value = {
    title: `Drop ${kind} ${objectName}?`,
    lines: [
      kind === "table"
        ? `The table and ${rows ? `its ${pluralize(rows, "row")}` : "all its rows"} will be deleted on every node.`
        : "No rows are deleted.",
      ...(kind === "table" ? dropTableCascadeWarning() : []),
      "You can get it back only by restoring a backup.",
    ],
    request: { method: "POST", path: "/db/execute", type: "application/json", body },
    confirmLabel: `Drop ${kind}`,
    kind: "danger",
    requiredText: kind === "table" ? objectName : undefined,
    run: async () => {
      await executeWrites([{ sql }], key);
      showToast(`Dropped ${objectName}.`);
      if (kind !== "index") location.hash = "data";
      await readSchema();
    },
  };
}

function Header({ table, filter }: { table: Table; filter: string }) {
  const [isStructureOpen, setStructureOpen] = useState(false);
  const [isInserting, setInserting] = useState(false);
  const rows = rowCounts.value.get(table.name);
  const canWrite = hasPermission("execute");
  // A write from this page would not be a part of the open transaction.
  const canDrop = canWrite && !transaction.value;
  const kind = table.type === "view" ? "view" : "table";
  const actions = [
    { name: "Copy CREATE statement", run: () => void copyToClipboard(table.sql) },
    ...(canDrop
      ? table.indexes
          .filter((index) => index.isExplicit)
          .map((index) => ({
            name: `Drop index ${index.name}…`,
            red: true,
            run: () => confirmDrop("index", index.name, null),
          }))
      : []),
    ...(canDrop ? [{ name: `Drop ${kind}…`, red: true, run: () => confirmDrop(kind, table.name, rows) }] : []),
  ];
  const query = () =>
    openInEditor(
      `SELECT ${table.columns.map((column) => quoteIdentifier(column.name)).join(", ")}\nFROM ${quoteIdentifier(table.name)}${filter ? `\nWHERE ${filter}` : ""}\nLIMIT 100;`,
    );
  return (
    <header>
      <h1>
        <Identifier name={table.name} />
      </h1>
      <select
        class="narrow"
        aria-label="Table"
        value={table.name}
        onChange={(event) => (location.hash = tableUrl(event.currentTarget.value))}
      >
        {schema.value?.tables.map((item) => (
          <option value={item.name}>{item.name}</option>
        ))}
      </select>
      <span class="soft">
        {typeof rows === "number" ? pluralize(rows, "row") : table.type === "table" ? "" : `${table.type}, read-only`}
        {!canWrite && table.type === "table" && " · editing requires the execute permission"}
      </span>
      <span class="grow" />
      {canWrite && table.type === "table" && <ForeignKeysSwitch />}
      {canWrite && table.type === "table" && (
        <button class="plain" disabled={transaction.value !== null} onClick={() => setInserting(true)}>
          Insert row
        </button>
      )}
      <button class="plain show-structure" onClick={() => setStructureOpen(true)}>
        Structure
      </button>
      <button class="plain" onClick={query}>
        Query…
      </button>
      {!isRestricted() && (
        <MenuButton label={`Actions for ${table.name}`} class="icon" actions={() => actions}>
          <Dots />
        </MenuButton>
      )}
      {isInserting && <InsertDialog table={table} close={() => setInserting(false)} />}
      {isStructureOpen && (
        <Dialog label={`Structure of ${table.name}`} onClose={() => setStructureOpen(false)}>
          <Structure table={table} />
          <form>
            <button type="button" class="plain" onClick={() => setStructureOpen(false)}>
              Close
            </button>
          </form>
        </Dialog>
      )}
    </header>
  );
}

const isEditable = (table: Table): boolean => hasPermission("execute") && rowKeyColumns(table).length > 0;

/** Shows the rows of `page` with their edits. */
function Rows({ page, onSelect }: { page: Page; onSelect: (line: number) => void }) {
  const { table, rows } = page;
  const [editing, setEditing] = useState<Omit<Parameters<typeof CellEditor>[0], "onClose"> | null>(null);
  const grid = useRef<Grid | null>(null);
  const open = (line: number, position: number) => {
    const [row, column, box] = [rows[line], table.columns[position], grid.current?.cellBox(line, position)];
    if (!row || !column || !box) return;
    const value = currentValue(table, row, position);
    const isTooLarge = value instanceof Uint8Array && value.length > EDITABLE_BLOB_BYTES_MAX;
    if (!isEditable(table) || column.generated || isTooLarge) shownValue.value = cellText(value);
    else
      setEditing({
        box,
        text: toInputText(value),
        onChange: (text) => editCell(table, row, column.name, parseInput(column, text, row.cells[position])),
      });
  };
  const options = {
    columns: table.columns.map((column) => column.name),
    numbered: false,
    label: `Rows of ${table.name}`,
    value: (line: number, position: number) => (rows[line] ? currentValue(table, rows[line], position) : null),
    mark: (line: number, position: number) => {
      const edit = rows[line] && findEdit(table, rows[line]);
      if (!edit) return "";
      if (position < 0) return `changed ${edit.isDeleted ? "removed" : ""}`;
      return edit.changes.has(table.columns[position]?.name ?? "") ? "edited" : "";
    },
    link: (line: number, position: number) => {
      const name = table.columns[position]?.name ?? "";
      const foreign = table.foreignKeys.find((item) => item.from.length === 1 && item.from[0] === name);
      if (!foreign || !rows[line]) return undefined;
      const value = sqlLiteral(currentValue(table, rows[line], position));
      return tableUrl(foreign.table, `${quoteIdentifier(foreign.to[0] ?? "rowid")} = ${value}`);
    },
    selected: onSelect,
    open,
    clear: (line: number, position: number) => {
      const [row, column] = [rows[line], table.columns[position]];
      if (row && column && !column.generated && isEditable(table)) editCell(table, row, column.name, null);
    },
  };
  const closeEditor = () => {
    setEditing(null);
    grid.current?.element.focus();
  };
  return (
    <>
      <GridView
        source={page}
        rows={rows.length}
        version={edits.value}
        options={options}
        grid={(created) => (grid.current = created)}
      />
      {editing && <CellEditor key={editing.box} {...editing} onClose={closeEditor} />}
    </>
  );
}

export function TableView({ table, filter }: { table: Table; filter: string }) {
  const [page, setPage] = useState<Page | null>(null);
  const [cursor, setCursor] = useState<PageCursor>(null);
  const [error, setError] = useState("");
  const [matchCount, setMatchCount] = useState<number | null>(null);
  const [selected, setSelected] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    readPage(table, filter, cursor, isLeaderless.value ? "none" : "weak").then(
      (loaded) => {
        if (!isCurrent) return;
        setPage(loaded);
        // A new page gets a new grid, which selects its first row.
        setSelected(0);
        setError("");
      },
      (cause: Error) => isCurrent && setError(cause.message),
    );
    return () => {
      isCurrent = false;
    };
  }, [table, filter, cursor]);
  useEffect(() => {
    // With many tables, the list takes seconds to reach this table.
    void updateRowCount(table, COUNT_TIMEOUT);
    if (filter) void countRows(table, filter, "1s").then(setMatchCount);
  }, [table, filter]);

  const { rows = [], offset = 0 } = page ?? {};
  const goToPage = (direction: "older" | "newer") => {
    const edge = direction === "older" ? rows.at(-1) : rows[0];
    const start = direction === "older" ? offset + rows.length : Math.max(0, offset - PAGE_ROWS);
    setCursor(edge ? { key: edge.key, offset: start, direction } : null);
  };
  const total = filter ? matchCount : rowCounts.value.get(table.name);
  const key = rowKeyColumns(table);
  const selectedRow = rows[selected];
  return (
    <div class="table">
      <Header table={table} filter={filter} />
      <form
        class="where"
        onSubmit={(event) => {
          event.preventDefault();
          location.hash = tableUrl(table.name, new FormData(event.currentTarget).get("filter") as string);
        }}
      >
        <code>WHERE</code>
        <input
          class="mono"
          name="filter"
          data-search
          defaultValue={filter}
          placeholder={`${table.columns[1]?.name ?? table.columns[0]?.name ?? "column"} = …`}
          aria-label="Filter"
          autocomplete="off"
          spellcheck={false}
        />
      </form>
      {error && !offlineSince.value && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {page && rows.length === 0 && !error ? (
        <p class="result-body empty">{filter ? "No matching rows." : "No rows yet."}</p>
      ) : page ? (
        <Rows page={page} onSelect={setSelected} />
      ) : (
        <p class="result-body empty soft delayed">{error ? "" : "Loading…"}</p>
      )}
      <div class="foot">
        <span role="status">
          {rows.length > 0 &&
            `${formatCount(offset + 1)}–${formatCount(offset + rows.length)}${typeof total === "number" ? ` of ${formatCount(total)}` : ""}${key.length ? `, sorted by ${key.join(", ")} descending` : ""}`}
        </span>
        <span class="grow" />
        {page && isEditable(page.table) && selectedRow && (
          <button onClick={() => toggleDeleted(page.table, selectedRow)}>
            {findEdit(table, selectedRow)?.isDeleted ? "Keep" : "Delete"} row{" "}
            {selectedRow.key.map(cellText).join(", ").slice(0, 40)}
          </button>
        )}
        <button disabled={!page?.hasNewer} onClick={() => goToPage("newer")}>
          ‹ {key.length ? "Newer" : "Previous"}
        </button>
        <button disabled={!page?.hasOlder} onClick={() => goToPage("older")}>
          {key.length ? "Older" : "Next"} ›
        </button>
      </div>
      <UnsavedEdits table={table.name} />
    </div>
  );
}
