//! Tests reloading of credentials files.

use crate::storage::credentials::BucketAccess;

#[test]
fn changed_credentials_file_is_reloaded_only_when_valid() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("credentials");
    let mut written = std::time::SystemTime::now();
    let mut write = |text: &str| {
        std::fs::write(&path, text).unwrap();
        written += std::time::Duration::from_secs(1);
        let file = std::fs::File::options().write(true).open(&path).unwrap();
        file.set_modified(written).unwrap();
    };
    write("3");
    let file = path.clone();
    let read = move || {
        std::fs::read_to_string(&file)
            .unwrap()
            .parse::<u8>()
            .map_err(|error| error.to_string())
    };
    let access = BucketAccess::new(Some(path.clone()), read).unwrap();
    assert_eq!(access.current(), 3);
    for (text, expected) in [("half", 3), ("7", 7)] {
        write(text);
        assert_eq!(access.current(), expected);
    }
}
