//! Checks that the voters share their backup directory.
//!
//! If `/backups` is on each machine's own disk, all voters report the same destination, but each directory lacks what the
//! other leaders have stored. The leader therefore writes a random number, the *probe*, to a file in its directory, and
//! includes it in its health report. A voter that does not find that number reports a problem. Unlike a permanent ID,
//! the probe also distinguishes a directory from a copy of it.

use std::time::Duration;
use std::{fs, io};

use parking_lot::Mutex;
use store::Node;
use store::member::Leadership;
use store::problems::{Finding, ProblemKind};

use crate::blocking::run_blocking;
use crate::storage::Destination;
use crate::storage::directory::Directory;
use crate::storage::object::single_chunk;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct SharingCheck {
    written_probe: Mutex<Option<u64>>,
}

impl SharingCheck {
    /// Returns the probe that this node has written, while it is the leader.
    pub(super) fn written_probe(&self) -> Option<u64> {
        *self.written_probe.lock()
    }

    /// Runs until it is dropped. Does nothing for a bucket.
    pub(super) async fn run(&self, node: &Node, destination: &Destination) -> ! {
        let Some(directory) = destination.directory() else {
            std::future::pending::<!>().await;
        };
        let file = ProbeFile {
            directory,
            name: format!(".{}.probe", destination.name),
        };
        let reporter = node.monitor().problems().add_reporter();
        loop {
            // A follower has to see the repository too, so that it would miss it as the leader. Only the leader reports.
            let _ = directory.check_mounted().await;
            tokio::time::sleep(CHECK_INTERVAL).await;
            let mut voters = node.membership().members();
            voters.retain(|member| member.voter);
            let is_needed = voters.len() > 1 && voters.iter().any(|voter| voter.peer.id == node.peer().id);
            let mut written_probe = None;
            let mut finding = None;
            if is_needed && node.is_leader(Leadership::Active) {
                let probe = self
                    .written_probe()
                    .unwrap_or_else(|| node.writer().generate_random_id());
                // The backups themselves report a directory that cannot be written.
                written_probe = file.write(probe).await.is_ok().then_some(probe);
            } else if is_needed {
                finding = check_leader_probe(node, destination, &file).await;
            }
            *self.written_probe.lock() = written_probe;
            reporter.report(finding);
        }
    }
}

/// Returns a finding if the leader has the same `destination`, but its probe is not in `file`.
async fn check_leader_probe(node: &Node, destination: &Destination, file: &ProbeFile<'_>) -> Option<Finding> {
    let leader = node.leader()?;
    let mut reports = node.backups().peer_reports().into_iter();
    let (_, report) = reports.find(|(member, _)| member.peer.id == leader.id)?;
    let probe = report
        .directory_probe
        .filter(|_| report.destination == destination.describe())?;
    let dir = file.directory.dir.display();
    let leader = &leader.name;
    let description = match file.contains(probe).await {
        Ok(true) => return None,
        Ok(false) => format!("the backup directory {dir} is not shared with the leader, {leader}"),
        Err(error) => format!("could not read what the leader, {leader}, has stored in {dir}: {error}"),
    };
    Some(Finding::new(ProblemKind::BackupDestinationsDiffer, description))
}

struct ProbeFile<'d> {
    directory: &'d Directory,
    name: String,
}

impl ProbeFile<'_> {
    async fn contains(&self, probe: u64) -> io::Result<bool> {
        let path = self.directory.dir.join(&self.name);
        match run_blocking(move || fs::read(path)).await {
            Ok(content) => Ok(content == probe.to_string().as_bytes()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Stores `probe`, unless the file contains it already.
    async fn write(&self, probe: u64) -> io::Result<()> {
        if matches!(self.contains(probe).await, Ok(true)) {
            return Ok(());
        }
        self.directory.put(&self.name, single_chunk(probe.to_string())).await
    }
}
