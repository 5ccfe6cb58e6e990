//! The log archive, which enables point-in-time recovery.
//!
//! The archive is stored next to the backups. It consists of occasional *base backups* of the whole database, and *log
//! segments* that contain all Raft entries between them. For example, to roll back a `DROP TABLE` at entry 230,
//! recovery downloads the base backup at entry 100 and replays entries 101 through 229.
//!
//! ```text
//!  leader ──► Archiver ──► base backups: periodically    ──┐
//!                     └──► log segments: every second    ──┴──► Recovery ──► the database as of any entry
//! ```
//!
//! Invariants:
//! * Only committed entries are archived. An object is never overwritten with different content.
//! * Each leader writes only to its own [timeline](store::history), so histories cannot mix.
//! * A leader resumes where the previous leader stopped. After a gap, it starts with a new base backup.
//! * The archive starts at the cluster's first write, unless the log was compacted before the first upload.

mod archiver;
mod contents;
mod expiry;
mod gaps;
mod names;
mod objects;
mod recovery;
mod text_filter;

pub use crate::archive::archiver::Archiver;
pub(crate) use crate::archive::contents::{read_histories, record_lineage};
pub(crate) use crate::archive::objects::Archive;
pub use crate::archive::recovery::{
    ArchiveEnd, DEFAULT_LIST_WINDOW_US, ListedEntry, PastStateBuilder, Recovery, fetch_archive_end,
};
pub use crate::timestamp::{format_utc, parse_time};
