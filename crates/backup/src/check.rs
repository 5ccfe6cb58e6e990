//! Tests a configuration file against its storage location, so that an operator finds mistakes before a backup or a
//! restore depends on the file.

use std::path::Path;

use futures_util::TryStreamExt;

use crate::auto_restore::{Source, plan_restore};
use crate::config::{AnyConfig, AutoBackup};
use crate::download::{download, read_database_header};
use crate::error::Error;
use crate::listing::summarize_plan;
use crate::repository::{ORDER_SAMPLE_OBJECTS, Repository};
use crate::retention::Retention;
use crate::storage::directory::Directory;
use crate::storage::object::Digest;
use crate::timestamp::now_us;

/// Tests an `-auto-backup` or `-auto-restore` file and returns a one-line summary (`quorlited backup check FILE`). If
/// backups go to a bucket, the check writes, reads, lists, replaces and deletes small test objects. If they go to a
/// directory, the node's `data_dir` shows whether that directory has held backups before.
pub async fn check(path: &Path, data_dir: Option<&Path>) -> Result<String, Error> {
    let config = match AnyConfig::read(path)? {
        AnyConfig::Backup(config) => {
            config.repository.destination.check_key()?;
            return match config.repository.destination.directory() {
                Some(directory) => check_directory(&config, directory, data_dir).await,
                None => check_bucket(&config).await,
            };
        }
        AnyConfig::Restore(config) => config,
    };
    let destination = &config.repository.destination;
    if let Source::Repository(reader, plan) = plan_restore(&config).await? {
        let choice = summarize_plan(&reader.catalog, &plan).description;
        return Ok(format!(
            "a restore from {} would choose {choice}",
            destination.describe()
        ));
    }
    download(destination, &config.file, drop, read_database_header).await?;
    let file = destination.describe_object(&config.file);
    Ok(format!("{file} exists and is readable"))
}

async fn check_directory(config: &AutoBackup, directory: &Directory, data_dir: Option<&Path>) -> Result<String, Error> {
    if let Some(data_dir) = data_dir {
        std::fs::read_dir(data_dir).map_err(Error::file(format!("read {}", data_dir.display())))?;
        config.attach_data_directory(data_dir)?;
        directory.mount.detach_state_file();
    }
    directory.check_mounted().await?;
    directory.check_writable()?;
    let summary = format!("backups can be written to {}", config.repository.destination.describe());
    if data_dir.is_some() || directory.mount.repository.exists() {
        return Ok(summary);
    }
    Ok(format!(
        "{summary} if this location is new; it contains no backups, so for a node that has stored some, check that its \
         disk is mounted"
    ))
}

async fn check_bucket(config: &AutoBackup) -> Result<String, Error> {
    let destination = &config.repository.destination;
    let location = destination.describe();
    let prefix = format!("{}.check-{}-", destination.name, now_us());
    let names = Vec::from_iter((0..ORDER_SAMPLE_OBJECTS).map(|number| format!("{prefix}{number}")));
    let probed = probe_bucket(&config.repository, &prefix, &names).await;
    let removing = async {
        for name in &names {
            destination.remove(name).await?;
        }
        Ok::<_, Error>(())
    };
    let removed = match &probed {
        // Every deletion would wait for its retries too.
        Err(error) if error.bucket_kind() == Some(std::io::ErrorKind::Other) => Ok(()),
        _ => removing.await,
    };
    let overwrite_error = probed?;
    if let (Some(error), false) = (&overwrite_error, config.is_timestamped) {
        return Err(Error::Invalid(format!(
            "each backup must overwrite {location}, but the bucket is write-once; set \"timestamp\": true ({error})"
        )));
    }
    // A write-once bucket may allow deletions after its retention period.
    let needs_deletions =
        overwrite_error.is_none() && (!config.is_timestamped || config.retention != Retention::default());
    match removed {
        Ok(()) => Ok(format!("backups can be written to {location}, read and removed")),
        Err(error) if error.is_rejected_by_bucket() && !needs_deletions => Ok(format!(
            "backups can be written to {location} and read, but not removed, so the test objects {prefix}* remain"
        )),
        Err(error) => Err(error),
    }
}

/// Stores, reads and lists the objects `names`, which are sorted and begin with `prefix`. Returns the bucket's rejection
/// of an overwrite, if any. The objects are not encrypted, because the key file may contain only a public key.
async fn probe_bucket(repository: &Repository, prefix: &str, names: &[String]) -> Result<Option<Error>, Error> {
    let destination = &repository.destination;
    let location = destination.describe();
    // A listing in the order of creation must not pass.
    for name in names[1..].iter().chain(&names[..1]) {
        destination.put_text(name, name).await?;
    }
    if destination.hash(&names[0]).await?.to_id() != Digest::of(names[0].as_bytes()).to_id() {
        let reason = format!("test object read from {location} does not match what was written");
        return Err(Error::Invalid(reason));
    }
    let listed: Vec<String> = destination
        .list(prefix, "")
        .map_ok(|object| object.name)
        .try_collect()
        .await?;
    if !names.iter().all(|name| listed.contains(name)) {
        return Err(Error::Invalid(format!(
            "the test objects are missing from the listing of {location}, so a restore would find no backups; check \
             `endpoint` and `force_path_style`"
        )));
    }
    if !listed.is_sorted() {
        return Err(Error::Invalid(repository.describe_unsorted_listings()));
    }
    match destination.put_text(&names[0], "replaced").await {
        Err(error) if error.is_rejected_by_bucket() => Ok(Some(error)),
        replaced => replaced.map(|()| None),
    }
}
