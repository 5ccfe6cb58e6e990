//! Tests staging directory handling for `quorlited restore`.

use super::{create_staging_dir, move_into_data_dir};

#[test]
fn staging_requires_an_empty_directory_and_moving_requires_an_identity_file() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("lost+found")).unwrap();
    let staging = create_staging_dir(dir.path()).unwrap();
    std::fs::write(staging.join("node/log"), "").unwrap();
    assert!(
        move_into_data_dir(&staging, dir.path()).is_err(),
        "the identity file is missing"
    );
    let staging = create_staging_dir(dir.path()).unwrap();
    for name in ["identity", "log"] {
        std::fs::write(staging.join("node").join(name), "").unwrap();
    }
    move_into_data_dir(&staging, dir.path()).unwrap();
    assert!(dir.path().join("identity").exists() && !staging.exists());
    let unrelated = dir.path().join("restoring/photos");
    std::fs::create_dir_all(&unrelated).unwrap();
    let error = create_staging_dir(dir.path()).unwrap_err().to_string();
    assert!(error.contains("empty directory") && unrelated.exists(), "{error}");
}
