//! Enables a set of SQLite extensions once it is available on every member.
//!
//! All replicas must run each entry with the same extensions, so a node's flags make extensions available but do not
//! enable them. Each node lists its available extensions in the health report that `node::tasks::divergence` collects.
//! To add an extension, an operator changes the flags and does a rolling restart. The old set stays enabled until the
//! last node has restarted.
//!
//! ```text
//!  same set available on all nodes? ──no──► reported in the status and the log
//!         │ yes, and it is not enabled
//!         ▼
//!  the leader proposes it ──► entry ──► every node enables it for subsequent writes
//! ```

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use protocol::entry::{ClusterSettings, ExtensionId, ExtensionSet, SettingsChange};
use sqlite::Extensions;
use sqlite::extensions::display_name;
use tracing::{info, warn};

use crate::config::{Config, EXTENSIONS_DIR};
use crate::database::Databases;
use crate::error::Error;
use crate::health::report::HealthReport;
use crate::member::{ClusterMember, Leadership, NodeId};
use crate::node::Inner;
use crate::state::NodeState;

#[cfg(test)]
mod tests;

/// Compares the extensions that are available on each member. If all members have the same set, the leader enables that
/// set.
pub(crate) async fn enable_if_agreed(
    inner: &Arc<Inner>,
    members: &[ClusterMember],
    reports: &BTreeMap<NodeId, HealthReport>,
) {
    let extensions = inner.databases.extensions();
    let enabled = extensions.enabled();
    let local = extensions.available();
    let lists: Vec<MemberExtensions<'_>> = members
        .iter()
        .map(|member| {
            let list = if member.peer.id == inner.peer.id {
                Some(local.clone())
            } else {
                reports
                    .get(&member.peer.id)
                    .map(|report| report.extensions.extensions.clone())
            };
            (member.peer.name.as_str(), list)
        })
        .collect();
    let agreed = match decide_extensions(&enabled, &lists) {
        ExtensionDecision::Keep => {
            let committed = inner.raft_node.status().committed;
            if committed.is_some_and(|index| *inner.state.applied.borrow() >= index) {
                extensions.remove_unused();
            }
            return set_pending_reason(inner, None);
        }
        ExtensionDecision::Wait(reason) => return set_pending_reason(inner, Some(reason)),
        ExtensionDecision::Enable(agreed) => agreed,
    };
    // While this node has paused applying entries, a settings change could not be applied and would only delay later
    // entries.
    if !inner.raft_node.is_leader(Leadership::Active) || inner.state.apply_wait.reason().is_some() {
        return;
    }
    let change = SettingsChange {
        extensions: Some(ExtensionSet {
            extensions: agreed.clone(),
        }),
        ..SettingsChange::default()
    };
    match inner
        .writer
        .change_settings(change, inner.config.progress_timeout())
        .await
    {
        Ok(_) => info!(
            extensions = format_names(&agreed),
            "enabled the extensions that are available on all nodes"
        ),
        Err(error) => warn!(%error, "could not enable the extensions that are available on all nodes"),
    }
}

/// Calls [`enable_if_agreed`] in a single-node cluster, so that the extensions are enabled by the time the node is
/// ready.
pub(crate) async fn enable_if_single_node(inner: &Arc<Inner>) {
    let members = inner.membership.members();
    if members.iter().all(|member| member.peer.id == inner.peer.id) {
        enable_if_agreed(inner, &members, &BTreeMap::new()).await;
    }
}

/// A member's name and its available extensions, or `None` if it has not reported them.
type MemberExtensions<'a> = (&'a str, Option<Vec<ExtensionId>>);

/// Whether to change the enabled extensions.
#[derive(Debug, PartialEq, Eq)]
enum ExtensionDecision {
    /// The enabled set matches the available extensions of every member that has reported them.
    Keep,
    /// All members have this set available, and it differs from the enabled set.
    Enable(Vec<ExtensionId>),
    /// A change is pending, but the members disagree or some are unreachable. The message describes each member's
    /// extensions.
    Wait(String),
}

fn decide_extensions(enabled: &[ExtensionId], lists: &[MemberExtensions<'_>]) -> ExtensionDecision {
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

/// Records why an extension change is pending, and logs the reason whenever it changes.
fn set_pending_reason(inner: &Inner, reason: Option<String>) {
    let mut known = inner.state.extensions_pending_reason.lock();
    if *known == reason {
        return;
    }
    if let Some(reason) = &reason {
        warn!("extension change is pending; currently {reason}");
    }
    *known = reason;
}

/// Checks that a joining node was started with the same extensions that are enabled in the cluster. `joiner` contains
/// the settings derived from that node's flags.
///
/// # Errors
///
/// Returns [`Error::Membership`] with both sets of extensions and a hint.
pub(crate) fn check_joiner(extensions: &Extensions, joiner: &ClusterSettings) -> Result<(), Error> {
    let enabled = extensions.enabled();
    if merge_extension_lists([enabled.as_slice(), &joiner.extensions]).is_some() {
        return Ok(());
    }
    Err(Error::Membership(format!(
        "the cluster uses {}, but the joining node was started with {}; start it with the same -extensions and \
         -extensions-path",
        format_names(&enabled),
        format_names(&joiner.extensions)
    )))
}

/// Formats the names of `extensions` for a message.
fn format_names(extensions: &[ExtensionId]) -> String {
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
pub(crate) fn status(config: &Config, databases: &Databases, state: &NodeState) -> ExtensionStatus {
    let extensions = databases.extensions();
    let names = |extensions: Vec<ExtensionId>| extensions.into_iter().map(|extension| extension.name).collect();
    ExtensionStatus {
        dir: config.dir.join(EXTENSIONS_DIR),
        enabled: names(extensions.enabled()),
        available: names(extensions.available()),
        paths: config.extensions.iter().filter_map(library_path).collect(),
        waiting: state.extensions_pending_reason.lock().clone(),
    }
}

fn library_path(extension: &sqlite::LocalExtension) -> Option<PathBuf> {
    match extension {
        sqlite::LocalExtension::BuiltIn(_) => None,
        sqlite::LocalExtension::Library(library) => Some(library.path.clone()),
    }
}
