//! Checks that the row hash notices every write that leaves two equal databases with different content.
//!
//! Each kind of write runs on each kind of table in two databases. `$odd` stands for a function that differs between
//! nodes: it is 1 in the first database and 2 in the second. Followers then apply the first database's log in batches and
//! with restarts, which must not change a hash.

use std::process::Command;

use apply::EntryBody;
use mutation::Mutation;
use protocol::request::{RequestKind, Statement};
use sqlite::connection::extensions::BuiltIn;
use sqlite::{DatabaseOptions, Extensions, LocalExtension};

use super::make_operation;
use crate::oracle::grammar::Grouping;
use crate::oracle::operation::Operation;
use crate::oracle::standalone::StandaloneReplica;

/// A kind of table, whose name is always `t`.
struct TableKind {
    name: &'static str,
    definition: &'static [&'static str],
    /// Replaces `$key`.
    key: &'static str,
    /// Replaces `$columns`.
    columns: &'static str,
    /// Replaces `$values(`, and turns the integer that follows into values for the columns.
    values: &'static str,
}

const FILL: &str = "INSERT INTO t($key, $columns) SELECT n, $values(10 + n) FROM source";

const TABLES: &[TableKind] = &[
    TableKind::new("rowid", &["CREATE TABLE t(k INTEGER PRIMARY KEY, v)", FILL]),
    TableKind::new("hidden rowid", &["CREATE TABLE t(k UNIQUE, v UNIQUE)", FILL]),
    TableKind::new(
        "autoincrement",
        &[
            "CREATE TABLE t(k INTEGER PRIMARY KEY AUTOINCREMENT, v INT) STRICT",
            FILL,
        ],
    ),
    TableKind::new(
        "without rowid",
        &["CREATE TABLE t(v, k PRIMARY KEY) WITHOUT ROWID", FILL],
    ),
    TableKind::new(
        "generated columns",
        &[
            "CREATE TABLE t(a AS (v + 1), k INTEGER PRIMARY KEY, v, b AS (v * 2) STORED)",
            FILL,
        ],
    ),
    TableKind::new(
        "added column",
        &[
            "CREATE TABLE t(k INTEGER PRIMARY KEY)",
            "INSERT INTO t SELECT n FROM source",
            "ALTER TABLE t ADD COLUMN v REAL DEFAULT 7",
        ],
    ),
    TableKind::new(
        "foreign key",
        &[
            "CREATE TABLE t(k INTEGER PRIMARY KEY, v, parent DEFAULT 1 REFERENCES source ON DELETE CASCADE)",
            FILL,
        ],
    ),
    TableKind::module("fts3", &["CREATE VIRTUAL TABLE t USING fts3(v)", FILL]),
    TableKind::module("fts4", &["CREATE VIRTUAL TABLE t USING fts4(v)", FILL]),
    TableKind::module(
        "contentless fts4",
        &["CREATE VIRTUAL TABLE t USING fts4(v, content='')", FILL],
    ),
    TableKind::module("fts5", &["CREATE VIRTUAL TABLE t USING fts5(v)", FILL]),
    TableKind::module(
        "contentless fts5",
        &["CREATE VIRTUAL TABLE t USING fts5(v, content='')", FILL],
    ),
    TableKind::module(
        "contentless fts5 with deletes",
        &[
            "CREATE VIRTUAL TABLE t USING fts5(v, content='', contentless_delete=1)",
            FILL,
        ],
    ),
    TableKind::module(
        "external content fts5",
        &["CREATE VIRTUAL TABLE t USING fts5(v, content=source)", FILL],
    ),
    TableKind {
        values: "-(",
        ..TableKind::new("rtree", &["CREATE VIRTUAL TABLE t USING rtree(k, v, high)", FILL])
    },
    TableKind {
        columns: "_shape",
        values: "geopoly_regular(0, 0, 1, 3 + ",
        ..TableKind::module("geopoly", &["CREATE VIRTUAL TABLE t USING geopoly()", FILL])
    },
    TableKind {
        values: "json_array(",
        ..TableKind::module(
            "vector",
            &["CREATE VIRTUAL TABLE t USING vec0(v float[1], chunk_size=8)", FILL],
        )
    },
    TableKind {
        columns: "e, v",
        values: "'[0]', (",
        ..TableKind::module(
            "vector metadata",
            &[
                "CREATE VIRTUAL TABLE t USING vec0(e float[1], v integer, chunk_size=8)",
                FILL,
            ],
        )
    },
];

/// Restores everything that [`WRITES`] can change, except for `t`. An insert into `relay` runs a trigger, and stores no
/// row itself.
const RESET: &[&str] = &[
    "DROP VIEW IF EXISTS relay",
    "DROP TABLE IF EXISTS t",
    "DROP TABLE IF EXISTS t1",
    "DROP TABLE IF EXISTS t2",
    "DROP TABLE IF EXISTS source",
    "CREATE TABLE source(n INTEGER PRIMARY KEY, v)",
    "INSERT INTO source VALUES(1, 11), (2, 12), (3, 13)",
    "CREATE VIEW relay(n) AS SELECT 0",
];

