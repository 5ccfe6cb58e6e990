//! Bootstraps a new multi-node cluster without the risk of split brain.
//!
//! Nodes that start with `-bootstrap-expect` must agree on the initial voters before Raft can run. Counting nodes is
//! not enough. For example, if four nodes each expect three, one may see {A, B, C} while another sees {B, C, D}, and
//! two clusters would be initialized.
//!
//! Each proposed voter set therefore has a coordinator: the node with the smallest incarnation (the random ID of its
//! data directory). The coordinator obtains a durable reservation from every voter in the set, and initializes the
//! cluster only when it has all of them. A node is reserved for one attempt at a time, so B cannot take part in both
//! clusters. A node grants another reservation only after it has confirmed that the earlier attempt can no longer
//! succeed.
//!
//! | Type | Role |
//! | --- | --- |
//! | [`Bootstrap`] | handles peer requests, persists reservations, and queries coordinators about their attempts |
//! | [`Coordinator`] | tracks the nodes that announced themselves, and decides which reservations to request |
//! | [`BootstrapReservation`] | decides whether this node may grant a reservation |
//! | [`ReservationRecord`] | the content of the reservation file |
//!
//! Reserving the voters corresponds to the prepare phase of Paxos.
//!
//! Invariants:
//! * A reservation is durable before it is acknowledged.
//! * A node that has found a member of any cluster takes no part in a bootstrap. Otherwise, three of five nodes that
//!   return with empty disks would form an empty cluster next to the two that have the data.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use common::state_file::StateFileFormat;
use parking_lot::Mutex;
use service::peers::{NodeDescription, PeerRecord};
use store::Node;
use store::member::{NodeId, Peer};
use tokio::sync;
use tracing::{info, warn};

use crate::client::PeerClient;
use crate::error::Error;
use crate::membership::is_single_node;
use crate::message::{BootstrapAttempt, NotifyRequest, ReleaseRequest, ReleaseResponse};
use crate::secret::{SecretFile, SecretRecord};

#[cfg(test)]
mod tests {
    mod coordinator;
    mod file;
    mod reservation;
}

/// The bootstrap state of one node: its reservation, and the nodes that have announced that they are waiting to
/// bootstrap a cluster.
#[derive(Debug)]
pub struct Bootstrap {
    me: Peer,
    pub(crate) expect: usize,
    path: PathBuf,
    client: PeerClient,
    secret: SecretFile,
    pub(crate) reservation: Mutex<BootstrapReservation>,
    pub(crate) coordinator: Mutex<Coordinator>,
    /// The addresses whose latest response came from a cluster member. An address stays here while it is unreachable.
    member_addresses: Mutex<BTreeSet<String>>,
    pub(crate) announcement_received: sync::Notify,
}

impl Bootstrap {
    /// Loads the reservation file from the data directory `dir`. `expect` is the value of `-bootstrap-expect`, or 0 if
    /// this node does not take part in a multi-node bootstrap.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Corrupt`] or [`Error::Io`] if the file cannot be loaded.
    pub fn open(dir: &Path, me: Peer, expect: usize, client: PeerClient, secret: SecretFile) -> Result<Self, Error> {
        let path = reservation_path(dir);
        let record = read_reservation(&path)?;
        let reserved_secret = record.reservation.as_ref().and_then(|attempt| attempt.secret.as_ref());
        if let Some(reserved_secret) = reserved_secret
            && secret.record().is_none()
        {
            secret.store(reserved_secret)?;
        }
        Ok(Self {
            reservation: Mutex::new(BootstrapReservation::new(me.id, record)),
            coordinator: Mutex::new(Coordinator::new(me.clone(), expect)),
            member_addresses: Mutex::default(),
            announcement_received: sync::Notify::new(),
            me,
            expect,
            path,
            client,
            secret,
        })
    }

    /// Returns the cluster secret, if this node has one.
    pub fn secret(&self) -> Option<SecretRecord> {
        self.secret.record()
    }

    /// Stores the secret of a cluster that is admitting this node. If this node is already a member and has a secret,
    /// the existing secret is kept.
    pub fn store_secret(&self, node: &Node, secret: &SecretRecord) -> Result<(), Error> {
        if node.membership().is_initialized() && self.secret().is_some() {
            return Ok(());
        }
        self.secret.store(secret)
    }

