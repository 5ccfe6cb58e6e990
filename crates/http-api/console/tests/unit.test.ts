// Unit tests for the code that needs no browser: result parsing, SQL splitting, formatting and health checks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hasOutcomeInBody } from "../src/api/request";
import { type Cell, NumberLiteral, parseRows, ResultReader } from "../src/api/rows";
import { encodeStatements } from "../src/api/sql";
import { findClosestRestorableTime } from "../src/backup/listing";
import { describeLastBackup } from "../src/cluster/backups";
import { parseDurationSeconds, assessHealth, describeJob, type ClusterState } from "../src/cluster/health";
import type { Member } from "../src/cluster/state";
import { formatBytes, formatDuration, formatList, formatLatency } from "../src/format";
import { formatRows } from "../src/query/export";
import { bindParameters, inferredType, parseValue } from "../src/query/parameters";
import { parseTime, toTimeSeries } from "../src/query/series";
import { describeRisk } from "../src/query/risks";
import {
  droppedTable,
  statementAt,
  isRead,
  isUnfilteredWrite,
  shortenColumnList,
  splitStatements,
} from "../src/query/statements";
import { followSystemTheme, toggleTheme } from "../src/ui/theme";
import { latencyQuantile, rate, sumReadRates, toPoints } from "../src/cluster/points";
import { formatSheetRow } from "../src/query/sheet";

const RESPONSE =
  '{"results":[{"columns":["a","b"],"types":["integer","text"],"values":[[1,"x],[\\""],[9007199254740993,null],[[0,255],"é"]],"time":0.5},' +
  '{"columns":["c"],"types":["real"]},{"rows_affected":2},{"columns":["d"],"types":["text"],"values":[["0.1234567890123456789"],[0.12345678901234566]],"error":"cut","error_v2":{"sqlite":{"code":1}}},{"error_v2":{"sqlite":{"code":1}}}]}';

test("rows are parsed correctly for every chunk size", () => {
  for (let size = 1; size <= RESPONSE.length; size++) {
    const rows: Cell[][][] = [[], [], [], []];
    const reader = new ResultReader((index, header, more) => {
      assert.deepEqual(header.columns, index === 0 ? ["a", "b"] : ["d"]);
      rows[index]?.push(...more);
      return true;
    });
    for (let from = 0; from < RESPONSE.length; from += size) assert.ok(reader.push(RESPONSE.slice(from, from + size)));
    const { results } = reader.finish();
    assert.deepEqual(rows[0], [
      [1, 'x],["'],
      [9007199254740993n, null],
      [Uint8Array.of(0, 255), "é"],
    ]);
    assert.deepEqual(rows[3], [["0.1234567890123456789"], [0.12345678901234566]]);
    assert.equal(results[0]?.time, 0.5);
    assert.equal(results[2]?.rows_affected, 2);
    assert.equal(results[3]?.error, "cut");
  }
});

test("the row callback can stop the reader", () => {
  const reader = new ResultReader(() => false);
  assert.equal(reader.push('{"results":[{"columns":["a"],"types":[""],"values":[[1],'), false);
});

test("large integers keep their precision, and digits in strings are left alone", () => {
  assert.deepEqual(parseRows('[-9223372036854775808,"9223372036854775807",1234567890123456,1e300]'), [
    [-9223372036854775808n, "9223372036854775807", 1234567890123456, 1e300],
  ]);
});

test("REAL values keep their type when they are parsed, exported and bound", () => {
  const rows = parseRows('[1.0,1,-9.0e+999,1.05,"2.0",100000000000000000000.0]');
  const text = '1.0,1,-9.0e+999,1.05,"2.0",100000000000000000000.0';
  assert.equal(formatRows("csv", [], rows).trim(), text);
  assert.equal(encodeStatements([{ sql: "a", values: rows[0] }]), `[["a",${text}]]`);
});

test("statements are sent with exact values", () => {
  const sent = encodeStatements([
    { sql: "a" },
    { sql: "b", values: [9007199254740993n, new NumberLiteral("5.0"), null, Uint8Array.of(1, 2), 'q"'] },
    { sql: "c", values: [1], rows: 1 },
  ]);
  assert.equal(sent, '["a",["b",9007199254740993,5.0,null,[1,2],"q\\""],{"sql":"c","params":[1],"rows":1}]');
});

