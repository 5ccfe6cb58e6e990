//! Tests a configuration file against its storage location, so that an operator finds mistakes before a backup or a
//! restore depends on the file.

use std::path::Path;

use futures_util::StreamExt;

use crate::auto_restore::{Source, plan_restore};
use crate::config::AnyConfig;
use crate::error::Error;
use crate::listing::summarize_plan;
use crate::storage::object::Hasher;

/// Tests an `-auto-backup` or `-auto-restore` file and returns a one-line summary (`quorlited backup check FILE`). If
/// backups go to a bucket, the check writes, reads and deletes a small test object.
pub async fn check(path: &Path) -> Result<String, Error> {
    let config = match AnyConfig::read(path)? {
        AnyConfig::Backup(config) => return config.repository.destination.check_access().await,
        AnyConfig::Restore(config) => config,
    };
    if let Source::Repository(planned) = plan_restore(&config).await? {
        let (reader, plan) = *planned;
        let plan = summarize_plan(&reader.catalog, &plan);
        return Ok(format!(
            "a restore from {} would choose {}",
            reader.catalog.location, plan.description
        ));
    }
    let destination = &config.repository.destination;
    let file = destination.describe_object(&config.file);
    let start = destination
        .get(&config.file, &Hasher::new())
        .await?
        .next()
        .await
        .transpose();
    let start = start
        .map_err(Error::bucket(format!("read {file}")))?
        .unwrap_or_default();
    if service::is_database(&start) || start.starts_with(&[0x1f, 0x8b, 0x08]) {
        Ok(format!("{file} exists and is readable"))
    } else {
        Err(Error::Invalid(format!(
            "{file} is not a backup: expected a SQLite database or a gzip file"
        )))
    }
}
