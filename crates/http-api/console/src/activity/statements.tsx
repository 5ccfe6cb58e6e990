// The Statements page: the cluster's statement statistics, and the query plan of each statement.

import { Fragment } from "preact";
import { useMemo, useState } from "preact/hooks";
import { fetchJson } from "../api/request";
import { members } from "../cluster/state";
import { formatCount, formatLatency, formatList, formatTime, pluralize } from "../format";
import { hasPermission } from "../login/user";
import { openInEditor } from "../query/page";
import { Plan } from "../query/result";
import { shortenColumnList, splitStatements } from "../query/statements";
import { copyToClipboard } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import { ActivityProblems, MEMBER_TIMEOUT, type MemberResponse, MissingPermission, useActivity } from "./members";

const PATH = "/quorlite/statements";
const TITLE = "Statement statistics";

/** Point reads take microseconds, which `formatLatency` would show as zero. */
const formatSeconds = (seconds: number): string =>
  seconds > 0 && seconds < 0.001 ? `${Math.round(seconds * 1e6)} µs` : formatLatency(seconds);

/** The counters, by their field name, which is also the value of the `sort` parameter. */
const COLUMNS = [
  { field: "calls", label: "Calls", format: formatCount },
  { field: "total_time", label: "Total time", format: formatSeconds },
  { field: "mean_time", label: "Mean", format: formatSeconds },
  { field: "max_time", label: "Max", format: formatSeconds },
  { field: "rows", label: "Rows", format: formatCount },
  { field: "errors", label: "Errors", format: formatCount },
  { field: "full_scans", label: "Full scans", format: formatCount },
] as const;

type Counter = (typeof COLUMNS)[number]["field"];

interface StatementStatistics extends Record<Counter, number> {
  id: string;
  sql: string;
  max_time_at: string | null;
  has_plan: boolean;
}

function confirmReset(onReset: () => void): void {
  confirmation.value = {
    title: "Reset the statement statistics?",
    lines: ["Every node discards its statistics and starts counting again.", "Your data is not affected."],
    request: { method: "DELETE", path: PATH },
    confirmLabel: "Reset",
    kind: "main",
    run: async () => {
      const { nodes } = await fetchJson<{ nodes: MemberResponse[] }>(`${PATH}?${MEMBER_TIMEOUT}`, { method: "DELETE" });
      onReset();
      const failed = nodes.filter((node) => node.error).map((node) => node.id);
      if (failed.length > 0)
        throw new Error(`${formatList(failed)} did not respond. The statistics of the other nodes were reset.`);
    },
  };
}

function StatementDetails({ statement: { sql, has_plan } }: { statement: StatementStatistics }) {
  // The statistics contain no values, so the plan is computed with NULL for each parameter.
  const explained = useMemo(() => ({ sql, values: splitStatements(sql)[0]?.parameters.map(() => null) ?? [] }), [sql]);
  return (
    <div class="details">
      {!has_plan ? (
        <p class="soft">No query plan is available for this statement.</p>
      ) : hasPermission("query") ? (
        <Plan statement={explained} />
      ) : (
        <p class="soft">Viewing the query plan requires the query permission.</p>
      )}
      <p class="command">
        {has_plan && (
          <button class="plain" onClick={() => openInEditor(sql)}>
            Open in editor
          </button>
        )}
        <button class="plain" onClick={() => copyToClipboard(sql)}>
          Copy
        </button>
      </p>
    </div>
  );
}

function StatementTable({
  statements,
  sort,
  onSort,
}: {
  statements: StatementStatistics[];
  sort: Counter;
  onSort: (field: Counter) => void;
}) {
  const [openId, setOpenId] = useState("");
  return (
    <div class="scroll">
      <table class="statements" aria-label="Statements">
        <thead>
          <tr>
            <th>Statement</th>
            {COLUMNS.map(({ field, label }) => (
              <th class="num" aria-sort={field === sort ? "descending" : undefined}>
                <button onClick={() => onSort(field)}>{label}</button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {statements.map((statement) => (
            <Fragment key={statement.id}>
              <tr>
                <td>
                  <button
                    class="sql"
                    aria-expanded={statement.id === openId}
                    onClick={() => setOpenId(statement.id === openId ? "" : statement.id)}
                  >
                    <code>{statement.id === openId ? statement.sql : shortenColumnList(statement.sql)}</code>
                  </button>
                </td>
                {COLUMNS.map(({ field, label, format }) => (
                  <td class={`num ${statement[field] === 0 ? "faint" : field}`} data-label={label}>
                    {format(statement[field])}
                    {field === "max_time" && statement.max_time_at && <time>{formatTime(statement.max_time_at)}</time>}
                  </td>
                ))}
              </tr>
              {statement.id === openId && (
                <tr class="expanded">
                  <td colSpan={1 + COLUMNS.length}>
                    <StatementDetails statement={statement} />
                  </td>
                </tr>
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Statements() {
  const [sort, setSort] = useState<Counter>("total_time");
  const [node, setNode] = useState("");
  // The list is not refreshed automatically, because its rows would move while the user reads a plan.
  const activity = useActivity<{ statements: StatementStatistics[]; count: number; evictions: number }>(
    `${PATH}?${MEMBER_TIMEOUT}&sort=${sort}${node && `&node=${encodeURIComponent(node)}`}`,
  );
  const { data } = activity;
  return (
    <section class="page activity">
      <div class="headline">
        <div>
          <h1>{TITLE}</h1>
          <p>
            Totals since each node started or was reset. Values are omitted. Select a statement to see its query plan.
          </p>
        </div>
      </div>
      <div class="toolbar">
        {members.value.length > 1 && (
          <label class="pick">
            Node{" "}
            <select value={node} onChange={(event) => setNode(event.currentTarget.value)}>
              <option value="">All nodes</option>
              {members.value.map(({ id }) => (
                <option value={id}>{id}</option>
              ))}
            </select>
          </label>
        )}
        <span class="grow" />
        <button class="plain" onClick={activity.reload}>
          Refresh
        </button>
        <button class="plain" onClick={() => confirmReset(activity.reload)}>
          Reset…
        </button>
      </div>
      <ActivityProblems activity={activity} />
      {!data && !activity.error && <p class="note delayed">Loading…</p>}
      {data?.count === 0 && <p class="note">No statements have run yet.</p>}
      {data && data.count > 0 && (
        <>
          <StatementTable statements={data.statements} sort={sort} onSort={setSort} />
          <p class="note">
            {data.count > data.statements.length && `The top ${data.statements.length} of `}
            {pluralize(data.count, "statement")}.
            {data.evictions > 0 && " Statements with a low total time were removed to make room for others."}
          </p>
        </>
      )}
    </section>
  );
}

export function StatementsPage() {
  return hasPermission("leader-ops") ? <Statements /> : <MissingPermission title={TITLE} permission="leader-ops" />;
}
