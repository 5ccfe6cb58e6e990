//! Reads which automatic backups are stored, and which history each belongs to.
//!
//! ```text
//!  main.sqlite, 20261231235959_main.sqlite     regular backups
//!  main.sqlite.corrupt-48213                   a backup of a corrupt database
//!  main.sqlite.replaced-48213                  a copy of another history's backup, made before it was overwritten
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use store::history::{Histories, History, Lineage, Point, Relation, StoredPoint};
use store::node::backup::Revision;

use crate::archive::{Archive, read_histories, record_lineage};
use crate::config::AutoBackup;
use crate::error::Error;
use crate::retention::parse_timestamp;
use crate::storage::Destination;
use crate::storage::object::{BackupMetadata, ListedObject};

/// Maximum number of concurrent requests for the metadata of backups.
const CONCURRENT_READS_MAX: usize = 16;

/// Maximum number of timelines in a lineage that the storage may lack. It must be less than the number of recent
/// timelines that a lineage holds, which is 7. Below the limit, a cluster without a log archive stores only backups.
const UNRECORDED_TIMELINES_MAX: usize = 4;

/// Follows the name of a backup of a corrupt database, and precedes its log index.
pub(crate) const CORRUPT_MARKER: &str = ".corrupt-";

/// Follows the name of a preserved backup, and precedes its log index.
pub(crate) const REPLACED_MARKER: &str = ".replaced-";

/// A stored backup.
#[derive(Clone, Debug)]
pub(crate) struct InventoryEntry {
    pub object: ListedObject,
    pub metadata: BackupMetadata,
    /// The state that the backup contains and when it was taken, or `None` if the backup records no history.
    pub stored: Option<StoredPoint>,
}

impl InventoryEntry {
    /// Returns whether the database was known to be corrupt when the backup was taken.
    pub fn is_corrupt(&self) -> bool {
        self.object.name.contains(CORRUPT_MARKER)
    }
}

/// Stored backups, and what is known about their histories.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    /// The backups, oldest first.
    pub backups: Vec<InventoryEntry>,
    pub histories: Histories,
}

impl Inventory {
    /// Adds a backup that is newer than the others.
    pub fn add(&mut self, object: ListedObject, metadata: BackupMetadata) {
        let stored = metadata.stamp().and_then(|stamp| {
            self.histories.add_lineage(&stamp.lineage);
            let point = Point {
                timeline: stamp.lineage.open_timeline()?.id,
                index: metadata.index,
            };
            let time_us = stamp.time_us;
            Some(StoredPoint { point, time_us })
        });
        self.backups.push(InventoryEntry {
            object,
            metadata,
            stored,
        });
    }

    /// Relates the backups to the database at `revision`.
    fn relate_to(mut self, revision: &Revision) -> RelatedInventory {
        self.histories.add_lineage(&revision.lineage);
        let head = revision.lineage.head();
        RelatedInventory {
            history: head.map(|head| self.histories.history(head)).unwrap_or_default(),
            cluster: revision.cluster_id,
            backups: self.backups,
            histories: self.histories,
        }
    }
}

/// An [`Inventory`] from the viewpoint of one database.
pub(crate) struct RelatedInventory {
    /// The backups, oldest first.
    pub backups: Vec<InventoryEntry>,
    pub histories: Histories,
    history: History,
    cluster: u64,
}

impl RelatedInventory {
    pub fn relation(&self, backup: &InventoryEntry) -> Relation {
        let relate = |stored: StoredPoint| self.histories.relation(stored.point, self.cluster, &self.history);
        backup.stored.map_or(Relation::Foreign, relate)
    }

    pub fn is_suspect(&self, backup: &InventoryEntry) -> bool {
        backup
            .stored
            .is_some_and(|stored| self.histories.is_suspect(stored.point))
    }

    /// Returns the backups that have `relation` to the database, oldest first.
    pub fn select(&self, relation: Relation) -> impl DoubleEndedIterator<Item = &InventoryEntry> {
        self.backups
            .iter()
            .filter(move |backup| self.relation(backup) == relation)
    }

    /// Returns whether `backup` shows that another history has used the location concurrently with this cluster, or
    /// that this cluster was cloned or rolled back.
    pub fn is_conflict(&self, backup: &InventoryEntry) -> bool {
        let start_us = self.histories.cluster_start_us(self.cluster);
        match self.relation(backup) {
            Relation::Own | Relation::Ancestor => false,
            Relation::Branch => true,
            Relation::Foreign => backup
                .stored
                .zip(start_us)
                .is_some_and(|(it, start_us)| it.time_us > start_us),
        }
    }

    /// Returns the ends of the histories that an unattended restore could mean.
    pub fn candidates(&self) -> Vec<StoredPoint> {
        let intact = self.backups.iter().filter(|backup| !backup.is_corrupt());
        self.histories
            .candidates(&Vec::from_iter(intact.filter_map(|backup| backup.stored)))
    }

    /// Returns whether a conflicting history looks like the successor of the database, so that an unattended restore
    /// would not even consider the database's own backups.
    pub fn is_displaced(&self) -> bool {
        self.backups.iter().any(|backup| self.is_conflict(backup))
            && !self.candidates().iter().any(|head| self.history.contains(head.point))
    }
}

/// Reads inventories of one destination.
pub(crate) struct InventoryReader {
    destination: Arc<Destination>,
    /// The log archive, if there is one. It records the timelines during which no backup was taken.
    archive: Option<Archive>,
    /// The metadata of the backups in the previous listing, which saves a request for each.
    cache: Mutex<BTreeMap<ListedObject, BackupMetadata>>,
}