    /// Handles the case where this node is a cluster member but has no secret, because it was restored from a backup or
    /// its secret file was lost. A single-node cluster generates a new secret. A member of a larger cluster must fetch
    /// the secret from its peers, so in that case this function only logs a warning.
    pub fn ensure_secret(&self, node: &Node) -> Result<(), Error> {
        if !node.membership().is_initialized() || self.secret().is_some() {
            return Ok(());
        }
        if is_single_node(node) {
            return self.secret.store(&SecretRecord::generate()?);
        }
        warn!(
            "the file \"secret\" is missing from the data directory, so other nodes will reject this node; restart \
             with -join to fetch the secret from them"
        );
        Ok(())
    }

    /// Records whether the node at `address` has reported that it belongs to a cluster.
    pub(crate) fn record_probe(&self, address: &str, description: &NodeDescription) {
        let mut addresses = self.member_addresses.lock();
        if description.initialized || description.leader.is_some() {
            addresses.insert(address.to_owned())
        } else {
            addresses.remove(address)
        };
    }

    /// Returns the address of another node that belongs to a cluster, if this node has found one.
    pub(crate) fn existing_member(&self) -> Option<String> {
        let addresses = self.member_addresses.lock();
        addresses.first().cloned()
    }

    /// Records another node's announcement that it is waiting to bootstrap.
    ///
    /// # Errors
    ///
    /// Returns the reason why the announcing node cannot count toward `-bootstrap-expect`. The message is sent back to
    /// that node, which logs it.
    pub async fn handle_notify(&self, node: &Node, notify: NotifyRequest) -> Result<(), String> {
        let Some(record) = notify.peer.filter(|peer| peer.id != 0) else {
            return Err("bootstrap announcement does not identify the node that sent it".to_owned());
        };
        if self.expect == 0 || node.membership().is_initialized() || node.leader().is_some() {
            return Ok(());
        }
        if notify.expect != self.expect as u64 {
            return Err(format!(
                "-bootstrap-expect is {} on the sender but {} on the receiver; use the same value on all nodes",
                notify.expect, self.expect
            ));
        }
        if record.id != self.me.id.0 && (record.name == self.me.name || record.address == self.me.address) {
            return Err(format!(
                "node ID {} or address {} is in use by a live node; each node needs a unique ID and address",
                self.me.name, self.me.address
            ));
        }
        self.client.check_resolvable(&record.address).await?;
        let peer = Peer::from(&record);
        let mut coordinator = self.coordinator.lock();
        let is_new = !coordinator.has_announced(&peer);
        coordinator.step(BootstrapEvent::Announced(peer));
        if is_new {
            info!(name = %record.name, address = %record.address, heard = coordinator.announcement_count(), expect = self.expect, "received bootstrap announcement");
            self.announcement_received.notify_one();
        }
        Ok(())
    }

    /// Reserves this node for `attempt`. The reservation is durable when this returns.
    ///
    /// # Errors
    ///
    /// Returns the reason for a rejection. The message is sent back to the coordinator, which logs it.
    pub async fn reserve(&self, node: &Node, attempt: BootstrapAttempt) -> Result<(), String> {
        if self.expect == 0 {
            return Err("the node was not started with -bootstrap-expect".to_owned());
        }
        if attempt.secret.is_none() {
            return Err(Error::NoSecret.to_string());
        }
        if let Some(member) = self.existing_member() {
            return Err(format!("the node has found an existing cluster at {member}"));
        }
        let initialized = || node.membership().is_initialized();
        let rule = |reservation: &BootstrapReservation, released: Option<&BootstrapAttempt>| {
            reservation.decide_reservation(&attempt, initialized(), released)
        };
        self.decide_and_persist(attempt.coordinator, rule).await
    }

    /// Handles a request to abandon a bootstrap attempt that this node coordinates. May block on an fsync.
    pub fn handle_release(&self, node: &Node, release: ReleaseRequest) -> ReleaseResponse {
        let mut reservation = self.reservation.lock();
        let (is_abandoned, record) = reservation.decide_release(release, node.membership().is_initialized());
        let written = record.is_none_or(|record| self.persist_record(&mut reservation, record).is_ok());
        ReleaseResponse {
            responder: self.me.id.0,
            released: is_abandoned && written,
        }
    }

    /// Durably records that this node is about to request a join, so that it grants no reservation while the outcome is
    /// unknown.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Reserved`] if this node is reserved for an attempt that may still succeed, and [`Error::Io`] once
    /// a write of the reservation file has failed.
    pub async fn begin_join(&self, node: &Node) -> Result<(), Error> {
        if node.membership().is_initialized() {
            return Ok(());
        }
        let result = self
            .decide_and_persist(0, |reservation, released| reservation.decide_join(released))
            .await;
        result.map_err(|why| self.rejection_error(why))
    }

