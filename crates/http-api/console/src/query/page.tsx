// The Query page: the SQL editor, its sidebar and the results.

import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { fetchJson, sendRequest } from "../api/request";
import { type Level, LEVELS } from "../api/sql";
import { isLeaderless, hasPermission, hasProblem, currentUser, offlineSince } from "../cluster/state";
import { readSchema, schema } from "../data/schema";
import { formatDuration } from "../format";
import { confirmation } from "../ui/dialog";
import { dropTableCascadeWarning, ForeignKeysSwitch } from "../ui/foreign-keys";
import { Identifier } from "../ui/identifier";
import type { Editor } from "./editor";
import { bindParameters, parameterNames, inferredType } from "./parameters";
import { Results } from "./result";
import { describeRisk } from "./risks";
import { endTransaction, FAILED_TRANSACTION, results, runAll, running, type Settings, transaction } from "./run";
import { statementAt, isRead, type ParsedStatement, splitStatements } from "./statements";

const HISTORY_MAX = 100;

function loadStored<T>(name: string, fallback: T): T {
  try {
    return (JSON.parse(localStorage.getItem(name) ?? "null") as T | null) ?? fallback;
  } catch {
    return fallback;
  }
}
const store = (name: string, value: unknown): void => localStorage.setItem(name, JSON.stringify(value));

const text = signal(loadStored("query.text", ""));
const cursor = signal(0);
const parameterInputs = signal<Record<string, string>>({});
const history = signal<string[]>(loadStored("query.history", []));
const settings = signal<Settings>({
  level: "weak",
  freshness: "",
  strict: false,
  ...loadStored<Partial<Settings>>("query.settings", {}),
});

/** Null until the editor bundle has loaded. */
let editor: Editor | null = null;

/** Opens the Query page with `sql` in the editor. */
export function openInEditor(sql: string): void {
  text.value = sql;
  editor?.setText(sql);
  location.hash = "query";
}

/** Returns the statements that Run executes: the selection, or else the statement at the cursor. */
function statementsToRun(): ParsedStatement[] {
  const selected = editor?.selection();
  if (selected && selected.from !== selected.to) {
    const lines = text.value.slice(0, selected.from).split("\n").length - 1;
    return splitStatements(text.value.slice(selected.from, selected.to)).map((part) => ({
      ...part,
      line: part.line + lines,
    }));
  }
  const part = statementAt(splitStatements(text.value), cursor.value);
  return part ? [part] : [];
}

/**
 * Runs `parts`, after a confirmation if they drop a table or change all of its rows. Returns true, to mark a keyboard
 * shortcut as handled.
 */
function run(parts: ParsedStatement[]): boolean {
  editor?.closeCompletion();
  if (parts.length === 0 || offlineSince.value) return true;
  const risk = describeRisk(parts, dropTableCascadeWarning());
  if (risk) confirmation.value = { ...risk, kind: "danger", permission: "execute", run: async () => execute(parts) };
  else execute(parts);
  return true;
}

function execute(parts: ParsedStatement[]): void {
  editor?.markErrorLine(0);
  const script = text.value.trim();
  history.value = [script, ...history.value.filter((entry) => entry !== script)].slice(0, HISTORY_MAX);
  store("query.history", history.value);
  const bound = parts.map((part) => ({ part, statement: bindParameters(part, parameterInputs.value) }));
  void runAll(bound, settings.value).then(() =>
    editor?.markErrorLine(results.value.find((result) => result.state === "failed")?.part.line ?? 0),
  );
}

/**
 * Handles the up arrow like a shell: in an empty editor it recalls the last query, and each further press goes back one
 * more.
 */
function recallHistory(): boolean {
  const content = text.value;
  const position = content === "" ? 0 : history.value.indexOf(content) + 1;
  if ((content !== "" && position === 0) || content.includes("\n")) return false;
  const previous = history.value[position];
  if (previous === undefined || (content !== "" && cursor.value !== content.length)) return false;
  editor?.setText(previous);
  return true;
}

