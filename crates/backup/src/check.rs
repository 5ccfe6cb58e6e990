//! Tests a configuration file against its storage location, so that an operator finds mistakes before a backup or a
//! restore depends on the file.

use std::path::Path;

use crate::auto_restore::{Source, plan_restore};
use crate::config::AnyConfig;
use crate::download::{download, read_database_header};
use crate::error::Error;
use crate::listing::summarize_plan;
use crate::repository::{ORDER_SAMPLE_OBJECTS, Repository};
use crate::storage::object::Digest;
use crate::timestamp::now_us;

/// Tests an `-auto-backup` or `-auto-restore` file and returns a one-line summary (`quorlited backup check FILE`). If
/// backups go to a bucket, the check writes, reads, lists and deletes small test objects.
pub async fn check(path: &Path) -> Result<String, Error> {
    let config = match AnyConfig::read(path)? {
        AnyConfig::Backup(config) => return check_access(&config.repository).await,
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

/// The test object is not encrypted, because the key file may contain only a public key, which could not decrypt it.
async fn check_access(repository: &Repository) -> Result<String, Error> {
    let destination = &repository.destination;
    let location = destination.describe();
    destination.check_key()?;
    if destination.directory().is_some() {
        destination.check_writable()?;
        return Ok(format!("backups can be written to {location}"));
    }
    let name = format!("{}.check-{}", destination.name, now_us());
    destination.put_text(&name, &name).await?;
    let digest = destination.hash(&name).await?;
    destination.remove(&name).await?;
    if digest.to_id() != Digest::of(name.as_bytes()).to_id() {
        let reason = format!("test object read from {location} does not match what was written");
        return Err(Error::Invalid(reason));
    }
    check_listing_order(repository, &name).await?;
    Ok(format!("backups can be written to {location}, read and removed"))
}

/// Fails unless the bucket lists objects by name. The names of the test objects start with `prefix`.
async fn check_listing_order(repository: &Repository, prefix: &str) -> Result<(), Error> {
    let destination = &repository.destination;
    let mut names = Vec::from_iter((0..ORDER_SAMPLE_OBJECTS).map(|number| format!("{prefix}-{number}")));
    // A listing in the order of creation must not pass either.
    names.rotate_left(1);
    let listing = async {
        for name in &names {
            destination.put_text(name, name).await?;
        }
        repository.list_files().await
    };
    let listed = listing.await;
    for name in &names {
        destination.remove(name).await?;
    }
    let listed_names = listed?.into_iter().map(|object| object.name);
    if !listed_names.filter(|name| names.contains(name)).is_sorted() {
        return Err(Error::Invalid(repository.describe_unsorted_listings()));
    }
    Ok(())
}