test("a script is split only at statement boundaries", () => {
  const text = `-- one; two
SELECT ';', "a;b", [c;d], \`e;f\` /* ; */ FROM t WHERE x = :x AND y = ?;;
CREATE TEMP TRIGGER r AFTER INSERT ON t BEGIN
  UPDATE t SET a = CASE WHEN 1 THEN 2 END; DELETE FROM t;
END;
WITH q(a) AS (SELECT 1) INSERT INTO t SELECT * FROM q`;
  const parts = splitStatements(text);
  assert.deepEqual(
    parts.map((part) => [part.verb, part.line]),
    [
      ["SELECT", 2],
      ["CREATE", 3],
      ["INSERT", 6],
    ],
  );
  assert.deepEqual(parts[0]?.parameters, [":x", "?2"]);
  assert.ok(parts[0]?.words.has("a;b") && parts[0].words.has("t"));
  assert.ok(parts[1]?.sql.endsWith("END"));
  assert.deepEqual(parts.map(isRead), [true, false, false]);
  assert.equal(statementAt(parts, text.indexOf("DELETE")), parts[1]);
  assert.equal(statementAt(parts, text.length + 5), parts[2]);
  assert.deepEqual(splitStatements("-- nothing\n;"), []);
  assert.equal(splitStatements("SELECT 'open")[0]?.sql, "SELECT 'open");
});

test("DROP TABLE is recognized in any spelling, and nothing else is", () => {
  const dropped = (text: string) => splitStatements(text).map(droppedTable);
  assert.deepEqual(dropped('drop /* x */ Table a; DROP TABLE IF EXISTS main."b c"; DROP TABLE[if]; DROP TABLE if'), [
    "a",
    'main."b c"',
    "[if]",
    "if",
  ]);
  const others = `SELECT 'DROP TABLE a'; EXPLAIN DROP TABLE a; DROP INDEX "table"; DROP VIEW v; DROP TABLE`;
  assert.deepEqual(dropped(others), Array(5).fill(undefined));
});

test("an UPDATE or DELETE is unfiltered unless it has a WHERE clause of its own", () => {
  const isUnfiltered = (text: string) => splitStatements(text).some(isUnfilteredWrite);
  for (const text of [
    "delete from t",
    "UPDATE OR IGNORE t SET a = 1 RETURNING *",
    "DELETE FROM t; WHERE id = 1",
    "DELETE FROM t -- WHERE id = 1",
    `UPDATE t SET "where" = 'WHERE', [where] = :where`,
    "UPDATE t SET a = (SELECT b FROM u WHERE u.id = t.id)",
    "WITH old AS (SELECT id FROM t WHERE a) DELETE FROM t",
    "WITH replace(a) AS (SELECT 1) UPDATE t SET a = 1",
  ])
    assert.ok(isUnfiltered(text), text);
  for (const text of [
    "delete from t where(id = 1)",
    "UPDATE t SET a = (SELECT 1), b = ')' WHERE id = 1",
    "WITH old AS (SELECT 1) DELETE FROM t WHERE id IN old",
    "EXPLAIN QUERY PLAN DELETE FROM t",
    "INSERT INTO t VALUES(1) ON CONFLICT DO UPDATE SET a = 1",
    "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM u; END",
  ])
    assert.ok(!isUnfiltered(text), text);
});

test("one confirmation names every risk of a script", () => {
  const describe = (text: string) => describeRisk(splitStatements(text), ["cascade"]);
  assert.equal(describe("SELECT 1; DELETE FROM t WHERE a"), undefined);
  const deletion = describe("SELECT 1;\nDELETE FROM t");
  assert.equal(deletion?.title, "Delete all rows?");
  assert.match(deletion.lines.join(), /^The DELETE on line 2 has no WHERE clause/);
  assert.ok(!deletion.lines.includes("cascade"));
  assert.equal(describe("UPDATE t SET a = 1; UPDATE u SET a = 1")?.confirmLabel, "Update all rows");
  assert.equal(describe("UPDATE t SET a = 1; DELETE FROM u")?.title, "Change all rows?");
  const both = describe("DROP TABLE t; DELETE FROM u");
  assert.equal(both?.title, "Drop table t?");
  assert.match(both.lines.join(), /cascade,The DELETE on line 1/);
});

