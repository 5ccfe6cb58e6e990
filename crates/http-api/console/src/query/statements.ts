// Splits a SQL script into statements, and extracts each statement's verb, parameters and possible table names.

interface Token {
  kind: "word" | "parameter" | "end" | "open" | "close" | "other";
  text: string;
  from: number;
  to: number;
}

export interface ParsedStatement {
  /** The statement's text, without the trailing semicolon. */
  sql: string;
  from: number;
  to: number;
  /** From this offset until the next statement's, the cursor selects this statement. */
  cursorFrom: number;
  /** The 1-based line number where the statement starts. */
  line: number;
  /** The leading keyword in upper case, e.g. `SELECT`. After a WITH clause, it is the keyword of the main statement. */
  verb: string;
  /** The name of each parameter by its number, e.g. `?1` or `:name`. A number that is not used has an empty name. */
  parameters: string[];
  /** All keywords and identifiers in lower case, used to guess which tables the statement mentions. */
  words: Set<string>;
}

const TOKEN =
  /--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;

function* tokenize(text: string): Generator<Token> {
  for (const match of text.matchAll(TOKEN)) {
    const lexeme = match[0];
    const [from, to] = [match.index, match.index + lexeme.length];
    const name = match[1] ?? match[2] ?? match[3];
    if (/^(?:\s|--|\/\*)/.test(lexeme)) continue;
    if (name !== undefined) yield { kind: "word", text: `"${name}`, from, to };
    else if (/^(?:\?|[:@$].)/.test(lexeme)) yield { kind: "parameter", text: lexeme, from, to };
    else if (/^[\p{L}_]/u.test(lexeme)) yield { kind: "word", text: lexeme, from, to };
    else
      yield { kind: ({ ";": "end", "(": "open", ")": "close" } as const)[lexeme] ?? "other", text: lexeme, from, to };
  }
}

