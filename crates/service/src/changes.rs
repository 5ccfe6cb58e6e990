//! Provides access to this node's captured row changes. Nothing here is forwarded to the leader.

use std::fmt;
use std::time::Duration;

use auth::Permission;
use protocol::request::ReadLevel;
use store::Node;
use store::member::Leadership;
use store::node::ReadRequest;
use tokio::time::Instant;

use crate::caller::{Caller, authorize};
use crate::error::{Error, FailureKind};
use crate::executor::make_read_request;
use crate::message::ReadConsistency;

pub use apply::changes::ChangeLog;
pub use apply::changes::reader::{ChangeItem, ChangeReader, ChangeSelection, WithoutValues};

/// How often to check whether change capture has become active.
const CAPTURE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How often an idle stream checks that its node is current. Each check wakes the stream's task.
const STREAM_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The condition under which a live query or a change feed continues on this node.
pub struct StreamCondition {
    node: Node,
    read: ReadRequest,
}

impl StreamCondition {
    /// Admits a new stream with the given `consistency`.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Busy`] if `node` cannot keep the stream current.
    pub fn admit(node: &Node, caller: &Caller, consistency: ReadConsistency) -> Result<Self, Error> {
        let read = make_read_request(caller, consistency);
        if let Err(reason) = node.reader().check_stream(&read) {
            return Err(Error::new(
                FailureKind::Busy,
                format!("{reason}; connect to another node"),
            ));
        }
        Ok(Self {
            node: node.clone(),
            read,
        })
    }

    /// Waits until the node can no longer keep the stream current. This method is cancel safe.
    pub async fn wait_until_outdated(&self) {
        while self.node.reader().check_stream(&self.read).is_ok() {
            tokio::time::sleep(STREAM_CHECK_INTERVAL).await;
        }
    }
}

/// A position in the change feed, written as `<cluster ID in hexadecimal>-<log index>`.
///
/// A log index alone is ambiguous, because the same index refers to different entries in different clusters. A restore
/// and a quorum-loss recovery each create a new cluster ID, so within one cluster ID, an index always refers to the
/// same history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventId {
    /// The cluster ID, or `None` if the client specified only an index, e.g. the index of a backup.
    pub cluster: Option<u64>,
    /// The index of the last log entry that the client has received completely.
    pub index: u64,
}

impl EventId {
    /// Parses an event ID or a bare log index. Returns `None` if `text` is neither.
    pub fn parse(text: &str) -> Option<Self> {
        let (cluster, index) = match text.split_once('-') {
            Some((cluster, index)) => (Some(u64::from_str_radix(cluster, 16).ok()?), index),
            None => (None, text),
        };
        let index = index.parse().ok()?;
        Some(Self { cluster, index })
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.cluster {
            Some(cluster) => write!(f, "{cluster:016x}-{}", self.index),
            None => write!(f, "{}", self.index),
        }
    }
}

/// Returns a reader for the row changes made after `after`, or for future changes only if `after` is `None`. Also
/// returns the cluster ID for the reader's [`EventId`]s.
///
/// If change capture is disabled, this call may enable it; see [`require_change_capture`].
///
/// # Errors
///
/// Fails like [`require_change_capture`], or with [`FailureKind::Conflict`] if `after` is not part of this cluster's
/// history.
pub async fn open_change_reader(
    node: &Node,
    caller: &Caller,
    after: Option<EventId>,
) -> Result<(ChangeReader, u64), Error> {
    authorize(caller, Permission::Query)?;
    require_change_capture(node, caller).await?;
    let is_known = |id: &EventId| {
        id.cluster
            .is_none_or(|cluster| cluster == node.membership().cluster_id())
            && id.index <= node.applied()
    };
    if let Some(after) = after.filter(|after| !is_known(after)) {
        // This node may only be lagging, possibly even behind the recovery that changed the cluster ID. Catch up
        // with the leader and check again.
        let linearizable_read = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
        let confirmed = node.reader().confirm_read_on_any_node(linearizable_read).await;
        confirmed.map_err(|error| {
            Error::new(
                FailureKind::Busy,
                format!("could not catch up with the leader: {error}; try again later"),
            )
        })?;
        if !is_known(&after) {
            let message = format!(
                "cannot resume the change feed after {after}: that position is from a different cluster, or from \
                 before a restore or recovery; start again from a backup"
            );
            return Err(Error::new(FailureKind::Conflict, message));
        }
    }
    let index = after.map_or_else(|| node.applied(), |after| after.index);
    Ok((
        node.change_capture().log().read_after(index),
        node.membership().cluster_id(),
    ))
}

/// Makes sure that change capture is active on this node for a stream of `caller`. Enabling it can take a few seconds.
///
/// # Errors
///
/// Fails like [`enable_change_capture`]. Returns [`FailureKind::Unauthorized`] if capture is off and the caller is
/// restricted to specific tables, because capture stores the values of all tables.
pub async fn require_change_capture(node: &Node, caller: &Caller) -> Result<(), Error> {
    if caller.identity.restricted_user().is_none() {
        return enable_change_capture(node, caller.timeout).await;
    }
    if !node.change_capture().is_enabled() {
        // This node may not have applied the administrator's change yet.
        let read = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
        node.reader().confirm_read_on_any_node(read).await.map_err(|error| {
            let message = format!("could not check the cluster setting \"changes\": {error}; try again later");
            Error::new(FailureKind::Busy, message)
        })?;
    }
    if node.change_capture().is_enabled() {
        return Ok(());
    }
    let message = "row changes are not captured because the cluster setting \"changes\" is off, and a user who is \
                   restricted to specific tables cannot turn it on; an administrator must run `quorlite settings set \
                   changes=on`";
    Err(Error::new(FailureKind::Unauthorized, message))
}

/// Enables change capture for the cluster, and waits until it is active on this node.
///
/// # Errors
///
/// Returns [`FailureKind::Busy`] if change capture does not become active within `timeout`.
pub async fn enable_change_capture(node: &Node, timeout: Duration) -> Result<(), Error> {
    let deadline = Instant::now() + timeout;
    while !node.change_capture().is_enabled() {
        // Set a flag that requests change capture from the leader. The leader polls every node for this flag every
        // few seconds.
        node.change_capture().request();
        if node.is_leader(Leadership::Active) {
            node.change_capture().enable(timeout).await?;
        }
        if Instant::now() >= deadline {
            let message =
                "change capture is not enabled yet, possibly because the cluster has no leader; try again later";
            return Err(Error::new(FailureKind::Busy, message));
        }
        tokio::time::sleep(CAPTURE_POLL_INTERVAL).await;
    }
    Ok(())
}
