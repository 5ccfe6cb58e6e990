// The command palette, which finds pages, tables, nodes and actions, and the dialog that lists keyboard shortcuts.

import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { checkConsistency, compactLog } from "../cluster/actions";
import { consoleUrl } from "../cluster/nodes";
import { localId, members } from "../cluster/state";
import { readSchema, schema } from "../data/schema";
import { hasPermission } from "../login/user";
import { Dialog } from "./dialog";
import { toggleTheme } from "./theme";

/** Which of the two dialogs is open. */
export const activeDialog = signal<"" | "palette" | "shortcuts">("");

interface Command {
  name: string;
  kind: string;
  keys?: string;
  go: () => void;
}

const pageCommand = (name: string, key: string): Command => ({
  name,
  kind: "page",
  keys: `G ${key}`,
  go: () => (location.hash = name.toLowerCase()),
});

function allCommands(): Command[] {
  const tables = schema.value?.tables ?? [];
  const others = members.value.filter((member) => member.id !== localId.value && member.api_addr);
  return [
    pageCommand("Cluster", "C"),
    pageCommand("Query", "Q"),
    pageCommand("Data", "D"),
    pageCommand("Statements", "S"),
    pageCommand("Events", "E"),
    pageCommand("Backup", "B"),
    ...tables.map(({ name, type }) => ({
      name,
      kind: type,
      go: () => (location.hash = `data/${encodeURIComponent(name)}`),
    })),
    ...others.map((member) => ({ name: member.id, kind: "node", go: () => location.assign(consoleUrl(member)) })),
    ...(hasPermission("snapshot")
      ? [
          { name: "Check consistency…", kind: "action", go: checkConsistency },
          { name: "Compact log…", kind: "action", go: compactLog },
        ]
      : []),
    { name: "Toggle theme", kind: "action", go: toggleTheme },
    { name: "Keyboard shortcuts", kind: "action", keys: "?", go: () => (activeDialog.value = "shortcuts") },
  ];
}

export function CommandPalette() {
  return activeDialog.value === "palette" ? <PaletteDialog /> : null;
}

function PaletteDialog() {
  const [text, setText] = useState("");
  const [activeIndex, setActiveIndex] = useState(0);
  useEffect(() => void (schema.value ?? readSchema()), []);
  const matches = allCommands()
    .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
    .slice(0, 9);
  const go = (command: Command | undefined) => {
    activeDialog.value = "";
    command?.go();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      setActiveIndex((activeIndex + step + matches.length) % Math.max(1, matches.length));
    }
    if (event.key === "Enter") {
      // The key would otherwise also press Cancel in the dialog that an action opens.
      event.preventDefault();
      go(matches[activeIndex]);
    }
  };
  return (
    <Dialog label="Go to" class="finder" onClose={() => (activeDialog.value = "")}>
      <input
        class="find-field"
        placeholder="Search pages, tables, nodes and actions"
        aria-label="Go to"
        role="combobox"
        aria-expanded="true"
        aria-controls="found"
        aria-activedescendant={matches[activeIndex] ? `found-${activeIndex}` : undefined}
        autofocus
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setActiveIndex(0);
        }}
        onKeyDown={onKeyDown}
      />
      <ul class="found" id="found" role="listbox" aria-label="Matches">
        {matches.map((command, i) => (
          <li id={`found-${i}`} role="option" aria-selected={i === activeIndex} onClick={() => go(command)}>
            {command.name}
            <span>{command.kind}</span>
            {command.keys && <kbd>{command.keys}</kbd>}
          </li>
        ))}
      </ul>
    </Dialog>
  );
}

const SHORTCUTS: [string, string][] = [
  ["G then C, Q, D, S, E, B", "Cluster, Query, Data, Statements, Events, Backup"],
  ["Ctrl K", "go to a page, table, node or action"],
  ["/", "focus the search or filter field"],
  ["Ctrl ↵", "run the statement, or save edits"],
  ["Ctrl ⇧ ↵", "run all statements"],
  ["↑ in an empty editor", "recall previous queries"],
  ["arrows, Home, End", "move in a table"],
  ["↵", "edit a cell, or show its full value"],
  ["⇧ ↵", "insert a line break into a cell"],
  ["Del", "set a cell to NULL"],
  ["Ctrl C", "copy a cell"],
  ["Esc", "close a dialog, or leave the table"],
];

export function ShortcutsDialog() {
  if (activeDialog.value !== "shortcuts") return null;
  return (
    <Dialog label="Keyboard shortcuts" onClose={() => (activeDialog.value = "")}>
      <h2>Keyboard shortcuts</h2>
      <p class="soft">Ctrl is ⌘ on a Mac.</p>
      <dl class="keys">
        {SHORTCUTS.map(([keys, description]) => (
          <div>
            <dt>
              <kbd>{keys}</kbd>
            </dt>
            <dd>{description}</dd>
          </div>
        ))}
      </dl>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          activeDialog.value = "";
        }}
      >
        <button class="plain" autofocus>
          Close
        </button>
      </form>
    </Dialog>
  );
}