    /// Records that the join definitely failed, so that this node may grant reservations again. Blocks until the
    /// reservation file has been fsynced.
    pub fn record_join_failed(&self) -> Result<(), Error> {
        let mut reservation = self.reservation.lock();
        if !reservation.record().joining {
            return Ok(());
        }
        let record = ReservationRecord {
            joining: false,
            ..reservation.record().clone()
        };
        self.persist_record(&mut reservation, record)
    }

    /// Checks that this node may form a single-node cluster: it is not reserved for an attempt, and no earlier join may
    /// have succeeded.
    ///
    /// # Errors
    ///
    /// Returns [`Error::JoinOutcomeUnknown`], [`Error::Reserved`] or [`Error::Io`] otherwise.
    pub async fn check_can_form_cluster(&self) -> Result<(), Error> {
        if self.reservation.lock().record().joining {
            return Err(Error::JoinOutcomeUnknown(self.path.clone()));
        }
        let result = self
            .decide_and_persist(0, |reservation, released| reservation.decide_single_node(released))
            .await;
        result.map_err(|why| self.rejection_error(why))
    }

    /// Forms a single-node cluster with a new secret, if [`Self::check_can_form_cluster`] allows it.
    pub async fn initialize_single_node(&self, node: &Node) -> Result<(), Error> {
        self.check_can_form_cluster().await?;
        self.secret.store(&SecretRecord::generate()?)?;
        Ok(node.membership().initialize(vec![self.me.clone()]).await?)
    }

    /// Initializes the cluster for `attempt`. This node must be the attempt's coordinator, and every voter must have
    /// granted its reservation. Returns false if the attempt has been abandoned.
    pub async fn initialize(&self, node: &Node, attempt: &BootstrapAttempt) -> Result<bool, Error> {
        if !self.reservation.lock().begin_initialize(attempt) {
            return Ok(false);
        }
        let voters = attempt.voters.iter().map(Peer::from).collect();
        let initialized = node.membership().initialize(voters).await;
        if initialized.is_err() && !node.membership().is_initialized() {
            self.reservation.lock().abort_initialize();
        }
        initialized?;
        Ok(true)
    }

    /// Evaluates `rule` and, if it returns a new reservation record, persists that record. If this node is reserved for
    /// a conflicting attempt, checks that the attempt can no longer succeed and evaluates `rule` again.
    ///
    /// `rival` is the incarnation of the coordinator that requests the reservation, or 0 if this node wants to join a
    /// cluster or form a single-node cluster.
    async fn decide_and_persist<F>(&self, rival: u64, rule: F) -> Result<(), String>
    where
        F: Fn(&BootstrapReservation, Option<&BootstrapAttempt>) -> ReservationDecision,
    {
        let mut released = None;
        // The lock is not held while peers are queried, so the reservation can change in the meantime. The second
        // iteration therefore decides again, and `released` applies only to the attempt that was checked.
        for _ in 0..2 {
            let existing = {
                let mut reservation = self.reservation.lock();
                match rule(&reservation, released.as_ref()) {
                    ReservationDecision::Unchanged => return Ok(()),
                    ReservationDecision::Grant(record) => {
                        return self
                            .persist_record(&mut reservation, record)
                            .map_err(|error| error.to_string());
                    }
                    ReservationDecision::CheckExisting(existing) => existing,
                    ReservationDecision::Reject(why) => return Err(why),
                }
            };
            self.check_abandoned(&existing, rival).await?;
            released = Some(existing);
        }
        Err("the node's bootstrap reservation was changed by a concurrent request".to_owned())
    }

    /// Checks that `existing`, another coordinator's attempt, can no longer succeed. To find out, sends a
    /// [`ReleaseRequest`] to that coordinator. The request also lets that coordinator abandon its attempt in favor of
    /// the competing coordinator whose incarnation is `rival`.
    async fn check_abandoned(&self, existing: &BootstrapAttempt, rival: u64) -> Result<(), String> {
        let Some(coordinator) = existing.voters.iter().find(|voter| voter.id == existing.coordinator) else {
            return Err("bootstrap reservation does not identify a coordinator".to_owned());
        };
        let release = ReleaseRequest {
            coordinator: existing.coordinator,
            attempt_number: existing.number,
            rival,
        };
        let response = self
            .client
            .release(&coordinator.address, release, self.client.request_timeout())
            .await;
        match response {
            // A different incarnation responded at the coordinator's address, so the coordinator no longer exists. It
            // may have initialized the cluster before its data directory was replaced, so check whether any of the
            // other voters has become a member.
            Ok(response) if response.responder != existing.coordinator => {
                self.check_other_voters_uninitialized(existing).await
            }
            Ok(response) if response.released => Ok(()),
            Ok(_) => Err(format!(
                "the node is reserved for bootstrap coordinator {}, whose attempt is still active",
                coordinator.address
            )),
            Err(error) => Err(format!(
                "the node is reserved for bootstrap coordinator {}, whose attempt could not be checked: {error}",
                coordinator.address
            )),
        }
    }

