//! Encodes and decodes log entries, votes and memberships. See docs/internals/formats.md#log-entries.
//!
//! An entry's body is a kind byte followed by a protobuf message. The log's frame adds the position, the length and the
//! checksum.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::{Buf, Bytes};
use openraft::EntryPayload;
use openraft::impls::leader_id_std::LeaderId;
use prost::Message;
use protocol::Position;
use protocol::entry::{Command, LoadEntry, LoadFormat};

use crate::raft::entry_body::{KIND_BLANK, KIND_COMMAND, KIND_MEMBERSHIP, encode_body};
use crate::raft::proposal::{
    LogId, MemberRecord, Membership, Proposal, RaftEntry, StoredMembership, Vote, log_id, position,
};

/// A vote: the node that was voted for in a term, and whether a quorum has granted the vote.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct VoteMessage {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(fixed64, tag = "2")]
    pub node: u64,
    #[prost(bool, tag = "3")]
    pub committed: bool,
}

/// A cluster membership: the voters and a record for every node.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct MembershipMessage {
    #[prost(message, repeated, tag = "1")]
    pub voter_sets: Vec<VoterSet>,
    #[prost(message, repeated, tag = "2")]
    pub nodes: Vec<NodeMessage>,
    /// The position of the membership's log entry. Omitted when the message is stored inside that entry.
    #[prost(message, optional, tag = "3")]
    pub position: Option<Position>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct VoterSet {
    #[prost(fixed64, repeated, tag = "1")]
    pub ids: Vec<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct NodeMessage {
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(string, tag = "3")]
    pub address: String,
    #[prost(bool, tag = "4")]
    pub voter: bool,
    #[prost(fixed64, tag = "5")]
    pub cluster: u64,
}

/// The same type as [`Vote`], whose name involves a private type and so cannot appear in these public conversions.
type PlainVote = openraft::impls::Vote<LeaderId<u64, u64>>;

impl From<&PlainVote> for VoteMessage {
    fn from(vote: &PlainVote) -> Self {
        Self {
            term: vote.leader_id.term,
            node: vote.leader_id.voted_for,
            committed: vote.committed,
        }
    }
}

impl From<VoteMessage> for PlainVote {
    fn from(message: VoteMessage) -> Self {
        let leader_id = LeaderId {
            term: message.term,
            voted_for: message.node,
        };
        Self {
            leader_id,
            committed: message.committed,
        }
    }
}

/// Returns the body of an entry's log record. A command reuses its existing encoding.
pub(super) fn encode_entry(entry: &RaftEntry) -> Bytes {
    match &entry.payload {
        EntryPayload::Blank => Bytes::from_static(&[KIND_BLANK]),
        EntryPayload::Normal(proposal) => proposal.bytes().clone(),
        EntryPayload::Membership(membership) => encode_membership(membership),
    }
}

/// Encodes a membership as the body of a log record.
pub(super) fn encode_membership(membership: &Membership) -> Bytes {
    encode_body(KIND_MEMBERSHIP, &to_membership_message(membership, None))
}

/// Decodes an entry from its position and body.
///
/// # Errors
///
/// Returns `InvalidData`, including the position, if the body is malformed or has an unknown kind.
pub(super) fn decode_entry(at: Position, mut bytes: Bytes) -> io::Result<RaftEntry> {
    let invalid = |what: String| {
        let text = format!("entry {} of term {}: {what}", at.index, at.term);
        io::Error::new(io::ErrorKind::InvalidData, text)
    };
    let encoded = bytes.clone();
    if bytes.is_empty() {
        return Err(invalid("empty body".to_owned()));
    }
    let payload = match bytes.get_u8() {
        KIND_BLANK => EntryPayload::Blank,
        KIND_MEMBERSHIP => {
            let message = MembershipMessage::decode(bytes).map_err(|e| invalid(e.to_string()))?;
            EntryPayload::Membership(to_membership(&message).map_err(|e| invalid(e.to_string()))?)
        }
        KIND_COMMAND => {
            let command = Command::from_bytes(bytes).map_err(|e| invalid(e.to_string()))?;
            EntryPayload::Normal(Proposal::from_decoded(encoded, command))
        }
        kind => {
            return Err(invalid(format!(
                "unknown entry kind {kind}: the entry was written by a newer version of Quorlite; upgrade this node"
            )));
        }
    };
    Ok(RaftEntry {
        log_id: log_id(at),
        payload,
    })
}

/// Decodes the entry at `at` if it is a membership entry, and returns `None` otherwise.
pub(super) fn decode_if_membership(at: Position, body: &Bytes) -> io::Result<Option<Membership>> {
    if body.first() != Some(&KIND_MEMBERSHIP) {
        return Ok(None);
    }
    match decode_entry(at, body.clone())?.payload {
        EntryPayload::Membership(membership) => Ok(Some(membership)),
        EntryPayload::Blank | EntryPayload::Normal(_) => Ok(None),
    }
}

