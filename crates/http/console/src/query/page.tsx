// The query page: write SQL, run it, see what it answers.

import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { json, ask } from "../api/request";
import { type Level, LEVELS } from "../api/sql";
import { isLeaderless, may, me, offlineSince } from "../cluster/watch";
import { readSchema, schema } from "../data/schema";
import { lasting } from "../format";
import type { Editor } from "./editor";
import { bind, fields, kind } from "./parameters";
import { Results } from "./result";
import { end, LOST, results, runAll, running, type Settings, transaction } from "./run";
import { at, isRead, type Part, split } from "./statements";

const HISTORY_MAX = 100;

function kept<T>(name: string, otherwise: T): T {
  try {
    return (JSON.parse(localStorage.getItem(name) ?? "null") as T | null) ?? otherwise;
  } catch {
    return otherwise;
  }
}
const keep = (name: string, value: unknown): void => localStorage.setItem(name, JSON.stringify(value));

const text = signal(kept("query.text", ""));
const cursor = signal(0);
const typed = signal<Record<string, string>>({});
const history = signal<string[]>(kept("query.history", []));
const settings = signal<Settings>({ level: "weak", freshness: "", strict: false, ...kept<Partial<Settings>>("query.settings", {}) });

/** The editor, once it is there. */
let editor: Editor | null = null;

/** Puts a text into the editor, from another page or the history. */
export function open(sql: string): void {
  text.value = sql;
  editor?.write(sql);
  location.hash = "query";
}

/** What Run sends: the selected text, else the statement at the cursor. */
function chosen(): Part[] {
  const selected = editor?.selection();
  if (selected && selected.from !== selected.to) {
    const lines = text.value.slice(0, selected.from).split("\n").length - 1;
    return split(text.value.slice(selected.from, selected.to)).map((part) => ({ ...part, line: part.line + lines }));
  }
  const part = at(split(text.value), cursor.value);
  return part ? [part] : [];
}

function run(parts: Part[]): boolean {
  if (parts.length === 0 || offlineSince.value) return true;
  editor?.blame(0);
  const whole = text.value.trim();
  history.value = [whole, ...history.value.filter((known) => known !== whole)].slice(0, HISTORY_MAX);
  keep("query.history", history.value);
  const bound = parts.map((part) => ({ part, statement: bind(part, typed.value) }));
  void runAll(bound, settings.value).then(() => editor?.blame(results.value.find((result) => result.state === "failed")?.part.line ?? 0));
  return true;
}

/** In an empty editor: the last text; again, the one before. */
function recall(): boolean {
  const now = text.value;
  const place = now === "" ? 0 : history.value.indexOf(now) + 1;
  if ((now !== "" && place === 0) || now.includes("\n")) return false;
  const before = history.value[place];
  if (before === undefined || (now !== "" && cursor.value !== now.length)) return false;
  editor?.write(before);
  return true;
}

function EditorBox() {
  const box = useRef<HTMLDivElement>(null);
  const [error, setError] = useState("");
  useEffect(() => {
    let isGone = false;
    import("./editor.js").then(
      ({ mount }: typeof import("./editor")) => {
        if (isGone || !box.current) return;
        editor = mount(box.current, {
          text: text.value,
          statements: split,
          changed: (now, place) => {
            text.value = now;
            cursor.value = place;
            keep("query.text", now);
          },
          keys: { "Mod-Enter": () => run(chosen()), "Mod-Shift-Enter": () => run(split(text.value)), ArrowUp: recall },
        });
        cursor.value = 0;
        know();
        editor.focus();
      },
      () => setError("The editor could not be loaded. Load this page again."),
    );
    return () => {
      isGone = true;
      editor?.end();
      editor = null;
    };
  }, []);
  const know = () => editor?.know(Object.fromEntries((schema.value?.tables ?? []).map((table) => [table.name, table.columns.map(({ name, type }) => ({ label: name, detail: type }))])));
  useEffect(know, [schema.value]);
  return (
    <div class="editor" ref={box}>
      {error}
    </div>
  );
}

