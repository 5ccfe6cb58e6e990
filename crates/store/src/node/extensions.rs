//! Decides which SQLite extensions are enabled: a new set is enabled once it is available on every member.
//!
//! All replicas must run each entry with the same extensions, so a node's flags make extensions available but do not
//! enable them. Each node lists its available extensions in its health report, and `tasks::extensions` compares them.
//! To add an extension, an operator changes the flags and does a rolling restart. The old set stays enabled until the
//! last node has restarted. An offline read replica is skipped. If it returns without an enabled extension, it stops
//! applying entries until it is restarted with that extension.
//!
//! ```text
//!  same set available on all nodes? ──no──► reported in the status and the log
//!         │ yes, and it is not enabled
//!         ▼
//!  the leader proposes it ──► entry ──► every node enables it for subsequent writes
//! ```

use std::path::PathBuf;

use protocol::entry::{ClusterSettings, ExtensionId};
use sqlite::Extensions;
use sqlite::connection::extensions::display_name;

use crate::config::{Config, EXTENSIONS_DIR};
use crate::database::Databases;
use crate::error::{Error, MembershipError};

#[cfg(test)]
mod tests;

/// A member's name and its available extensions, or `None` if it has not reported them.
type MemberExtensions<'a> = (&'a str, Option<Vec<ExtensionId>>);

/// Whether to change the enabled extensions.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ExtensionDecision {
    /// The enabled set matches the available extensions of every member that has reported them.
    Keep,
    /// All members have this set available, and it differs from the enabled set.
    Enable(Vec<ExtensionId>),
    /// A change is pending, but the members disagree or some are unreachable. The message describes each member's
    /// extensions.
    Wait(String),
}

pub(super) fn decide_extensions(enabled: &[ExtensionId], lists: &[MemberExtensions<'_>]) -> ExtensionDecision {
    let is_unchanged = |available: &Vec<ExtensionId>| {
        merge_extension_lists([enabled, available.as_slice()]).as_deref() == Some(enabled)
    };
    if lists
        .iter()
        .filter_map(|(_, available)| available.as_ref())
        .all(is_unchanged)
    {
        return ExtensionDecision::Keep;
    }
    let all: Option<Vec<&[ExtensionId]>> = lists.iter().map(|(_, available)| available.as_deref()).collect();
    if let Some(all) = all.and_then(merge_extension_lists) {
        // If the new set names the same libraries as the enabled set, keep the enabled set's library hashes for
        // platforms that no current member runs on.
        return ExtensionDecision::Enable(merge_extension_lists([enabled, all.as_slice()]).unwrap_or(all));
    }
    let available = |(name, available): &MemberExtensions<'_>| match available {
        Some(available) => format!("{name} was started with {}", format_names(available)),
        None => format!("{name} is unreachable"),
    };
    let lists: Vec<String> = lists.iter().map(available).collect();
    ExtensionDecision::Wait(format!(
        "enabled: {}; a change requires starting all nodes with the same extensions; {}",
        format_names(enabled),
        lists.join("; ")
    ))
}

/// Merges `lists` into one list in which each library has its hashes for all platforms. Returns `None` if the lists
/// name different extensions, or have different hashes for the same platform.
fn merge_extension_lists<'a>(lists: impl IntoIterator<Item = &'a [ExtensionId]>) -> Option<Vec<ExtensionId>> {
    let mut lists = lists.into_iter();
    let mut all = lists.next()?.to_vec();
    for list in lists {
        if list.len() != all.len() {
            return None;
        }
        for (extension, other) in all.iter_mut().zip(list) {
            if extension.name != other.name || extension.hashes.is_empty() != other.hashes.is_empty() {
                return None;
            }
            for (platform, hash) in &other.hashes {
                if extension.hashes.entry(platform.clone()).or_insert_with(|| hash.clone()) != hash {
                    return None;
                }
            }
        }
    }
    Some(all)
}

/// Checks that a joining node was started with the same extensions that are enabled in the cluster. `joiner` contains
/// the settings derived from that node's flags.
///
/// # Errors
///
/// Returns [`MembershipError::Rejected`] with both sets of extensions and a hint.
pub(crate) fn check_joiner(extensions: &Extensions, joiner: &ClusterSettings) -> Result<(), Error> {
    let enabled = extensions.enabled();
    if merge_extension_lists([enabled.as_slice(), &joiner.extensions]).is_some() {
        return Ok(());
    }
    Err(Error::Membership(MembershipError::Rejected(format!(
        "the cluster uses {}, but the joining node was started with {}; start it with the same -extensions and \
         -extensions-path",
        format_names(&enabled),
        format_names(&joiner.extensions)
    ))))
}

/// Formats the names of `extensions` for a message.
pub(super) fn format_names(extensions: &[ExtensionId]) -> String {
    match extensions {
        [] => "no extensions".to_owned(),
        _ => extensions.iter().map(display_name).collect::<Vec<_>>().join(", "),
    }
}

/// The status of a node's extensions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtensionStatus {
    /// The directory that contains the shared libraries.
    pub dir: PathBuf,
    /// Names of the enabled extensions, which every connection loads.
    pub enabled: Vec<String>,
    /// Names of the extensions that this node was started with.
    pub available: Vec<String>,
    /// Paths of the available extensions that are shared libraries.
    pub paths: Vec<PathBuf>,
    /// Why a change of extensions is still pending, or `None` if no change is pending.
    pub waiting: Option<String>,
}

/// Returns the status of this node's extensions.
pub(crate) fn status(config: &Config, databases: &Databases, waiting: Option<String>) -> ExtensionStatus {
    let extensions = databases.extensions();
    let names = |extensions: Vec<ExtensionId>| extensions.into_iter().map(|extension| extension.name).collect();
    ExtensionStatus {
        dir: config.dir.join(EXTENSIONS_DIR),
        enabled: names(extensions.enabled()),
        available: names(extensions.available()),
        paths: config.extensions.iter().filter_map(library_path).collect(),
        waiting,
    }
}

fn library_path(extension: &sqlite::LocalExtension) -> Option<PathBuf> {
    match extension {
        sqlite::LocalExtension::BuiltIn(_) => None,
        sqlite::LocalExtension::Library(library) => Some(library.path.clone()),
    }
}