/** Verbs of read-only statements, apart from `WRITING_PRAGMA`. */
const READ_VERBS = new Set(["SELECT", "VALUES", "EXPLAIN", "PRAGMA"]);
const WRITING_PRAGMA = /^pragma[^=(]*(\b(user_version|application_id)\W*[=(]|\bincremental_vacuum)/i;
const MAIN_VERBS = new Set(["SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"]);

export const isRead = (part: ParsedStatement): boolean => READ_VERBS.has(part.verb) && !WRITING_PRAGMA.test(part.sql);

/** Splits a script into statements, skipping empty statements and the comments between statements. */
export function splitStatements(text: string): ParsedStatement[] {
  const parts: ParsedStatement[] = [];
  let current: Token[] = [];
  // The offset after the previous statement's semicolon.
  let previousEnd = 0;
  const finishStatement = () => {
    const [first, last, previous] = [current[0], current.at(-1), parts.at(-1)];
    if (!first || !last) return;
    const line = (previous?.line ?? 1) + text.slice(previous?.from, first.from).split("\n").length - 1;
    // The rest of the line on which the previous statement ends belongs to that statement.
    const lineBreak = text.slice(previousEnd, first.from).lastIndexOf("\n");
    const cursorFrom = lineBreak >= 0 ? previousEnd + lineBreak + 1 : Math.max(first.from, previousEnd + 1);
    parts.push({
      sql: text.slice(first.from, last.to),
      from: first.from,
      to: last.to,
      cursorFrom,
      line,
      ...analyze(current),
    });
    current = [];
  };
  for (const token of tokenize(text)) {
    if (token.kind !== "end" || isInTrigger(current)) {
      current.push(token);
    } else {
      finishStatement();
      previousEnd = token.to;
    }
  }
  finishStatement();
  return parts;
}

/** Whether the tokens end inside a trigger body, where a semicolon does not terminate the CREATE TRIGGER statement. */
function isInTrigger(tokens: Token[]): boolean {
  const words = tokens.slice(0, 4).map((token) => token.text.toUpperCase());
  const isTrigger =
    words[0] === "CREATE" &&
    (words[1] === "TRIGGER" || (/^TEMP(ORARY)?$/.test(words[1] ?? "") && words[2] === "TRIGGER"));
  if (!isTrigger) return false;
  const isEnded = tokens.at(-1)?.text.toUpperCase() === "END" && tokens.at(-2)?.kind === "end";
  return !isEnded;
}

/** SQLite rejects a higher number. */
const PARAMETER_NUMBER_MAX = 32766;

/** Numbers the parameters as SQLite does: `?NNN` has that number, and `?` or a new name gets the next one. */
function numberParameters(tokens: Token[]): string[] {
  const names: string[] = [];
  for (const { kind, text } of tokens) {
    if (kind !== "parameter") continue;
    const number = text === "?" ? names.length + 1 : Number(/^\?(\d+)/.exec(text)?.[1]);
    if (number >= 1 && number <= PARAMETER_NUMBER_MAX) names[number - 1] ??= `?${number}`;
    else if (Number.isNaN(number) && !names.includes(text)) names.push(text);
  }
  return Array.from(names, (name) => name ?? "");
}

function analyze(tokens: Token[]): Pick<ParsedStatement, "verb" | "parameters" | "words"> {
  return {
    verb: findVerb(tokens),
    parameters: numberParameters(tokens),
    words: new Set(
      tokens.filter((token) => token.kind === "word").map((token) => token.text.replace(/^"/, "").toLowerCase()),
    ),
  };
}

function findVerb(tokens: Token[]): string {
  const first = tokens[0]?.text.toUpperCase() ?? "";
  if (first !== "WITH") return first;
  let depth = 0;
  for (const [position, token] of tokens.entries()) {
    if (token.kind === "open") depth++;
    if (token.kind === "close") depth--;
    // The verb follows the body of the last CTE. Elsewhere, `replace` is the name of a CTE.
    const isAfterBody = depth === 0 && tokens[position - 1]?.kind === "close";
    if (isAfterBody && MAIN_VERBS.has(token.text.toUpperCase())) return token.text.toUpperCase();
  }
  return first;
}

/** Returns the table that a DROP TABLE statement names, as it is written, or undefined for any other statement. */
export function droppedTable(part: ParsedStatement): string | undefined {
  if (part.verb !== "DROP") return undefined;
  const tokens = [...tokenize(part.sql)];
  const isWord = (position: number, word: string) => tokens[position]?.text.toUpperCase() === word;
  const name = tokens[isWord(2, "IF") && isWord(3, "EXISTS") ? 4 : 2];
  return isWord(1, "TABLE") && name ? part.sql.slice(name.from) : undefined;
}

/** Whether the statement is an UPDATE or DELETE without a WHERE clause of its own. A subquery's WHERE does not count. */
export function isUnfilteredWrite(part: ParsedStatement): boolean {
  if (part.verb !== "UPDATE" && part.verb !== "DELETE") return false;
  let depth = 0;
  for (const token of tokenize(part.sql)) {
    if (token.kind === "open") depth++;
    if (token.kind === "close") depth--;
    if (depth === 0 && token.kind === "word" && token.text.toUpperCase() === "WHERE") return false;
  }
  return true;
}

/** A statement of at most this length fits in a one-line summary. */
const SUMMARY_LENGTH_MAX = 80;

/** A longer column list would push the table's name out of a one-line summary. */
const COLUMN_LIST_LENGTH_MAX = 24;

/** Replaces a long column list of the outermost SELECT with `…`, because an ORM lists every column in every query. */
export function shortenColumnList(sql: string): string {
  if (sql.length <= SUMMARY_LENGTH_MAX) return sql;
  let depth = 0;
  let listStart: number | undefined;
  let previous = "";
  for (const token of tokenize(sql)) {
    if (token.kind === "open") depth++;
    if (token.kind === "close") depth--;
    if (token.kind === "end") listStart = undefined;
    const word = depth === 0 ? token.text.toUpperCase() : "";
    if (word === "SELECT" || (word === "DISTINCT" && previous === "SELECT")) listStart = token.to;
    // `IS DISTINCT FROM` is an operator.
    if (word === "FROM" && previous !== "DISTINCT" && listStart !== undefined) {
      const isLong = token.from - listStart > COLUMN_LIST_LENGTH_MAX;
      return isLong ? `${sql.slice(0, listStart)} … ${sql.slice(token.from)}` : sql;
    }
    previous = word;
  }
  return sql;
}

/** Returns the statement that the cursor is in. Between two statements, that is the earlier one. */
export const statementAt = (parts: ParsedStatement[], offset: number): ParsedStatement | undefined =>
  parts.findLast((part) => part.cursorFrom <= offset) ?? parts[0];
