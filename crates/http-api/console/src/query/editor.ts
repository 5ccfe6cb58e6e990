// The SQL editor. CodeMirror runs in a shadow root, because the Content Security Policy blocks its styles anywhere
// else.

import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  completionKeymap,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { sql, SQLDialect, SQLite, type SQLNamespace } from "@codemirror/lang-sql";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Compartment, EditorState, Prec, RangeSet, StateEffect, StateField } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  drawSelection,
  EditorView,
  GutterMarker,
  gutterLineClass,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  placeholder,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { KEYWORDS } from "../ui/cell";
import { splitStatements, statementAt } from "./statements";

export interface Editor {
  setText: (text: string) => void;
  focus: () => void;
  /** Sets the tables and columns for autocompletion. */
  setSchema: (schema: SQLNamespace) => void;
  /** Highlights the line of a failed statement. Pass 0 to clear the highlight. */
  markErrorLine: (line: number) => void;
  /** Closes the completion list, and cancels a list that is about to open. */
  closeCompletion: () => void;
  destroy: () => void;
}

export interface EditorOptions {
  text: string;
  /** If nothing is selected, both ends of `selection` are the cursor position. */
  onChange: (text: string, selection: { from: number; to: number }) => void;
  /** Additional key bindings, in CodeMirror's notation. */
  keys: Record<string, () => boolean>;
}

/**
 * CodeMirror's SQLite dialect also has the words of standard SQL and of the sqlite3 shell, so its word lists are
 * replaced.
 */
const dialect = SQLDialect.define({
  ...SQLite.spec,
  keywords: [...KEYWORDS, "stored", "strict"].join(" "),
  types: "any blob int integer numeric real text",
  builtin: "",
});

const highlightStyle = HighlightStyle.define([
  { tag: tags.keyword, fontWeight: "700" },
  { tag: [tags.string, tags.number, tags.bool, tags.null], color: "var(--text)" },
  { tag: tags.comment, color: "var(--ink-3)", fontStyle: "italic" },
  { tag: tags.special(tags.name), color: "var(--blue)", fontWeight: "600" },
]);

const theme = EditorView.theme({
  "&": { height: "100%", backgroundColor: "var(--sheet)", color: "var(--ink)", fontSize: "13px" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "20px", fontVariantLigatures: "none" },
  ".cm-content": { padding: "12px 0", caretColor: "var(--ink)" },
  ".cm-line": { padding: "0 16px" },
  ".cm-cursor": { borderLeftColor: "var(--ink)" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground": {
    backgroundColor: "var(--blue-tint)",
  },
  ".cm-gutters": { backgroundColor: "var(--sheet)", color: "var(--ink-3)", border: "none", fontSize: "11px" },
  ".cm-lineNumbers": { minWidth: "56px" },
  ".cm-lineNumbers .cm-gutterElement": { padding: "0 12px 0 0", borderRight: "2px solid transparent" },
  ".cm-lineNumbers .cm-gutterElement.statement": { borderRightColor: "var(--rule)" },
  ".cm-lineNumbers .cm-gutterElement.current": { borderRightColor: "var(--ink)", color: "var(--ink)" },
  ".cm-placeholder": { color: "var(--ink-3)" },
  ".cm-current": { backgroundColor: "var(--hover)", padding: "2px 0" },
  ".cm-failed": { backgroundColor: "var(--red-tint)" },
  ".cm-matchingBracket, &.cm-focused .cm-matchingBracket": {
    backgroundColor: "var(--hover)",
    outline: "1px solid var(--edge)",
  },
  ".cm-tooltip": {
    backgroundColor: "var(--sheet)",
    color: "var(--ink)",
    border: "none",
    borderRadius: "6px",
    boxShadow: "var(--shadow)",
    padding: "4px",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)", fontSize: "12px", minWidth: "280px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": {
    lineHeight: "24px",
    padding: "0 8px",
    borderRadius: "3px",
    display: "flex",
  },
  ".cm-tooltip-autocomplete ul li[aria-selected]": {
    backgroundColor: "var(--blue-tint) !important",
    color: "var(--ink) !important",
  },
  ".cm-completionMatchedText": { textDecoration: "none", color: "var(--blue)", fontWeight: "700" },
  ".cm-completionDetail": {
    marginLeft: "auto",
    paddingLeft: "16px",
    color: "var(--ink-2)",
    fontStyle: "normal",
    fontFamily: "var(--sans)",
  },
});

class StatementMarker extends GutterMarker {
  constructor(override elementClass: string) {
    super();
  }
}
const MARKERS = { statement: new StatementMarker("statement"), current: new StatementMarker("statement current") };

const statementsField = StateField.define({
  create: (state) => splitStatements(state.doc.toString()),
  update: (parts, { docChanged, state }) => (docChanged ? splitStatements(state.doc.toString()) : parts),
});