/// These write the same rows in another order, which the hash omits for a virtual table.
const IGNORE_IN_ANOTHER_ORDER: &str =
    "INSERT OR IGNORE INTO t($key, $columns) SELECT 5, $values(20 + n) FROM source ORDER BY n * (2 * $odd - 3)";
const REPLACE_IN_ANOTHER_ORDER: &str =
    "REPLACE INTO t($key, $columns) SELECT 5, $values(20 + n) FROM source ORDER BY n * (2 * $odd - 3)";

const WRITES: &[&str] = &[
    "INSERT INTO t($key, $columns) VALUES(5, $values($odd))",
    "INSERT INTO t($key, $columns) VALUES(5 + $odd, $values(5)), (9, $values(6))",
    "INSERT INTO t($columns) SELECT $values(20 + n) FROM source ORDER BY n * (2 * $odd - 3)",
    IGNORE_IN_ANOTHER_ORDER,
    "INSERT OR FAIL INTO t($key, $columns) VALUES(5, $values($odd)), (1, $values(5))",
    "INSERT OR ROLLBACK INTO t($key, $columns) VALUES(5, $values(5)), (2 + $odd, $values(6))",
    "INSERT INTO t($key, $columns) VALUES(1, $values(5)) ON CONFLICT DO UPDATE SET ($columns) = ($values($odd))",
    "REPLACE INTO t($key, $columns) VALUES(1, $values($odd))",
    REPLACE_IN_ANOTHER_ORDER,
    "UPDATE t SET ($columns) = ($values($odd)) WHERE $key = 1",
    "UPDATE t SET ($columns) = ($values(5)) WHERE $key + 0 = $odd",
    "UPDATE t SET ($columns) = ($values(n + 3 * $odd)) FROM source WHERE t.$key = n",
    "UPDATE t SET $key = 5 + $odd WHERE $key = 1",
    "UPDATE OR REPLACE t SET $key = $odd WHERE $key = 3",
    "DELETE FROM t WHERE $key = $odd",
    "DELETE FROM source WHERE n = 1 AND $odd = 1; INSERT OR IGNORE INTO source VALUES(1, 11)",
    "INSERT INTO t($key, $columns) VALUES(5 + $odd, $values(5)); DELETE FROM t WHERE $key > 5",
    "UPDATE sqlite_sequence SET seq = 5 + $odd",
    "INSERT INTO t(t, rowid, v) VALUES('delete', $odd, 10 + $odd)",
    "INSERT INTO t(t, rank) VALUES('automerge', 2 + $odd)",
    "CREATE TRIGGER relay_insert INSTEAD OF INSERT ON relay BEGIN
        INSERT INTO t($key, $columns) VALUES(5, $values(new.n));
    END;
    INSERT INTO relay VALUES($odd)",
    "CREATE TRIGGER relay_insert INSTEAD OF INSERT ON relay WHEN new.n = 1 BEGIN DELETE FROM t; END;
    INSERT INTO relay VALUES($odd)",
    "CREATE TABLE t1 AS SELECT n FROM source WHERE n = $odd",
    "CREATE INDEX t_index ON t(v) WHERE v > $odd",
    "ALTER TABLE t ADD COLUMN c DEFAULT $odd",
    "ALTER TABLE t ALTER COLUMN v TO v TEXT DEFAULT $odd",
    "ALTER TABLE t RENAME TO t$odd",
    "CREATE TABLE t1(a); CREATE TABLE t2(a); DROP TABLE t$odd",
];

const MUTATION_VARIABLE: &str = "QUORLITE_HASH_MUTATION";

/// Each mutation, and a kind of table that reveals it.
const MUTATIONS: [(Mutation, &str); 4] = [
    (Mutation::UnhashedDeletedValues, "rowid"),
    (Mutation::UnhashedVirtualTables, "vector"),
    (Mutation::UnhashedSequences, "autoincrement"),
    (Mutation::UnhashedSchema, "rowid"),
];

const UNNOTICED_MESSAGE: &str = "the content differs, but the row hashes are equal";