test("the theme follows the system, unless the user has selected the other theme", () => {
  const stored = new Map<string, string>();
  const dataset = { theme: "" };
  const darkQuery = Object.assign(new EventTarget(), { matches: false });
  const globals = {
    document: { documentElement: { dataset } },
    matchMedia: () => darkQuery,
    localStorage: {
      getItem: (key: string) => stored.get(key) ?? null,
      setItem: (key: string, value: string) => stored.set(key, value),
      removeItem: (key: string) => stored.delete(key),
    },
  };
  for (const [name, value] of Object.entries(globals))
    Object.defineProperty(globalThis, name, { value, configurable: true });
  const changeSystemTheme = (theme: string) => {
    darkQuery.matches = theme === "dark";
    darkQuery.dispatchEvent(new Event("change"));
    return dataset.theme;
  };
  followSystemTheme();
  assert.equal(dataset.theme, "light");
  assert.equal(changeSystemTheme("dark"), "dark");
  toggleTheme();
  assert.deepEqual(["light", "dark"].map(changeSystemTheme), ["light", "light"]);
  toggleTheme();
  assert.deepEqual(["light", "dark"].map(changeSystemTheme), ["light", "dark"]);
  for (const name of Object.keys(globals)) Reflect.deleteProperty(globalThis, name);
});

test("parameter types are inferred from their syntax", () => {
  assert.deepEqual(["12", "-1.5e3", "x'00ff'", "null", "12a", "'12'", ""].map(inferredType), [
    "number",
    "number",
    "blob",
    "NULL",
    "text",
    "text",
    "",
  ]);
  assert.equal(parseValue("'it''s'"), "it's");
  assert.deepEqual(
    ["+5", ".5", "5.", "007", "-.5e2"].map((typed) => JSON.parse((parseValue(typed) as NumberLiteral).text)),
    [5, 0.5, 5, 7, -50],
  );
});

test("parameters are numbered as in SQLite", () => {
  const [part] = splitStatements("SELECT ?3, :a, ?, :a, ?1, ?4");
  assert.deepEqual(part.parameters, ["?1", "", "?3", ":a", "?5"]);
  const inputs = { "?1": "one", "?3": "three", ":a": "four", "?5": "five" };
  assert.deepEqual(bindParameters(part, inputs).values, ["one", null, "three", "four", "five"]);
});

test("the cursor selects the statement that it follows, until the next statement's line begins", () => {
  for (const [marked, verb] of [
    ["SELECT 1; -- note|\nDELETE", "SELECT"],
    ["SELECT 1;|DELETE", "SELECT"],
    ["SELECT 1 ;\n|\nDELETE", "SELECT"],
    ["SELECT 1; /* a\nb| */\nDELETE", "SELECT"],
    ["SELECT 1; |DELETE", "DELETE"],
    ["SELECT 1;\n|  DELETE", "DELETE"],
    ["|-- note\nSELECT 1; DELETE", "SELECT"],
  ])
    assert.equal(statementAt(splitStatements(marked.replace("|", "")), marked.indexOf("|"))?.verb, verb, marked);
});

test("durations, sizes and lists are formatted for display", () => {
  assert.deepEqual([0.0003, 0.021, 1.44, 130].map(formatLatency), ["0.3 ms", "21 ms", "1.4 s", "2 min"]);
  assert.deepEqual([40, 7200, 12 * 86400].map(formatDuration), ["40 s", "2 h", "12 days"]);
  assert.deepEqual([0, 25_000, 1_420_000_000].map(formatBytes), ["0 B", "25.0 kB", "1.42 GB"]);
  assert.equal(formatList(["a", "b", "c"]), "a, b and c");
  assert.equal(parseDurationSeconds("1h2m3.5s"), 3723.5);
});

const member = (id: string, overrides: Partial<Member> = {}): Member => ({
  id,
  addr: "",
  version: "v1",
  voter: true,
  reachable: true,
  leader: id === "n1",
  ...overrides,
});
const cluster = (members: Member[], overrides: Partial<ClusterState> = {}): ClusterState => ({
  localId: "n1",
  leader: "n1",
  members,
  offlineSince: null,
  isStatusDenied: false,
  problems: [],
  lagOf: () => 0,
  catchUpSeconds: () => undefined,
  ...overrides,
});

