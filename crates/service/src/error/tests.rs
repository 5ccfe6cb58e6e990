//! Tests error messages.

use std::io;

use super::Error;

#[test]
fn store_error_message_includes_its_cause() {
    let full = io::Error::other("no space left");
    let failed = store::Error::Sqlite(sqlite::Error::io("write a copy")(full));
    assert_eq!(
        Error::from(failed).to_string(),
        "database: could not write a copy: no space left"
    );
}
