// The table browser: one page of rows, and the unsaved edits.

import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Cell } from "../api/rows";
import { encodeStatements, enforcesForeignKeys, foreignKeysPragma, sendWrites } from "../api/sql";
import { isLeaderless, hasPermission, offlineSince } from "../cluster/state";
import { formatCount, pluralize } from "../format";
import { parseValue } from "../query/parameters";
import { openInEditor } from "../query/page";
import { sqlLiteral, quoteIdentifier, splitForHighlighting, cellText } from "../ui/cell";
import { copyToClipboard, showToast } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import { dropTableCascadeWarning, ForeignKeysSwitch } from "../ui/foreign-keys";
import { Identifier } from "../ui/identifier";
import type { Grid } from "../ui/grid";
import { Dots, MenuButton } from "../ui/menu";
import { GridView } from "../ui/rows";
import { countRows, rowCounts, type PageCursor, rowKeyColumns, type Page, PAGE_ROWS, readPage } from "./browse";
import { describeCascades } from "./cascades";
import {
  editCell,
  currentValue,
  discardEdits,
  type Edit,
  findEdit,
  edits,
  editsForTable,
  previewSql,
  toggleDeleted,
  saveEdits,
} from "./edits";
import { InsertDialog } from "./insert";
import { readSchema, schema, type Table } from "./schema";
import { tableUrl } from "./structure";

const EMPTY_PAGE: Page = { rows: [], hasNewer: false, hasOlder: false };

/** Larger BLOBs are read-only, because a single-line input cannot handle their hexadecimal form. */
const EDITABLE_BLOB_BYTES_MAX = 64 * 1024;

/**
 * Converts user input to a value for a column. Text columns take the input as is, unless it replaces a BLOB. Otherwise
 * the type is inferred.
 */
const parseCellInput = (table: Table, column: number, input: string, before: Cell) => {
  const type = table.columns[column]?.type ?? "";
  const isText = /char|clob|text/.test(type) || (type === "" && typeof before === "string");
  return isText && !(before instanceof Uint8Array) ? input : parseValue(input);
};

/** Asks the user to confirm, and then drops a table, view or index. */
function confirmDrop(kind: "table" | "view" | "index", objectName: string, rows: number | null | undefined): void {
  const sql = `DROP ${kind.toUpperCase()} ${quoteIdentifier(objectName)}`;
  const body = encodeStatements([foreignKeysPragma(), { sql }]);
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
    permission: "execute",
    run: async () => {
      const response = await sendWrites("/db/execute", [{ sql }], () => true);
      const error = response.error ?? response.results[0]?.error;
      if (error) throw new Error(error);
      showToast(`Dropped ${objectName}.`);
      if (kind !== "index") location.hash = "data";
      await readSchema();
    },
  };
}

interface CellEdit {
  row: number;
  column: number;
  text: string;
}

/** The input that overlays the cell being edited. */
function CellEditor({
  grid,
  editing,
  onDone,
}: {
  grid: Grid;
  editing: CellEdit;
  onDone: (input: string | null) => void;
}) {
  const field = useRef<HTMLInputElement>(null);
  const box = grid.cellBox(editing.row, editing.column);
  useLayoutEffect(() => field.current?.select(), []);
  if (!box) return null;
  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.key === "Escape") onDone(null);
    if (event.key === "Enter" && !event.isComposing) onDone(field.current?.value ?? "");
  };
  return (
    <input
      ref={field}
      class="cell-field mono"
      aria-label="New value"
      style={{ left: `${box.left}px`, top: `${box.top}px`, width: `${Math.max(120, box.width)}px` }}
      defaultValue={editing.text}
      spellcheck={false}
      onKeyDown={onKeyDown}
      onBlur={(event) => onDone(event.currentTarget.value === editing.text ? null : event.currentTarget.value)}
    />
  );
}