function EditorBox() {
  const box = useRef<HTMLDivElement>(null);
  const [error, setError] = useState("");
  useEffect(() => {
    let isUnmounted = false;
    import("./editor.js").then(
      ({ mountEditor }: typeof import("./editor")) => {
        if (isUnmounted || !box.current) return;
        editor = mountEditor(box.current, {
          text: text.value,
          statements: splitStatements,
          onChange: (content, position) => {
            text.value = content;
            cursor.value = position;
            store("query.text", content);
          },
          keys: {
            "Mod-Enter": () => run(statementsToRun()),
            "Mod-Shift-Enter": () => run(splitStatements(text.value)),
            ArrowUp: recallHistory,
          },
        });
        cursor.value = 0;
        updateCompletions();
        editor.focus();
      },
      () => setError("Could not load the editor. Reload the page."),
    );
    return () => {
      isUnmounted = true;
      editor?.destroy();
      editor = null;
    };
  }, []);
  const updateCompletions = () =>
    editor?.setSchema(
      Object.fromEntries(
        (schema.value?.tables ?? []).map((table) => [
          table.name,
          table.columns.map(({ name, type }) => ({ label: name, detail: type })),
        ]),
      ),
    );
  useEffect(updateCompletions, [schema.value]);
  return (
    <div class="editor" ref={box}>
      {error}
    </div>
  );
}

/** Lists the tables that the editor's SQL mentions, or all tables if it mentions none. */
function Tables() {
  const tables = schema.value?.tables ?? [];
  const words = new Set(splitStatements(text.value).flatMap((part) => [...part.words]));
  const used = tables.filter((table) => words.has(table.name.toLowerCase()));
  if (tables.length === 0) return <p class="soft delayed">{schema.value ? "No tables yet." : "Loading…"}</p>;
  return (
    <>
      {(used.length ? used : tables).map((table) => (
        <>
          <h2>
            <a href={`#data/${encodeURIComponent(table.name)}`}>
              <Identifier name={table.name} />
            </a>
          </h2>
          {used.length > 0 && (
            <ul>
              {table.columns.map((column) => (
                <li>
                  {column.name}
                  <span>
                    {column.type}
                    {column.key > 0 && ", key"}
                  </span>
                </li>
              ))}
            </ul>
          )}
        </>
      ))}
    </>
  );
}

function History() {
  if (history.value.length === 0)
    return <p class="soft">Queries that you run appear here. The history is stored in this browser.</p>;
  const clear = () => {
    history.value = [];
    store("query.history", []);
  };
  return (
    <>
      <ul class="history">
        {history.value.map((sql) => (
          <li>
            <button
              title={sql}
              onClick={() => {
                editor?.setText(sql);
                editor?.focus();
              }}
            >
              {sql.replace(/\s+/g, " ").slice(0, 80)}
            </button>
          </li>
        ))}
      </ul>
      <button class="plain" onClick={clear}>
        Clear
      </button>
    </>
  );
}

interface RunningQuery {
  id: number;
  sql: string;
  age: number;
  client: string | null;
}

const runningQueries = signal<RunningQuery[]>([]);

function pollRunningQueries(): void {
  if (document.hidden || offlineSince.value || !hasPermission("leader-ops")) return;
  fetchJson<{ queries: RunningQuery[] }>("/quorlite/queries").then(
    ({ queries }) => (runningQueries.value = queries),
    () => {},
  );
}

function RunningQueries() {
  if (!hasPermission("leader-ops"))
    return <p class="soft">Viewing running queries requires the leader-ops permission.</p>;
  if (runningQueries.value.length === 0) return <p class="soft">No queries are running on this node.</p>;
  const cancel = (id: number) =>
    sendRequest(`/quorlite/queries?id=${id}`, { method: "DELETE" }).then(pollRunningQueries, pollRunningQueries);
  return (
    <ul class="reads">
      {runningQueries.value.map(({ id, sql, age, client }) => (
        <li>
          <code title={sql}>{sql.replace(/\s+/g, " ").slice(0, 60)}</code>
          <span>
            {formatDuration(age)}, {client ?? "another node"} <button onClick={() => cancel(id)}>Cancel</button>
          </span>
        </li>
      ))}
    </ul>
  );
}

const TABS = { Tables, History, Running: RunningQueries };

function Sidebar() {
  const [open, setOpen] = useState<keyof typeof TABS>("Tables");
  useEffect(() => {
    pollRunningQueries();
    const timer = setInterval(pollRunningQueries, 3000);
    return () => clearInterval(timer);
  }, []);
  const Tab = TABS[open];
  return (
    <aside class="sidebar" aria-label="Query tools">
      <div class="tabs">
        {(Object.keys(TABS) as (keyof typeof TABS)[]).map((name) => (
          <button aria-pressed={open === name} onClick={() => setOpen(name)}>
            {name} {name === "Running" && runningQueries.value.length > 0 && <em>{runningQueries.value.length}</em>}
          </button>
        ))}
      </div>
      <div class="sidebar-body" tabIndex={0} role="group" aria-label={open}>
        <Tab />
      </div>
    </aside>
  );
}

