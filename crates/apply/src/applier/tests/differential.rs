//! Differential tests: the same entries must produce the same content, replies and effect hashes, regardless of batch
//! boundaries, restarts and connections.
//!
//! The entries are generated from a seed. They exercise the features whose results could depend on the connection's
//! history rather than on the log. Each script is applied entry by entry as a reference, and then in random batches
//! with restarts.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use protocol::request::{ClientKey, KeyOrigin, RequestKind, WriteRequest};
use sqlite::DatabaseOptions;

use super::{Entry, Fixture, ReplicaState, make_write_entry, make_write_request, with_key, without_timings};
use crate::applier::Applier;
use crate::applier::pipeline::Batching;
use crate::entry::EntryBody;

const SEEDS: RangeInclusive<u64> = 1..=16;
const RANDOM_ENTRIES_PER_SCRIPT: usize = 160;

const SCHEMA: &[&str] = &[
    "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, at DEFAULT CURRENT_TIMESTAMP, r DEFAULT (random()), v)",
    "CREATE TABLE b(k PRIMARY KEY, v, n DEFAULT 0) WITHOUT ROWID",
    "CREATE TABLE p(id INTEGER PRIMARY KEY)",
    "CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TABLE d(p REFERENCES p(id) ON DELETE CASCADE, w)",
    "CREATE TABLE log(what, n, total)",
    "CREATE TRIGGER ta AFTER INSERT ON a BEGIN INSERT INTO log VALUES('a', changes(), total_changes()); END",
    "CREATE TRIGGER tb BEFORE UPDATE ON b WHEN new.v=13 BEGIN SELECT RAISE(ROLLBACK, 'thirteen'); END",
    "CREATE TRIGGER tc BEFORE INSERT ON b WHEN new.v=14 BEGIN SELECT RAISE(FAIL, 'fourteen'); END",
    "CREATE VIRTUAL TABLE f USING fts5(body)",
    "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)",
    "CREATE VIRTUAL TABLE e USING fts5(body, content='')",
    "CREATE TABLE q(id INTEGER PRIMARY KEY)",
    "CREATE TABLE of_q(q REFERENCES q(id) ON DELETE SET NULL)",
    "INSERT INTO q VALUES(1)",
    "INSERT INTO of_q VALUES(1)",
    "CREATE INDEX ai ON a(v)",
];

