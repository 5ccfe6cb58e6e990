//! Streams backups in chunks while the cluster keeps running. A backup must match the database at some point between
//! its start and its end.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use protocol::request::Value;
use rusqlite::Connection;
use rusqlite::types::ValueRef;
use sqlite::{JournalMode, QueryCancelToken};
use store::Node;
use store::node::backup::BackupKind;

use super::{Administrator, wait_until_readable};
use crate::history::{Effect, FinalState, LogicalTime, RecordedRead, WriteId};
use crate::linearizability::{self, RegisterAction};
use crate::lists::{ListStep, ListTransaction, ObservedOutcome};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::{checker, sql};

/// Minimum size of a chunk that the backup thread sends to the simulation. Without buffering, a SQL dump would be sent
/// line by line.
const CHUNK_BYTES: usize = 32 * 1024;

/// The client ID under which backups appear in the list-append history.
const BACKUP_CLIENT_ID: u64 = 1_000;

/// The backup formats that are database files.
const FILE_FORMATS: &[BackupKind] = &[
    BackupKind::File(JournalMode::Wal),
    BackupKind::File(JournalMode::Rollback),
    BackupKind::Compact,
];

/// A message from the backup thread.
enum BackupChunk {
    Bytes(Vec<u8>),
    /// The final bytes, or the error that ended the backup.
    End(Result<Vec<u8>, sqlite::Error>),
}

/// Runs a backup on its own thread, in lockstep with the simulation. The thread runs only while the simulation is
/// blocked waiting for the next chunk. Virtual time can therefore pass between chunks, and the order of events stays
/// deterministic.
struct BackupThread {
    resume: SyncSender<()>,
    chunks: Receiver<BackupChunk>,
}

impl BackupThread {
    fn spawn(node: Node, kind: BackupKind) -> BackupThread {
        let (resume, resumed) = sync_channel::<()>(0);
        let (sender, chunks) = sync_channel(1);
        // Enter the Tokio runtime on the new thread, so that the thread uses the simulation's virtual time.
        let runtime = tokio::runtime::Handle::current();
        std::thread::spawn(move || {
            let _context = runtime.enter();
            if resumed.recv().is_err() {
                return;
            }
            let mut buffer = Vec::new();
            let result = node.backups().backup(&kind, &QueryCancelToken::new(), &mut |chunk| {
                buffer.extend_from_slice(chunk.as_ref());
                if buffer.len() < CHUNK_BYTES {
                    return ControlFlow::Continue(());
                }
                let is_over =
                    sender.send(BackupChunk::Bytes(std::mem::take(&mut buffer))).is_err() || resumed.recv().is_err();
                if is_over {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            });
            // Drop the node handle before the send below resumes the simulation, so that the drop does not run
            // concurrently with the simulation.
            drop(node);
            // Ignore a send error, which means that the simulation is no longer waiting for this backup.
            sender.send(BackupChunk::End(result.map(|()| buffer))).ok();
        });
        BackupThread { resume, chunks }
    }

    /// Runs the thread until its next chunk. Returns `None` if the thread has exited.
    fn next_chunk(&self) -> Option<BackupChunk> {
        self.resume.send(()).ok()?;
        self.chunks.recv().ok()
    }
}

/// Takes a complete backup in a random file format, without yielding to the simulation.
pub fn take_backup_inline(node: &Node, rng: &mut SeededRng) -> Result<Vec<u8>, sqlite::Error> {
    let mut bytes = Vec::new();
    node.backups()
        .backup(rng.pick(FILE_FORMATS), &QueryCancelToken::new(), &mut |chunk| {
            bytes.extend_from_slice(chunk.as_ref());
            ControlFlow::Continue(())
        })?;
    Ok(bytes)
}

impl Administrator {
    /// Takes a backup from the node on `machine` and validates it.
    pub(super) async fn take_and_check_backup(&mut self, machine: MachineId) {
        let kind = if self.rng.one_in(3) {
            BackupKind::Sql(Vec::new())
        } else {
            self.rng.pick(FILE_FORMATS).clone()
        };
        let begin = self.world.trace.next_logical_time();
        let trust = self.world.machines[machine].trust();
        let Some(running) = wait_until_readable(&self.world, machine).await else {
            return;
        };
        let space_epoch = running.files.space_epoch();
        let Some(result) = self.stream_backup(machine, &running, kind.clone()).await else {
            return;
        };
        let end = self.world.trace.next_logical_time();
        if !trust.min(self.world.machines[machine].trust()).covers(result.is_err()) {
            self.world.counts.add("responses from suspect nodes");
            return;
        }
        let name = &running.process.name;
        let bytes = match result {
            Ok(bytes) => bytes,
            Err(error) => {
                let is_expected = running.process.may_stop()
                    || running.files.was_full_since(space_epoch)
                    || self.world.machines[machine].is_suspect();
                let message = format!("a backup of {name} failed: {error}");
                if is_expected {
                    self.world.trace.record_line("ops", message);
                } else {
                    self.world.fail(message);
                }
                return;
            }
        };
        let line = format!("backup of {name} as {kind:?}: {} bytes", bytes.len());
        self.world.trace.record_line("ops", line);
        match self
            .open_backup(&kind, &bytes)
            .and_then(|backup| read_content(&backup, name))
        {
            Ok(content) => self.record_backup(content, begin, end),
            Err(problem) => self.world.fail(format!("invalid {kind:?} backup of {name}: {problem}")),
        }
    }