test("the health summary reports a problem of several nodes once", () => {
  const problem = (node: string, description: string, remedy = "start it") => ({
    name: "node_unreachable",
    severity: "warning" as const,
    node,
    summary: "down",
    description,
    remedy,
  });
  const assess = (...problems: ClusterState["problems"]) => assessHealth(cluster([], { problems }));
  assert.deepEqual(assess(problem("n3", "refused"), problem("n2", "refused")), {
    level: "warn",
    title: "n2 and n3: down.",
    text: "Details: refused. Remedy: start it.",
    page: "cluster",
    otherProblems: [],
  });
  assert.equal(
    assess(problem("n2", "refused"), problem("n3", "reset")).text,
    "Details: refused (n2); reset (n3). Remedy: start it.",
  );
  assert.equal(
    assess(problem("n2", "refused"), problem("n3", "timed out", "wait longer")).otherProblems?.[0]?.text,
    "Details: timed out. Remedy: wait longer.",
  );
});

test("the health summary keeps the fault tolerance while a node is down", () => {
  const problems: ClusterState["problems"] = [
    { name: "node_unreachable", severity: "warning", node: "n1", summary: "down", description: "", remedy: "" },
  ];
  const tolerance = (up: number, ...others: Partial<Member>[]) => {
    const members = [...Array(up).fill({}), ...others].map((overrides, n) => member(`n${n}`, overrides));
    return assessHealth(cluster(members, { problems })).faultTolerance;
  };
  const down = { reachable: false };
  assert.equal(tolerance(3), undefined);
  assert.equal(tolerance(3, { ...down, voter: false }), "The cluster can tolerate one voter failure.");
  assert.equal(tolerance(4, down), "4 of 5 voters are available. The cluster can tolerate one more failure.");
  assert.equal(tolerance(2, down), "2 of 3 voters are available. If another voter fails, writes will stop.");
  assert.equal(tolerance(1, down, { blocked_index: 7 }), "1 of 3 voters is available, which is not a quorum.");
});

test("the health summary reports the most serious problem of the server's list", () => {
  const summary = (state: ClusterState) => [assessHealth(state).title, assessHealth(state).text].join(" ");
  const three = [member("n1"), member("n2"), member("n3")];
  assert.equal(
    summary(cluster(three)),
    "n1 is the leader, and all 3 voters are up. The cluster can tolerate one voter failure.",
  );
  assert.equal(
    summary(cluster(three.slice(0, 2))),
    "n1 is the leader, and both voters are up. If any voter fails, writes will stop.",
  );
  assert.match(summary(cluster(three, { offlineSince: 1, leader: "" })), /^The console cannot reach n1\./);
  assert.match(summary(cluster([member("n1")])), /^n1 is the only voter: there is no fault tolerance\./);
  const problems: ClusterState["problems"] = [
    {
      name: "archive_failing",
      severity: "critical",
      node: "n1",
      summary: "log archiving is failing",
      description: "the bucket does not exist",
      remedy: "create it",
    },
    {
      name: "slow_fsync",
      severity: "warning",
      node: "n3",
      summary: "fsync is slow",
      description: "an fsync took 2s",
      remedy: "check the disk",
    },
  ];
  assert.deepEqual(assessHealth(cluster(three, { problems })), {
    level: "critical",
    title: "n1: log archiving is failing.",
    text: "Details: the bucket does not exist. Remedy: create it.",
    page: "backup",
    otherProblems: [
      {
        level: "warn",
        title: "n3: fsync is slow.",
        text: "Details: an fsync took 2s. Remedy: check the disk.",
        page: "cluster",
      },
    ],
  });
  assert.match(summary(cluster(three, { problems, offlineSince: 1 })), /^The console cannot reach n1\./);
  const replica = member("r1", { voter: false });
  assert.match(
    summary(
      cluster([...three, replica], {
        lagOf: (candidate) => (candidate === replica ? 5000 : 0),
        catchUpSeconds: () => 120,
      }),
    ),
    /r1 is catching up, about 2 min left\.$/,
  );
});

