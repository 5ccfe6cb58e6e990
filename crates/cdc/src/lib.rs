//! Change data capture (`-cdc-config`): delivers captured row changes to a webhook or to standard output.
//!
//! ```text
//!  apply::changes ──► CdcSender (leader only) ──► JSON document ──► endpoint
//!                                  ▲                                          │
//!                                  └── high watermark, shared by all nodes ◄──┘
//! ```
//!
//! Changes are delivered in order and at least once. The high watermark is the log index of the last delivered entry,
//! and a new leader resumes after that index. For example, if the leader crashes after delivering entry 42 but before
//! the other nodes receive that watermark, entry 42 is delivered again. Consumers deduplicate by `index`.

pub mod config;
pub mod sender;

pub use crate::config::Config;
pub use crate::config::Error;
pub use crate::sender::CdcSender;
