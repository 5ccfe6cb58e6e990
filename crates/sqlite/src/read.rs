//! The read path: runs read-only statements and streams their results, at a lower priority than writes.

pub(crate) mod authorizer;
pub(crate) mod inline;
pub(crate) mod monitor;
pub(crate) mod pool;
pub(crate) mod profiles;
pub(crate) mod reader;
pub mod scheduler;
mod session_settings;
pub(crate) mod snapshot;
