//! Generates the requests of a session from a seed.

use serde_json::{Value, json};

use super::client::FrontEnd;

pub const SCHEMA: &str = "
    CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INTEGER NOT NULL DEFAULT 0 CHECK(n >= 0));
    CREATE TABLE child(
        id INTEGER PRIMARY KEY,
        parent REFERENCES parent ON DELETE CASCADE,
        late REFERENCES parent DEFERRABLE INITIALLY DEFERRED
    );
    CREATE TABLE tag(k PRIMARY KEY, v) WITHOUT ROWID;
    CREATE TABLE log(id INTEGER PRIMARY KEY AUTOINCREMENT, what);
    CREATE TABLE extra(a, b, c);
    INSERT INTO parent VALUES(1, 'a', 1), (2, 'B', 2), (3, 'c', 3);
    PRAGMA user_version = 0;
    ANALYZE";

// In the templates, `#` is a small number, `^` is a short string, `<…|…>` is one of several alternatives, and a space
// is any whitespace or comment.
const QUERIES: &[&str] = &[
    "SELECT * FROM <parent|child|tag|log|extra|recent|missing> ORDER BY 1, 2",
    "SELECT count(*), max(n) FROM parent WHERE name LIKE ^",
    "WITH replace(x) AS (VALUES(#), (#)) SELECT replace(x, 1, 'one') AS r FROM replace",
    "VALUES(#, ^, NULL)",
    "SELECT abs(-9223372036854775807 - 1)",
    "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY 1",
    "PRAGMA <table_info(extra)|main.index_list(parent)|user_version|foreign_key_check(child)>",
];
const COUNTER_QUERY: &str = "SELECT last_insert_rowid(), changes(), total_changes()";
/// Only the last statement inserts hidden rowids.
const INSERTS: &[&str] = &[
    "INSERT <|OR IGNORE|OR REPLACE|OR FAIL|OR ABORT|OR ROLLBACK> INTO parent(name, n) VALUES(^, #), (^, <#|#|-1|NULL>)",
    "<INSERT|REPLACE> INTO parent VALUES(<#|#|#|'x'>, ^, #) <|RETURNING id, n + 1>",
    "INSERT INTO parent(name) VALUES(^) ON CONFLICT(name) DO <NOTHING|UPDATE SET n = n + 1> <|RETURNING *>",
    "WITH new(x) AS (SELECT #) <INSERT|REPLACE> INTO parent(id) SELECT x FROM new <|RETURNING id>",
    "INSERT INTO child(parent, late) VALUES(<#|NULL>, <#|NULL|NULL>)",
    "REPLACE INTO tag VALUES(#, ^)",
    "INSERT INTO extra(a) SELECT n FROM parent WHERE id < # ORDER BY id",
];
const COUNTER_INSERT: &str = "INSERT INTO log(what) VALUES(<last_insert_rowid()|changes()>)";
const UPDATES: &[&str] = &[
    "UPDATE <|OR IGNORE|OR FAIL> parent SET n = n <+|-> # WHERE id <=|!=> # <|RETURNING n>",
    "UPDATE child SET late = <#|NULL>",
    "DELETE FROM <parent|child|log> WHERE id = # <|RETURNING id>",
    "WITH old AS (SELECT # AS k) DELETE FROM tag WHERE k IN old",
];
const SCHEMA_CHANGES: &[&str] = &[
    "CREATE TABLE <|IF NOT EXISTS> extra(a, b, c)",
    "DROP TABLE <|IF EXISTS> extra",
    "ALTER TABLE extra <ADD COLUMN d DEFAULT 7|DROP COLUMN b|RENAME COLUMN c TO e>",
    "ALTER TABLE <extra RENAME TO spare|spare RENAME TO extra>",
    "CREATE <|UNIQUE> INDEX by_n ON parent(n)",
    "DROP <INDEX by_n|VIEW recent|TRIGGER audit|TRIGGER guard>",
    "CREATE VIEW recent AS SELECT id, name FROM parent WHERE id != #",
    "CREATE TRIGGER audit AFTER INSERT ON parent BEGIN INSERT INTO log(what) VALUES(new.id); SELECT ';'; END",
    "CREATE TRIGGER guard BEFORE INSERT ON tag WHEN new.k = # BEGIN SELECT RAISE(<ABORT|FAIL|ROLLBACK>, 'no'); END",
    "ANALYZE <|parent|main>",
    "PRAGMA user_version = #",
];
const SETTINGS: &[&str] = &[
    "PRAGMA <|main.>foreign_keys <= ON|= off|(1)|= 'no'|>",
    "PRAGMA <case_sensitive_like|ignore_check_constraints|recursive_triggers> <= true|= 0|>",
];
const SYNTAX_ERRORS: &[&str] = &[
    "<COMMIT|END|ROLLBACK|BEGIN> these words",
    "<SAVEPOINT|RELEASE|ROLLBACK TO> <#|SELECT>",
    "SELEC #",
    "SELECT * FROM WHERE",
    "PRAGMA user_version = = 1",
    "WITH x AS (SELECT 1) COMMIT",
];
const SAVEPOINTS: &str = "<SAVEPOINT|SAVEPOINT|RELEASE|RELEASE SAVEPOINT|ROLLBACK TO|ROLLBACK TRANSACTION TO SAVEPOINT> \
                          <a|A|\"a\"|[b]|'B'>";
