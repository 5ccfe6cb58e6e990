// Shows a table's columns, indexes, triggers and foreign key relationships.

import { useState } from "preact/hooks";
import { copyToClipboard } from "../ui/copy";
import { Identifier } from "../ui/identifier";
import { type ForeignKey, schema, type Table } from "./schema";

/**
 * The filters that the user has entered or confirmed in this tab, or that the console has generated. Any website can
 * put SQL in a link.
 */
export const trustedFilters = new Set([""]);

/** Returns the link to the rows of `table` that match `filter`, and trusts that filter from now on. */
export function tableUrl(table: string, filter = ""): string {
  trustedFilters.add(filter);
  return `#data/${encodeURIComponent(table)}${filter && `/${encodeURIComponent(filter)}`}`;
}

interface RelatedTable {
  table: string;
  /** The foreign key columns, in whichever table is the child. */
  on: string;
}

/** The diagram fits this many tables side by side. With more tables, a list is shown instead. */
const DIAGRAM_COLUMNS_MAX = 2;
/** A longer name does not fit in the diagram, so a list is shown instead. */
const DIAGRAM_NAME_LENGTH_MAX = 14;

const BOX_WIDTH = 104;
const BOX_OFFSETS = [8, 175];

/** Draws a related table above or below the selected table, and the line that connects them. */
function RelatedBox({
  slot,
  isAbove,
  related,
  isCentered,
}: {
  slot: number;
  isAbove: boolean;
  related: RelatedTable;
  isCentered: boolean;
}) {
  const left = isCentered ? 92 : (BOX_OFFSETS[slot] ?? 0);
  const middle = left + BOX_WIDTH / 2 + 0.5;
  const to = isCentered ? middle : slot === 0 ? 116.5 : 171.5;
  const [edge, bend, end] = isAbove ? [30, 51, 70] : [141, 117, 100];
  const isRight = slot === 1 && !isCentered;
  return (
    <a href={tableUrl(related.table)}>
      <path d={`M${middle} ${edge}V${bend}H${to}V${end}`} />
      <circle cx={isAbove ? middle : to} cy={isAbove ? 30.5 : 100.5} r="3" />
      <rect x={left + 0.5} y={isAbove ? 0.5 : 141.5} width={BOX_WIDTH} height="26" rx="3" />
      <text x={left + BOX_WIDTH / 2} y={isAbove ? 18 : 159} text-anchor="middle">
        {related.table}
      </text>
      <text
        class="on"
        x={isRight ? middle - 4 : middle + 4}
        y={isAbove ? 46 : 134}
        text-anchor={isRight ? "end" : "start"}
      >
        {related.on}
      </text>
    </a>
  );
}

function Relations({ table }: { table: Table }) {
  const parents = table.foreignKeys.map((key) => ({ table: key.table, on: key.from.join(", ") }));
  const referencesTable = (key: ForeignKey) => key.table === table.name;
  const children = (schema.value?.tables ?? []).flatMap((other) =>
    other === table
      ? []
      : other.foreignKeys.filter(referencesTable).map((key) => ({ table: other.name, on: key.from.join(", ") })),
  );
  if (parents.length + children.length === 0) return <p class="soft first">None.</p>;
  const names = [table.name, ...[...parents, ...children].flatMap((item) => [item.table, item.on])];
  const hasLongName = names.some((name) => name.length > DIAGRAM_NAME_LENGTH_MAX);
  if (hasLongName || parents.length > DIAGRAM_COLUMNS_MAX || children.length > DIAGRAM_COLUMNS_MAX) {
    return (
      <ul class="columns two">
        {parents.map((item) => (
          <li>
            <b>
              <Identifier name={item.on} />
            </b>
            <span>
              →{" "}
              <a href={tableUrl(item.table)}>
                <Identifier name={item.table} />
              </a>
            </span>
          </li>
        ))}
        {children.map((item) => (
          <li>
            <b>
              <a href={tableUrl(item.table)}>
                <Identifier name={item.table} />
              </a>
            </b>
            <span>{item.on} → this table</span>
          </li>
        ))}
      </ul>
    );
  }
  const [top, height] = [parents.length ? 0 : 62, (children.length ? 168 : 98) - (parents.length ? 0 : 62)];
  return (
    <svg
      class="relations"
      viewBox={`0 ${top} 288 ${height}`}
      role="group"
      aria-label={`Tables related to ${table.name}`}
    >
      {parents.map((item, i) => (
        <RelatedBox slot={i} isAbove related={item} isCentered={parents.length === 1} />
      ))}
      {children.map((item, i) => (
        <RelatedBox slot={i} isAbove={false} related={item} isCentered={children.length === 1} />
      ))}
      <g class="here">
        <rect x="92.5" y="70.5" width={BOX_WIDTH} height="26" rx="3" />
        <text x="144" y="88" text-anchor="middle">
          {table.name}
        </text>
      </g>
    </svg>
  );
}

export function Structure({ table }: { table: Table }) {
  const [isShown, setShown] = useState(false);
  const describeColumn = (name: string) => {
    const column = table.columns.find((item) => item.name === name);
    const key = table.foreignKeys.find((item) => item.from.includes(name));
    const isUnique = table.indexes.some(
      (index) =>
        index.unique && !index.isExplicit && index.columns.length === 1 && index.columns[0] === name && !column?.key,
    );
    const constraints = [
      column?.key && "primary key",
      column?.notNull && !column.key && "not null",
      isUnique && "unique",
      column?.generated && "generated",
      column?.default && `default ${column.default}`,
    ];
    return [...constraints.filter(Boolean), key && `→ ${key.table}`].filter(Boolean).join(", ");
  };
  const explicitIndexes = table.indexes.filter((index) => index.isExplicit);
  return (
    <aside class="structure" aria-label={`Structure of ${table.name}`} tabIndex={0}>
      <h2>Foreign keys</h2>
      <Relations table={table} />
      <h2>Columns</h2>
      <ul class="columns">
        {table.columns.map((column) => (
          <li>
            <b>
              <Identifier name={column.name} />
            </b>
            <span>{column.type}</span>
            <span title={describeColumn(column.name)}>{describeColumn(column.name)}</span>
          </li>
        ))}
      </ul>
      {explicitIndexes.length > 0 && <h2>Indexes</h2>}
      <ul class="columns two">
        {explicitIndexes.map((index) => (
          <li>
            <b>
              <Identifier name={index.name} />
            </b>
            <span>
              {index.columns.join(", ")}
              {index.unique && ", unique"}
            </span>
          </li>
        ))}
      </ul>
      {table.triggers.length > 0 && <h2>Triggers</h2>}
      <ul class="columns two">
        {table.triggers.map((trigger) => (
          <li>
            <b>
              <Identifier name={trigger.name} />
            </b>
            <span title={trigger.sql}>
              {/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i
                .exec(trigger.sql)?.[0]
                .toLowerCase() ?? ""}
            </span>
          </li>
        ))}
      </ul>
      <p hidden={!table.sql}>
        <button class="link" aria-expanded={isShown} onClick={() => setShown(!isShown)}>
          CREATE {table.type === "view" ? "VIEW" : "TABLE"}
        </button>
      </p>
      {isShown && (
        <>
          <pre class="create">{table.sql}</pre>
          <button class="plain" onClick={() => copyToClipboard(table.sql)}>
            Copy
          </button>
        </>
      )}
    </aside>
  );
}
