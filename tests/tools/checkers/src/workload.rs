//! Defines the workload: its schema, the SQL for each operation, and the random choice of operations.
//!
//! Several consecutive histories can share a database, because each uses its own range of row IDs ([`IdBase`]).

use std::ops::Range;

use protocol::request::{Parameter, Statement, Value};

use crate::checker::{INITIAL_BALANCE, INITIAL_REGISTER_VALUE};
use crate::edge_cases;
use crate::history::Effect;
use crate::identifiers::WriteId;
use crate::linearizability::RegisterAction;
use crate::lists::ListStep;
use crate::rng::SeededRng;

/// Number of counters per history.
const COUNTER_COUNT: u64 = 3;

/// Number of accounts per history.
const ACCOUNT_COUNT: u64 = 4;

/// Number of registers per history.
const REGISTER_COUNT: u64 = 4;

/// Number of lists per history.
const LIST_COUNT: u64 = 40;

/// Number of lists that a client uses at a time. This window of active lists slides over all lists, so that no list
/// grows long.
const ACTIVE_LIST_COUNT: u64 = 3;

/// A client advances its window of active lists by one list after this many transactions.
const TRANSACTIONS_PER_WINDOW_STEP: u64 = 6;

/// Maximum number of steps in a list transaction.
const TRANSACTION_STEPS_MAX: u64 = 4;

const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS log(client INTEGER NOT NULL, sequence INTEGER NOT NULL, kind TEXT NOT NULL, a INTEGER,
  b INTEGER, chance INTEGER DEFAULT (random()), at TEXT DEFAULT CURRENT_TIMESTAMP, noise BLOB DEFAULT (randomblob(7)));
