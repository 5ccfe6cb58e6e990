//! Tests parsing of `/proc` files and server statistics.

use super::*;

#[test]
fn proc_fields_match_by_full_name() {
    let text = "rchar: 1\ncancelled_write_bytes: 7\nwrite_bytes: 4096\nVmRSS:\t   1234 kB\n";
    assert_eq!(parse_field_value(text, "write_bytes:"), Some(4096));
    assert_eq!(parse_field_value(text, "VmRSS:"), Some(1234));
    assert_eq!(parse_field_value(text, "VmHWM:"), None);
}

#[test]
fn reads_memory_and_written_bytes_of_this_process() {
    assert!(read_resident_bytes(std::process::id()).unwrap() > 100_000);
    assert!(read_written_bytes(std::process::id()).is_ok());
}

#[test]
fn fsync_count_is_found_at_any_depth() {
    let baseline = serde_json::json!({"rows": 5, "flushes": 3});
    let nested = serde_json::json!({"build": {"x": 1}, "store": {"raft": {"log_flushes": 9, "term": 2}}});
    assert_eq!(
        (find_fsync_count(&baseline), find_fsync_count(&nested)),
        (Some(3), Some(9))
    );
    assert_eq!(
        find_fsync_count(&serde_json::json!({"store": {"flushes_per_s": "x"}})),
        None
    );
}
