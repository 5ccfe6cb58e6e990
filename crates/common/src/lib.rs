//! Small utilities that any crate may use. Sharing them makes the server and the command-line tools accept the same
//! syntax and report errors in the same way.

pub mod certificate_time;
pub mod cli_docs;
pub mod config_file;
pub mod duration;
pub mod environment_file;
pub mod grants;
pub mod pg_dump;
pub mod responses;
pub mod restore_point;
pub mod secrets;
pub mod setup_directory;
pub mod sqlite_header;
pub mod state_file;
pub mod terminal;
pub mod text;
pub mod utc;

use std::error::Error;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use crate::certificate_time::replace_unix_times;

#[cfg(test)]
mod tests;

/// The remedy for a data directory, a peer or a log archive of a release that is no longer supported.
pub const OLDER_RELEASE_HINT: &str =
    "download a backup with the old binary, and load it into a new cluster with a new backup location";

/// Exponential backoff: a sequence of retry delays that doubles until it reaches a maximum, e.g. 1 s, 2 s, 4 s, 5 s.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    next: Duration,
    max: Duration,
}

impl Backoff {
    /// Creates a sequence that starts with `first` and never exceeds `max`.
    pub fn new(first: Duration, max: Duration) -> Self {
        let next = first.min(max);
        Self { next, max }
    }

    /// Returns how long to wait before the next attempt.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.next;
        self.next = delay.saturating_mul(2).min(self.max);
        delay
    }
}

/// Minimum normalized Damerau-Levenshtein similarity for a suggestion. It catches typos such as "flihgts".
const EDIT_SIMILARITY_MIN: f64 = 0.6;

/// Minimum Jaro-Winkler similarity for a suggestion. It catches longer or shorter forms of a name, such as
/// "permissions" for "perms".
const PREFIX_SIMILARITY_MIN: f64 = 0.8;

/// Returns the candidate that the user most likely meant by `name`, for a "did you mean" hint. Ignores case. Returns
/// `None` if no candidate is similar enough.
pub fn closest_match<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    let name = name.to_lowercase();
    let similar = candidates.into_iter().filter_map(|candidate| {
        let lower_case = candidate.to_lowercase();
        let similarity = strsim::normalized_damerau_levenshtein(&name, &lower_case);
        (similarity >= EDIT_SIMILARITY_MIN || strsim::jaro_winkler(&name, &lower_case) >= PREFIX_SIMILARITY_MIN)
            .then_some((similarity, candidate))
    });
    similar
        .max_by(|a, b| a.0.total_cmp(&b.0))
        .map(|(_, candidate)| candidate)
}

/// Returns the address that identifies a client for rate limiting. For IPv6 this is the /64 prefix, because one host
/// can use 2^64 addresses.
pub fn client_network(client: IpAddr) -> IpAddr {
    match client.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// Formats an error followed by all of its causes, e.g. `could not open log: permission denied`.
pub fn error_chain(error: &dyn Error) -> String {
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    replace_unix_times(causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}")))
}

/// Formats the innermost cause of an error on one line, e.g. `connection refused`.
pub fn root_cause(mut error: &dyn Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    replace_unix_times(error.to_string().lines().collect::<Vec<_>>().join(" "))
}