/** Returns the statement that Run executes, unless it executes the selection. */
const findCurrentStatement = (state: EditorState) =>
  state.selection.main.empty ? statementAt(state.field(statementsField), state.selection.main.head) : undefined;

function highlightCurrentStatement(state: EditorState): DecorationSet {
  const current = findCurrentStatement(state);
  return Decoration.set(current ? [Decoration.mark({ class: "cm-current" }).range(current.from, current.to)] : []);
}

/** Marks the lines of each statement in the gutter. */
function statementMarkers(state: EditorState): RangeSet<GutterMarker> {
  const ranges = state.field(statementsField);
  const current = findCurrentStatement(state);
  const marks = [];
  let last = 0;
  for (const part of ranges) {
    const [first, end] = [state.doc.lineAt(part.from).number, state.doc.lineAt(part.to).number];
    for (let line = Math.max(first, last + 1); line <= end; line++)
      marks.push((part === current ? MARKERS.current : MARKERS.statement).range(state.doc.line(line).from));
    last = end;
  }
  return RangeSet.of(marks);
}

const setErrorLine = StateEffect.define<number>();
const errorLineField = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, transaction) {
    for (const effect of transaction.effects) {
      if (!effect.is(setErrorLine)) continue;
      const { doc } = transaction.state;
      return effect.value > 0 && effect.value <= doc.lines
        ? Decoration.set([Decoration.line({ class: "cm-failed" }).range(doc.line(effect.value).from)])
        : Decoration.none;
    }
    return transaction.docChanged ? Decoration.none : marks;
  },
  provide: (field) => EditorView.decorations.from(field),
});

/**
 * Handles typing over a selection. By default, the browser would preserve the selected text's formatting in a style
 * attribute, which violates the Content Security Policy.
 */
const replaceSelectionOnInput = EditorView.domEventHandlers({
  beforeinput(event, view) {
    const { from, to } = view.state.selection.main;
    const text = event.data;
    if (event.inputType !== "insertText" || text === null || from === to || view.composing) return false;
    event.preventDefault();
    const insert = () =>
      view.state.update(view.state.replaceSelection(text), { userEvent: "input.type", scrollIntoView: true });
    const isHandled = view.state
      .facet(EditorView.inputHandler)
      .some((handler) => handler(view, from, to, text, insert));
    if (!isHandled) view.dispatch(insert());
    return true;
  },
});

export function mountEditor(host: HTMLElement, options: EditorOptions): Editor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const language = new Compartment();
  const sqlLanguage = (schema: SQLNamespace) => sql({ dialect, schema, upperCaseKeywords: true });
  const view = new EditorView({
    root,
    parent: root,
    state: EditorState.create({
      doc: options.text,
      extensions: [
        Prec.highest(keymap.of(Object.entries(options.keys).map(([key, run]) => ({ key, run })))),
        lineNumbers(),
        statementsField,
        gutterLineClass.compute([statementsField, "selection"], statementMarkers),
        EditorView.decorations.compute([statementsField, "selection"], highlightCurrentStatement),
        errorLineField,
        history(),
        drawSelection(),
        highlightSpecialChars(),
        bracketMatching(),
        closeBrackets(),
        autocompletion({ icons: false }),
        language.of(sqlLanguage({})),
        syntaxHighlighting(highlightStyle),
        theme,
        replaceSelectionOnInput,
        // Wrap lines on phones, where horizontal scrolling is impractical.
        matchMedia("(max-width: 760px)").matches ? EditorView.lineWrapping : [],
        placeholder("SELECT …"),
        // Without a completion list, Tab moves the focus out of the editor.
        keymap.of([{ key: "Tab", run: acceptCompletion }]),
        keymap.of([...closeBracketsKeymap, ...completionKeymap, ...defaultKeymap, ...historyKeymap]),
        EditorView.contentAttributes.of({
          "aria-label": "SQL",
          tabindex: "0",
          autocapitalize: "off",
          spellcheck: "false",
        }),
        EditorView.updateListener.of((update) => {
          if (update.docChanged || update.selectionSet)
            options.onChange(update.state.doc.toString(), update.state.selection.main);
        }),
      ],
    }),
  });
  return {
    setText: (text) =>
      view.dispatch({
        changes: { from: 0, to: view.state.doc.length, insert: text },
        selection: { anchor: text.length },
      }),
    focus: () => view.focus(),
    setSchema: (schema) => view.dispatch({ effects: language.reconfigure(sqlLanguage(schema)) }),
    markErrorLine: (line) => view.dispatch({ effects: setErrorLine.of(line) }),
    closeCompletion: () => closeCompletion(view),
    destroy: () => view.destroy(),
  };
}