    /// Checks that none of the other voters of `existing` belongs to a cluster. The caller has already established that
    /// the coordinator is gone, so if this check passes, the attempt can no longer succeed.
    async fn check_other_voters_uninitialized(&self, existing: &BootstrapAttempt) -> Result<(), String> {
        let others = |voter: &&PeerRecord| voter.id != existing.coordinator && voter.id != self.me.id.0;
        for voter in existing.voters.iter().filter(others) {
            let response = self.client.probe(&voter.address, self.client.request_timeout()).await;
            let description = response.map_err(|error| {
                format!(
                    "the node is reserved for a bootstrap attempt that includes voter {}, whose state could not be \
                     checked: {error}",
                    voter.address
                )
            })?;
            let same = description.peer.is_some_and(|peer| peer.id == voter.id);
            if same && description.initialized {
                return Err(format!(
                    "the node is reserved for a bootstrap attempt that includes voter {}, which is already a \
                     cluster member",
                    voter.address
                ));
            }
        }
        Ok(())
    }

    /// Persists `record`. The caller holds the reservation lock, because the fsync must complete before the reservation
    /// changes again. Blocking is acceptable because these writes are short and rare.
    fn persist_record(&self, reservation: &mut BootstrapReservation, record: ReservationRecord) -> Result<(), Error> {
        // Store the secret first, because the new cluster's leader may connect as soon as the reservation is granted.
        let secret = record.reservation.as_ref().and_then(|attempt| attempt.secret.as_ref());
        let stored = secret.map_or(Ok(()), |secret| self.secret.store(secret));
        if let Err(error) = stored.and_then(|()| write_reservation(&self.path, &record)) {
            let reason =
                std::error::Error::source(&error).map_or(error.to_string(), |cause| format!("{error}: {cause}"));
            warn!(error = reason, "could not write bootstrap reservation file");
            reservation.mark_write_failed(reason);
            return Err(error);
        }
        reservation.mark_written(record);
        Ok(())
    }

    /// Converts the reason why this node may not join or form a cluster to an error.
    fn rejection_error(&self, why: String) -> Error {
        let reservation = self.reservation.lock();
        if let Some(reason) = &reservation.write_failure {
            // Waiting cannot help, because only a restart reads the file again.
            return Error::Io {
                what: "could not join or form a cluster".to_owned(),
                source: std::io::Error::other(format!(
                    "{reason}; check the disk and its free space, and restart the node"
                )),
            };
        }
        let coordinator = reservation.record().reservation.as_ref().and_then(|existing| {
            let found = existing.voters.iter().find(|voter| voter.id == existing.coordinator);
            found.map(|voter| voter.address.clone())
        });
        Error::Reserved {
            coordinator: coordinator.unwrap_or_else(|| self.me.address.clone()),
            reason: why,
            path: self.path.clone(),
        }
    }
}

/// How long a node's announcement that it is waiting to bootstrap stays valid, in rounds of the cluster search (see
/// [`crate::search`]). A node that has not repeated its announcement within this many rounds is considered gone. A
/// round lasts one to two seconds.
pub const ANNOUNCEMENT_LIFETIME_ROUNDS: u64 = 8;

/// Maximum number of announcements that a node keeps. They arrive from peers that have no cluster secret.
const ANNOUNCEMENTS_MAX: usize = 128;

/// The coordinator's side of the bootstrap protocol.
///
/// This state machine performs no I/O. It consumes events and returns actions for the caller to execute, and it
/// measures time in rounds of the cluster search (see [`crate::search`]).
///
/// ```text
///  Announced ──► enough nodes, and this node has the smallest incarnation? ──no──► wait
///                  │ yes
///                  ▼
///  RequestReservation(self) ──Reserved──► RequestReservation(others) ──all Reserved──► Initialize
///                  ▲
///                  └── new attempt, if the voter set changed or the attempt was abandoned
/// ```
///
/// Invariants:
/// * Only the smallest incarnation in a voter set requests reservations and initializes the cluster.
/// * The coordinator durably reserves itself before it contacts the others, so an attempt number is never used for two
///   voter sets.
/// * A voter set contains at least `expect` nodes and more than half of the addresses from `-join` or DNS. Any two sets
///   from the same address list therefore share a node, and that node is reserved for only one of them.
#[derive(Debug)]
pub struct Coordinator {
    me: Peer,
    expect: usize,
    rounds: u64,
    announcements: BTreeMap<String, Announcement>,
    active: Option<ActiveAttempt>,
}