    /// Reads a backup chunk by chunk, with random delays between chunks. Returns `None` if the node crashes.
    async fn stream_backup(
        &mut self,
        machine: MachineId,
        running: &RunningNode,
        kind: BackupKind,
    ) -> Option<Result<Vec<u8>, sqlite::Error>> {
        let thread = BackupThread::spawn(running.node.clone(), kind);
        let mut bytes = Vec::new();
        let longest = *self.rng.pick(&[1, 5, 60]);
        loop {
            let chunk = thread.next_chunk()?;
            if !running.process.is_alive() {
                return None;
            }
            match chunk {
                BackupChunk::Bytes(chunk) => bytes.extend(chunk),
                BackupChunk::End(Ok(last)) => {
                    bytes.extend(last);
                    return Some(Ok(bytes));
                }
                BackupChunk::End(Err(error)) => return Some(Err(error)),
            }
            tokio::time::sleep(Duration::from_millis(self.rng.below(longest))).await;
            self.world.machines[machine].wait_unpaused().await;
        }
    }

    fn open_backup(&self, kind: &BackupKind, bytes: &[u8]) -> Result<Connection, String> {
        match kind {
            BackupKind::Sql(_) => {
                let text = std::str::from_utf8(bytes).map_err(|error| error.to_string())?;
                let connection = Connection::open_in_memory().map_err(|error| error.to_string())?;
                connection.execute_batch(text).map_err(|error| error.to_string())?;
                Ok(connection)
            }
            BackupKind::File(_) | BackupKind::Compact | BackupKind::Archive => {
                open_database_bytes(&self.world.scratch, bytes)
            }
        }
    }

    /// Records the backup in the history as a linearizable read of the whole database.
    fn record_backup(&mut self, content: FinalState, begin: LogicalTime, end: LogicalTime) {
        self.backups += 1;
        self.world.counts.add("backup");
        for violation in checker::check_totals(&content) {
            self.world.fail(format!("in a backup: {violation}"));
        }
        let history = &self.world.history;
        for client in 1..=self.world.plan.clients {
            let of_client = |(id, _): &&(WriteId, Effect)| id.client == client;
            history.record_read(RecordedRead {
                node: content.node.clone(),
                is_linearizable: true,
                client,
                begin,
                end,
                rows: content
                    .rows
                    .iter()
                    .filter(of_client)
                    .map(|(id, _)| id.sequence)
                    .collect(),
                counters: content.counters.clone(),
                balance_sum: content.accounts.values().sum(),
            });
        }
        for (register, value) in &content.registers {
            history.record_operation(linearizability::RegisterOperation {
                register: *register,
                action: RegisterAction::Read(*value),
                begin,
                end: Some(end),
            });
        }
        let steps = content.lists.into_iter().map(|(list, items)| ListStep::Read {
            list,
            seen: Some(items),
        });
        history.record_transaction(ListTransaction {
            id: WriteId {
                client: BACKUP_CLIENT_ID,
                sequence: self.backups,
            },
            steps: steps.collect(),
            begin,
            end,
            outcome: ObservedOutcome::Committed,
        });
    }
}

/// Writes `bytes` to a scratch file and opens it with plain SQLite.
pub fn open_database_bytes(scratch: &Path, bytes: &[u8]) -> Result<Connection, String> {
    let path = scratch.join("backup.sqlite");
    for suffix in ["-wal", "-shm", "-journal"] {
        // Remove leftovers from the previous backup, if any.
        std::fs::remove_file(path.with_extension(format!("sqlite{suffix}"))).ok();
    }
    std::fs::write(&path, bytes).map_err(|error| error.to_string())?;
    Connection::open(path).map_err(|error| error.to_string())
}

/// Returns the content of a backup. The backup must pass the integrity check and contain no Quorlite system tables.
fn read_content(backup: &Connection, node: &str) -> Result<FinalState, String> {
    let integrity = query_rows(backup, "PRAGMA integrity_check")?;
    if integrity != [[Value::Text("ok".to_owned())]] {
        return Err(format!("integrity check failed: {integrity:?}"));
    }
    let system_tables = query_rows(
        backup,
        "SELECT name FROM sqlite_schema WHERE name LIKE 'sqlite\\_quorlite%' ESCAPE '\\'",
    )?;
    if !system_tables.is_empty() {
        return Err(format!("the backup contains system tables: {system_tables:?}"));
    }
    let results: Result<Vec<sql::QueryRows>, String> = sql::CONTENT_QUERIES
        .iter()
        .map(|query| query_rows(backup, query))
        .collect();
    sql::parse_content(node, 0, results?)
}

fn query_rows(connection: &Connection, query: &str) -> Result<sql::QueryRows, String> {
    let read = || -> rusqlite::Result<sql::QueryRows> {
        let mut statement = connection.prepare(query)?;
        let columns = statement.column_count();
        let rows = statement.query_map([], |row| {
            (0..columns).map(|at| Ok(to_value(row.get_ref(at)?))).collect()
        })?;
        rows.collect()
    };
    read().map_err(|error| format!("{query}: {error}"))
}

fn to_value(cell: ValueRef<'_>) -> Value {
    match cell {
        ValueRef::Null => Value::Text("NULL".to_owned()),
        ValueRef::Integer(value) => Value::Integer(value),
        ValueRef::Real(value) => Value::Real(value),
        ValueRef::Text(text) => Value::Text(String::from_utf8_lossy(text).into_owned()),
        ValueRef::Blob(bytes) => Value::Blob(bytes.to_vec().into()),
    }
}
