//! The write baseline, which uses group commit. All pending writes share one log append, one fsync and one SQLite
//! transaction, and are then acknowledged.
//!
//! There is no Raft, batching delay or second thread. There is no JSON parsing either, because the whole request body
//! is inserted as the row's value. During an fsync, new requests wait in the socket buffers and form the next batch.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::rc::Rc;

use anyhow::Context;
use bytes::Bytes;
use rusqlite::Connection;
use tokio::sync::{Notify, oneshot};

use super::{Handler, serve};
use crate::baselines::{disk, sqlite};

const LOG_FILE_BYTES: u64 = 64 * 1024 * 1024;
/// The response to a successful write.
const INSERT_RESPONSE: &[u8] = br#"{"results":[{"last_insert_id":1,"rows_affected":1}]}"#;

/// A value to insert, and the channel that notifies the request handler once the value is stored.
pub(super) struct PendingInsert {
    pub(super) value: Bytes,
    done: oneshot::Sender<()>,
}

/// The pending writes and counters. The request handlers share them with the flusher task, which stores each batch.
#[derive(Default)]
pub(super) struct InsertQueue {
    pending: RefCell<Vec<PendingInsert>>,
    wake: Notify,
    rows: Cell<u64>,
    fsyncs: Cell<u64>,
}

impl InsertQueue {
    /// Waits for at least one pending write, then takes all of them.
    pub(super) async fn wait_for_batch(&self) -> Vec<PendingInsert> {
        loop {
            self.wake.notified().await;
            let batch = self.pending.take();
            if !batch.is_empty() {
                return batch;
            }
        }
    }

    /// Updates the counters and acknowledges the writes in a stored batch.
    pub(super) fn acknowledge(&self, batch: Vec<PendingInsert>) {
        self.rows.set(self.rows.get() + batch.len() as u64);
        self.fsyncs.set(self.fsyncs.get() + 1);
        for write in batch {
            // Sending fails if the client has disconnected, which is harmless.
            let _ = write.done.send(());
        }
    }
}

/// A handler that queues writes for the flusher task.
pub(super) struct WriteHandler(pub(super) Rc<InsertQueue>);

impl Handler for WriteHandler {
    async fn handle(&self, path: &str, body: Bytes) -> anyhow::Result<Bytes> {
        if path != "/db/execute" {
            // The benchmark compares the row count with the number of acknowledged writes.
            let rows = self.0.rows.get();
            let flushes = self.0.fsyncs.get();
            return Ok(format!(r#"{{"rows":{rows},"flushes":{flushes}}}"#).into());
        }
        let (done, stored) = oneshot::channel();
        self.0.pending.borrow_mut().push(PendingInsert { value: body, done });
        self.0.wake.notify_one();
        stored.await.context("the flusher task exited")?;
        Ok(Bytes::from_static(INSERT_RESPONSE))
    }
}

/// The log and the database.
pub(super) struct Storage {
    log: File,
    log_offset: u64,
    records: Vec<u8>,
    db: Connection,
}

impl Storage {
    /// Creates the log and the database in `dir`.
    pub(super) fn create(dir: &Path) -> anyhow::Result<Storage> {
        let db = sqlite::create_write_database(&dir.join("write.db"))?;
        let log = disk::create_zero_filled(&dir.join("log"), LOG_FILE_BYTES)?;
        Ok(Storage {
            log,
            log_offset: 0,
            records: Vec::new(),
            db,
        })
    }

    /// Stores a batch with one append, one fsync and one transaction.
    fn store_batch(&mut self, batch: &[PendingInsert]) -> anyhow::Result<()> {
        let mut records = std::mem::take(&mut self.records);
        encode_records(batch, &mut records);
        self.append_and_sync(&records)?;
        self.records = records;
        self.insert_values(batch.iter().map(|write| &write.value[..]))
    }

    /// Appends records to the log file and fsyncs the file. Wraps around to the start when the file is full.
    pub(super) fn append_and_sync(&mut self, records: &[u8]) -> anyhow::Result<()> {
        if self.log_offset + records.len() as u64 > LOG_FILE_BYTES {
            self.log_offset = 0;
        }
        self.log.write_all_at(records, self.log_offset)?;
        self.log.sync_data()?;
        self.log_offset += records.len() as u64;
        Ok(())
    }

    /// Inserts values in one transaction.
    pub(super) fn insert_values<'a>(&mut self, values: impl Iterator<Item = &'a [u8]>) -> anyhow::Result<()> {
        sqlite::insert_values(&self.db, values)
    }
}

/// Encodes a batch as log records, each consisting of a length followed by the value.
pub(super) fn encode_records(batch: &[PendingInsert], records: &mut Vec<u8>) {
    records.clear();
    for write in batch {
        records.extend_from_slice(&(write.value.len() as u64).to_le_bytes());
        records.extend_from_slice(&write.value);
    }
}

/// Creates the log and database in `dir` and serves requests until the process exits.
pub fn run(dir: &Path) -> anyhow::Result<()> {
    let storage = Storage::create(dir)?;
    serve(|| {
        let queue = Rc::new(InsertQueue::default());
        tokio::task::spawn_local(run_flusher(Rc::clone(&queue), storage));
        Ok(WriteHandler(queue))
    })
}

async fn run_flusher(queue: Rc<InsertQueue>, mut storage: Storage) -> anyhow::Result<()> {
    loop {
        let batch = queue.wait_for_batch().await;
        storage.store_batch(&batch)?;
        queue.acknowledge(batch);
    }
}