function UnsavedEdits({ table, onSaved }: { table: Table; onSaved: (conflicts: Edit[]) => void }) {
  const [state, setState] = useState({ busy: false, error: "" });
  const unsaved = editsForTable(table);
  const save = useCallback(async () => {
    setState({ busy: true, error: "" });
    try {
      const saved = await saveEdits(editsForTable(table));
      setState({ busy: false, error: "" });
      if (saved.savedCount)
        showToast(`${pluralize(saved.savedCount, "row")} changed at log index ${formatCount(saved.index)}.`);
      onSaved(saved.conflicts);
    } catch (error) {
      setState({ busy: false, error: (error as Error).message });
    }
  }, [table, onSaved]);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (
        (event.ctrlKey || event.metaKey) &&
        event.key === "Enter" &&
        editsForTable(table).length &&
        !document.querySelector("dialog[open]")
      )
        void save();
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, [save]);
  if (unsaved.length === 0) return null;
  const cells = unsaved.reduce((sum, setEditing) => sum + setEditing.changes.size, 0);
  const deletedRows = unsaved.filter((setEditing) => setEditing.isDeleted).length;
  const summary = [
    cells > 0 && `${pluralize(cells, "cell")} changed`,
    deletedRows > 0 && `${pluralize(deletedRows, "row")} deleted`,
  ]
    .filter(Boolean)
    .join(", ");
  const cascades =
    deletedRows > 0 && enforcesForeignKeys.value ? describeCascades(table, schema.value?.tables ?? []) : "";
  const isBlocked = isLeaderless.value || offlineSince.value !== null;
  return (
    <section class="pending" aria-label="Unsaved changes">
      <header>
        <b>{summary} (unsaved)</b>
        <span class="grow" />
        <button onClick={() => discardEdits(unsaved)}>Discard</button>
        <button class="write" disabled={state.busy || isBlocked} onClick={save}>
          {state.busy ? "Saving…" : `Save ${pluralize(unsaved.length, "row")}`} <kbd>Ctrl ↵</kbd>
        </button>
      </header>
      {cascades && (
        <p class="warning" role="status">
          {cascades}
        </p>
      )}
      <pre tabIndex={0}>
        {splitForHighlighting(unsaved.map((setEditing) => `${previewSql(setEditing)};`).join("\n")).map((part, i) =>
          i % 2 === 0 ? part : part.startsWith("'") ? <i>{part}</i> : <b>{part}</b>,
        )}
      </pre>
      {state.error && (
        <p class="error" role="alert">
          {state.error}
        </p>
      )}
      <p>
        {isBlocked
          ? "Saving requires a reachable leader. Your changes are kept in this tab."
          : "If another client has changed a row, the console reports the conflict and does not overwrite the row."}
      </p>
    </section>
  );
}

function Header({ table, onInserted, filter }: { table: Table; onInserted: () => void; filter: string }) {
  const [isInserting, setInserting] = useState(false);
  const rows = rowCounts.value[table.name];
  const canWrite = hasPermission("execute");
  const kind = table.type === "view" ? "view" : "table";
  const actions = [
    { name: "Copy CREATE statement", run: () => void copyToClipboard(table.sql) },
    ...(canWrite
      ? table.indexes
          .filter((index) => index.isExplicit)
          .map((index) => ({
            name: `Drop index ${index.name}…`,
            red: true,
            run: () => confirmDrop("index", index.name, null),
          }))
      : []),
    ...(canWrite ? [{ name: `Drop ${kind}…`, red: true, run: () => confirmDrop(kind, table.name, rows) }] : []),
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
          <option>{item.name}</option>
        ))}
      </select>
      <span class="soft">
        {typeof rows === "number" ? pluralize(rows, "row") : table.type === "table" ? "" : `${table.type}, read-only`}
      </span>
      <span class="grow" />
      {canWrite && table.type === "table" && <ForeignKeysSwitch />}
      {canWrite && table.type === "table" && (
        <button class="plain" onClick={() => setInserting(true)}>
          Insert row
        </button>
      )}
      <button class="plain" onClick={query}>
        Query…
      </button>
      <MenuButton label={`Actions for ${table.name}`} class="icon" actions={() => actions}>
        <Dots />
      </MenuButton>
      {isInserting && (
        <InsertDialog
          table={table}
          close={(done) => {
            setInserting(false);
            if (done) onInserted();
          }}
        />
      )}
    </header>
  );
}