#[derive(Debug)]
struct Announcement {
    peer: Peer,
    round: u64,
}

#[derive(Debug)]
struct ActiveAttempt {
    attempt: BootstrapAttempt,
    reserved: BTreeSet<u64>,
}

impl ActiveAttempt {
    /// Returns the voters that have not granted a reservation yet.
    fn unreserved_voters(&self) -> impl Iterator<Item = &PeerRecord> {
        let voters = self.attempt.voters.iter();
        voters.filter(|voter| !self.reserved.contains(&voter.id))
    }
}

/// An input to [`Coordinator::step`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootstrapEvent {
    /// A node announced that it is waiting to bootstrap a cluster.
    Announced(Peer),
    /// A new round of the cluster search started.
    Round {
        /// The number of addresses from `-join` or DNS.
        target_count: usize,
        /// The attempt number to use if a new attempt starts.
        attempt_number: u64,
        /// The cluster secret to use if a new attempt starts.
        secret: SecretRecord,
    },
    /// A voter granted its reservation.
    Reserved {
        /// The voter's incarnation.
        by: NodeId,
        /// The number of the attempt that the voter is reserved for.
        attempt_number: u64,
    },
    /// The current attempt was abandoned in favor of another coordinator's attempt.
    Abandoned,
}

/// An action that the caller of [`Coordinator::step`] must execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BootstrapAction {
    /// Request a reservation from this peer, which may be the local node.
    RequestReservation(Peer, BootstrapAttempt),
    /// All voters are reserved, so initialize the cluster.
    Initialize(BootstrapAttempt),
}

impl Coordinator {
    /// Creates a coordinator that waits for `expect` nodes, including `me`.
    pub fn new(me: Peer, expect: usize) -> Self {
        let mut coordinator = Self {
            me: me.clone(),
            expect,
            rounds: 0,
            announcements: BTreeMap::new(),
            active: None,
        };
        coordinator.record_announcement(me);
        coordinator
    }

    /// Returns a human-readable progress report. `target_count` is the number of addresses from `-join` or DNS.
    pub fn describe_progress(&self, target_count: usize) -> String {
        let mut nodes: Vec<&Peer> = self
            .announcements
            .values()
            .map(|announcement| &announcement.peer)
            .collect();
        nodes.sort_by_key(|peer| peer.id.0);
        let names: Vec<&str> = self.announcements.keys().map(String::as_str).collect();
        let required = self.required_voter_count(target_count);
        let progress = format!(
            "{} of {required} nodes announced themselves ({})",
            nodes.len(),
            names.join(", ")
        );
        match nodes.first() {
            Some(first) if nodes.len() >= required => {
                format!("{progress}; waiting for {} to form the cluster", first.name)
            }
            _ => progress,
        }
    }

    fn required_voter_count(&self, target_count: usize) -> usize {
        self.expect.max(target_count / 2 + 1)
    }

    /// Returns the number of nodes that have announced that they are waiting to bootstrap, including this node.
    pub fn announcement_count(&self) -> usize {
        self.announcements.len()
    }

    /// Returns whether `peer` has announced itself with the same incarnation and address.
    pub fn has_announced(&self, peer: &Peer) -> bool {
        self.announcements
            .get(&peer.name)
            .is_some_and(|announcement| announcement.peer == *peer)
    }

    /// Handles an event and returns the resulting actions.
    pub fn step(&mut self, event: BootstrapEvent) -> Vec<BootstrapAction> {
        match event {
            BootstrapEvent::Announced(peer) => {
                self.record_announcement(peer);
                Vec::new()
            }
            BootstrapEvent::Round {
                target_count: targets,
                attempt_number: attempt,
                secret,
            } => self.start_round(targets, attempt, secret),
            BootstrapEvent::Reserved {
                by,
                attempt_number: attempt,
            } => self.handle_reservation(by, attempt),
            BootstrapEvent::Abandoned => {
                self.active = None;
                Vec::new()
            }
        }
    }

