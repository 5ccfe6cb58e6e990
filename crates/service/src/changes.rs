//! Provides access to this node's captured row changes. Nothing here is forwarded to the leader.

use std::fmt;
use std::time::Duration;

use auth::Permission;
use protocol::request::ReadLevel;
use protocol::version::ClusterVersion;
use store::Node;
use store::member::Leadership;
use store::node::ReadRequest;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use crate::caller::{Caller, authorize};
use crate::error::{Error, FailureKind};
use crate::executor::make_read_request;
use crate::message::ReadConsistency;

pub use apply::changes::ChangeLog;
pub use apply::changes::reader::{ChangeItem, ChangeReader, ChangeSelection, WithoutValues};
pub use protocol::capture::CapturedTables;

/// How often to check whether change capture has become active.
const CAPTURE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How often an idle stream checks that its node is current. Each check wakes the stream's task.
const STREAM_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// One permit for each stream that this process may serve. A stream keeps a file of the change log open.
static STREAM_SLOTS: Semaphore = Semaphore::const_new(Semaphore::MAX_PERMITS);

/// Limits the number of change feeds and live queries. Must be called once, at startup.
pub fn limit_streams(count_max: usize) {
    STREAM_SLOTS.forget_permits(Semaphore::MAX_PERMITS.saturating_sub(count_max));
}

/// The condition under which a live query or a change feed continues on this node.
pub struct StreamCondition {
    node: Node,
    read: ReadRequest,
    _slot: SemaphorePermit<'static>,
}

impl StreamCondition {
    /// Admits a new stream with the given `consistency`.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Busy`] if `node` cannot keep the stream current, or has too many streams.
    pub fn admit(node: &Node, caller: &Caller, consistency: ReadConsistency) -> Result<Self, Error> {
        let read = make_read_request(caller, consistency);
        if let Err(reason) = node.reader().check_stream(&read) {
            return Err(Error::new(
                FailureKind::Busy,
                format!("{reason}; connect to another node"),
            ));
        }
        let slot = STREAM_SLOTS.try_acquire().map_err(|_| {
            let message = "this node has too many streams for its open file limit; try again later, or connect to \
                           another node";
            Error::new(FailureKind::Busy, message)
        })?;
        Ok(Self {
            node: node.clone(),
            read,
            _slot: slot,
        })
    }

    /// Waits until the node can no longer keep the stream current. This method is cancel safe.
    pub async fn wait_until_outdated(&self) {
        while self.node.reader().check_stream(&self.read).is_ok() {
            tokio::time::sleep(STREAM_CHECK_INTERVAL).await;
        }
    }
}

/// A position in the change feed, written as `<cluster ID>-<leadership>-<log index>`. Only the index is decimal.
///
/// A log index alone is ambiguous, because the same index refers to different entries in different histories. A restore
/// and a quorum-loss recovery each create a new cluster ID. Nodes that start from older copies of their data directories
/// keep that ID, but write the same indexes again in a new leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventId {
    /// The cluster ID, or `None` if the client specified only an index, e.g. the index of a backup.
    pub cluster: Option<u64>,
    /// The key of the leadership that wrote the entry. `None` before cluster version 9, and if it was not known.
    pub leadership: Option<u64>,
    /// The index of the last log entry that the client has received completely.
    pub index: u64,
}

impl EventId {
    /// Parses an event ID or a bare log index. Returns `None` if `text` is neither.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('-');
        let index = parts.next_back()?.parse().ok()?;
        let mut numbers = parts.map(|part| u64::from_str_radix(part, 16));
        let id = Self {
            cluster: numbers.next().transpose().ok()?,
            leadership: numbers.next().transpose().ok()?,
            index,
        };
        numbers.next().is_none().then_some(id)
    }

    /// Returns whether `node` has applied the entry, as far as this ID and the remembered leaderships can show that.
    fn is_applied_on(&self, node: &Node) -> bool {
        let has_same_leadership = |key| {
            let own = node.change_capture().find_leadership(self.index);
            own.is_none_or(|own| own.key == key)
        };
        self.cluster
            .is_none_or(|cluster| cluster == node.membership().cluster_id())
            && self.index <= node.applied()
            && self.leadership.is_none_or(has_same_leadership)
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for number in [self.cluster, self.leadership].into_iter().flatten() {
            write!(f, "{number:016x}-")?;
        }
        write!(f, "{}", self.index)
    }
}

/// Creates the [`EventId`]s of one stream.
pub struct EventIdSource {
    node: Node,
    cluster: u64,
    /// The lowest index whose ID has a leadership.
    identified_from: u64,
}

