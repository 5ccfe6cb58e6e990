// The Data page: the list of tables, and the rows and structure of the selected table.

import { useEffect, useState } from "preact/hooks";
import { MissingPermission } from "../activity/members";
import { offlineSince } from "../cluster/state";
import { hasPermission, isRestricted } from "../login/user";
import { openInEditor } from "../query/page";
import { formatCount } from "../format";
import { Dialog } from "../ui/dialog";
import { Identifier } from "../ui/identifier";
import { COUNT_TIMEOUT, rowCounts, updateRowCount } from "./browse";
import { edits } from "./edits";
import { findTable, readSchema, type Schema, schema, schemaError, type Table } from "./schema";
import { tableUrl, Structure, trustedFilters } from "./structure";
import { TableView } from "./table";
import { UnsavedEdits } from "./unsaved";

async function countTables({ tables }: Schema): Promise<void> {
  // Count one table at a time, to limit the load on the node.
  for (const table of tables) {
    if (schema.value?.tables !== tables || document.hidden || offlineSince.value) return;
    await updateRowCount(table, COUNT_TIMEOUT);
  }
}

function RowCount({ table }: { table: Table }) {
  const total = rowCounts.value.get(table.name);
  if (total === undefined) return null;
  if (total !== null) return <span>{formatCount(total)}</span>;
  return (
    <button class="count" aria-label={`Count the rows of ${table.name}`} onClick={() => updateRowCount(table)}>
      ?
    </button>
  );
}

function TableList({ tables, selected }: { tables: Table[]; selected: Table | undefined }) {
  const [text, setText] = useState("");
  const matches = tables.filter((table) => table.name.toLowerCase().includes(text.toLowerCase()));
  const edited = new Set([...edits.value.values()].map((edit) => edit.table));
  const entry = (table: Table) => (
    <li>
      <a
        href={tableUrl(table.name)}
        aria-current={table === selected ? "true" : undefined}
        class={edited.has(table.name) ? "edited" : ""}
        title={table.name}
      >
        <Identifier name={table.name} />
      </a>
      <RowCount table={table} />
    </li>
  );
  const views = matches.filter((table) => table.type === "view");
  return (
    <nav class="list" aria-label="Tables">
      <input
        type="search"
        data-search
        placeholder="Find a table"
        aria-label="Find a table"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key === "Enter" && matches[0]) location.hash = tableUrl(matches[0].name);
        }}
      />
      <ul>{matches.filter((table) => table.type !== "view").map(entry)}</ul>
      {views.length > 0 && <h2>Views</h2>}
      <ul>{views.map(entry)}</ul>
    </nav>
  );
}

/** Shows the table, after the user has confirmed a filter that came from outside the console. */
function ConfirmedTableView({ table, filter }: { table: Table; filter: string }) {
  const [isTrusted, setTrusted] = useState(trustedFilters.has(filter));
  if (isTrusted) return <TableView table={table} filter={filter} />;
  const cancel = () => location.replace(tableUrl(table.name));
  const confirm = () => {
    trustedFilters.add(filter);
    setTrusted(true);
  };
  return (
    <div class="table">
      <Dialog label="Run the filter from this link?" onClose={cancel}>
        <h2>Run the filter from this link?</h2>
        <p>
          <code>WHERE {filter}</code>
        </p>
        <form>
          <button type="button" class="plain" onClick={cancel} autofocus>
            Cancel
          </button>
          <button type="button" class="main" onClick={confirm}>
            Run filter
          </button>
        </form>
      </Dialog>
    </div>
  );
}

const EXAMPLE_TABLE = "CREATE TABLE pet (\n  id INTEGER PRIMARY KEY,\n  name TEXT NOT NULL,\n  weight REAL\n);";

export function DataPage({ rest }: { rest: string[] }) {
  useEffect(() => void readSchema(), []);
  useEffect(() => void (schema.value && countTables(schema.value)), [schema.value]);
  const [name = "", filter = ""] = rest;
  const loaded = schema.value;
  if (!hasPermission("query")) return <MissingPermission title="Data" permission="query" />;
  if (!loaded)
    return (
      <section class="page empty soft delayed">{offlineSince.value ? "" : schemaError.value || "Loading…"}</section>
    );
  if (loaded.tables.length === 0) {
    return (
      <section class="page empty">
        {isRestricted() ? "You may not read any table." : "No tables yet."}{" "}
        {hasPermission("execute") && !isRestricted() && (
          <button class="link" onClick={() => openInEditor(EXAMPLE_TABLE)}>
            Create one
          </button>
        )}
      </section>
    );
  }
  const table = name ? findTable(loaded.tables, name) : loaded.tables[0];
  return (
    <section class="page data">
      <TableList tables={loaded.tables} selected={table} />
      {table ? (
        <ConfirmedTableView key={`${table.name}/${filter}`} table={table} filter={filter} />
      ) : (
        <div class="table">
          <p class="empty grow">
            Table {name} does not exist{isRestricted() && ", or you may not read it"}.{" "}
            <a href="#data">Show the tables.</a>
          </p>
          <UnsavedEdits table={name} />
        </div>
      )}
      {table && <Structure key={table.name} table={table} />}
    </section>
  );
}