test("a job shows its progress and the time left, if they are known", () => {
  const job = {
    kind: "send_database",
    peer: "n4",
    phase: "copying",
    done_bytes: 2e9,
    total_bytes: 8e9,
    seconds_left: 120,
  };
  assert.equal(
    describeJob(job),
    `Transfer to n4: copying, ${formatBytes(2e9)} of ${formatBytes(8e9)}, about 2 min left.`,
  );
  assert.equal(
    describeJob({
      kind: "restore",
      peer: null,
      phase: "installing",
      done_bytes: 0,
      total_bytes: null,
      seconds_left: null,
    }),
    "Restore: installing.",
  );
});

test("CSV and JSON distinguish NULL, empty strings, numbers, text and BLOBs", () => {
  const row: Cell[] = [null, "", 7, "7", "007", 1, "true", 9007199254740993n, Uint8Array.of(0, 255), "\\x00"];
  const columns = row.map((_, i) => `c${i}`);
  assert.equal(
    formatRows("csv", columns, [row]).split("\r\n")[1],
    ',"",7,"7",007,1,true,9007199254740993,\\x00ff,"\\x00"',
  );
  assert.equal(formatRows("csv", ["a", "b"], [[".5", "."]]), 'a,b\r\n".5",.\r\n');
  assert.equal(formatRows("csv", ["a"], [[null]]), "a\r\n\\N\r\n");
  assert.equal(
    formatRows("json", ["a", "b", "c"], [[1, Uint8Array.of(0, 255), null]]),
    '[\n{"a":1,"b":{"$blob":"00ff"},"c":null}\n]\n',
  );
});