impl TableKind {
    const fn new(name: &'static str, definition: &'static [&'static str]) -> Self {
        Self {
            name,
            definition,
            key: "k",
            columns: "v",
            values: "(",
        }
    }

    const fn module(name: &'static str, definition: &'static [&'static str]) -> Self {
        Self {
            key: "rowid",
            ..Self::new(name, definition)
        }
    }

    fn expand(&self, template: &str, odd: &str) -> Statement {
        let sql = template
            .replace("$key", self.key)
            .replace("$columns", self.columns)
            .replace("$values(", self.values)
            .replace("$odd", odd);
        Statement::new(sql)
    }

    /// Returns whether the guarantee excludes `write` for this table.
    fn is_exception(&self, write: &str) -> bool {
        self.definition[0].starts_with("CREATE VIRTUAL")
            && [IGNORE_IN_ANOTHER_ORDER, REPLACE_IN_ANOTHER_ORDER].contains(&write)
    }
}

/// What a write has left in one database.
struct WriteTrace {
    content_before: u64,
    content_after: u64,
    /// `None` if an interactive transaction has ended without an entry.
    row_hash: Option<u64>,
}

fn create_replica() -> StandaloneReplica {
    let options = DatabaseOptions {
        foreign_keys: true,
        extensions: Extensions::new(vec![LocalExtension::BuiltIn(BuiltIn::Vec)]),
        ..DatabaseOptions::default()
    };
    StandaloneReplica::create_with_options(options).unwrap()
}

/// Recreates `table`, and runs `write` on it.
fn trace_write(leader: &mut StandaloneReplica, table: &TableKind, write: Statement, grouping: Grouping) -> WriteTrace {
    let setup = RESET.iter().chain(table.definition).map(|sql| table.expand(sql, ""));
    let setup = make_operation(setup.collect(), Grouping::Atomic, RequestKind::Execute, 0);
    leader.run_as_leader(&setup).unwrap();
    assert!(!last_command(leader).has_error, "could not create {}", table.name);
    let content_before = leader.hash_content().unwrap();
    let entry_count = leader.log.len();
    let mut statements = vec![write];
    if grouping == Grouping::Interactive {
        // A transaction also commits what a failed statement has kept.
        statements.push(Statement::new("UPDATE source SET v = v"));
    }
    let mut operation = make_operation(statements, grouping, RequestKind::Execute, 1);
    if let Operation::Transaction(transaction) = &mut operation {
        transaction.foreign_keys = true;
    }
    leader.run_as_leader(&operation).unwrap();
    WriteTrace {
        content_before,
        content_after: leader.hash_content().unwrap(),
        row_hash: last_command(leader).row_hash.filter(|_| leader.log.len() > entry_count),
    }
}

fn last_command(leader: &StandaloneReplica) -> &protocol::entry::Command {
    match &leader.log.last().unwrap().body {
        EntryBody::Command(command) => command,
        EntryBody::Blank | EntryBody::Membership(_) => unreachable!("a standalone replica logs only commands"),
    }
}

/// Runs every write on `table`, and returns the first database's leader and the writes that have made the content differ.
fn check_coverage(table: &TableKind, grouping: Grouping) -> (StandaloneReplica, Vec<&'static str>) {
    let mut first = create_replica();
    let mut second = create_replica();
    let mut differing = Vec::new();
    for &write in WRITES {
        let one = trace_write(&mut first, table, table.expand(write, "1"), grouping);
        let other = trace_write(&mut second, table, table.expand(write, "2"), grouping);
        assert_eq!(one.content_before, other.content_before, "{}: {write}", table.name);
        if one.content_after != other.content_after {
            let is_noticed = one.row_hash != other.row_hash;
            assert!(
                is_noticed || table.is_exception(write),
                "{UNNOTICED_MESSAGE}: {}: {write}",
                table.name
            );
            differing.push(write);
        }
    }
    (first, differing)
}

/// Applies the log of `leader` in one batch, and with a restart before each entry. A different hash fails the entry.
fn check_followers(leader: &StandaloneReplica, table: &TableKind) {
    for batch_size in [leader.log.len(), 1] {
        let mut follower = create_replica();
        for entries in leader.log.chunks(batch_size) {
            follower = follower.restart().unwrap();
            if let Err(error) = follower.apply(entries) {
                panic!("{}, in batches of {batch_size}: {error}", table.name);
            }
        }
        assert_eq!(follower.hash_content().unwrap(), leader.hash_content().unwrap());
    }
}

fn check_every_combination(grouping: Grouping) {
    let mut idle_writes = WRITES.to_vec();
    for table in TABLES {
        let (leader, differing) = check_coverage(table, grouping);
        check_followers(&leader, table);
        assert!(differing.contains(&WRITES[0]), "{} stores nothing", table.name);
        idle_writes.retain(|write| !differing.contains(write));
    }
    assert!(idle_writes.is_empty(), "these writes never differ: {idle_writes:?}");
}

#[test]
fn row_hash_covers_every_write_to_every_table_in_a_request() {
    check_every_combination(Grouping::Independent);
}

#[test]
fn row_hash_covers_every_write_to_every_table_in_a_transaction() {
    check_every_combination(Grouping::Interactive);
}

/// A mutation affects its whole process, so this test runs itself again for each.
#[test]
fn each_omitted_hash_input_leaves_a_difference_unnoticed() {
    let requested = std::env::var(MUTATION_VARIABLE).ok();
    for (mutation, table) in MUTATIONS {
        let name = format!("{mutation:?}");
        match &requested {
            Some(requested) if *requested == name => {
                mutation::activate(mutation);
                let table = TABLES.iter().find(|kind| kind.name == table).unwrap();
                check_coverage(table, Grouping::Independent);
            }
            Some(_) => {}
            None => {
                let output = Command::new(std::env::current_exe().unwrap())
                    .arg("each_omitted_hash_input_leaves_a_difference_unnoticed")
                    .env(MUTATION_VARIABLE, &name)
                    .output()
                    .unwrap();
                let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
                assert!(text.contains(UNNOTICED_MESSAGE), "{name}: {text}");
            }
        }
    }
}
