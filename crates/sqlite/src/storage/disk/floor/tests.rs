//! Tests which files a floor stops. No disk has as much free space as these floors require.

use std::fs;
use std::io::{ErrorKind, Write as _};

use super::{FloorWriter, SpaceFloor, has_reached_floor};
use crate::connection::open;
use crate::connection::open::DatabaseOptions;

#[test]
fn floor_stops_only_the_files_below_its_directory_until_it_is_dropped() {
    let top = tempfile::tempdir().unwrap();
    let scratch = top.path().join("scratch");
    let nested = scratch.join("nested");
    fs::create_dir_all(&nested).unwrap();
    let floor = SpaceFloor::install(&scratch, u64::MAX);
    let write_in = |dir| FloorWriter::new(dir, Vec::new()).write_all(b"data");

    write_in(top.path()).unwrap();
    assert!(!has_reached_floor(&scratch));
    assert_eq!(write_in(&nested).unwrap_err().kind(), ErrorKind::StorageFull);
    assert!(has_reached_floor(&scratch));
    drop(floor);
    write_in(&nested).unwrap();
}

#[test]
fn floor_stops_a_database() {
    let dir = tempfile::tempdir().unwrap();
    let connection = open::create_private(&dir.path().join("db"), &DatabaseOptions::default(), "UTF-8").unwrap();
    let _floor = SpaceFloor::install(dir.path(), u64::MAX);
    let result = connection.execute_batch("CREATE TABLE t AS SELECT zeroblob(10000000)");
    let code = result.unwrap_err().sqlite_error_code();
    assert_eq!(code, Some(rusqlite::ErrorCode::DiskFull));
    assert!(has_reached_floor(dir.path()));
}
