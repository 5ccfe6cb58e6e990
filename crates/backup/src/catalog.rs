//! Lists and downloads the stored automatic backups, so that a running node can verify or restore them.

use std::fs::File;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::TryStreamExt;
use service::FailureKind;
use service::backup_storage::{BackupCatalog, DownloadedBackup, ListedBackup, Progress, Stage};
use store::Node;
use store::environment::BoxFuture;
use tokio::sync::Semaphore;

use crate::config::AutoBackup;
use crate::download::{check_sqlite_header, consume_download, decompress_into_file};
use crate::error::Error;
use crate::local_database::SCRATCH_PREFIX;
use crate::retention::parse_timestamp;
use crate::storage::Destination;
use crate::storage::object::ListedObject;

/// The backups at the destination of `-auto-backup`.
pub struct StoredBackups {
    destination: Arc<Destination>,
    node: Node,
    /// Allows only one downloaded backup at a time, because each needs disk space for the whole database.
    download_lock: Arc<Semaphore>,
}

impl StoredBackups {
    /// Creates a catalog that downloads backups to temporary directories next to the database of `node`.
    pub fn new(config: &AutoBackup, node: Node) -> Self {
        Self {
            destination: Arc::clone(&config.destination),
            node,
            download_lock: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns `None` if `object` is not a backup with the configured name.
    fn parse_backup(&self, object: ListedObject) -> Option<ListedBackup> {
        let is_regular_name =
            |found: &str| found == self.destination.name() || parse_timestamp(self.destination.name(), found).is_some();
        let has_suffix = |marker| {
            let parts = object.name.rsplit_once(marker);
            parts.is_some_and(|(name, index)| is_regular_name(name) && index.parse::<u64>().is_ok())
        };
        let is_regular = is_regular_name(&object.name);
        (is_regular || has_suffix(".corrupt-") || has_suffix(".replaced-")).then(|| ListedBackup {
            time: SystemTime::UNIX_EPOCH + Duration::from_micros(object.modified_us.max(0).unsigned_abs()),
            name: object.name,
            bytes: object.bytes,
            is_regular,
        })
    }

    async fn download_backup(&self, backup: &ListedBackup, progress: &Progress) -> Result<DownloadedBackup, Error> {
        let permit = Arc::clone(&self.download_lock).acquire_owned().await;
        let permit = permit.map_err(|_| Error::Stopped)?;
        // The size after decompression is unknown, so assume that it is similar to the size of the current database.
        let database = std::fs::metadata(self.node.status().database);
        let needed = backup.bytes.max(database.map_or(0, |metadata| metadata.len()));
        let available = self.node.disk_headroom_bytes();
        let parent = self.node.database_dir();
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
            dir_guard: Box::new((dir, permit)),
        })
    }
}

impl BackupCatalog for StoredBackups {
    fn describe(&self) -> String {
        self.destination.describe()
    }

    fn list(&self) -> BoxFuture<'_, Result<Vec<ListedBackup>, service::Error>> {
        Box::pin(async move {
            let mut objects = self.destination.list().await.map_err(to_service_error)?;
            objects.sort_unstable();
            Ok(objects.into_iter().filter_map(|it| self.parse_backup(it)).collect())
        })
    }

    fn download<'a>(
        &'a self,
        backup: &'a ListedBackup,
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<DownloadedBackup, service::Error>> {
        Box::pin(async move { self.download_backup(backup, progress).await.map_err(to_service_error) })
    }
}

/// Distinguishes a problem with the content of a backup from a failure to access it.
fn to_service_error(error: Error) -> service::Error {
    let kind = match error {
        Error::Invalid(_) | Error::Encryption { .. } => FailureKind::InvalidDatabase,
        _ => FailureKind::Failed,
    };
    service::Error::new(kind, error.to_string())
}
