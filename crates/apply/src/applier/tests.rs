//! Tests that the applier produces the same results regardless of batching, restarts and failures.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::entry::{Command, CommandAction};
use protocol::request::{IdempotencyKey, KeyOrigin, OutcomeKind, RequestKind, Statement, WriteReply, WriteRequest};
use sqlite::{ContentSnapshot, DatabaseOptions, GenerationStore, QueryCancelToken, SnapshotLimits};

use super::{Applier, ApplierParts, Position, ReplicaDatabase};
use crate::checkpoint::CheckpointOptions;
use crate::entry::{Entry, EntryBody};

mod changes;
mod checkpoints;
mod differential;
mod entries;
mod extensions;
mod failures;
mod history;
mod keys;
mod loads;
mod pipeline;
mod recorded_failures;
mod transactions;

/// An applier with its own data directory.
struct Fixture {
    applier: Option<Applier>,
    generations: GenerationStore,
    options: DatabaseOptions,
    /// Deletes the directory on drop. `None` if the caller owns the directory.
    _dir: Option<tempfile::TempDir>,
}

impl Fixture {
    fn new() -> Self {
        Self::with_options(DatabaseOptions::default())
    }

    fn with_options(options: DatabaseOptions) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut fixture = Self::in_dir(dir.path(), options);
        fixture._dir = Some(dir);
        fixture
    }

    fn in_dir(dir: &Path, options: DatabaseOptions) -> Self {
        let generations = GenerationStore::open(dir).unwrap();
        let database = ReplicaDatabase::open(&generations.current().database(), &options).unwrap();
        Self {
            applier: Some(Applier::new(database, ApplierParts::default())),
            generations,
            options,
            _dir: None,
        }
    }

    fn applier(&mut self) -> &mut Applier {
        self.applier.as_mut().unwrap()
    }

    fn reopen(&mut self) {
        self.reopen_with(|_| ApplierParts::default());
    }

    /// Restarts the applier with the parts that `make_parts` returns.
    fn reopen_with(&mut self, make_parts: impl FnOnce(&ReplicaDatabase) -> ApplierParts) {
        self.applier = None;
        let database = ReplicaDatabase::open(&self.generations.current().database(), &self.options).unwrap();
        let parts = make_parts(&database);
        self.applier = Some(Applier::new(database, parts));
    }

    fn reopen_with_checkpoints(&mut self, checkpoints: CheckpointOptions) {
        self.reopen_with(|_| ApplierParts {
            checkpoints,
            ..ApplierParts::default()
        });
    }

    /// Returns how many entries have had the logged result only at the second try.
    fn count_retries(&mut self) -> u64 {
        self.applier().retried_entries.get()
    }

    fn wal_bytes(&mut self) -> u64 {
        self.applier().database.writer.wal().bytes()
    }

    /// Flips a bit in each occurrence of `text` in the WAL. The write connection still has the intact pages cached.
    fn flip_text_in_wal(&self, text: &str) {
        let path = self.generations.current().database().with_extension("sqlite-wal");
        let bytes = fs::read(&path).unwrap();
        let offsets = Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at..].starts_with(text.as_bytes())));
        assert!(!offsets.is_empty(), "{text} is not in the WAL");
        let wal = fs::File::options().write(true).open(path).unwrap();
        for offset in offsets {
            wal.write_all_at(&[bytes[offset] ^ 1], offset as u64).unwrap();
        }
    }

    fn next_index(&self) -> u64 {
        let applied = self.applier.as_ref().unwrap().applied();
        applied.position.map_or(1, |at| at.index + 1)
    }

    /// Applies one write in its own batch.
    fn apply_write(&mut self, write: WriteRequest) -> WriteReply {
        let entry = make_write_entry(self.next_index(), write);
        let mut replies = self.applier().apply(&[entry]).unwrap();
        assert_eq!(replies.len(), 1);
        replies.remove(0)
    }

    fn execute(&mut self, sql: &str) -> WriteReply {
        self.apply_write(make_execute_request(&[sql]))
    }

    /// Applies `sql` as a log entry, and returns the first column of its first row as text.
    fn query_value(&mut self, sql: &str) -> String {
        let reply = self.apply_write(make_write_request(RequestKind::Request, &[sql]));
        let Some(OutcomeKind::Rows(rows)) = reply.outcomes[0].kind.clone() else {
            panic!("{sql}: {reply:?}");
        };
        let cell = rows
            .to_rows()
            .unwrap()
            .first()
            .and_then(|row| row.cells[0].value.clone());
        cell.map_or("NULL".to_owned(), |value| match value {
            protocol::request::Value::Text(text) => text,
            other => format!("{other:?}"),
        })
    }

    fn content_hash(&self) -> u64 {
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: QueryCancelToken::new(),
        };
        let content = ContentSnapshot::pin(
            self.generations.current(),
            &self.options,
            Arc::new(Instant::now),
            limits,
        )
        .unwrap();
        content.hash(&Arc::default()).unwrap().hash
    }
}

/// Applies committed entries as the state machine does: publishes those that have pending commits, and executes the rest.
fn publish_or_apply(applier: &mut Applier, entries: &[Entry]) -> Vec<WriteReply> {
    let (mut replies, _) = applier.publisher().publish_committed(entries);
    replies.extend(applier.apply(&entries[replies.len()..]).unwrap());
    replies
}

/// The state that must be identical on replicas that have applied the same entries.
#[derive(Debug, PartialEq)]
struct ReplicaState {
    content_hash: u64,
    /// The effect hash after each batch, keyed by the batch's last index.
    effects: BTreeMap<u64, u64>,
    replies: BTreeMap<u64, WriteReply>,
}

fn make_write_entry(index: u64, write: WriteRequest) -> Entry {
    command_entry(index, CommandAction::Write(write))
}

fn command_entry(index: u64, command_action: CommandAction) -> Entry {
    Entry {
        position: Position { term: 1, index },
        body: EntryBody::Command(Arc::new(Command::new(Some(command_action)))),
    }
}

fn make_execute_request(sql: &[&str]) -> WriteRequest {
    make_write_request(RequestKind::Execute, sql)
}

fn make_write_request(kind: RequestKind, sql: &[&str]) -> WriteRequest {
    WriteRequest {
        statements: sql.iter().map(|sql| Statement::new(*sql)).collect(),
        atomic: sql.len() > 1,
        kind: kind as i32,
        clock_us: 1_700_000_000_000_000,
        seed: 1,
        ..WriteRequest::default()
    }
}

fn with_key(mut write: WriteRequest, origin: KeyOrigin) -> WriteRequest {
    write.key = Some(IdempotencyKey { origin: Some(origin) });
    write
}

/// Clears the timings, which differ between nodes.
fn without_timings(mut reply: WriteReply) -> WriteReply {
    for outcome in &mut reply.outcomes {
        outcome.elapsed_ns = 0;
    }
    reply
}

fn first_statement_error(reply: &WriteReply) -> Option<&str> {
    reply.outcomes.iter().find_map(|outcome| match &outcome.kind {
        Some(OutcomeKind::Error(error)) => Some(error.message.as_str()),
        Some(OutcomeKind::Rows(_) | OutcomeKind::Changes(_)) | None => None,
    })
}