/// Statement templates. Each `?` is replaced with a new small random number.
const STATEMENT_TEMPLATES: &[&str] = &[
    "INSERT INTO a(v) VALUES(?)",
    "INSERT INTO a(v) VALUES(datetime('now','localtime')), (randomblob(3)), (random()%?)",
    "INSERT INTO a(v) SELECT last_insert_rowid() + changes() * 1000 + total_changes()",
    "INSERT INTO b VALUES(?, ?, 1) ON CONFLICT(k) DO UPDATE SET n=n+1, v=excluded.v RETURNING k, v, n",
    "INSERT OR ROLLBACK INTO b(k, v) VALUES(?, 1)",
    "INSERT OR FAIL INTO b(k, v) VALUES(?, 1), (?, 2), (?, 3)",
    "INSERT OR REPLACE INTO b(k, v) VALUES(?, ?)",
    "INSERT INTO b(k, v) VALUES(?, 1), (?, 14), (?, 2)",
    "UPDATE b SET v=? WHERE k=?",
    "DELETE FROM b WHERE k>?",
    "DELETE FROM a WHERE id%7=?",
    "INSERT INTO p VALUES(?)",
    "DELETE FROM p WHERE id=?",
    "INSERT INTO c(p) VALUES(?)",
    "INSERT INTO d VALUES(?, ?)",
    "INSERT INTO f(body) VALUES('word' || ? || ' and ' || ?)",
    "INSERT INTO f(rowid, body) VALUES(?, 'again')",
    "DELETE FROM f WHERE f MATCH 'word?'",
    "UPDATE f SET body='changed ' || hex(randomblob(2)) WHERE rowid=?",
    "INSERT INTO f(f) VALUES('optimize')",
    "INSERT INTO f(f, rank) VALUES('merge', ?)",
    "INSERT INTO r VALUES(?, ?, 99)",
    "INSERT OR REPLACE INTO r VALUES(?, ?, 5)",
    "DELETE FROM r WHERE x0>?",
    "SELECT count(*) FROM f WHERE f MATCH 'word? OR and'",
    "SELECT changes(), total_changes(), last_insert_rowid()",
    "SELECT group_concat(id) FROM r WHERE x1>?",
    "WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s LIMIT ?00) INSERT INTO a(v) SELECT x FROM s",
    "WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s LIMIT ?00) SELECT max(x) FROM s",
    "UPDATE a SET v=v+1 WHERE v BETWEEN ? AND ?0",
    "DELETE FROM a",
    "CREATE TABLE IF NOT EXISTS x?(a UNIQUE, b AS (a+1))",
    "INSERT INTO x?(a) VALUES(?)",
    "DROP TABLE IF EXISTS x?",
    "ALTER TABLE x? ADD COLUMN c? DEFAULT ?",
    "CREATE INDEX IF NOT EXISTS i? ON a(v, r)",
    "DROP INDEX IF EXISTS i?",
    "CREATE TABLE z?(id INTEGER PRIMARY KEY AUTOINCREMENT, a); CREATE INDEX zi? ON b(n, v)",
    "CREATE VIEW w? AS SELECT * FROM x?",
    "CREATE TRIGGER tx? AFTER INSERT ON p BEGIN INSERT INTO log VALUES('p', ?, random()); END",
    "INSERT INTO log SELECT name, ncol, ? FROM pragma_table_list WHERE schema='main' AND type='table'",
    "ANALYZE",
    "DELETE FROM sqlite_stat1 WHERE idx='i?'",
    "PRAGMA user_version=?",
    "PRAGMA defer_foreign_keys=ON",
    "VACUUM",
    "REINDEX",
    "INSERT INTO nowhere VALUES(?)",
    "CREATE TEMP VIEW t? AS SELECT 1",
    "CREATE TEMP TABLE kept(id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO kept(a) VALUES(?)",
    "INSERT INTO log SELECT name, type, ? FROM sqlite_temp_schema",
    "INSERT INTO log SELECT name, rowid, ? FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'",
    "INSERT INTO log SELECT value, key, ? FROM json_each('[1,2,[3]]')",
    "INSERT INTO a(v) VALUES(?); INSERT INTO b(k) VALUES(?); UPDATE b SET n=n+1 WHERE k=?",
    "INSERT INTO f(body) VALUES('unit ?'); INSERT INTO nowhere VALUES(1)",
    "INSERT INTO p VALUES(9223372036854775807)",
    "UPDATE b SET v=v || hex(randomblob(?0)) WHERE k>?",
    "INSERT INTO a(v) SELECT instr(x.k, y.v) + length(replace(x.k, '0', '?')) FROM b x, b y LIMIT ?00",
    "INSERT INTO f(body) VALUES('long ' || hex(zeroblob(?00)))",
    "INSERT INTO log SELECT group_concat(hex(randomblob(?0))), 1, 1 FROM b x, b y, b z",
    "INSERT INTO b(k, v) VALUES(hex(zeroblob(?00)), sin(?) + exp(?) + pow(?, 0.3))",
    "INSERT INTO e(rowid, body) VALUES(?, 'a b'), (?0, 'c d')",
    "INSERT INTO e(e, rowid, body) VALUES('delete', ?, 'x y z u v')",
    "PRAGMA foreign_keys=OFF",
    "PRAGMA foreign_keys=ON; INSERT INTO c(p) VALUES(?)",
    "PRAGMA foreign_keys=OFF; INSERT INTO c(p) VALUES(?); INSERT INTO d VALUES(?, 1); PRAGMA foreign_keys=ON",
    "INSERT INTO c(p) VALUES(?); INSERT OR IGNORE INTO p VALUES(?), (?), (?), (?)",
    "PRAGMA recursive_triggers=ON; INSERT OR REPLACE INTO a(id, v) VALUES(?, ?)",
    "PRAGMA case_sensitive_like=ON",
    "INSERT INTO log SELECT 'LIKE', count(*), 0 FROM f WHERE body LIKE 'WORD%'",
    "PRAGMA ignore_check_constraints=1; PRAGMA legacy_alter_table=1",
    "CREATE TABLE IF NOT EXISTS y?(p REFERENCES x?(a) ON DELETE CASCADE, CHECK(p<12))",
    "INSERT INTO y?(p) VALUES(?)",
    "PRAGMA foreign_keys=OFF; DROP TABLE x?",
    "DROP TABLE IF EXISTS q",
    "ALTER TABLE x? RENAME TO x?",
    "BEGIN; INSERT INTO a(v) VALUES(?); INSERT INTO b(k) VALUES(?); COMMIT",
    "INSERT INTO a(v) VALUES(?); BEGIN; DELETE FROM a; CREATE TABLE x?(a); ROLLBACK; INSERT INTO a(v) VALUES(?)",
    "BEGIN",
    "COMMIT",
];