impl EventIdSource {
    fn new(node: &Node, after: Option<EventId>) -> Self {
        // A consumer from before version 9 may have seen the entries of earlier leaderships, so their IDs stay the same.
        let is_older_format = after.is_some_and(|id| id.cluster.is_some() && id.leadership.is_none());
        let latest = node
            .change_capture()
            .find_leadership(u64::MAX)
            .filter(|_| is_older_format);
        Self {
            node: node.clone(),
            cluster: node.membership().cluster_id(),
            identified_from: latest.map_or(0, |latest| latest.first_index),
        }
    }

    /// Returns the ID of the position after the committed entry `index`.
    pub fn make_id(&self, index: u64) -> EventId {
        // A node of 0.3.0, to which the consumer may reconnect, cannot parse a leadership.
        let is_identified = index >= self.identified_from && self.node.cluster_version() >= ClusterVersion::V9;
        let leadership = self
            .node
            .change_capture()
            .find_leadership(index)
            .filter(|_| is_identified);
        EventId {
            cluster: Some(self.cluster),
            leadership: leadership.map(|leadership| leadership.key),
            index,
        }
    }
}

/// Returns a reader for the row changes made after `after`, or for future changes only if `after` is `None`. Also
/// returns the source of the reader's [`EventId`]s.
///
/// The reader needs `tables`, so this call may enable their capture; see [`require_change_capture`].
///
/// # Errors
///
/// Fails like [`require_change_capture`], or with [`FailureKind::Conflict`] if `after` is not part of this cluster's
/// history.
pub async fn open_change_reader(
    node: &Node,
    caller: &Caller,
    tables: &CapturedTables,
    after: Option<EventId>,
) -> Result<(ChangeReader, EventIdSource), Error> {
    authorize(caller, Permission::Query)?;
    require_change_capture(node, caller, tables).await?;
    if let Some(after) = after.filter(|after| !after.is_applied_on(node)) {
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
        if !after.is_applied_on(node) {
            let message = format!(
                "cannot resume the change feed after {after}: that position is from a different cluster, or from \
                 before a restore, a recovery or a start from an older copy; start again from a backup"
            );
            return Err(Error::new(FailureKind::Conflict, message));
        }
    }
    let log = node.change_capture().log();
    // The log reaches the entry that has added the tables before the node reports that entry as applied.
    let index = after.map_or_else(|| node.applied().max(log.last_index()), |after| after.index);
    Ok((log.read_after(index), EventIdSource::new(node, after)))
}

/// Makes sure that this node captures `tables` for a stream of `caller`. Adding them can take a few seconds.
///
/// # Errors
///
/// Fails like [`enable_change_capture`]. Returns [`FailureKind::Unauthorized`] if the setting would have to change and
/// the caller is restricted to specific tables, because capture costs disk space and time on every node.
pub async fn require_change_capture(node: &Node, caller: &Caller, tables: &CapturedTables) -> Result<(), Error> {
    if caller.identity.restricted_user().is_none() {
        return enable_change_capture(node, tables, caller.timeout).await;
    }
    if !node.change_capture().includes(tables) {
        // This node may not have applied the administrator's change yet.
        let read = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
        node.reader().confirm_read_on_any_node(read).await.map_err(|error| {
            let message = format!("could not check the cluster setting \"changes\": {error}; try again later");
            Error::new(FailureKind::Busy, message)
        })?;
    }
    if node.change_capture().includes(tables) {
        return Ok(());
    }
    Err(Error::new(FailureKind::Unauthorized, describe_missing_capture(tables)))
}

/// Returns the error message for a stream that needs `tables`, which are not all captured.
pub fn describe_missing_capture(tables: &CapturedTables) -> String {
    let names = tables.names().filter(|names| !names.is_empty());
    let narrower = names.map(|names| format!(", or `changes=+{}` to add only these tables", names.join(",")));
    format!(
        "the cluster setting \"changes\" was disabled or does not include the tables of this stream; an administrator \
         must run `quorlite settings set changes=on`{}",
        narrower.unwrap_or_default()
    )
}

/// Makes the cluster capture `tables`, and waits until this node does.
///
/// # Errors
///
/// Returns [`FailureKind::Busy`] if change capture does not become active within `timeout`.
pub async fn enable_change_capture(node: &Node, tables: &CapturedTables, timeout: Duration) -> Result<(), Error> {
    let deadline = Instant::now() + timeout;
    while !node.change_capture().includes(tables) {
        // The leader polls every node for such requests every few seconds.
        node.change_capture().request(tables);
        if node.is_leader(Leadership::Active) {
            node.change_capture().add_tables(tables.clone(), timeout).await?;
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
