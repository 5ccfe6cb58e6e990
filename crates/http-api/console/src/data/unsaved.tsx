// The panel that lists a table's unsaved edits and their conflicts.

import { useEffect } from "preact/hooks";
import { enforcesForeignKeys } from "../api/sql";
import { isLeaderless, offlineSince } from "../cluster/state";
import { pluralize } from "../format";
import { isRestricted } from "../login/user";
import { transaction } from "../query/transaction";
import { cellText, splitForHighlighting, sqlLiteral } from "../ui/cell";
import { describeCascades } from "./cascades";
import { discardEdits, type Edit, editsForTable, editStatement, storeEdit } from "./edits";
import { discardTableEdits, saveEdits, saves } from "./save";
import { schema } from "./schema";

function Conflict({ edit }: { edit: Edit }) {
  const { key, seen, changes, conflict, isDeleted } = edit;
  const keepMine = () => storeEdit({ ...edit, seen: new Map([...seen, ...(conflict ?? [])]), conflict: undefined });
  return (
    <div class="conflict" role="group" aria-label="Conflict">
      <div>
        <b>Row {[...key.values()].map(cellText).join(", ")}</b> {!conflict && "no longer exists."}
        {[...(conflict ?? [])].map(([name, value]) => (
          <div>
            {name} was <code>{sqlLiteral(seen.get(name) ?? null)}</code> and is now <code>{sqlLiteral(value)}</code>.
            {!isDeleted && changes.has(name) && (
              <>
                {" "}
                Your value is <code>{sqlLiteral(changes.get(name) ?? null)}</code>.
              </>
            )}
          </div>
        ))}
      </div>
      {conflict && (
        <button class="plain" onClick={keepMine}>
          Keep my change
        </button>
      )}
      <button class="plain" onClick={() => discardEdits([edit])}>
        Discard my change
      </button>
    </div>
  );
}

export function UnsavedEdits({ table }: { table: string }) {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      const isShortcut = (event.ctrlKey || event.metaKey) && event.key === "Enter";
      if (isShortcut && !document.querySelector("dialog[open]")) void saveEdits(table);
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, [table]);
  const unsaved = editsForTable(table);
  if (unsaved.length === 0) return null;
  const hasConflict = unsaved.some((edit) => edit.conflict !== undefined);
  const { isRunning, error = hasConflict && "Another client has changed these rows. No changes were saved." } =
    saves.value.get(table) ?? {};
  const cells = unsaved.reduce((sum, edit) => sum + (edit.isDeleted ? 0 : edit.changes.size), 0);
  const deletedRows = unsaved.filter((edit) => edit.isDeleted).length;
  const summary = [
    cells > 0 && `${pluralize(cells, "cell")} changed`,
    deletedRows > 0 && `${pluralize(deletedRows, "row")} deleted`,
  ]
    .filter(Boolean)
    .join(", ");
  const cascades = isRestricted()
    ? "If the cluster enforces foreign keys, the delete can cascade to other tables."
    : enforcesForeignKeys.value && describeCascades(table, schema.value?.tables ?? []);
  const blocker = transaction.value
    ? "Commit or roll back the transaction before you save."
    : (isLeaderless.value || offlineSince.value) && "Saving requires a reachable leader.";
  return (
    <section class="pending" aria-label="Unsaved changes">
      <header>
        <b>{summary} (unsaved)</b>
        <span class="grow" />
        <button disabled={isRunning} onClick={() => discardTableEdits(table)}>
          Discard
        </button>
        <button class="write" disabled={isRunning || Boolean(blocker)} onClick={() => saveEdits(table)}>
          {isRunning ? "Saving…" : `Save ${pluralize(unsaved.length, "row")}`} <kbd>Ctrl ↵</kbd>
        </button>
      </header>
      {deletedRows > 0 && cascades && (
        <p class="warning" role="status">
          {cascades}
        </p>
      )}
      <pre tabIndex={0}>
        {splitForHighlighting(unsaved.map((edit) => `${editStatement(edit, sqlLiteral).sql};`).join("\n")).map(
          (part, i) => (i % 2 === 0 ? part : part.startsWith("'") ? <i>{part}</i> : <b>{part}</b>),
        )}
      </pre>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {unsaved.map((edit) => edit.conflict !== undefined && <Conflict edit={edit} />)}
      <p>
        {blocker
          ? `${blocker} Your changes are kept in this tab.`
          : "All changes are saved together. If another client has changed the same values, nothing is saved."}
      </p>
    </section>
  );
}