fn random_below(rng: &mut ChaCha8Rng, below: usize) -> usize {
    (rng.next_u32() as usize) % below
}

fn random_sql(rng: &mut ChaCha8Rng) -> String {
    let template = STATEMENT_TEMPLATES[random_below(rng, STATEMENT_TEMPLATES.len())];
    let mut sql = String::new();
    for (i, part) in template.split('?').enumerate() {
        if i > 0 {
            sql += &(1 + random_below(rng, 15)).to_string();
        }
        sql += part;
    }
    sql
}

fn random_write(rng: &mut ChaCha8Rng) -> WriteRequest {
    let statements: Vec<String> = match random_below(rng, 4) {
        0 => (0..2 + random_below(rng, 4)).map(|_| random_sql(rng)).collect(),
        _ => vec![random_sql(rng)],
    };
    let statements: Vec<&str> = statements.iter().map(String::as_str).collect();
    let kind = if random_below(rng, 2) == 0 {
        RequestKind::Execute
    } else {
        RequestKind::Request
    };
    let mut write = make_write_request(kind, &statements);
    write.atomic = random_below(rng, 2) == 0;
    write.seed = rng.next_u64();
    write.clock_us += i64::from(rng.next_u32());
    if random_below(rng, 8) == 0 {
        let key = format!("key {}", random_below(rng, 5));
        write = with_key(
            write,
            KeyOrigin::Client(ClientKey {
                key,
                body_hash: 1,
                ..ClientKey::default()
            }),
        );
    }
    write
}

fn generate_script(seed: u64) -> Vec<Entry> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let schema = SCHEMA
        .iter()
        .map(|sql| make_write_request(RequestKind::Execute, &[sql]));
    let mut writes: Vec<WriteRequest> = schema.collect();
    if seed.is_multiple_of(3) {
        // FTS4 does extra work at commit time, and that work depends on which entries share the transaction.
        writes.push(make_write_request(
            RequestKind::Execute,
            &["CREATE VIRTUAL TABLE g USING fts4(body)"],
        ));
        writes.push(make_write_request(
            RequestKind::Execute,
            &["INSERT INTO g(g) VALUES('automerge=2')"],
        ));
        writes.push(make_write_request(
            RequestKind::Execute,
            &["CREATE TRIGGER tg AFTER INSERT ON a BEGIN INSERT INTO g VALUES('g ' || new.id || ' ' || new.v); END"],
        ));
    }
    writes.extend((0..RANDOM_ENTRIES_PER_SCRIPT).map(|_| random_write(&mut rng)));
    let entries = writes.into_iter().enumerate();
    entries
        .map(|(i, write)| make_write_entry(i as u64 + 1, write))
        .collect()
}

fn options_for_seed(seed: u64) -> DatabaseOptions {
    DatabaseOptions {
        foreign_keys: seed.is_multiple_of(2),
        ..DatabaseOptions::default()
    }
}

