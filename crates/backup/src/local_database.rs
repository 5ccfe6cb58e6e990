//! This node's database as the source of backups: its size, and whether it can be trusted.

use store::Node;
use store::problems::ProblemKind;
use tempfile::TempDir;

use crate::error::Error;
use crate::names::Trust;

/// Name prefix of the temporary directories that are created next to a node's databases. The node deletes any leftover
/// directories with this prefix at its next startup.
const SCRATCH_PREFIX: &str = "scratch-";

/// Creates a temporary directory next to the node's databases.
pub(crate) fn create_scratch_dir(node: &Node) -> Result<TempDir, Error> {
    let parent = node.storage().database_dir();
    let dir = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
    dir.map_err(Error::file(format!("create a directory in {}", parent.display())))
}

/// Returns the size of the database file, as an estimate of the size of a backup.
pub(crate) fn database_bytes(node: &Node) -> u64 {
    std::fs::metadata(node.status().database).map_or(0, |metadata| metadata.len())
}

/// This node's database is suspect if it is known to be corrupt, or to differ from another replica.
pub(crate) fn database_trust(node: &Node) -> Trust {
    let problems = node.monitor().problems().list();
    let has_diverged = problems.iter().any(|it| it.name == ProblemKind::ReplicaDiverged.name());
    if has_diverged || node.status().health.corruption.is_some() {
        Trust::Suspect
    } else {
        Trust::Trusted
    }
}

/// Returns whether automatic backups are enabled for the cluster.
pub(crate) async fn auto_backups_enabled(node: &Node) -> Result<bool, store::Error> {
    let settings = node.writer().cluster_settings().await?;
    Ok(settings.is_none_or(|settings| !settings.auto_backups_off))
}