CREATE INDEX IF NOT EXISTS log_by_client ON log(client, sequence);
CREATE TABLE IF NOT EXISTS counter(id INTEGER PRIMARY KEY, n INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS register(id INTEGER PRIMARY KEY, v INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS list(id INTEGER PRIMARY KEY, items TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS counted(id INTEGER PRIMARY KEY CHECK(id = 1), n INTEGER NOT NULL, last REAL);
CREATE TABLE IF NOT EXISTS loaded(load INTEGER NOT NULL, row INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS bulk(id INTEGER PRIMARY KEY, data BLOB);
CREATE TRIGGER IF NOT EXISTS log_counted AFTER INSERT ON log BEGIN
  UPDATE counted SET n = n + 1, last = julianday('now') + random() % 1000;
END";

/// Returns idempotent statements that create the schema.
pub fn schema_statements() -> Vec<Statement> {
    vec![
        Statement::new(SCHEMA),
        edge_cases::schema_statement(),
        Statement::new("INSERT OR IGNORE INTO counted VALUES(1, 0, 0.0)"),
    ]
}

/// The row ID offset of one history, e.g. one round of the fault suite. The history's counters, accounts, registers and
/// lists are numbered from this value plus one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct IdBase(pub u64);

impl IdBase {
    /// Returns idempotent statements that insert the initial rows.
    pub fn initial_row_statements(self) -> Vec<Statement> {
        let insert = |sql: String, ids: Range<u64>| ids.map(move |id| make_statement(&sql, &[id]));
        let mut statements = Vec::new();
        statements.extend(insert(
            "INSERT OR IGNORE INTO counter VALUES(?, 0)".to_owned(),
            self.counters(),
        ));
        statements.extend(insert(
            format!("INSERT OR IGNORE INTO register VALUES(?, {INITIAL_REGISTER_VALUE})"),
            self.registers(),
        ));
        statements.extend(insert(
            format!("INSERT OR IGNORE INTO account VALUES(?, {INITIAL_BALANCE})"),
            self.accounts(),
        ));
        statements.extend(insert(
            "INSERT OR IGNORE INTO list VALUES(?, '')".to_owned(),
            self.lists(),
        ));
        statements
    }

    /// Returns the counter IDs.
    pub fn counters(self) -> Range<u64> {
        self.id_range(COUNTER_COUNT)
    }

    /// Returns the account IDs.
    pub fn accounts(self) -> Range<u64> {
        self.id_range(ACCOUNT_COUNT)
    }

    /// Returns the register IDs.
    pub fn registers(self) -> Range<u64> {
        self.id_range(REGISTER_COUNT)
    }

    /// Returns the list IDs.
    pub fn lists(self) -> Range<u64> {
        self.id_range(LIST_COUNT)
    }

    fn id_range(self, count: u64) -> Range<u64> {
        self.0 + 1..self.0 + 1 + count
    }

    /// Picks a random [`Effect`]: what a write does in addition to inserting its `log` row, e.g. incrementing a
    /// counter.
    pub fn random_effect(self, rng: &mut SeededRng) -> Effect {
        match rng.weighted(&[(4, 0), (4, 1), (3, 2), (1, 3)]) {
            0 => Effect::Row,
            1 => Effect::Increment {
                counter: self.0 + rng.between(1, COUNTER_COUNT + 1),
            },
            2 => {
                let (from, to) = self.random_account_pair(rng);
                Effect::Transfer { from, to }
            }
            _ => Effect::Failing,
        }
    }

    /// Returns the IDs of a random account and of the next account.
    pub fn random_account_pair(self, rng: &mut SeededRng) -> (u64, u64) {
        let from = rng.between(1, ACCOUNT_COUNT + 1);
        (self.0 + from, self.0 + from % ACCOUNT_COUNT + 1)
    }

    /// Returns the ID of a random register.
    pub fn random_register(self, rng: &mut SeededRng) -> u64 {
        self.0 + rng.between(1, REGISTER_COUNT + 1)
    }

    /// Generates the steps of a client's list-append transaction. `number` is the transaction's position in that
    /// client's sequence of transactions, and determines which lists are active. `value` supplies the values to append,
    /// and must return a different value on every call.
    pub fn random_transaction(self, rng: &mut SeededRng, number: u64, mut value: impl FnMut() -> i64) -> Vec<ListStep> {
        let first = (number / TRANSACTIONS_PER_WINDOW_STEP).min(LIST_COUNT - ACTIVE_LIST_COUNT);
        let count = rng.between(1, TRANSACTION_STEPS_MAX + 1);
        let step = |_| {
            let list = self.0 + 1 + first + rng.below(ACTIVE_LIST_COUNT);
            if rng.one_in(2) {
                ListStep::Append { list, value: value() }
            } else {
                ListStep::Read { list, seen: None }
            }
        };
        (0..count).map(step).collect()
    }
}

/// Returns the statements that perform a write.
pub fn write_statements(id: WriteId, effect: Effect) -> Vec<Statement> {
    let WriteId { client, sequence } = id;
    let row = |kind: &str, a: u64, b: u64| {
        make_statement(
            &format!("INSERT INTO log(client, sequence, kind, a, b) VALUES(?, ?, '{kind}', ?, ?)"),
            &[client, sequence, a, b],
        )
    };
    match effect {
        Effect::Row => vec![row("row", 0, 0)],
        Effect::Increment { counter } => vec![
            row("increment", counter, 0),
            make_statement("UPDATE counter SET n = n + 1 WHERE id = ? RETURNING n", &[counter]),
        ],
        Effect::Transfer { from, to } => vec![
            make_statement("UPDATE account SET balance = balance - 1 WHERE id = ?", &[from]),
            row("move", from, to),
            make_statement("UPDATE account SET balance = balance + 1 WHERE id = ?", &[to]),
        ],
        Effect::Failing => vec![
            row("failing", 0, 0),
            Statement::new("UPDATE account SET balance = balance - 1"),
            Statement::new("INSERT INTO counted VALUES(2, 0, NULL)"),
        ],
    }
}

/// Returns the statements of a read-modify-write transfer, given the two balances that the client has read. The effect
/// is the same as [`Effect::Transfer`].
pub fn transfer_statements(id: WriteId, from: u64, to: u64, [from_balance, to_balance]: [i64; 2]) -> Vec<Statement> {
    let set = |account: u64, balance: i64| Statement {
        sql: "UPDATE account SET balance = ? WHERE id = ?".to_owned(),
        parameters: [balance, account.cast_signed()]
            .map(|value| Parameter::positional(Value::Integer(value)))
            .into(),
        ..Statement::default()
    };
    let mut statements = write_statements(id, Effect::Transfer { from, to });
    statements[0] = set(from, from_balance - 1);
    statements[2] = set(to, to_balance + 1);
    statements
}

/// Returns the SQL for a register action. The statement returns a row unless a compare-and-set fails.
pub fn register_statements(register: u64, action: RegisterAction) -> Vec<Statement> {
    let values = |sql: &str, values: &[i64]| {
        let parameter = |value: &i64| Parameter::positional(Value::Integer(*value));
        vec![Statement {
            sql: sql.to_owned(),
            parameters: values.iter().map(parameter).collect(),
            ..Statement::default()
        }]
    };
    let register = register.cast_signed();
    match action {
        RegisterAction::Read(_) => values("SELECT v FROM register WHERE id = ?", &[register]),
        RegisterAction::Write(value) => {
            values("UPDATE register SET v = ? WHERE id = ? RETURNING v", &[value, register])
        }
        RegisterAction::CompareAndSet { from, to, .. } => values(
            "UPDATE register SET v = ? WHERE id = ? AND v = ? RETURNING v",
            &[to, register, from],
        ),
    }
}

/// Returns one statement per step of a list transaction. A read returns the list as a single text value.
pub fn list_statements(steps: &[ListStep]) -> Vec<Statement> {
    let to_statement = |step: &ListStep| match step {
        ListStep::Append { list, value } => {
            let sql = format!("UPDATE list SET items = items || '{value},' WHERE id = ?");
            make_statement(&sql, &[*list])
        }
        ListStep::Read { list, .. } => make_statement("SELECT items FROM list WHERE id = ?", &[*list]),
    };
    steps.iter().map(to_statement).collect()
}

/// Parses a list such as `"1,22,"`. Returns `None` if the text is malformed.
pub fn parse_list(text: &str) -> Option<Vec<i64>> {
    text.split_terminator(',').map(|item| item.parse().ok()).collect()
}

/// Returns statements whose effects the history does not track. The statements insert a random blob that is `bytes`
/// bytes long and, if `is_trimming` is true, delete up to two random rows. They grow the database, and make a replica
/// diverge if it uses node-local random numbers.
pub fn random_blob_statements(bytes: u64, is_trimming: bool) -> Vec<Statement> {
    let mut statements = vec![make_statement("INSERT INTO bulk(data) VALUES(randomblob(?))", &[bytes])];
    if is_trimming {
        let trim = "DELETE FROM bulk WHERE id IN (SELECT id FROM bulk ORDER BY random() LIMIT 2)";
        statements.push(Statement::new(trim));
    }
    statements
}

/// Builds a statement with integer parameters.
pub fn make_statement(sql: &str, numbers: &[u64]) -> Statement {
    let parameter = |number: &u64| Parameter::positional(Value::Integer(i64::try_from(*number).unwrap_or(i64::MAX)));
    Statement {
        sql: sql.to_owned(),
        parameters: numbers.iter().map(parameter).collect(),
        ..Statement::default()
    }
}
