//! Tests a configuration file against its storage location, so that an operator finds mistakes before a backup or a
//! restore depends on the file.

use std::path::Path;

use futures_util::StreamExt;

use crate::archive::Recovery;
use crate::config::AnyConfig;
use crate::error::Error;

/// Tests an `-auto-backup` or `-auto-restore` file and returns a one-line summary (`quorlited backup check FILE`). If
/// backups go to a bucket, the check writes, reads and deletes a small test object.
pub async fn check(path: &Path) -> Result<String, Error> {
    match AnyConfig::read(path)? {
        AnyConfig::Restore(config) if config.is_archive => {
            let recovery = Recovery::for_auto_restore(&config).await?;
            recovery.fetch_summary().await
        }
        AnyConfig::Restore(config) => {
            let mut chunks = config.source.get(config.source.name()).await?;
            let start = chunks.next().await.transpose();
            let start = start
                .map_err(Error::bucket(format!("read {}", config.source.describe())))?
                .unwrap_or_default();
            let is_backup = service::is_database(&start) || start.starts_with(&[0x1f, 0x8b, 0x08]);
            if is_backup {
                Ok(format!("{} exists and is readable", config.source.describe()))
            } else {
                Err(Error::Invalid(format!(
                    "{} is not a backup: expected a SQLite database or a gzip file",
                    config.source.describe()
                )))
            }
        }
        AnyConfig::Backup(config) => config.destination.check_access().await,
    }
}
