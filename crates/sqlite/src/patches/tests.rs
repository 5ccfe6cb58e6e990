//! Tests the detection of missing patches.

use super::{REQUIRED_PATCHES, check_compile_options, check_patches, list_applied_patches};
use crate::ffi::connection::compile_options;

#[test]
fn sqlite_has_exactly_the_required_patches() {
    assert_eq!(list_applied_patches(&compile_options()), REQUIRED_PATCHES);
    assert_eq!(check_patches(), Ok(()));
}

#[test]
fn missing_patches_are_named() {
    let mut options = compile_options();
    options.retain(|option| !option.ends_with("-nan"));
    assert_eq!(
        check_compile_options(&options).unwrap_err().to_string(),
        "the linked SQLite lacks required patches: sqlite/geopoly-nan, sqlite-vec/canonical-nan; build Quorlite from \
         its unmodified source"
    );
}
