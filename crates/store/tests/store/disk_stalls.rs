//! Tests disks whose fsyncs stall temporarily.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use raft_log::{FsDisk, LogDisk, LogFile};

use crate::support::{Cluster, execute, execute_ok};

/// A switch that blocks fsyncs while it is on.
#[derive(Default)]
pub struct Stall {
    is_stalled: Mutex<bool>,
    resumed: Condvar,
}

impl Stall {
    pub fn set_stalled(&self, stalled: bool) {
        *self.is_stalled.lock() = stalled;
        self.resumed.notify_all();
    }

    fn wait(&self) {
        self.resumed
            .wait_while(&mut self.is_stalled.lock(), |is_stalled| *is_stalled);
    }
}

/// A disk whose fsyncs block while its [`Stall`] is on.
pub struct StallingDisk {
    pub disk: FsDisk,
    pub stall: Arc<Stall>,
    /// Returns the size of the disk in bytes, if it is limited.
    pub capacity: Box<dyn Fn() -> Option<u64> + Send + Sync>,
}

struct StallingFile {
    file: Box<dyn LogFile>,
    stall: Arc<Stall>,
}

impl StallingDisk {
    fn wrap(&self, file: io::Result<Box<dyn LogFile>>) -> io::Result<Box<dyn LogFile>> {
        Ok(Box::new(StallingFile {
            file: file?,
            stall: self.stall.clone(),
        }))
    }
}

impl LogDisk for StallingDisk {
    fn simulated_free_bytes(&self) -> Option<u64> {
        let capacity = (self.capacity)()?;
        let size = |name: String| self.disk.open(&name).and_then(|file| file.size()).unwrap_or(0);
        Some(capacity.saturating_sub(self.disk.list().ok()?.into_iter().map(size).sum()))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.disk.list()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.wrap(self.disk.open(name))
    }

    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn LogFile>> {
        self.wrap(self.disk.create(name, bytes))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.disk.delete(name)
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.disk.sync_dir()
    }

    fn describe(&self, name: &str) -> String {
        self.disk.describe(name)
    }
}

impl LogFile for StallingFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_at(bytes, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.stall.wait();
        self.file.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_survive_disk_stall_longer_than_election_timeout() {
    let cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.network.stall.set_stalled(true);
    let mut writes = Vec::new();
    // Keep writing for 3 seconds, during which no heartbeat receives a response.
    let mut ticker = tokio::time::interval(Duration::from_millis(100));
    for id in 0..30 {
        ticker.tick().await;
        let leader = leader.clone();
        let insert = format!("INSERT INTO t VALUES({id})");
        writes.push(tokio::spawn(async move { execute(&leader, &[&insert]).await }));
    }
    cluster.network.stall.set_stalled(false);
    for write in writes {
        let reply = write.await.expect("no panic");
        assert!(reply.is_ok(), "{reply:?}");
    }
}
