//! Lists and downloads the stored automatic backups, so that a running node can verify or restore them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::ErrorKind;
use std::sync::Arc;

use futures_util::TryStreamExt;
use store::Node;
use store::history::Relation;
use store::node::backup::Revision;
use tokio::sync::Semaphore;

use crate::config::AutoBackup;
use crate::download::{check_sqlite_header, consume_download, decompress_into_file};
use crate::error::Error;
use crate::inventory::{InventoryEntry, InventoryReader, RelatedInventory};
use crate::local_database::SCRATCH_PREFIX;
use crate::reports::{BackupListing, DownloadedBackup, ListedBackup, Progress, Stage};
use crate::storage::Destination;

/// The backups at the destination of `-auto-backup`.
pub struct StoredBackups {
    destination: Arc<Destination>,
    inventory: InventoryReader,
    node: Node,
    /// Allows only one downloaded backup at a time, because each needs disk space for the whole database.
    download_lock: Arc<Semaphore>,
}

impl StoredBackups {
    /// Creates a catalog that downloads backups to temporary directories next to the database of `node`.
    pub(crate) fn new(config: &AutoBackup, node: Node) -> Self {
        Self {
            destination: Arc::clone(&config.destination),
            inventory: InventoryReader::new(config),
            node,
            download_lock: Arc::new(Semaphore::new(1)),
        }
    }

    /// Describes the location of the backups.
    pub fn describe(&self) -> String {
        self.destination.describe()
    }

    /// Lists the backups of all clusters that use the location.
    pub async fn list(&self) -> Result<BackupListing, Error> {
        let inventory = self.inventory.read(|_| true).await?;
        // Read the revision last, so that it includes the timeline of every backup of this cluster.
        let revision = self.node.backups().fetch_revision().await?;
        let inventory = self.inventory.relate(inventory, &revision).await?;
        let describe = |backup: &InventoryEntry| ListedBackup {
            name: backup.object.name.clone(),
            time: backup.object.time(),
            bytes: backup.object.bytes,
            is_regular: self.inventory.is_regular(&backup.object.name),
            cluster_id: backup
                .stored
                .and_then(|it| inventory.histories.cluster_of(it.point.timeline)),
            relation: inventory.relation(backup),
            is_suspect: inventory.is_suspect(backup),
        };
        let backups: Vec<ListedBackup> = inventory.backups.iter().map(describe).collect();
        let default = match choose_default(&inventory, &backups, &revision) {
            Ok(backup) => Ok(backup.name.clone()),
            Err(_) if backups.is_empty() => Err(format!("there is no backup at {}", self.describe())),
            Err(reason) => Err(format!(
                "{reason}; name the backup to use, e.g. one of: {}; quorlite backup list shows all backups",
                list_candidates(&backups)
            )),
        };
        Ok(BackupListing { backups, default })
    }

    /// Downloads, decrypts and decompresses a backup.
    pub(crate) async fn download(&self, backup: &ListedBackup, progress: &Progress) -> Result<DownloadedBackup, Error> {
        let permit = Arc::clone(&self.download_lock).acquire_owned().await;
        let permit = permit.map_err(|_| Error::Stopped)?;
        // The size after decompression is unknown, so assume that it is similar to the size of the current database.
        let database = std::fs::metadata(self.node.status().database);
        let needed = backup.bytes.max(database.map_or(0, |metadata| metadata.len()));
        let available = self.node.storage().disk_headroom_bytes();
        let parent = self.node.storage().database_dir();
        let what = format!("download {} to {}", backup.name, parent.display());
        if needed > available {
            let reason = format!("not enough disk space: about {needed} bytes needed, {available} available");
            return Err(Error::file(what)(std::io::Error::other(reason)));
        }
        let dir = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
        let dir = dir.map_err(Error::file(&what))?;
        let path = dir.path().join("backup.sqlite");
        let file = File::create_new(&path).map_err(Error::file(&what))?;
        let progress = progress.clone();
        let total_bytes = backup.bytes;
        let mut bytes = 0;
        let chunks = self.destination.get(&backup.name).await?.inspect_ok(move |chunk| {
            bytes += chunk.len() as u64;
            progress.set(Stage::Downloading { bytes, total_bytes });
        });
        let decompress = move |reader| decompress_into_file(reader, file);
        let (file, _) = consume_download(Box::pin(chunks), &format!("read {}", backup.name), decompress).await?;
        let mut file = file.map_err(|error| match error.kind() {
            ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
                Error::Invalid(format!("could not decompress {}: {error}", backup.name))
            }
            _ => Error::file(what)(error),
        })?;
        check_sqlite_header(&mut file, &backup.name)?;
        Ok(DownloadedBackup {
            path,
            _dir: dir,
            _permit: permit,
        })
    }
}

/// Returns the backup to restore into the database at `revision` if the user names none, or the reason why there is no
/// such backup. `backups` describes the entries of `inventory`.
fn choose_default<'b>(
    inventory: &RelatedInventory,
    backups: &'b [ListedBackup],
    revision: &Revision,
) -> Result<&'b ListedBackup, &'static str> {
    if !revision.is_pristine {
        if inventory.select(Relation::Branch).any(|backup| !backup.is_corrupt()) {
            return Err("this cluster was cloned or rolled back, and the backups belong to more than one history");
        }
        let latest = backups.iter().rfind(|backup| backup.is_trusted_ancestor());
        return latest.ok_or("there is no backup of this database, except for any that are suspect or corrupt");
    }
    // An empty database has no history of its own, so it follows the same rule as `-auto-restore`.
    let history = match inventory.candidates()[..] {
        [] => None,
        [head] => Some(inventory.histories.history(head.point)),
        _ => return Err("the backups belong to clusters that ran concurrently, were cloned or were rolled back"),
    };
    let is_in_history = |entry: &InventoryEntry| match &history {
        Some(history) => entry.stored.is_some_and(|stored| history.contains(stored.point)),
        None => true,
    };
    let mut pairs = backups.iter().zip(&inventory.backups);
    let latest = pairs.rfind(|(backup, entry)| backup.is_regular && !backup.is_suspect && is_in_history(entry));
    latest
        .map(|(backup, _)| backup)
        .ok_or("all backups are suspect or corrupt")
}

/// Names the latest backup of each cluster, and of a clone or a rolled-back history.
fn list_candidates(backups: &[ListedBackup]) -> String {
    let mut latest = BTreeMap::new();
    for backup in backups {
        let owner = match (backup.relation, backup.cluster_id) {
            (Relation::Own, _) => "this cluster".to_owned(),
            (Relation::Branch, _) => "clone or rolled-back history".to_owned(),
            (_, Some(cluster)) => format!("cluster {cluster:016x}"),
            (_, None) => "unknown cluster".to_owned(),
        };
        latest.insert(owner, &backup.name);
    }
    let described = latest.iter().map(|(owner, name)| format!("{name} ({owner})"));
    described.collect::<Vec<_>>().join(", ")
}