test("exported text stays text", () => {
  const rows: Cell[][] = [
    ["true", "=1+1"],
    [null, null],
  ];
  assert.equal(formatRows("csv", ["a", "b;c"], rows, ["boolean", "text"]), 'a,"b;c"\r\n"true",=1+1\r\n\\N,\\N\r\n');
  assert.equal(formatRows("json", ["a", "a", "a:1"], [[1, 2, 3]]), '[\n{"a":1,"a:2":2,"a:1":3}\n]\n');
  assert.match(formatSheetRow(["<\0_x0041_"], 0), />&#60;_x0000__x005f_x0041_</);
  assert.throws(() => formatSheetRow(["x".repeat(32_768)], 0), /32,767 characters/);
  assert.throws(() => formatSheetRow([1], 1_048_576), /1,048,576 rows/);
  assert.equal(formatRows("markdown", ["a_b"], [["<i>_c_|"]]), "| a_b |\n| --- |\n| \\<i\\>\\_c\\_\\| |\n");
});

test("a time series accepts SQLite's time formats in any order", () => {
  const march = Date.UTC(2026, 2, 1) / 1000;
  for (const cell of [
    "2026-03",
    "2026-03-01",
    "2026-03-01 00",
    "2026-03-01 00:00:00.000000",
    "2026-03-01T01:00+01:00",
    march,
    march * 1000,
  ])
    assert.equal(parseTime(cell), march, String(cell));
  for (const cell of ["Gent 1", "2026-13", 2026, null]) assert.equal(parseTime(cell), NaN, String(cell));
  assert.deepEqual(
    toTimeSeries(
      [
        [march + 2, 5],
        [null, 6],
        [march, 7n],
        [march + 1, null],
      ],
      0,
      1,
    ),
    [
      [march, march + 1, march + 2],
      [7, null, 5],
    ],
  );
  assert.equal(
    toTimeSeries(
      [
        ["2026-03", 1],
        ["2026-04", 2],
        ["total", 3],
      ],
      0,
      1,
    ),
    null,
  );
});

test("the history has rates and quantiles, except where the node was down", () => {
  const sample = (second: number, uptime: number, n: number) => ({
    timestamp: new Date(second * 1000).toISOString(),
    values: { process: { uptime: uptime * 1000 }, store: { reads: n }, write_latency: { le_1000us: n, all: n } },
  });
  // The node restarts at 25, and hangs from 40 to 100.
  const samples = [sample(10, 10, 0), sample(20, 20, 50), sample(30, 5, 60), sample(40, 15, 80), sample(100, 75, 90)];
  const intervals = toPoints(samples, 100_000).map((point) => point.interval);
  assert.deepEqual(
    intervals.map((interval) => interval && rate(interval, "store.reads")),
    [undefined, 5, undefined, 2, undefined],
  );
  assert.equal(latencyQuantile(intervals[1], 0.5), 0.5);
});

test("the reads of the cluster are the sum over the nodes that were up", () => {
  const reads = {
    n1: [
      [0, 0],
      [10_000, 50],
      [60_000, 50],
    ],
    n2: [
      [3000, 1_000_000],
      [13_000, 1_000_020],
    ],
    restarted: [
      [2000, 900],
      [12_000, 0],
    ],
  };
  assert.deepEqual(
    [15_000, 50_000].map((atMs) => sumReadRates(reads, atMs, 60_000)),
    [7, 0],
  );
});

test("a time in a gap moves to the closest bound of a range, with its microseconds", () => {
  const ranges = [
    { from: "2026-12-01T10:00:00.000123Z", until: "2026-12-01T11:00:00.000456Z" },
    { from: "2026-12-01T12:00:00.000789Z", until: "2026-12-01T13:00:00.000001Z" },
  ];
  const choose = (time: string) => findClosestRestorableTime(ranges, Date.parse(`2026-12-01T${time}Z`));
  assert.equal(choose("10:30:00"), "2026-12-01T10:30:00.000Z");
  assert.equal(choose("10:00:00"), "2026-12-01T10:00:00.000123Z");
  assert.equal(choose("11:20:00"), "2026-12-01T11:00:00.000456Z");
  assert.equal(choose("11:40:00"), "2026-12-01T12:00:00.000789Z");
  assert.equal(findClosestRestorableTime([], 0), null);
});

test("only a long column list of the outermost SELECT is shortened", () => {
  const columns = '"pet"."id", "pet"."from", "pet"."nick", "pet"."weight", "pet"."created_at"';
  for (const [sql, expected] of [
    [`SELECT ${columns} FROM "pet" WHERE "pet"."id" = ?`, 'SELECT … FROM "pet" WHERE "pet"."id" = ?'],
    [`select distinct ${columns} from pet`, "select distinct … from pet"],
    [`SELECT (SELECT max(id) FROM toy), a IS DISTINCT FROM b, ${columns} FROM pet`, "SELECT … FROM pet"],
    [`INSERT INTO old SELECT ${columns} FROM pet`, "INSERT INTO old SELECT … FROM pet"],
  ] as const)
    assert.equal(shortenColumnList(sql), expected);
  for (const sql of [
    "SELECT sum(amount_in_cents) AS total FROM pet",
    `SELECT ${columns}; DELETE FROM pet`,
    `SELECT ${columns}`,
    `DELETE FROM pet RETURNING ${columns}`,
  ])
    assert.equal(shortenColumnList(sql), sql);
});

test("the last backup is described by its age, or as missing", () => {
  const node = { uptime: "1s", current_time: "2026-12-01T12:00:00Z" };
  const [never, earlier] = ["0001-01-01T00:00:00Z", "2026-12-01T09:00:00Z"];
  const archive = { recoverable_until: "2026-12-01T11:59:58Z" };
  for (const [fields, expected] of [
    [{}, "No backup: automatic backups are not configured"],
    [{ last_backup_time: earlier }, "Last backup downloaded 3 h ago"],
    [{ auto_backups: { last_upload_time: never, archive: { recoverable_until: null } } }, "No backup yet"],
    [{ auto_backups: { last_upload_time: earlier } }, "Last backup 3 h ago"],
    [{ auto_backups: { last_upload_time: never, archive } }, "Initial backup stored, log archived 2 s ago"],
  ] as const)
    assert.equal(describeLastBackup({ node, ...fields }, "voter"), expected);
  assert.match(describeLastBackup({ node }, "replica"), /voter's console/);
});

test("a write on a full disk has a regular response body, unlike a rejected upload", () => {
  assert.ok(hasOutcomeInBody(507, "application/json; charset=utf-8"));
  assert.ok(!hasOutcomeInBody(507, "text/plain; charset=utf-8"));
  assert.ok(!hasOutcomeInBody(504, "application/json; charset=utf-8"));
});
