//! A variant of the `write` baseline that writes the log and the database on a separate thread. A real server needs
//! such a thread to stay responsive while its disk stalls. Run this variant with `serve apart`.
//!
//! The performance difference between the two baselines is the cost of two thread wakeups per batch.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;

use anyhow::Context;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::write::{INSERT_RESPONSE, PendingInsert, Storage, encode_counters};
use super::{Handler, serve};

/// Counters updated by the disk thread.
#[derive(Default)]
struct Counters {
    rows: AtomicU64,
    fsyncs: AtomicU64,
}

struct WriteHandler {
    pending: Sender<PendingInsert>,
    counters: Arc<Counters>,
}

impl Handler for WriteHandler {
    async fn handle(&self, path: &str, body: Bytes) -> anyhow::Result<Bytes> {
        if path != "/db/execute" {
            let Counters { rows, fsyncs } = &*self.counters;
            return Ok(encode_counters(
                rows.load(Ordering::Relaxed),
                fsyncs.load(Ordering::Relaxed),
            ));
        }
        let (done, stored) = oneshot::channel();
        self.pending.send(PendingInsert { value: body, done })?;
        stored.await.context("the disk thread exited")?;
        Ok(Bytes::from_static(INSERT_RESPONSE))
    }
}

/// Creates the log and database in `dir` and serves requests until the process exits.
pub fn run(dir: &Path) -> anyhow::Result<()> {
    let storage = Storage::create(dir)?;
    serve(|| {
        let counters = Arc::new(Counters::default());
        let (pending, receiver) = mpsc::channel();
        let thread_counters = Arc::clone(&counters);
        thread::spawn(move || run_disk_thread(&receiver, storage, &thread_counters));
        Ok(WriteHandler { pending, counters })
    })
}

fn run_disk_thread(pending: &Receiver<PendingInsert>, mut storage: Storage, counters: &Counters) -> anyhow::Result<()> {
    while let Ok(first) = pending.recv() {
        let batch: Vec<PendingInsert> = std::iter::once(first).chain(pending.try_iter()).collect();
        storage.store_batch(&batch)?;
        counters.rows.fetch_add(batch.len() as u64, Ordering::Relaxed);
        counters.fsyncs.fetch_add(1, Ordering::Relaxed);
        for pending in batch {
            // Sending fails if the client has disconnected, which is harmless.
            let _ = pending.done.send(());
        }
    }
    Ok(())
}