    /// Records an announcement, replacing any earlier announcement with the same name or address. If another node
    /// announces this node's own name or address, its announcement is ignored.
    fn record_announcement(&mut self, peer: Peer) {
        if peer.id != self.me.id && (peer.name == self.me.name || peer.address == self.me.address) {
            return;
        }
        self.announcements
            .retain(|_, announcement| announcement.peer.address != peer.address);
        if peer.id != self.me.id && self.announcements.len() >= ANNOUNCEMENTS_MAX {
            return;
        }
        let round = self.rounds;
        self.announcements
            .insert(peer.name.clone(), Announcement { peer, round });
    }

    fn start_round(&mut self, target_count: usize, number: u64, secret: SecretRecord) -> Vec<BootstrapAction> {
        self.rounds += 1;
        let me = self.me.id;
        let rounds = self.rounds;
        self.announcements.retain(|_, announcement| {
            announcement.peer.id == me || rounds - announcement.round <= ANNOUNCEMENT_LIFETIME_ROUNDS
        });
        let voters = self.sorted_voters();
        let enough = voters.len() >= self.required_voter_count(target_count);
        let smallest = voters.first().is_some_and(|voter| voter.id == me.0);
        if !enough || !smallest {
            self.active = None;
            return Vec::new();
        }
        // Keep the current attempt while the voter set is unchanged, so that the reservations collected so far remain
        // valid.
        if self
            .active
            .as_ref()
            .is_none_or(|active| active.attempt.voters != voters)
        {
            let attempt = BootstrapAttempt {
                coordinator: me.0,
                number,
                voters,
                secret: Some(secret),
            };
            let reserved = BTreeSet::new();
            self.active = Some(ActiveAttempt { attempt, reserved });
        }
        self.next_actions()
    }

    fn handle_reservation(&mut self, by: NodeId, number: u64) -> Vec<BootstrapAction> {
        let Some(active) = &mut self.active else {
            return Vec::new();
        };
        if active.attempt.number != number || !active.reserved.insert(by.0) {
            return Vec::new();
        }
        if by == self.me.id || active.unreserved_voters().next().is_none() {
            self.next_actions()
        } else {
            Vec::new()
        }
    }

    fn next_actions(&self) -> Vec<BootstrapAction> {
        let Some(active) = &self.active else {
            return Vec::new();
        };
        if !active.reserved.contains(&self.me.id.0) {
            return vec![BootstrapAction::RequestReservation(
                self.me.clone(),
                active.attempt.clone(),
            )];
        }
        let requests: Vec<BootstrapAction> = active
            .unreserved_voters()
            .map(|voter| BootstrapAction::RequestReservation(voter.into(), active.attempt.clone()))
            .collect();
        if requests.is_empty() {
            return vec![BootstrapAction::Initialize(active.attempt.clone())];
        }
        requests
    }

    fn sorted_voters(&self) -> Vec<PeerRecord> {
        let mut voters: Vec<PeerRecord> = self
            .announcements
            .values()
            .map(|announcement| (&announcement.peer).into())
            .collect();
        voters.sort();
        voters
    }
}

/// The reservation of one incarnation, and the rules for changing it.
///
/// This type performs no I/O. Each `decide_*` method returns a decision, usually a [`ReservationDecision`], that
/// specifies what must be durable before the caller responds.
///
/// ```text
///            Grant                            Grant, once the old attempt is released
///  unreserved ───────► reserved (attempt) ─────────────────────────────────────► reserved (another)
///   │ ▲                     │ coordinator: begin_initialize
///   │ └── released          ▼
///   └──► joining      initializing ──► cluster member: grants no further reservations
/// ```
///
/// Invariants:
///
/// * Only the coordinator initializes an attempt, and only while it is itself reserved for that attempt.
/// * A reservation is replaced only when its attempt can no longer succeed. Either the coordinator has durably
///   abandoned the attempt or started a later one, or the coordinator's incarnation is gone and none of the attempt's
///   voters belongs to a cluster.
/// * A node that may have joined a cluster grants no reservations.
///
/// Two voter sets that share an incarnation are therefore never both initialized, because that incarnation would have
/// to be reserved for both at the same time.
#[derive(Debug)]
pub struct BootstrapReservation {
    me: NodeId,
    record: ReservationRecord,
    initializing: bool,
    /// The error message of a failed write of the reservation file.
    write_failure: Option<String>,
}

/// Whether a node may grant a reservation, join a cluster or form one, as decided by [`BootstrapReservation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReservationDecision {
    /// Allowed, and the required state is already on disk.
    Unchanged,
    /// Allowed once this record is durable.
    Grant(ReservationRecord),
    /// Undecided. The node is reserved for the contained attempt, so the caller must first check whether that attempt
    /// can still succeed.
    CheckExisting(BootstrapAttempt),
    /// Not allowed. Contains the reason.
    Reject(String),
}