/** The tables that the text uses, or all of them. */
function Tables() {
  const tables = schema.value?.tables ?? [];
  const words = new Set(split(text.value).flatMap((part) => [...part.words]));
  const used = tables.filter((table) => words.has(table.name.toLowerCase()));
  if (tables.length === 0) return <p class="soft late">{schema.value ? "No tables yet." : "Reading…"}</p>;
  return (
    <>
      {(used.length ? used : tables).map((table) => (
        <>
          <h2>
            <a href={`#data/${encodeURIComponent(table.name)}`}>{table.name}</a>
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
  if (history.value.length === 0) return <p class="soft">What you run is kept here, in this browser.</p>;
  const clear = () => {
    history.value = [];
    keep("query.history", []);
  };
  return (
    <>
      <ul class="history">
        {history.value.map((sql) => (
          <li>
            <button title={sql} onClick={() => (editor?.write(sql), editor?.focus())}>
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

interface Running {
  id: number;
  sql: string;
  age: number;
  client: string | null;
}

const reads = signal<Running[]>([]);

function lookAtReads(): void {
  if (document.hidden || offlineSince.value || !may("leader-ops")) return;
  json<{ queries: Running[] }>("/quorlite/queries").then(({ queries }) => (reads.value = queries), () => {});
}

function Reads() {
  if (!may("leader-ops")) return <p class="soft">You may not see what others run: that needs the permission leader-ops.</p>;
  if (reads.value.length === 0) return <p class="soft">No read runs on this node.</p>;
  const end = (id: number) => ask(`/quorlite/queries?id=${id}`, { method: "DELETE" }).then(lookAtReads, lookAtReads);
  return (
    <ul class="reads">
      {reads.value.map(({ id, sql, age, client }) => (
        <li>
          <code title={sql}>{sql.replace(/\s+/g, " ").slice(0, 60)}</code>
          <span>
            {lasting(age)}, {client ?? "another node"} <button onClick={() => end(id)}>End it</button>
          </span>
        </li>
      ))}
    </ul>
  );
}

const TABS = { Tables, History, Running: Reads };

function Beside() {
  const [open, setOpen] = useState<keyof typeof TABS>("Tables");
  useEffect(() => {
    lookAtReads();
    const timer = setInterval(lookAtReads, 3000);
    return () => clearInterval(timer);
  }, []);
  const Tab = TABS[open];
  return (
    <aside class="beside" aria-label="Help for this text">
      <div class="tabs">
        {(Object.keys(TABS) as (keyof typeof TABS)[]).map((name) => (
          <button aria-pressed={open === name} onClick={() => setOpen(name)}>
            {name} {name === "Running" && reads.value.length > 0 && <em>{reads.value.length}</em>}
          </button>
        ))}
      </div>
      <div class="beside-body" tabIndex={0} role="group" aria-label={open}>
        <Tab />
      </div>
    </aside>
  );
}

function Parameters({ parts }: { parts: Part[] }) {
  const names = [...new Set(parts.flatMap(fields))];
  return (
    <>
      {names.map((name) => (
        <label class="parameter">
          <code>{name}</code>
          <input
            value={typed.value[name] ?? ""}
            size={12}
            aria-label={`Value of ${name}`}
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => (typed.value = { ...typed.value, [name]: event.currentTarget.value })}
            onKeyDown={(event) => event.key === "Enter" && run(chosen())}
          />
          <span class="faint">{kind(typed.value[name] ?? "")}</span>
        </label>
      ))}
    </>
  );
}

function Level() {
  const now = settings.value;
  const set = (change: Partial<Settings>) => {
    settings.value = { ...now, ...change };
    keep("query.settings", settings.value);
  };
  return (
    <>
      {now.level === "none" && (
        <>
          <label class="pick">
            not older than <input size={4} placeholder="5s" value={now.freshness} onChange={(event) => set({ freshness: event.currentTarget.value })} />
          </label>
          <label class="pick">
            <input type="checkbox" checked={now.strict} disabled={!now.freshness} onChange={(event) => set({ strict: event.currentTarget.checked })} /> strict
          </label>
        </>
      )}
      <label class="pick">
        Read level{" "}
        <select value={now.level} onChange={(event) => set({ level: event.currentTarget.value as Level })}>
          {LEVELS.map((level) => (
            <option>{level}</option>
          ))}
        </select>
      </label>
    </>
  );
}

/** The editor has these keys too; what it has taken is done. */
function keys(event: KeyboardEvent): void {
  if (event.defaultPrevented || event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  run(event.shiftKey ? split(text.value) : chosen());
}

export function Query() {
  useEffect(() => void readSchema(), []);
  const all = split(text.value);
  // The cursor's signal is read here, so that the fields follow it.
  const part = at(all, cursor.value);
  const waits = isLeaderless.value && part !== undefined && !isRead(part);
  const canWrite = may("execute");
  return (
    <section class="page query" onKeyDown={keys}>
      <h1 class="unseen">Query</h1>
      <div class="write-area">
        <EditorBox />
        <Beside />
      </div>
      <div class="run">
        {running.value ? (
          <button class="main" onClick={() => running.value?.abort()}>
            Stop
          </button>
        ) : (
          <button class="main" disabled={!part || waits || offlineSince.value !== null} onClick={() => run(chosen())}>
            Run <kbd>Ctrl ↵</kbd>
          </button>
        )}
        {all.length > 1 && (
          <button class="plain" disabled={running.value !== null || isLeaderless.value || offlineSince.value !== null} onClick={() => run(all)}>
            Run all
          </button>
        )}
        {transaction.value && (
          <>
            <span>{transaction.value === LOST ? "The transaction has failed, and nothing of it was written." : "A transaction is open."}</span>
            <button disabled={running.value !== null} onClick={() => end("COMMIT")}>
              Commit
            </button>
            <button disabled={running.value !== null} onClick={() => end("ROLLBACK")}>
              Roll back
            </button>
          </>
        )}
        <Parameters parts={part ? [part] : []} />
        {waits && <span class="soft">Writes wait for a leader.</span>}
        {isLeaderless.value && !waits && settings.value.level !== "none" && (
          <button onClick={() => (settings.value = { ...settings.value, level: "none" })}>Read at level none: it needs no leader</button>
        )}
        {!canWrite && <span class="soft">{me.value.user || "You"} may read, not write.</span>}
        <span class="grow" />
        <Level />
      </div>
      <Results settings={settings.value} />
    </section>
  );
}
