//! The last step of point-in-time recovery: turning a replayed database into the data directory of a new cluster.

use std::path::Path;
use std::time::Duration;

use protocol::entry::SettingsChange;
use sqlite::LocalExtension;

use crate::config::Config;
use crate::environment::Environment;
use crate::error::Error;
use crate::history::RestoreRecord;
use crate::node::Node;
use crate::node::archive::ArchiveReplay;

/// Placeholder name of a restored node, which is used until the operator starts the node with its real name.
const RESTORED_NAME: &str = "restored";

/// Placeholder address of a restored node. Nothing may listen at this address, because a single-node cluster can
/// restart at a new address only if no node responds at the old address.
const RESTORED_ADDRESS: &str = "127.0.0.1:1";

/// Timeout for the restored node to become the leader.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for the restored node to validate and import the replayed database, as for a `/boot` request.
const BOOT_TIMEOUT: Duration = Duration::from_secs(3600);

impl ArchiveReplay {
    /// Creates a single-node cluster with the replayed content in the empty directory `dir`, and returns the content
    /// hash. The node can then be started with any name and address. `settings` are applied after the restore.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Archive`] if the new node's content does not match the replay.
    pub async fn create_cluster(
        self,
        dir: &Path,
        environment: Environment,
        restore: RestoreRecord,
        extensions: Vec<LocalExtension>,
        settings: SettingsChange,
    ) -> Result<u64, Error> {
        let config = Config {
            extensions,
            time_zone: crate::time_zone::read_system_zone(),
            ..Config::new(dir.to_owned(), RESTORED_NAME.to_owned(), RESTORED_ADDRESS.to_owned())
        };
        let node = Node::open(config, environment).await?;
        let result = self.boot_node(&node, restore, settings).await;
        node.shutdown().await;
        result
    }

    async fn boot_node(self, node: &Node, restore: RestoreRecord, settings: SettingsChange) -> Result<u64, Error> {
        node.membership().initialize(vec![node.peer().clone()]).await?;
        node.wait_ready(READY_TIMEOUT).await?;
        let mut boot = node.loader().begin_boot()?;
        boot.restore = Some(Box::new(restore));
        let runner = node.storage().runner();
        let written = runner.run_blocking(move || {
            let hash = self.content_hash()?;
            self.stream_database(&mut |chunk| boot.upload.write(chunk))?;
            Ok::<_, Error>((hash, boot))
        });
        let (hash, boot) = written.await??;
        node.loader().boot(boot, BOOT_TIMEOUT).await?;
        if settings != SettingsChange::default() {
            node.writer().change_settings(settings, BOOT_TIMEOUT).await?;
        }
        let actual = node.integrity().content_hash().await?.hash;
        if actual == hash {
            Ok(hash)
        } else {
            Err(Error::Archive(format!(
                "restored database does not match the log archive: content hash is {actual:016x}, expected \
                 {hash:016x}"
            )))
        }
    }
}