impl BootstrapReservation {
    /// Restores the reservation state from `record`, the last record that was written to disk. `me` is this node's
    /// incarnation (the random ID of its data directory).
    pub fn new(me: NodeId, record: ReservationRecord) -> Self {
        Self {
            me,
            record,
            initializing: false,
            write_failure: None,
        }
    }

    /// Returns the record as last written to disk.
    pub fn record(&self) -> &ReservationRecord {
        &self.record
    }

    /// Makes `record` the current state. Call this method after `record` has been durably written.
    pub fn mark_written(&mut self, record: ReservationRecord) {
        self.record = record;
    }

    /// Records that writing the reservation file failed. The file's content is now unknown, so all further requests are
    /// rejected.
    pub fn mark_write_failed(&mut self, reason: String) {
        self.write_failure = Some(reason);
    }

    /// Returns the number for this node's next attempt as coordinator.
    pub fn next_attempt_number(&self) -> u64 {
        self.record.last_attempt_number + 1
    }

    /// Decides whether this node may grant a reservation for `attempt`. `initialized` is true if this node already
    /// belongs to a cluster. `released` is an earlier attempt that the caller has confirmed can no longer succeed.
    pub fn decide_reservation(
        &self,
        attempt: &BootstrapAttempt,
        initialized: bool,
        released: Option<&BootstrapAttempt>,
    ) -> ReservationDecision {
        if let Some(reason) = &self.write_failure {
            return make_rejection(reason);
        }
        if initialized {
            return make_rejection("the node is already part of a cluster");
        }
        if self.record.joining {
            return make_rejection("joining a cluster");
        }
        if let Some(error) = self.find_attempt_error(attempt) {
            return ReservationDecision::Reject(error);
        }
        let Some(existing) = &self.record.reservation else {
            return self.grant(attempt);
        };
        if existing == attempt {
            return ReservationDecision::Unchanged;
        }
        if existing.coordinator == attempt.coordinator {
            // A higher attempt number implies that the coordinator has durably abandoned the earlier attempt.
            return if attempt.number > existing.number && !self.initializing {
                self.grant(attempt)
            } else {
                make_rejection("the node is reserved for a later bootstrap attempt by the same coordinator")
            };
        }
        if released == Some(existing) {
            return self.grant(attempt);
        }
        if existing.coordinator != self.me.0 {
            return ReservationDecision::CheckExisting(existing.clone());
        }
        // This node coordinates the conflicting attempt, so it can decide locally whether to abandon it.
        if self.yields_to(attempt.coordinator) {
            self.grant(attempt)
        } else {
            make_rejection("the node is coordinating its own bootstrap attempt")
        }
    }

    /// Decides whether to abandon an attempt that this node coordinates. Returns whether the attempt is abandoned, and
    /// any record that must be durable before the caller responds.
    pub fn decide_release(&self, release: ReleaseRequest, initialized: bool) -> (bool, Option<ReservationRecord>) {
        if self.write_failure.is_some() || release.coordinator != self.me.0 {
            return (false, None);
        }
        let current =
            |attempt: &BootstrapAttempt| attempt.coordinator == self.me.0 && attempt.number == release.attempt_number;
        if !self.record.reservation.as_ref().is_some_and(current) {
            // An attempt that was recorded but is no longer current has been durably abandoned, even if this node has
            // since joined another cluster. An attempt number that was never recorded means that the reservation file
            // was lost, so the state of that attempt is unknown.
            return (release.attempt_number <= self.record.last_attempt_number, None);
        }
        if initialized || !self.yields_to(release.rival) {
            return (false, None);
        }
        let mut record = self.record.clone();
        record.reservation = None;
        (true, Some(record))
    }

    /// Decides whether this node may request to join a cluster.
    pub fn decide_join(&self, released: Option<&BootstrapAttempt>) -> ReservationDecision {
        self.decide_drop_reservation(released, true)
    }

    /// Decides whether this node may form a single-node cluster.
    pub fn decide_single_node(&self, released: Option<&BootstrapAttempt>) -> ReservationDecision {
        self.decide_drop_reservation(released, false)
    }

