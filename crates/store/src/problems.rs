//! The list of a node's current problems, such as an unreachable member or a failing backup.
//!
//! This list is the only definition of health. The API, the metrics, the log, the events, the shell and the console
//! display it, and have no rules of their own. The list only reports: readiness, leadership and quarantine never depend on
//! it.
//!
//! ```text
//!  a periodic check ──► Reporter ──┐                                    ┌─► list: API, metric
//!  a task that waits ─► Watchdog ──┼─► pending ──(the kind's delay)──► listed
//!  a past failure ────► incident ──┘                                    └─► publish_changes: log, events
//! ```
//!
//! A finding becomes a problem once it has lasted for the delay of its [`ProblemKind`]. The delay is evaluated when the
//! list is read, so a task that hangs is reported without its cooperation. For example, the archiver starts its
//! [`Watchdog`] before an upload. If the bucket never responds, `archive_failing` is listed 20 seconds later.
//!
//! Invariants:
//!
//! * Reading the list takes only its own lock, which is never held during I/O or logging.
//! * A description contains no SQL text, and no credentials or query strings of URLs. Users with the `status` permission
//!   can read it.

mod kind;
mod list;
#[cfg(test)]
pub(crate) mod tests;
mod watchdog;

pub use kind::{ProblemKind, Severity};
pub use list::{Finding, Problem, ProblemList, Reporter};
pub use watchdog::Watchdog;
