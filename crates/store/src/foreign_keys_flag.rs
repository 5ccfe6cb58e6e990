//! Applies `-fk` to an existing single node, if the operator has just added the flag.
//!
//! Foreign key enforcement is a cluster setting, which the flag initializes. A flag that differs from the setting is
//! usually no request: `quorlited setup` always passes `-fk`, also to a cluster that has turned the setting off since. The
//! file `fk-absent` therefore records that the last start did not have the flag.

use std::path::Path;
use std::time::Duration;

use common::state_file::{self, StateFileFormat};
use protocol::entry::SettingsChange;
use tracing::info;

use crate::error::Error;
use crate::node::Node;
use crate::problems::{Finding, ProblemKind};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

const ABSENT_FILE: &str = "fk-absent";
/// The file has an empty record. Only its existence matters.
pub(crate) const ABSENT_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLFKA",
    version: 1,
};

/// The value of `-fk`, or `None` if the flag was not passed.
#[derive(Clone, Copy, Debug)]
pub struct ForeignKeysFlag(pub Option<bool>);

impl ForeignKeysFlag {
    /// Turns foreign keys on if the flag is new on a single node, and records the flag in the data directory `dir`. Call
    /// this before the node serves clients.
    ///
    /// # Errors
    ///
    /// Fails if the setting or the record cannot be changed. The next start then tries again.
    pub async fn apply_and_record(self, node: &Node, dir: &Path) -> Result<(), Error> {
        let path = dir.join(ABSENT_FILE);
        let was_absent = path.exists();
        if self.0 != Some(true) {
            if !was_absent {
                ABSENT_FORMAT.write(&path, &())?;
            }
            return Ok(());
        }
        let status = node.status();
        let is_single_node = matches!(&status.members[..], [only] if only.peer.id == status.peer.id);
        if was_absent && is_single_node && !status.enforces_foreign_keys {
            let timeout = node.membership().progress_timeout();
            node.wait_ready(timeout).await?;
            let change = SettingsChange {
                foreign_keys: Some(true),
                ..SettingsChange::default()
            };
            node.writer().change_settings(change, timeout).await?;
            info!("turned foreign keys on, because -fk was added");
        }
        Ok(state_file::remove(&path)?)
    }

    /// Reports a problem whenever the flag differs from the cluster setting. Returns only if there is no flag.
    pub async fn report_difference(self, node: Node) {
        let reporter = node.monitor().problems().add_reporter();
        while self.0.is_some() {
            reporter.report(self.compare_with_setting(&node));
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    fn compare_with_setting(self, node: &Node) -> Option<Finding> {
        let flag = self.0.filter(|flag| *flag != node.status().enforces_foreign_keys)?;
        let (requested, actual) = if flag { ("on", "off") } else { ("off", "on") };
        let description = format!(
            "-fk has no effect, because the cluster has the setting foreign_keys={actual}; run `quorlite settings set \
             foreign_keys={requested}`, or restart the node with -fk={}",
            !flag
        );
        Some(Finding::new(ProblemKind::ForeignKeysFlagIgnored, description))
    }
}