/// Applies `entries` in random batches of at most `batch_max` entries, with occasional restarts. Before a batch is
/// applied, some entries may be executed ahead of the log, as on a leader. `plan` seeds these choices. With a
/// `batch_max` of 1, there are no restarts and nothing is executed ahead of the log.
fn apply_in_random_batches(entries: &[Entry], options: DatabaseOptions, plan: u64, batch_max: usize) -> ReplicaState {
    let mut rng = ChaCha8Rng::seed_from_u64(plan);
    let mut fixture = Fixture::with_options(options);
    let mut replies = BTreeMap::new();
    let mut effects = BTreeMap::new();
    let mut rest = entries;
    while !rest.is_empty() {
        if batch_max > 1 && random_below(&mut rng, 4) == 0 {
            fixture.reopen();
        }
        if batch_max > 1 && random_below(&mut rng, 8) == 0 {
            fixture.applier().make_durable().unwrap();
        }
        let (batch, later) = rest.split_at((1 + random_below(&mut rng, batch_max)).min(rest.len()));
        if batch_max > 1 {
            // A leader usually executes exactly the entries that are committed next, but not always.
            let count = [0, batch.len(), random_below(&mut rng, rest.len())][random_below(&mut rng, 3)];
            execute_ahead(fixture.applier(), &rest[..count]);
        }
        let batch_replies = super::publish_or_apply(fixture.applier(), batch);
        assert_eq!(batch_replies.len(), batch.len());
        for (entry, reply) in batch.iter().zip(batch_replies) {
            replies.insert(entry.position.index, without_timings(reply));
        }
        let applied = fixture.applier().applied();
        effects.insert(applied.position.map_or(0, |at| at.index), applied.effect);
        rest = later;
    }
    ReplicaState {
        content_hash: fixture.content_hash(),
        effects,
        replies,
    }
}

/// Executes and commits as many of `entries` as a leader could put in one batch.
fn execute_ahead(applier: &mut Applier, entries: &[Entry]) {
    applier.discard_pending_commits().unwrap();
    let is_shared = |entry: &&Entry| matches!(&entry.body, EntryBody::Command(command) if Batching::for_command(command) == Batching::Shared);
    let mut entries = entries.iter().take_while(is_shared).cloned();
    while let Some(first) = entries.next() {
        let mut transaction = applier.execute_ahead(first, i64::MAX).unwrap();
        while !transaction.is_full()
            && let Some(entry) = entries.next()
        {
            transaction = match transaction.execute(entry, i64::MAX).unwrap() {
                Some(transaction) => transaction,
                None => return applier.undo_transaction().unwrap(),
            };
        }
        if !transaction.commit().unwrap() {
            return applier.undo_transaction().unwrap();
        }
    }
}

fn assert_batching_is_unobservable(seed: u64, batch_max: usize, plan_count: u64) {
    let entries = generate_script(seed);
    let one_by_one = apply_in_random_batches(&entries, options_for_seed(seed), 0, 1);
    for plan in 1..=plan_count {
        let other = apply_in_random_batches(&entries, options_for_seed(seed), seed * 100 + plan, batch_max);
        for (index, reply) in &one_by_one.replies {
            assert_eq!(
                reply,
                &other.replies[index],
                "seed {seed} plan {plan} entry {index}: {:?}",
                entries[*index as usize - 1]
            );
        }
        for (index, effect) in &other.effects {
            assert_eq!(
                one_by_one.effects[index], *effect,
                "seed {seed} plan {plan} entry {index} or before it"
            );
        }
        assert_eq!(one_by_one.content_hash, other.content_hash, "seed {seed} plan {plan}");
    }
}

#[test]
fn batching_and_restarts_do_not_change_results() {
    for seed in test_size::sample(7, SEEDS) {
        assert_batching_is_unobservable(seed, 12, 2);
    }
}

#[test]
fn large_batches_do_not_change_results() {
    for seed in test_size::sample(4, SEEDS.filter(|seed| seed.is_multiple_of(4))) {
        assert_batching_is_unobservable(seed, RANDOM_ENTRIES_PER_SCRIPT, 1);
    }
}

#[test]
fn scripts_trigger_the_expected_errors() {
    let mut errors = Vec::new();
    for seed in SEEDS {
        let entries = generate_script(seed);
        let replies = apply_in_random_batches(&entries, options_for_seed(seed), 0, 1).replies;
        for (index, reply) in replies.range(..=SCHEMA.len() as u64) {
            assert_eq!(super::first_statement_error(reply), None, "entry {index}");
        }
        for reply in replies.into_values() {
            errors.extend(reply.error.as_ref().map(|failure| failure.message.clone()));
            errors.extend(super::first_statement_error(&reply).map(str::to_owned));
        }
    }
    for expected in [
        "thirteen",
        "fourteen",
        "FOREIGN KEY",
        "UNIQUE",
        "no such table",
        "TEMP views",
        "cannot VACUUM",
        "BEGIN without COMMIT",
        "no transaction is active",
        "rows in other tables",
    ] {
        assert!(
            errors.iter().any(|error| error.contains(expected)),
            "no statement fails with {expected}"
        );
    }
}
