//! Tests backups to a local directory.

use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use bytes::Bytes;
use common::config_file::ConfigObject;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};

use crate::storage::directory::{Directory, list_page};
use crate::storage::mount::{SEEN_FORMAT, SeenRepository, UNMOUNTED_KIND};
use crate::storage::object::{Chunks, Objects, paginate};

fn open_directory(dir: &std::path::Path, name: &str) -> Result<Directory, String> {
    let sub = json!({"dir": dir, "name": name}).to_string();
    Directory::new(&ConfigObject::parse(&sub).unwrap())
}

async fn listed_names(objects: Objects<'_>) -> Vec<String> {
    objects.map_ok(|object| object.name).try_collect().await.unwrap()
}

fn make_upload(last: io::Result<Bytes>) -> Chunks<'static> {
    stream::iter([Ok(Bytes::from_static(b"one ")), last]).boxed()
}

#[tokio::test]
async fn backup_atomically_replaces_the_previous_backup() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("new/folder");
    let directory = open_directory(&dir, "main.sqlite").unwrap();
    let two = || Ok(Bytes::from_static(b"two"));
    directory.put("main.sqlite", make_upload(two())).await.unwrap();
    let failing = make_upload(Err(io::Error::other("gone")));
    directory.put("main.sqlite", failing).await.unwrap_err();
    directory.announce("main.sqlite", 1).await.unwrap();
    assert_eq!(
        listed_names(directory.list("", "")).await,
        ["METADATA.json", "main.sqlite"]
    );
    let path = dir.join("main.sqlite");
    assert_eq!(fs::read(&path).unwrap(), b"one two");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let metadata: Value = serde_json::from_slice(&fs::read(dir.join("METADATA.json")).unwrap()).unwrap();
    assert_eq!((&metadata["id"], &metadata["name"]), (&json!("1"), &json!(path)));
    assert!(metadata["timestamp"].as_i64().unwrap() > 1_600_000_000_000);
}

#[tokio::test]
async fn archive_objects_use_subdirectories() {
    let root = tempfile::tempdir().unwrap();
    let directory = open_directory(root.path(), "main.sqlite").unwrap();
    assert_eq!(listed_names(directory.list("more/", "")).await, [""; 0]);
    for name in ["more/b", "more/a", "more/c"] {
        let segment = make_upload(Ok(Bytes::from_static(b"two")));
        directory.put(name, segment).await.unwrap();
    }
    assert_eq!(listed_names(directory.list("more/", "")).await, ["a", "b", "c"]);
    assert_eq!(listed_names(directory.list("more/", "a")).await, ["b", "c"]);
    assert_eq!(listed_names(directory.list("", "")).await, ["more"]);
    for count in 1..=3 {
        let dir = root.path().join("more");
        let fetch_page = |after: String| std::future::ready(list_page(&dir, "", &after, count, 1));
        assert_eq!(listed_names(paginate(String::new(), fetch_page)).await, ["a", "b", "c"]);
    }
    let chunks: Vec<Bytes> = directory.get("more/a").unwrap().try_collect().await.unwrap();
    assert_eq!(chunks.concat(), b"one two");
    assert!(
        directory
            .get("more/d")
            .is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    );
}

#[tokio::test]
async fn backup_deletes_abandoned_temporary_files() {
    let root = tempfile::tempdir().unwrap();
    let directory = open_directory(root.path(), "main.sqlite").unwrap();
    let list_unfinished = || {
        let entries = fs::read_dir(root.path()).unwrap();
        let mut names = Vec::from_iter(entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
        names.retain(|name| name.ends_with(".unfinished"));
        names
    };
    // The temporary file is in the top-level directory, where cleanup finds it, even if its target is a subdirectory.
    let segment = make_upload(Ok(Bytes::from_static(b"two"))).inspect(|_| assert_eq!(list_unfinished().len(), 1));
    directory.put("more/a", segment.boxed()).await.unwrap();
    for (name, hours) in [(".old.unfinished", 25), (".new.unfinished", 23)] {
        let file = fs::File::create(root.path().join(name)).unwrap();
        let modified = SystemTime::now() - Duration::from_secs(hours * 3600);
        file.set_modified(modified).unwrap();
    }
    directory.announce("main.sqlite", 2).await.unwrap();
    assert_eq!(list_unfinished(), [".new.unfinished"]);
}

#[test]
fn invalid_directory_config_is_rejected() {
    let root = tempfile::tempdir().unwrap();
    for name in ["a/b", "..", "METADATA.json"] {
        assert!(open_directory(root.path(), name).unwrap_err().contains("`name`"));
    }
    assert!(
        open_directory("some/where".as_ref(), "x")
            .unwrap_err()
            .contains("absolute")
    );
    let file = root.path().join("file");
    fs::write(&file, "").unwrap();
    assert!(
        open_directory(&file, "x")
            .unwrap()
            .check_writable()
            .unwrap_err()
            .to_string()
            .contains("could not write to the backup directory")
    );
}

#[tokio::test]
async fn directory_that_has_lost_its_repository_is_not_used_until_it_is_accepted() {
    let root = tempfile::tempdir().unwrap();
    let [dir, state_file] = ["mnt", "seen"].map(|name| root.path().join(name));
    let open = |name: &str| {
        let directory = open_directory(&dir, name).unwrap();
        directory.mount.attach_state_file(&state_file).unwrap();
        directory
    };
    let put = async |directory: &Directory| directory.put("db.archive/log/a", make_upload(Ok(Bytes::new()))).await;
    let running = open("db");
    put(&running).await.unwrap();
    running.check_mounted().await.unwrap();
    fs::rename(&dir, root.path().join("disk")).unwrap();
    for directory in [&running, &open("db")] {
        let errors = [
            put(directory).await.unwrap_err(),
            directory.list("", "").try_next().await.err().unwrap(),
            directory.get("db").err().unwrap(),
        ];
        assert!(errors.iter().all(|error| error.kind() == UNMOUNTED_KIND), "{errors:?}");
        assert!(directory.check_writable().is_err() && !dir.exists());
    }
    open("other").check_mounted().await.unwrap();

    let message = running.check_mounted().await.unwrap_err().to_string();
    let command = message.split('`').nth(1).unwrap();
    assert!(
        std::process::Command::new("sh")
            .args(["-c", command])
            .status()
            .unwrap()
            .success()
    );
    put(&running).await.unwrap();
}

#[test]
fn frozen_format_of_state_files() {
    fixtures::check_message::<SeenRepository>("file-backup-directory");
    let file = tempfile::NamedTempFile::new().unwrap();
    SEEN_FORMAT.write_unsynced(file.path(), &()).unwrap();
    fixtures::check_encodings(
        "state-files-of-backup",
        [("backup-directory", fs::read(file.path()).unwrap())],
    );
}
