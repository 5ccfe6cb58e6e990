// The Query page: the SQL editor, its sidebar and the results.

import { computed, signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { startPolling, withPollTimeout } from "../api/poll";
import { fetchJson, sendRequest } from "../api/request";
import { isBlobLikeText, type Level, LEVELS } from "../api/sql";
import { isLeaderless, hasProblem, offlineSince } from "../cluster/state";
import { readSchema, schema, schemaError } from "../data/schema";
import { formatDuration } from "../format";
import { currentUser, hasPermission } from "../login/user";
import { showToast } from "../ui/copy";
import { confirmation } from "../ui/dialog";
import { dropTableCascadeWarning, ForeignKeysSwitch } from "../ui/foreign-keys";
import { Identifier } from "../ui/identifier";
import type { Editor } from "./editor";
import { addToHistory, history, loadStored, setHistory, store } from "./history";
import { bindParameters, inferredType, parseValue, scopeParameters } from "./parameters";
import { Results } from "./result";
import { describeRisk } from "./risks";
import { results, runAll, running, type Settings } from "./run";
import { statementAt, isRead, type ParsedStatement, splitStatements } from "./statements";
import { transaction } from "./transaction";

/** A fast write ends before a second keystroke or click arrives, so an unchanged write is ignored for this time. */
const REPEAT_DELAY_MS = 1000;

const text = signal(loadStored("query.text", ""));
const selection = signal({ from: 0, to: 0 });
const parameterInputs = signal<Record<string, string>>({});
const settings = signal<Settings>({
  level: "weak",
  freshness: "",
  strict: false,
  ...loadStored<Partial<Settings>>("query.settings", {}),
});

/** Null until the editor bundle has loaded. */
let editor: Editor | null = null;

/** When the user last tried to run a write, unless the text, the selection or a parameter has changed since. */
let lastWriteAt = -Infinity;

/** Opens the Query page with `sql` in the editor. The previous text remains in the history. */
export function openInEditor(sql: string): void {
  if (!history.value.includes(text.value.trim())) addToHistory(text.value);
  text.value = sql;
  editor?.setText(sql);
  editor?.focus();
  location.hash = "query";
}

const allStatements = computed(() => {
  const parts = splitStatements(text.value);
  const numbered = parts.filter((part) => part.parameters.some((name) => name.startsWith("?")));
  return numbered.length > 1 ? parts.map((part, i) => scopeParameters(part, `statement ${i + 1}`)) : parts;
});

/** The statements that Run executes: the selection, or else the statement at the cursor. */
const statementsToRun = computed(() => {
  const { from, to } = selection.value;
  if (from === to) return [statementAt(allStatements.value, from) ?? []].flat();
  const lines = text.value.slice(0, from).split("\n").length - 1;
  const byStart = new Map(allStatements.value.map((part) => [part.from, part]));
  return splitStatements(text.value.slice(from, to)).map((part, i) => {
    const whole = byStart.get(from + part.from);
    // SQLite numbers the parameters of a fragment differently.
    return whole?.sql === part.sql
      ? whole
      : scopeParameters({ ...part, line: part.line + lines }, `selection ${i + 1}`);
  });
});

/**
 * Runs `parts`, after a confirmation if they drop a table or change all of its rows. Returns true, to mark a keyboard
 * shortcut as handled.
 */
function run(parts: ParsedStatement[]): boolean {
  editor?.closeCompletion();
  if (parts.length === 0 || offlineSince.value || running.value) return true;
  const names = parts.flatMap((part) => part.parameters).filter(Boolean);
  const missing = names.find((name) => !parameterInputs.value[name]);
  if (missing) {
    showToast(`Enter a value for ${missing}. For an empty string, enter ''.`, "alert");
    return true;
  }
  const blobLike = names.find((name) => isBlobLikeText(parseValue(parameterInputs.value[name] ?? "")));
  if (blobLike) {
    showToast(`The text of ${blobLike} would be bound as a BLOB. Write it in the statement instead.`, "alert");
    return true;
  }
  const risk = describeRisk(parts, dropTableCascadeWarning());
  if (risk) confirmation.value = { ...risk, kind: "danger", run: async () => execute(parts) };
  else execute(parts);
  return true;
}

function execute(parts: ParsedStatement[]): void {
  if (!parts.every(isRead)) {
    const isRepeated = performance.now() - lastWriteAt < REPEAT_DELAY_MS;
    lastWriteAt = performance.now();
    if (isRepeated) {
      showToast("This write has just run. To repeat it, wait for a second.");
      return;
    }
  }
  editor?.markErrorLine(0);
  addToHistory(text.value);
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
  if (previous === undefined || (content !== "" && selection.value.from !== content.length)) return false;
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
          onChange: (content, { from, to }) => {
            if (content !== text.value) store("query.text", content);
            text.value = content;
            selection.value = { from, to };
            lastWriteAt = -Infinity;
          },
          keys: {
            "Mod-Enter": () => run(statementsToRun.value),
            "Mod-Shift-Enter": () => run(allStatements.value),
            ArrowUp: recallHistory,
          },
        });
        selection.value = { from: 0, to: 0 };
        store("query.text", text.value);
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
  const words = new Set(allStatements.value.flatMap((part) => [...part.words]));
  const used = tables.filter((table) => words.has(table.name.toLowerCase()));
  if (tables.length === 0)
    return (
      <p class="soft delayed">
        {schema.value
          ? "No tables yet."
          : hasPermission("query")
            ? schemaError.value || "Loading…"
            : "Listing tables requires the query permission."}
      </p>
    );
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
  return (
    <>
      <ul class="history">
        {history.value.map((sql) => (
          <li>
            <button title={sql.slice(0, 1000)} onClick={() => openInEditor(sql)}>
              {sql.slice(0, 200).replace(/\s+/g, " ")}
            </button>
          </li>
        ))}
      </ul>
      <button class="plain" onClick={() => setHistory([])}>
        Clear
      </button>
    </>
  );
}