/** Runs the statement on Enter. Ctrl+Enter is left to the page, which would otherwise run the statement a second time. */
function onParameterKeyDown(event: KeyboardEvent): void {
  if (event.key !== "Enter" || event.ctrlKey || event.metaKey) return;
  // If a confirmation opens, the same keystroke would otherwise press its Cancel button.
  event.preventDefault();
  run(statementsToRun());
}

function Parameters({ parts }: { parts: ParsedStatement[] }) {
  const names = [...new Set(parts.flatMap(parameterNames))];
  return (
    <>
      {names.map((name) => (
        <label class="parameter">
          <code>{name}</code>
          <input
            value={parameterInputs.value[name] ?? ""}
            size={12}
            aria-label={`Value of ${name}`}
            autocomplete="off"
            spellcheck={false}
            onInput={(event) =>
              (parameterInputs.value = { ...parameterInputs.value, [name]: event.currentTarget.value })
            }
            onKeyDown={onParameterKeyDown}
          />
          <span class="faint">{inferredType(parameterInputs.value[name] ?? "")}</span>
        </label>
      ))}
    </>
  );
}

function LevelPicker() {
  const current = settings.value;
  const set = (change: Partial<Settings>) => {
    settings.value = { ...current, ...change };
    store("query.settings", settings.value);
  };
  return (
    <>
      {current.level === "none" && (
        <>
          <label class="pick">
            Freshness{" "}
            <input
              size={4}
              placeholder="5s"
              value={current.freshness}
              onChange={(event) => set({ freshness: event.currentTarget.value })}
            />
          </label>
          <label class="pick">
            <input
              type="checkbox"
              checked={current.strict}
              disabled={!current.freshness}
              onChange={(event) => set({ strict: event.currentTarget.checked })}
            />{" "}
            strict
          </label>
        </>
      )}
      <label class="pick">
        Read consistency{" "}
        <select value={current.level} onChange={(event) => set({ level: event.currentTarget.value as Level })}>
          {LEVELS.map((level) => (
            <option>{level}</option>
          ))}
        </select>
      </label>
    </>
  );
}

/** Handles the run shortcuts outside the editor. Events that the editor has already handled are ignored. */
function onRunShortcut(event: KeyboardEvent): void {
  if (event.defaultPrevented || event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  run(event.shiftKey ? splitStatements(text.value) : statementsToRun());
}

export function QueryPage() {
  useEffect(() => void readSchema(), []);
  const all = splitStatements(text.value);
  // Reading the cursor signal here re-renders the parameter inputs when the cursor moves.
  const part = statementAt(all, cursor.value);
  const needsLeader = isLeaderless.value && part !== undefined && !isRead(part);
  const canWrite = hasPermission("execute");
  return (
    <section class="page query" onKeyDown={onRunShortcut}>
      <h1 class="sr-only">Query</h1>
      <div class="write-area">
        <EditorBox />
        <Sidebar />
      </div>
      <div class="run">
        {running.value ? (
          <button class="main" onClick={() => running.value?.abort()}>
            Stop
          </button>
        ) : (
          <button
            class="main"
            disabled={!part || needsLeader || offlineSince.value !== null}
            onClick={() => run(statementsToRun())}
          >
            Run <kbd>Ctrl ↵</kbd>
          </button>
        )}
        {all.length > 1 && (
          <button
            class="plain"
            disabled={running.value !== null || isLeaderless.value || offlineSince.value !== null}
            onClick={() => run(all)}
          >
            Run all
          </button>
        )}
        {transaction.value && (
          <>
            <span>
              {transaction.value === FAILED_TRANSACTION
                ? "The transaction failed. None of its changes were committed."
                : "A transaction is open."}
            </span>
            <button disabled={running.value !== null} onClick={() => endTransaction("COMMIT")}>
              Commit
            </button>
            <button disabled={running.value !== null} onClick={() => endTransaction("ROLLBACK")}>
              Roll back
            </button>
          </>
        )}
        <Parameters parts={part ? [part] : []} />
        {needsLeader && !hasProblem("no_leader") && (
          <span class="soft">Writes are unavailable until a leader is elected.</span>
        )}
        {isLeaderless.value && !needsLeader && settings.value.level !== "none" && (
          <button onClick={() => (settings.value = { ...settings.value, level: "none" })}>
            Switch to level none to read without a leader
          </button>
        )}
        {!canWrite && (
          <span class="soft">
            {currentUser.value.user ? `${currentUser.value.user} has` : "You have"} read-only access.
          </span>
        )}
        <span class="grow" />
        <ForeignKeysSwitch disabled={transaction.value !== null} />
        <LevelPicker />
      </div>
      <Results settings={settings.value} />
    </section>
  );
}
