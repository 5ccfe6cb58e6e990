// Shows statement results as a table, a chart or a query plan.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { curlCommand } from "../api/request";
import { encodeStatements, foreignKeysPragma, queryRows, type Statement } from "../api/sql";
import { localId, leader } from "../cluster/state";
import { formatCount, pluralize, formatLatency } from "../format";
import { cellText } from "../ui/cell";
import { copyToClipboard } from "../ui/copy";
import { shownValue } from "../ui/dialog";
import { MenuButton } from "../ui/menu";
import { GridView } from "../ui/rows";
import { ResultChart } from "./chart";
import { downloadResult, formatRows } from "./export";
import {
  message,
  dependsOnForeignKeys,
  describeOrigin,
  queryString,
  type Result,
  results,
  running,
  type Settings,
  stopWatching,
  startWatching,
  watching,
} from "./run";
import { isRead } from "./statements";
import { transaction } from "./transaction";

type View = "rows" | "chart" | "plan";

const VIEWS: [View, string][] = [
  ["rows", "Rows"],
  ["chart", "Chart"],
  ["plan", "Plan"],
];

/** Explains the states in which a statement has no result, apart from an error. */
const EXPLANATIONS: Partial<Record<Result["state"], string>> = {
  skipped: "Skipped because an earlier statement failed.",
  "rolled back": "Rolled back because a later statement failed.",
};

const findProblem = (result: Result): string | undefined => result.error || EXPLANATIONS[result.state];

function tabLabel(result: Result): string {
  if (findProblem(result)) return result.state;
  if (result.columns.length === 0)
    return result.state === "running"
      ? "running"
      : result.affected === undefined
        ? "done"
        : `${pluralize(result.affected, "row")} changed`;
  return `${result.state === "truncated" ? "first " : ""}${pluralize(result.count, "row")}`;
}

export function Results({ settings }: { settings: Settings }) {
  const [selectedIndex, setSelectedIndex] = useState(0);
  const [view, setView] = useState<View>("rows");
  const all = results.value;
  // After a new run, select the last result, or the failed result if there is one.
  const runIdentity = all[0]?.rows;
  useEffect(() => setSelectedIndex(Math.max(0, all.length - 1)), [runIdentity]);
  const failed = all.findIndex((result) => result.state === "failed");
  useEffect(() => void (failed >= 0 && setSelectedIndex(failed)), [failed, runIdentity]);
  const tabs = useRef<HTMLDivElement>(null);
  useEffect(
    () => void tabs.current?.children[selectedIndex]?.scrollIntoView({ block: "nearest" }),
    [selectedIndex, failed],
  );
  const result = all[selectedIndex] ?? all.at(-1);
  if (!result)
    return (
      <div class="result empty soft delayed">
        {running.value ? "Running…" : "Run a statement to see its results here."}
      </div>
    );
  return (
    <section class="result" aria-label="Results">
      <div class="tabs">
        <div class="tabs statement-tabs" ref={tabs}>
          {all.map((item, i) => (
            <button
              aria-pressed={item === result}
              class={item.error ? "failed" : ""}
              onClick={() => setSelectedIndex(i)}
            >
              Line {item.part.line} <span>{tabLabel(item)}</span>
            </button>
          ))}
        </div>
        {isRead(result.part) &&
          all.length === 1 &&
          !transaction.value &&
          (result.state === "done" || watching.value) && (
            <button
              aria-pressed={watching.value !== null}
              title="Refresh the result whenever it changes"
              onClick={() => (watching.value ? stopWatching() : void startWatching(settings))}
            >
              Watch
            </button>
          )}
        {isRead(result.part) &&
          VIEWS.map(([name, label]) => (
            <button aria-pressed={view === name} onClick={() => setView(name)}>
              {label}
            </button>
          ))}
      </div>
      <Message />
      <Body result={result} view={isRead(result.part) ? view : "rows"} />
      <Footer result={result} settings={settings} />
    </section>
  );
}

function Message() {
  const current = message.value;
  return (
    current && (
      <p class="banner" role="status">
        {current.text} {current.retry && <button onClick={current.retry}>Retry</button>}
      </p>
    )
  );
}

function Body({ result, view }: { result: Result; view: View }) {
  if (findProblem(result) && view !== "plan") {
    return (
      <div class="result-body">
        <p class="error" role="alert">
          {findProblem(result)}
        </p>
      </div>
    );
  }
  if (view === "plan") return <Plan statement={result.statement} />;
  if (result.columns.length === 0) {
    const done =
      result.affected === undefined
        ? "Done."
        : `${pluralize(result.affected, "row")} changed${result.index ? ` at log index ${formatCount(result.index)}` : ""}.`;
    const last = result.part.verb === "INSERT" && result.lastId ? ` Last insert ID: ${result.lastId}.` : "";
    return (
      <div class="result-body empty">
        <p>{result.state === "running" ? "Running…" : done + last}</p>
        {result.warning && (
          <p class="warning" role="status">
            {result.warning}
          </p>
        )}
      </div>
    );
  }
  if (view === "chart") return <ResultChart key={result.columns.join()} result={result} />;
  const options = {
    columns: result.columns,
    value: (row: number, column: number) => result.rows[row]?.[column] ?? null,
    sortable: true,
    label: `Rows of line ${result.part.line}`,
    open: (row: number, column: number) => (shownValue.value = cellText(result.rows[row]?.[column] ?? null)),
  };
  return <GridView source={result.rows} rows={result.count} options={options} />;
}