const COMMIT_OR_ROLLBACK: &str = "<COMMIT|COMMIT|END TRANSACTION|ROLLBACK>";

/// The kind of write that a statement performs, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    None,
    Insert,
    UpdateOrDelete,
    /// Any other write, e.g. a schema change. It takes the write lock, but reports no row count or last rowid.
    Write,
}

#[derive(Clone, Debug)]
pub struct Statement {
    pub sql: String,
    /// The parameter values, ordered by parameter number. A value that is bound by name is paired with that name.
    pub arguments: Vec<(Option<&'static str>, Value)>,
    pub effect: Effect,
}

impl Statement {
    pub fn plain(sql: &str) -> Self {
        Self {
            sql: sql.to_owned(),
            arguments: Vec::new(),
            effect: Effect::None,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Action {
    Execute(Statement),
    /// Begins a transaction in this mode, e.g. `IMMEDIATE`.
    Begin(&'static str),
    /// Runs BEGIN with the given transaction mode, the statements and COMMIT as one request. Rolls back at the first
    /// error.
    Batch(&'static str, Vec<Statement>),
    Describe(String),
}

/// The client state that limits which action may be generated next.
pub struct Constraints {
    pub front_end: FrontEnd,
    pub is_autocommit: bool,
    pub may_write: bool,
}

/// A SplitMix64 random number generator.
pub struct Generator {
    state: u64,
    /// Whether sessions use `BEGIN CONCURRENT`. If so, they do not insert hidden rowids, which that mode withholds.
    uses_concurrent: bool,
}

impl Generator {
    pub fn new(seed: u64) -> Self {
        Self {
            state: seed,
            uses_concurrent: seed.is_multiple_of(2),
        }
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % limit as u64).unwrap()
    }

    pub fn pick<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        &items[self.below(items.len())]
    }

    pub fn choose<'t>(&mut self, texts: &[&'t str]) -> &'t str {
        texts[self.below(texts.len())]
    }

