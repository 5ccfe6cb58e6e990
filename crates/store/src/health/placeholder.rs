//! Marks the empty database that replaces a lost database, so that it is never served or sent to another node.
//!
//! The mark is the `placeholder` file in the generation's directory, so it takes effect atomically with the switch to
//! that generation. See docs/internals/formats.md for the file format.

use std::path::Path;

use common::state_file::{self, StateFileFormat};
use sqlite::Generation;

use crate::error::Error;

const PLACEHOLDER_FILE: &str = "placeholder";
pub(crate) const PLACEHOLDER_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLPLH",
    version: 1,
};

/// The reason for the quarantine of a placeholder.
pub(crate) const PLACEHOLDER_REASON: &str =
    "this node's database could not be read and was replaced by an empty placeholder";

/// Records that the database in `dir` is a placeholder. Must be called before the database becomes current.
pub(crate) fn mark_placeholder(dir: &Path) -> Result<(), Error> {
    Ok(PLACEHOLDER_FORMAT.write(&dir.join(PLACEHOLDER_FILE), &())?)
}

/// Returns whether `generation` is a placeholder. A corrupt file counts too, because no other database has that file.
///
/// # Errors
///
/// Returns [`DataDirError::Invalid`](crate::error::DataDirError::Invalid) if a newer version wrote the file.
pub(crate) fn is_placeholder(generation: &Generation) -> Result<bool, Error> {
    match PLACEHOLDER_FORMAT.read::<()>(&generation.dir().join(PLACEHOLDER_FILE)) {
        Err(state_file::Error::Corrupt { .. }) => Ok(true),
        read => Ok(read?.is_some()),
    }
}