export function TableView({ table, filter }: { table: Table; filter: string }) {
  const [page, setPage] = useState<Page | null>(null);
  const [cursor, setCursor] = useState<PageCursor>(null);
  const [first, setFirst] = useState(1);
  const [error, setError] = useState("");
  const [editing, setEditing] = useState<CellEdit | null>(null);
  const [matchCount, setMatchCount] = useState<number | null>(null);
  const [selected, setSelected] = useState(0);
  const grid = useRef<Grid | null>(null);
  const canEdit = hasPermission("execute") && rowKeyColumns(table).length > 0;

  const load = useCallback(
    async (start: PageCursor) => {
      const level = isLeaderless.value ? "none" : "weak";
      try {
        setPage(await readPage(table, filter, start, level));
        setError("");
      } catch (cause) {
        setError((cause as Error).message);
      }
    },
    [table, filter],
  );
  useEffect(() => void load(cursor), [cursor, load]);
  useEffect(() => void (filter && countRows(table, filter, "1s").then(setMatchCount)), [table, filter]);

  const reload = useCallback(
    (conflicts: Edit[] = []) => {
      const rows = conflicts.map((item) => item.row.key.map(cellText).join(", "));
      if (rows.length)
        showToast(`Row ${rows.join("; ")} was changed by another client and was not overwritten.`, "alert");
      void load(cursor);
      void countRows(table, "", "200ms").then((rows) => (rowCounts.value = { ...rowCounts.value, [table.name]: rows }));
    },
    [load, cursor, table],
  );
  const goToPage = (direction: "older" | "newer") => {
    const edge = direction === "older" ? page?.rows.at(-1) : page?.rows[0];
    if (!edge) return;
    setFirst(Math.max(1, direction === "older" ? first + (page?.rows.length ?? 0) : first - PAGE_ROWS));
    setCursor({ key: edge.key, direction });
  };

  const { rows } = page ?? EMPTY_PAGE;
  const total = filter ? matchCount : rowCounts.value[table.name];
  const key = rowKeyColumns(table);
  const options = {
    columns: table.columns.map((column) => column.name),
    numbered: false,
    label: `Rows of ${table.name}`,
    value: (row: number, column: number) => {
      const source = rows[row];
      return source ? currentValue(table, source, column) : null;
    },
    mark: (row: number, column: number) => {
      const edit = rows[row] && findEdit(table, rows[row]);
      if (!edit) return "";
      return column < 0 ? `changed ${edit.isDeleted ? "removed" : ""}` : edit.changes.has(column) ? "edited" : "";
    },
    link: (row: number, column: number) => {
      const name = table.columns[column]?.name ?? "";
      const foreign = table.foreignKeys.find((item) => item.from.length === 1 && item.from[0] === name);
      return (
        foreign &&
        tableUrl(foreign.table, `${foreign.to[0] ?? "rowid"} = ${sqlLiteral(rows[row]?.cells[column] ?? null)}`)
      );
    },
    selected: setSelected,
    open: (row: number, column: number) => {
      const stored = rows[row]?.cells[column];
      const isReadOnly =
        !canEdit ||
        table.columns[column]?.generated ||
        (stored instanceof Uint8Array && stored.length > EDITABLE_BLOB_BYTES_MAX);
      if (!isReadOnly && rows[row]) setEditing({ row, column, text: cellText(currentValue(table, rows[row], column)) });
    },
    clear: (row: number, column: number) => canEdit && rows[row] && editCell(table, rows[row], column, null),
  };
  const finishEditing = (input: string | null) => {
    const row = editing && rows[editing.row];
    if (row && input !== null)
      editCell(
        table,
        row,
        editing.column,
        parseCellInput(table, editing.column, input, row.cells[editing.column] ?? null),
      );
    setEditing(null);
    grid.current?.element.focus();
  };
  const selectedRow = rows[selected];
  const last = first + rows.length - 1;
  return (
    <div class="table">
      <Header table={table} filter={filter} onInserted={reload} />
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
        <GridView
          source={page}
          rows={rows.length}
          version={edits.value}
          options={options}
          grid={(created) => (grid.current = created)}
        />
      ) : (
        <p class="result-body empty soft delayed">{error ? "" : "Loading…"}</p>
      )}
      {editing && grid.current && <CellEditor grid={grid.current} editing={editing} onDone={finishEditing} />}
      <div class="foot">
        <span role="status">
          {rows.length > 0 &&
            `${formatCount(first)}–${formatCount(last)}${typeof total === "number" ? ` of ${formatCount(total)}` : ""}${key.length ? `, sorted by ${key.join(", ")} descending` : ""}`}
        </span>
        <span class="grow" />
        {canEdit && selectedRow && (
          <button onClick={() => toggleDeleted(table, selectedRow)}>
            {findEdit(table, selectedRow)?.isDeleted ? "Keep" : "Delete"} row{" "}
            {selectedRow.key.map(cellText).join(", ").slice(0, 40)}
          </button>
        )}
        <button disabled={!page?.hasNewer} onClick={() => goToPage("newer")}>
          ‹ Newer
        </button>
        <button disabled={!page?.hasOlder} onClick={() => goToPage("older")}>
          Older ›
        </button>
      </div>
      <UnsavedEdits table={table} onSaved={reload} />
    </div>
  );
}