interface RunningQuery {
  node: string;
  id: number;
  sql: string;
  age: number;
  client: string | null;
}

const runningQueries = signal<RunningQuery[]>([]);

async function pollRunningQueries(stopped?: AbortSignal): Promise<void> {
  if (offlineSince.value || !hasPermission("leader-ops")) return;
  const request = { signal: stopped && withPollTimeout(stopped) };
  runningQueries.value = (
    await fetchJson<{ queries: RunningQuery[] }>("/quorlite/queries?cluster&timeout=2s", request)
  ).queries;
}

function RunningQueries() {
  if (!hasPermission("leader-ops"))
    return <p class="soft">Viewing running queries requires the leader-ops permission.</p>;
  if (runningQueries.value.length === 0) return <p class="soft">No queries are running.</p>;
  const cancel = (node: string, id: number) =>
    sendRequest(`/quorlite/queries?${new URLSearchParams({ node, id: String(id) })}`, { method: "DELETE" })
      .then(() => pollRunningQueries())
      .catch((error: Error) => showToast(error.message, "alert"));
  return (
    <ul class="reads">
      {runningQueries.value.map(({ node, id, sql, age, client }) => (
        <li>
          <code title={sql}>{sql.replace(/\s+/g, " ").slice(0, 60)}</code>
          <span>
            {formatDuration(age)} on {node}, {client ?? "another node"}{" "}
            <button onClick={() => cancel(node, id)}>Cancel</button>
          </span>
        </li>
      ))}
    </ul>
  );
}

const TABS = { Tables, History, Running: RunningQueries };

function Sidebar() {
  const [open, setOpen] = useState<keyof typeof TABS>("Tables");
  useEffect(() => startPolling(3000, pollRunningQueries), []);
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
  run(statementsToRun.value);
}

function Parameters() {
  const names = [
    ...new Set([...allStatements.value, ...statementsToRun.value].flatMap((part) => part.parameters)),
  ].filter(Boolean);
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
            onInput={(event) => {
              parameterInputs.value = { ...parameterInputs.value, [name]: event.currentTarget.value };
              lastWriteAt = -Infinity;
            }}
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
  run(event.shiftKey ? allStatements.value : statementsToRun.value);
}

export function QueryPage() {
  useEffect(() => void readSchema(), []);
  const all = allStatements.value;
  const [part] = statementsToRun.value;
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
          <button class="main" onClick={(event) => event.detail < 2 && running.value?.abort()}>
            Stop
          </button>
        ) : (
          <button
            class="main"
            disabled={!part || needsLeader || offlineSince.value !== null}
            onClick={() => run(statementsToRun.value)}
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
        <Parameters />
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
            {currentUser.value?.user ? `${currentUser.value.user} has` : "You have"} read-only access.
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