impl InventoryReader {
    pub fn new(config: &AutoBackup) -> Self {
        let destination = &config.destination;
        Self {
            archive: config.archive_delay.map(|_| Archive::new(Arc::clone(destination))),
            ..Self::without_archive(Arc::clone(destination))
        }
    }

    pub fn without_archive(destination: Arc<Destination>) -> Self {
        Self {
            destination,
            archive: None,
            cache: Mutex::default(),
        }
    }

    /// Returns whether `name` is the configured backup name, with or without a timestamp.
    pub fn is_regular(&self, name: &str) -> bool {
        name == self.destination.name() || parse_timestamp(self.destination.name(), name).is_some()
    }

    fn is_backup(&self, name: &str) -> bool {
        let has_suffix = |marker| {
            name.rsplit_once(marker).is_some_and(|(name, numbers)| {
                numbers.split('-').all(|number| number.parse::<u64>().is_ok()) && self.is_backup(name)
            })
        };
        self.is_regular(name) || has_suffix(CORRUPT_MARKER) || has_suffix(REPLACED_MARKER)
    }

    /// Relates `inventory` to the database at `revision`.
    pub async fn relate(&self, inventory: Inventory, revision: &Revision) -> Result<RelatedInventory, Error> {
        let related = inventory.relate_to(revision);
        if self.archive.is_some() || related.select(Relation::Branch).next().is_none() {
            return Ok(related);
        }
        // The timelines that link the backup to the database may have been stored by `Self::preserve_lineage`.
        let mut inventory = Inventory {
            backups: Vec::new(),
            histories: read_histories(&Archive::new(Arc::clone(&self.destination))).await?,
        };
        for backup in related.backups {
            inventory.add(backup.object, backup.metadata);
        }
        Ok(inventory.relate_to(revision))
    }

    /// Ensures that another timeline cannot push a timeline out of `lineage` that is stored nowhere else. The stored
    /// backups would then no longer be recognized as ancestors. If the backups lack too many timelines, e.g. after
    /// elections during an outage, this stores them as records of the log archive, even if archiving is disabled.
    ///
    /// # Errors
    ///
    /// Fails if the records are needed but cannot be stored. The caller must not begin a timeline then.
    pub async fn preserve_lineage(&self, lineage: &Lineage) -> Result<(), Error> {
        if lineage.timelines.len() < UNRECORDED_TIMELINES_MAX {
            return Ok(());
        }
        // The credentials may only allow writing, so a failed read is no reason to give up.
        let mut inventory = Inventory::default();
        for (object, metadata) in self.read_backups(|_| true).await.unwrap_or_default() {
            inventory.add(object, metadata);
        }
        let timelines = lineage.timelines.iter();
        let unrecorded = timelines.filter(|timeline| inventory.histories.timeline(timeline.id).is_none());
        if unrecorded.count() < UNRECORDED_TIMELINES_MAX {
            return Ok(());
        }
        record_lineage(&Archive::new(Arc::clone(&self.destination)), lineage).await
    }

    /// Reads the backups whose names satisfy `is_wanted`.
    pub async fn read(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Inventory, Error> {
        let backups = self.read_backups(is_wanted).await?;
        let mut inventory = self.start_inventory().await?;
        for (object, metadata) in backups {
            inventory.add(object, metadata);
        }
        Ok(inventory)
    }

    /// Returns the backups whose names satisfy `is_wanted`, oldest first.
    async fn read_backups(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Vec<(ListedObject, BackupMetadata)>, Error> {
        let mut objects = self.destination.list().await?;
        objects.retain(|object| self.is_backup(&object.name) && is_wanted(&object.name));
        objects.sort_unstable();
        let newest_us = objects.last().map(|object| object.modified_us);
        let reads = stream::iter(objects).map(|object| self.read_cached(object));
        let found: Vec<_> = reads.buffered(CONCURRENT_READS_MAX).try_collect().await?;
        let backups = Vec::from_iter(found.into_iter().flatten());
        // Modification times are coarse, so the newest object could be overwritten without a visible change.
        let cached = backups
            .iter()
            .filter(|(object, _)| Some(object.modified_us) != newest_us);
        *self.cache.lock() = cached.cloned().collect();
        Ok(backups)
    }

    /// Reads only the backup called `name`, if it exists. Does not need the permission to list the backups.
    pub async fn read_one(&self, name: &str) -> Result<Inventory, Error> {
        let found = self.destination.find_backup(name).await?;
        let mut inventory = self.start_inventory().await?;
        if let Some(found) = found {
            let object = ListedObject {
                modified_us: chrono::DateTime::<chrono::Utc>::from(found.time).timestamp_micros(),
                name: name.to_owned(),
                bytes: 0,
            };
            inventory.add(object, found.metadata);
        }
        Ok(inventory)
    }

    async fn start_inventory(&self) -> Result<Inventory, Error> {
        let mut inventory = Inventory::default();
        if let Some(archive) = &self.archive {
            inventory.histories = read_histories(archive).await?;
        }
        Ok(inventory)
    }

    /// Returns `None` if the backup has been deleted since it was listed.
    async fn read_cached(&self, object: ListedObject) -> Result<Option<(ListedObject, BackupMetadata)>, Error> {
        let cached = self.cache.lock().get(&object).cloned();
        let metadata = match cached {
            Some(metadata) => Some(metadata),
            None => self
                .destination
                .find_backup(&object.name)
                .await?
                .map(|found| found.metadata),
        };
        Ok(metadata.map(|metadata| (object, metadata)))
    }
}
