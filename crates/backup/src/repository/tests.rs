//! Tests how the file with the configured name is identified.

use std::fs::{self, File};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};

use common::config_file::ConfigObject;
use serde_json::json;
use store::history::{Point, TimelineId};

use crate::executor::Reader;
use crate::names::{Backup, Trust};
use crate::reports::RestoreRequest;
use crate::repository::{Repository, Settings};
use crate::storage::Destination;
use crate::storage::object::single_chunk;
use crate::target::Selector;

const NAME: &str = "main.gz";

fn open_repository(dir: &Path) -> Repository {
    let sub = ConfigObject::parse(&json!({"dir": dir, "name": NAME}).to_string()).unwrap();
    Repository::new(Destination::new("file", &sub, Vec::new(), Duration::ZERO).unwrap())
}

/// Stores a backup that consists of `content`, and exports it with a constant modification time.
async fn export(dir: &Path, content: Vec<u8>) -> Backup {
    let point = Point {
        timeline: TimelineId(1),
        index: 1,
    };
    let backup = Backup::new(point, content[0].into());
    let repository = open_repository(dir);
    let stored = repository.put_backup(backup, single_chunk(content), Settings::default(), || Trust::Trusted);
    let backup = stored.await.unwrap();
    repository.export(&backup, None, |body| body).await.unwrap();
    let file = File::options().write(true).open(dir.join(NAME)).unwrap();
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    backup
}

async fn find_exported(repository: &Repository) -> Backup {
    let reader = Reader::new(repository, &RestoreRequest::default(), Selector::Only).unwrap();
    *reader.open().await.unwrap().catalog.find_backup(NAME).unwrap()
}

#[tokio::test]
async fn export_is_downloaded_only_if_its_size_does_not_identify_it() {
    let large = 16 << 20;
    for (sizes, is_downloaded) in [
        (&[large + 1][..], false),
        // A plain SQLite file, a small file, and a size that two backups have.
        (&[large], true),
        (&[1001], true),
        (&[large + 1, large + 1], true),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let mut latest = None;
        for (byte, size) in (1..).zip(sizes) {
            latest = Some(export(dir.path(), vec![byte; *size]).await);
        }
        let repository = open_repository(dir.path());
        assert_eq!(find_exported(&repository).await, latest.unwrap(), "{sizes:?}");
        let received_bytes = repository.destination.received_bytes.load(Relaxed);
        assert_eq!(received_bytes > 0, is_downloaded, "{sizes:?}");
    }
}

#[tokio::test]
async fn replaced_export_is_noticed_even_with_the_same_size_and_modification_time() {
    let dir = tempfile::tempdir().unwrap();
    let repository = open_repository(dir.path());
    for byte in [1, 2] {
        let backup = export(dir.path(), vec![byte; 4096]).await;
        assert_eq!(find_exported(&repository).await, backup);
        fs::remove_file(dir.path().join(backup.manifest_path(NAME))).unwrap();
    }
}