interface PlanStep {
  depth: number;
  text: string;
}

/** Explains the query plan steps that commonly make a query slow. */
function explainStep({ text }: PlanStep): string {
  if (/^SCAN (?!CONSTANT)/.test(text))
    return /USING (COVERING )?INDEX/.test(text) ? "full index scan" : "full table scan";
  if (/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(text)) return "temporary sort";
  return /AUTOMATIC/.test(text) ? "builds a temporary index" : "";
}

export function Plan({ statement }: { statement: Statement }) {
  const [steps, setSteps] = useState<PlanStep[] | string | null>(null);
  useEffect(() => {
    setSteps(null);
    const explained = { ...statement, sql: `EXPLAIN QUERY PLAN ${statement.sql}` };
    queryRows([explained], "&level=none").then(
      ([plan]) => {
        const depths = new Map<unknown, number>([[0, -1]]);
        const planSteps = (plan?.rows ?? []).map(([id, parent, , detail]) => {
          const depth = (depths.get(parent) ?? -1) + 1;
          depths.set(id, depth);
          return { depth, text: String(detail) };
        });
        setSteps(planSteps);
      },
      (error: Error) => setSteps(error.message),
    );
  }, [statement]);
  const scans = useMemo(
    () => Array.isArray(steps) && steps.some((step) => explainStep(step) === "full table scan"),
    [steps],
  );
  if (steps === null) return <div class="result-body empty soft delayed">Loading…</div>;
  if (typeof steps === "string")
    return (
      <div class="result-body">
        <p class="error" role="alert">
          {steps}
        </p>
      </div>
    );
  return (
    <div class="result-body" tabIndex={0} role="group" aria-label="Plan">
      <ol class="plan">
        {steps.map((step) => (
          <li
            class={explainStep(step) === "full table scan" ? "warn" : ""}
            style={{ marginLeft: `${step.depth * 24}px` }}
          >
            <code>{step.text}</code>
            <span>{explainStep(step)}</span>
          </li>
        ))}
      </ol>
      {steps.length === 0 && <p class="hint">This statement does not search or scan any table.</p>}
      {scans && (
        <p class="hint">
          SCAN reads every row of the table. An index on the columns in the WHERE clause may avoid this.
        </p>
      )}
    </div>
  );
}

function Footer({ result, settings }: { result: Result; settings: Settings }) {
  const { columns, rows, state } = result;
  const path = isRead(result.part) ? `/db/query${queryString(settings)}` : "/db/request";
  const request = {
    type: "application/json",
    body: encodeStatements(
      dependsOnForeignKeys(result.part) ? [foreignKeysPragma(), result.statement] : [result.statement],
    ),
  };
  const copyAs = (format: "csv" | "json" | "markdown") => () =>
    copyToClipboard(formatRows(format, columns, rows, result.types), `${pluralize(rows.length, "row")} copied.`);
  return (
    <div class="foot">
      <span role="status">
        {state === "running" && "Running… "}
        {columns.length > 0 && `${state === "truncated" ? "First " : ""}${pluralize(result.count, "row")} in `}
        {formatLatency(result.seconds)}
      </span>
      <span>{findProblem(result) ? "" : describeOrigin(result, localId.value, leader.value)}</span>
      {state === "truncated" && <span>Result truncated. Use Download to get all rows.</span>}
      <span class="grow" />
      {columns.length > 0 && (state === "done" || state === "truncated") && (
        <>
          <MenuButton
            label="Copy these rows"
            actions={() => [
              { name: "Copy as CSV", run: copyAs("csv") },
              { name: "Copy as JSON", run: copyAs("json") },
              { name: "Copy as Markdown", run: copyAs("markdown") },
            ]}
          >
            Copy…
          </MenuButton>
          <MenuButton
            label="Download all rows"
            actions={() => [
              { name: "Download for a spreadsheet (.xlsx)", run: () => void downloadResult("xlsx", result) },
              { name: "Download CSV", run: () => void downloadResult("csv", result) },
              { name: "Download JSON", run: () => void downloadResult("json", result) },
            ]}
          >
            Download…
          </MenuButton>
        </>
      )}
      <button onClick={() => copyToClipboard(curlCommand(path, request), "Copied as a curl command.")}>
        Copy as curl
      </button>
    </div>
  );
}