    pub fn next_action(&mut self, constraints: &Constraints) -> Action {
        let has_session = constraints.front_end != FrontEnd::Token;
        let concurrent = if self.uses_concurrent { "CONCURRENT" } else { "" };
        let modes: &[&'static str] = if constraints.may_write {
            &["", "DEFERRED", "IMMEDIATE", "EXCLUSIVE", concurrent, "READONLY"]
        } else {
            &["", concurrent, "READONLY"]
        };
        match (self.below(20), constraints.is_autocommit) {
            (0 | 1, true) => Action::Begin(self.choose(modes)),
            (0, false) if has_session => Action::Begin(""),
            // Send COMMIT or ROLLBACK outside a transaction. Without a session, the server handles that statement as a
            // write, so generate it only if the client can take the write lock.
            (2, true) if has_session || constraints.may_write => {
                Action::Execute(self.expand(&[COMMIT_OR_ROLLBACK], Effect::None))
            }
            (1..=3, false) => Action::Execute(self.expand(&[COMMIT_OR_ROLLBACK], Effect::None)),
            (3, true) if has_session => Action::Execute(self.expand(&[SAVEPOINTS], Effect::None)),
            (4..=6, false) => Action::Execute(self.expand(&[SAVEPOINTS], Effect::None)),
            (4 | 5, true) => self.next_batch(constraints, modes),
            (7, _) if has_session => Action::Execute(self.expand(SETTINGS, Effect::None)),
            (8, _) if constraints.front_end.is_libsql() => Action::Describe(self.next_sql_to_describe()),
            // Outside a transaction, the server handles an invalid statement as a write, so generate one only if the
            // client can take the write lock.
            (9, _) if constraints.may_write => Action::Execute(self.expand(SYNTAX_ERRORS, Effect::None)),
            _ => Action::Execute(self.next_statement(constraints)),
        }
    }

    /// Generates the next statement of a shell script. The statement has no parameters, and is less likely to fail than
    /// the statements of other clients, because a script stops at its first error.
    pub fn next_script_statement(&mut self, is_autocommit: bool) -> Statement {
        match (self.below(16), is_autocommit) {
            (0..=2, true) => self.expand(&["<BEGIN|BEGIN|BEGIN IMMEDIATE|SAVEPOINT a>"], Effect::None),
            (0, false) => self.expand(&[COMMIT_OR_ROLLBACK], Effect::None),
            (1, false) => self.expand(&["SAVEPOINT a", "SAVEPOINT a", "<ROLLBACK TO|RELEASE> a"], Effect::None),
            (3 | 4, _) => self.expand(SETTINGS, Effect::None),
            (5 | 6, _) => self.expand(&[COUNTER_QUERY, QUERIES[1], "PRAGMA foreign_keys"], Effect::None),
            (7, _) => self.expand(SCHEMA_CHANGES, Effect::Write),
            (8, _) => self.expand(INSERTS, Effect::Insert),
            (9..=11, _) => self.expand(UPDATES, Effect::UpdateOrDelete),
            _ => self.expand(&[COUNTER_INSERT, INSERTS[2], INSERTS[4], INSERTS[5]], Effect::Insert),
        }
    }