/// A partial view of a command that decodes only its database import action ([`protocol::entry::CommandAction::Load`]).
#[derive(Clone, PartialEq, Message)]
struct LoadView {
    #[prost(message, optional, tag = "6")]
    load: Option<LoadEntry>,
}

/// Returns the database import (load) action in an entry's body, if there is one. If the entry is a write, its
/// statements are neither decoded nor copied.
pub(crate) fn decode_load(body: &[u8]) -> io::Result<Option<LoadEntry>> {
    match body.split_first() {
        Some((&KIND_COMMAND, command)) => Ok(LoadView::decode(command)?.load),
        Some(_) | None => Ok(None),
    }
}

/// A partial view of a command that decodes only its timestamp.
#[derive(Clone, PartialEq, Message)]
struct TimestampView {
    #[prost(message, optional, tag = "2")]
    write: Option<WriteTimestamp>,
    #[prost(message, optional, tag = "6")]
    load: Option<LoadEntry>,
    #[prost(message, optional, tag = "9")]
    transaction: Option<TransactionTimestamp>,
    #[prost(message, optional, tag = "8")]
    settings: Option<SettingsTimestamp>,
}

#[derive(Clone, PartialEq, Message)]
struct SettingsTimestamp {
    #[prost(sint64, optional, tag = "8")]
    clock_us: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
struct TransactionTimestamp {
    #[prost(sint64, tag = "9")]
    clock_us: i64,
}

#[derive(Clone, PartialEq, Message)]
struct WriteTimestamp {
    #[prost(sint64, tag = "4")]
    clock_us: i64,
}

/// Returns when an entry was proposed, in microseconds since the Unix epoch. Returns `None` unless the entry is a
/// write, a transaction commit, a change of a restored setting, or the final entry of a load that was not canceled. If the
/// entry is a write, its statements are neither decoded nor copied.
pub(crate) fn decode_timestamp(body: &[u8]) -> io::Result<Option<i64>> {
    let Some((&KIND_COMMAND, command)) = body.split_first() else {
        return Ok(None);
    };
    let view = TimestampView::decode(command)?;
    let load = view.load.filter(|load| load.form() != LoadFormat::Cancel);
    let write_us = view.write.map(|write| write.clock_us);
    let transaction_us = view.transaction.map(|transaction| transaction.clock_us);
    let settings_us = view.settings.and_then(|settings| settings.clock_us);
    Ok(write_us
        .or(transaction_us)
        .or(settings_us)
        .or(load.map(|load| load.clock_us)))
}

pub(super) fn encode_vote(vote: &Vote) -> Bytes {
    VoteMessage::from(vote).encode_to_vec().into()
}

/// Returns the term of an encoded vote.
pub(crate) fn decode_vote_term(bytes: &[u8]) -> io::Result<u64> {
    Ok(decode_vote(bytes)?.leader_id.term)
}

pub(super) fn decode_vote(bytes: &[u8]) -> io::Result<Vote> {
    VoteMessage::decode(bytes)
        .map(Vote::from)
        .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, format!("could not decode vote: {e}")))
}

/// Converts a membership to its message. `at` is the position of its log entry, which is needed when the message is
/// stored outside that entry.
pub(super) fn to_membership_message(membership: &Membership, at: Option<&LogId>) -> MembershipMessage {
    let voter_sets = membership
        .get_joint_config()
        .iter()
        .map(|set| VoterSet {
            ids: set.iter().copied().collect(),
        })
        .collect();
    let nodes = membership
        .nodes()
        .map(|(id, record)| NodeMessage {
            id: *id,
            name: record.name.clone(),
            address: record.address.clone(),
            voter: record.voter,
            cluster: record.cluster,
        })
        .collect();
    MembershipMessage {
        voter_sets,
        nodes,
        position: at.map(position),
    }
}

/// Encodes a membership and the position of its log entry, in the form that the state machine stores.
pub(super) fn encode_stored_membership(membership: &Membership, at: &LogId) -> Bytes {
    to_membership_message(membership, Some(at)).encode_to_vec().into()
}

/// Decodes the output of [`encode_stored_membership`].
pub(super) fn decode_stored_membership(bytes: &[u8]) -> io::Result<StoredMembership> {
    let message = MembershipMessage::decode(bytes)
        .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, format!("could not decode membership: {e}")))?;
    Ok(StoredMembership::new(
        message.position.map(log_id),
        to_membership(&message)?,
    ))
}

fn to_membership(message: &MembershipMessage) -> io::Result<Membership> {
    let sets: Vec<BTreeSet<u64>> = message
        .voter_sets
        .iter()
        .map(|set| set.ids.iter().copied().collect())
        .collect();
    let nodes: BTreeMap<u64, MemberRecord> = message
        .nodes
        .iter()
        .map(|n| {
            (
                n.id,
                MemberRecord {
                    name: n.name.clone(),
                    address: n.address.clone(),
                    voter: n.voter,
                    cluster: n.cluster,
                },
            )
        })
        .collect();
    if sets.is_empty() && nodes.is_empty() {
        return Ok(Membership::default());
    }
    Membership::new(sets, nodes)
        .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, format!("invalid membership: {e}")))
}