    /// Marks `attempt` as initializing, so that it can no longer be abandoned. All of its voters must be reserved.
    /// Returns false if the attempt was already abandoned.
    pub fn begin_initialize(&mut self, attempt: &BootstrapAttempt) -> bool {
        let current = attempt.coordinator == self.me.0 && self.record.reservation.as_ref() == Some(attempt);
        self.initializing |= current && self.write_failure.is_none();
        current && self.initializing
    }

    /// Records that initialization failed and had no effect.
    pub fn abort_initialize(&mut self) {
        self.initializing = false;
    }

    /// Decides whether this node may give up its reservation, if it has one, in order to join a cluster or form a
    /// single-node cluster. `joining` is the new value of [`ReservationRecord::joining`].
    fn decide_drop_reservation(&self, released: Option<&BootstrapAttempt>, joining: bool) -> ReservationDecision {
        if let Some(reason) = &self.write_failure {
            return make_rejection(reason);
        }
        match &self.record.reservation {
            Some(_) if self.initializing => make_rejection("the node is initializing its own cluster"),
            Some(existing) if released != Some(existing) && existing.coordinator != self.me.0 => {
                ReservationDecision::CheckExisting(existing.clone())
            }
            None if self.record.joining == joining => ReservationDecision::Unchanged,
            Some(_) | None => ReservationDecision::Grant(ReservationRecord {
                last_attempt_number: self.record.last_attempt_number,
                reservation: None,
                joining,
            }),
        }
    }

    fn grant(&self, attempt: &BootstrapAttempt) -> ReservationDecision {
        let mut record = self.record.clone();
        record.reservation = Some(attempt.clone());
        if attempt.coordinator == self.me.0 {
            record.last_attempt_number = record.last_attempt_number.max(attempt.number);
        }
        ReservationDecision::Grant(record)
    }

    /// Returns whether this node would abandon the attempt that it coordinates in favor of the coordinator whose
    /// incarnation is `rival`. The smaller incarnation takes precedence. A `rival` of 0, which represents a node that
    /// wants to join a cluster or form a single-node cluster, therefore takes precedence over every coordinator. A
    /// coordinator that is already initializing its cluster never abandons its attempt.
    fn yields_to(&self, rival: u64) -> bool {
        !self.initializing && rival < self.me.0
    }

    fn find_attempt_error(&self, attempt: &BootstrapAttempt) -> Option<String> {
        if attempt.voters.iter().map(|voter| voter.id).min() != Some(attempt.coordinator) {
            return Some(
                "invalid bootstrap attempt: the coordinator is not the voter with the lowest data directory ID"
                    .to_owned(),
            );
        }
        let is_listed = attempt.voters.iter().any(|voter| voter.id == self.me.0);
        if !is_listed {
            return Some(format!(
                "invalid bootstrap attempt: its voters do not include this node (data directory ID {})",
                self.me
            ));
        }
        let reused = attempt.coordinator == self.me.0
            && attempt.number <= self.record.last_attempt_number
            && self.record.reservation.as_ref() != Some(attempt);
        reused.then(|| "invalid bootstrap attempt: the coordinator has already used this attempt number".to_owned())
    }
}

fn make_rejection(text: &str) -> ReservationDecision {
    ReservationDecision::Reject(text.to_owned())
}

pub(crate) const RESERVATION_FILE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QRLTPROM",
    version: 1,
};

/// The content of the reservation file.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ReservationRecord {
    /// The highest attempt number that this node has used as coordinator.
    #[prost(uint64, tag = "1")]
    pub last_attempt_number: u64,
    /// The attempt that this node is reserved for.
    #[prost(message, optional, tag = "2")]
    pub reservation: Option<BootstrapAttempt>,
    /// True if this node has requested a join that is not known to have failed.
    #[prost(bool, tag = "3")]
    pub joining: bool,
}

/// Returns the path of the reservation file in a data directory.
pub fn reservation_path(dir: &Path) -> PathBuf {
    dir.join("reservation")
}

/// Reads the reservation file. Returns an empty record if the file does not exist.
///
/// # Errors
///
/// Returns [`Error::Corrupt`] or [`Error::Io`] if the file cannot be loaded.
pub fn read_reservation(path: &Path) -> Result<ReservationRecord, Error> {
    let record: Option<ReservationRecord> = RESERVATION_FILE_FORMAT.read(path)?;
    Ok(record.unwrap_or_default())
}

/// Atomically and durably replaces the reservation file. Blocks on two fsyncs.
///
/// # Errors
///
/// After an [`Error::Io`], the file contains either the old or the new record.
pub fn write_reservation(path: &Path, record: &ReservationRecord) -> Result<(), Error> {
    Ok(RESERVATION_FILE_FORMAT.write(path, record)?)
}
