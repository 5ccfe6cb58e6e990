//! The replicated write baseline. The leader sends each batch to two followers while it fsyncs its own copy, and
//! commits the batch once either follower has also fsynced it.
//!
//! ```text
//!  leader     batch ──► send to both ──► append, fsync ──► first ack ──► one transaction ──► responses
//!  follower             batch ──► append, fsync ──► one-byte ack ──► one transaction
//! ```
//!
//! There are no terms, elections, log indexes, checksums or pipelining. The baseline measures only the cost of three
//! processes storing the same rows while sharing one machine's CPUs and disk.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::rc::Rc;

use anyhow::ensure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::serve;
use super::write::{InsertQueue, Storage, WriteHandler, encode_records};

/// Runs a follower with its log and database in `dir`. The follower listens on a free loopback port and prints
/// `listening ADDRESS`. It accepts one connection, from the leader, and stores the batches that arrive until that
/// connection closes.
pub fn run_follower(dir: &Path) -> anyhow::Result<()> {
    let mut storage = Storage::create(dir)?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    writeln!(std::io::stdout(), "listening {}", listener.local_addr()?)?;
    let (mut leader, _) = listener.accept()?;
    leader.set_nodelay(true)?;
    let mut records = Vec::new();
    loop {
        let mut length = [0; 8];
        leader.read_exact(&mut length)?;
        records.resize(usize::try_from(u64::from_le_bytes(length))?, 0);
        leader.read_exact(&mut records)?;
        storage.append_and_sync(&records)?;
        leader.write_all(&[1])?;
        storage.insert_values(decode_records(&records))?;
    }
}

/// Decodes the values in log records that were written by [`encode_records`].
fn decode_records(mut records: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = records.split_first_chunk()?;
        let (value, rest) = rest.split_at_checked(u64::from_le_bytes(*length) as usize)?;
        records = rest;
        Some(value)
    })
}

/// Runs the leader with its log and database in `dir`, and serves requests until the process exits.
pub fn run(dir: &Path, followers: [&str; 2]) -> anyhow::Result<()> {
    let storage = Storage::create(dir)?;
    serve(|| {
        let queue = Rc::<InsertQueue>::default();
        let followers = [
            FollowerConnection::connect(followers[0])?,
            FollowerConnection::connect(followers[1])?,
        ];
        tokio::task::spawn_local(run_replication(Rc::clone(&queue), storage, followers));
        Ok(WriteHandler(queue))
    })
}

struct FollowerConnection {
    socket: tokio::net::TcpStream,
    /// Number of batches that the follower has acknowledged.
    acknowledged_batches: u64,
}

impl FollowerConnection {
    fn connect(address: &str) -> anyhow::Result<Self> {
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        Ok(Self {
            socket: tokio::net::TcpStream::from_std(socket)?,
            acknowledged_batches: 0,
        })
    }

    async fn send(&mut self, records: &[u8]) -> anyhow::Result<()> {
        self.socket.write_all(&(records.len() as u64).to_le_bytes()).await?;
        Ok(self.socket.write_all(records).await?)
    }

    /// Waits for at least one acknowledgment. Each byte acknowledges one batch.
    async fn receive_acks(&mut self) -> anyhow::Result<()> {
        let count = self.socket.read(&mut [0; 64]).await?;
        ensure!(count > 0, "a follower closed its replication connection");
        self.acknowledged_batches += count as u64;
        Ok(())
    }
}

async fn run_replication(
    queue: Rc<InsertQueue>,
    mut storage: Storage,
    followers: [FollowerConnection; 2],
) -> anyhow::Result<()> {
    let [mut first, mut second] = followers;
    let mut records = Vec::new();
    for batch_number in 1.. {
        let batch = queue.wait_for_batch().await;
        encode_records(&batch, &mut records);
        first.send(&records).await?;
        second.send(&records).await?;
        storage.append_and_sync(&records)?;
        // The leader and either follower form a quorum (two of three), so wait only for the faster follower.
        while first.acknowledged_batches.max(second.acknowledged_batches) < batch_number {
            tokio::select! {
                result = first.receive_acks() => result?,
                result = second.receive_acks() => result?,
            }
        }
        storage.insert_values(batch.iter().map(|write| &write.value[..]))?;
        queue.acknowledge(batch);
    }
    Ok(())
}