    fn next_batch(&mut self, constraints: &Constraints, modes: &[&'static str]) -> Action {
        let count = 1 + self.below(3);
        let mut statements: Vec<_> = (0..count).map(|_| self.next_statement(constraints)).collect();
        if constraints.may_write && self.below(4) == 0 {
            statements.extend([
                self.expand(&["CREATE TEMP TABLE copy AS SELECT * FROM tag"], Effect::Write),
                self.expand(&["REPLACE INTO tag SELECT k + 1, v FROM copy"], Effect::Insert),
                self.expand(&["DROP TABLE copy"], Effect::Write),
            ]);
        }
        if constraints.front_end.is_libsql() {
            Action::Batch(self.choose(modes), statements)
        } else if constraints.may_write {
            // A batch on `/db/request` goes through the log, so it needs the write lock even if it only reads.
            Action::Batch("", statements)
        } else {
            Action::Execute(statements.remove(0))
        }
    }

    fn next_sql_to_describe(&mut self) -> String {
        let templates = [
            "SELECT *, ?, :a, ?5, @b, :a FROM <extra|recent|parent>",
            "INSERT INTO extra(a) VALUES($1) RETURNING *",
            "UPDATE parent SET n = :_id",
        ];
        self.expand(&templates, Effect::None).sql
    }

    fn next_statement(&mut self, constraints: &Constraints) -> Statement {
        let has_session = constraints.front_end != FrontEnd::Token;
        match self.below(if constraints.may_write { 16 } else { 5 }) {
            0 | 1 if has_session => self.expand(&[COUNTER_QUERY], Effect::None),
            2 => self.with_parameters("SELECT {} AS x, {} AS y", Effect::None, constraints),
            0..=4 => self.expand(QUERIES, Effect::None),
            5 => self.with_parameters(
                "INSERT INTO parent(n, name) VALUES({}, {})",
                Effect::Insert,
                constraints,
            ),
            6 if has_session => self.expand(&[COUNTER_INSERT], Effect::Insert),
            6..=10 if self.uses_concurrent => self.expand(&INSERTS[..INSERTS.len() - 1], Effect::Insert),
            6..=10 => self.expand(INSERTS, Effect::Insert),
            11 | 12 => self.expand(UPDATES, Effect::UpdateOrDelete),
            _ => self.expand(SCHEMA_CHANGES, Effect::Write),
        }
    }

    /// Replaces each `{}` in `template` with a parameter, in a random style.
    fn with_parameters(&mut self, template: &str, effect: Effect, constraints: &Constraints) -> Statement {
        let styles = [
            (["?", "?"], [None, None]),
            (["?1", "?2"], [None, None]),
            ([":a", "@b"], [None, None]),
            ([":a", "$b"], [Some("a"), Some("b")]),
            (["$1", "$2"], [Some("$1"), Some("2")]),
            ([":_id", "@_id"], [Some(":_id"), Some("@_id")]),
        ];
        let count = if constraints.front_end.is_libsql() { 6 } else { 4 };
        let (parameters, names) = *self.pick(&styles[..count]);
        let text = template
            .replacen("{}", parameters[0], 1)
            .replacen("{}", parameters[1], 1);
        let values = [json!(self.below(9)), json!(format!("it's {};", self.below(9)))];
        Statement {
            arguments: names.into_iter().zip(values).collect(),
            ..self.expand(&[&text], effect)
        }
    }

    /// Picks one of `templates` at random, and replaces its placeholders with random values.
    fn expand(&mut self, templates: &[&str], effect: Effect) -> Statement {
        let mut rest = *self.pick(templates);
        let mut chosen = String::new();
        // An angle bracket that is followed by a space is SQL's less-than operator.
        let is_choice = |rest: &str, at: usize| !rest[at..].starts_with("< ");
        while let Some((start, _)) = rest.match_indices('<').find(|(at, _)| is_choice(rest, *at)) {
            let (choices, tail) = rest[start + 1..].split_once('>').unwrap();
            chosen.extend([&rest[..start], *self.pick(&choices.split('|').collect::<Vec<_>>())]);
            rest = tail;
        }
        let mut sql = self.choose(&["", "", "\n ", "/* COMMIT; */", "-- SELECT\n"]).to_owned();
        for character in chosen.chars().chain(rest.chars()) {
            match character {
                '#' => sql.push_str(&(1 + self.below(6)).to_string()),
                '^' => sql.push_str(self.choose(&["'a'", "'A'", "'b'", "'c'", "'d'", "'e;'", "'f--'", "'g'"])),
                ' ' if self.below(8) == 0 => sql.push_str(self.choose(&["\n", "\t ", "/**/", " -- ;\n"])),
                _ => sql.push(character),
            }
        }
        if self.below(4) == 0 {
            sql = sql.to_ascii_lowercase();
        }
        sql.push_str(self.choose(&["", "", ";", ";\n", "; -- done"]));
        Statement {
            effect,
            ..Statement::plain(&sql)
        }
    }
}
