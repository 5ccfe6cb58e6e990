//! Tests backups to a local directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use common::config_file::ConfigObject;
use futures_util::{TryStreamExt, stream};
use serde_json::{Value, json};
use service::TruncatedBody;

use crate::error::Error;
use crate::storage::directory::Directory;
use crate::storage::object::{ListedObject, ObjectUpload};

fn open_directory(dir: &std::path::Path, name: &str) -> Result<Directory, String> {
    let sub = json!({"dir": dir, "name": name}).to_string();
    Directory::new(&ConfigObject::parse(&sub).unwrap())
}

fn listed_names(listed: Result<Vec<ListedObject>, Error>) -> Vec<String> {
    listed.unwrap().into_iter().map(|listed| listed.name).collect()
}

fn make_upload(last: Result<Bytes, TruncatedBody>) -> ObjectUpload<'static> {
    ObjectUpload {
        body: Box::pin(stream::iter([Ok(Bytes::from_static(b"one ")), last])),
        bytes: 0,
        progress: &|_| {},
    }
}

#[tokio::test]
async fn backup_atomically_replaces_the_previous_backup() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("new/folder");
    let directory = open_directory(&dir, "main.sqlite").unwrap();
    let two = || Ok(Bytes::from_static(b"two"));
    assert_eq!(directory.put("main.sqlite", make_upload(two())).await.unwrap(), 7);
    let failing = make_upload(Err(TruncatedBody("gone".to_owned())));
    directory.put("main.sqlite", failing).await.unwrap_err();
    directory.announce("main.sqlite", 1).await.unwrap();
    assert_eq!(listed_names(directory.list().await), ["METADATA.json", "main.sqlite"]);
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
    assert_eq!(
        listed_names(directory.list_page("more", "").await.map(|page| page.objects)),
        [""; 0]
    );
    for name in ["more/b", "more/a", "more/c"] {
        let segment = make_upload(Ok(Bytes::from_static(b"two")));
        directory.put(name, segment).await.unwrap();
    }
    assert_eq!(
        listed_names(directory.list_page("more", "").await.map(|page| page.objects)),
        ["a", "b", "c"]
    );
    assert_eq!(
        listed_names(directory.list_page("more", "a").await.map(|page| page.objects)),
        ["b", "c"]
    );
    assert_eq!(listed_names(directory.list().await), ["more"]);
    let chunks: Vec<Bytes> = directory.get("more/a").unwrap().try_collect().await.unwrap();
    assert_eq!(chunks.concat(), b"one two");
    assert!(directory.get("more/d").is_err_and(|error| error.is_not_found()));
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
    let segment = ObjectUpload {
        progress: &|_| assert_eq!(list_unfinished().len(), 1),
        ..make_upload(Ok(Bytes::from_static(b"two")))
    };
    directory.put("more/a", segment).await.unwrap();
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
            .contains("`dir`: could not write to")
    );
}
