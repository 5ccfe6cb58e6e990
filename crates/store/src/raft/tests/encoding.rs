//! Tests that the on-disk and wire encodings round-trip and match their fixtures, and that invalid input is rejected.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::impls::leader_id_std::LeaderId;
use openraft::raft::{AppendEntriesRequest, AppendError, ConflictHint, VoteRequest};
use protocol::Position;
use protocol::entry::{Command, CommandAction, SettingsChange, TransactionCommit};
use protocol::request::WriteRequest;
use protocol::version::ClusterVersion;
use sql_syntax::Setting;

use crate::raft::entry_body::encode_command;
use crate::raft::proposal::{MemberRecord, Membership, RaftEntry, TypeConfig, Vote, log_id};
use crate::raft::tests::make_proposal;
use crate::raft::{codec, messages};

fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

fn make_vote(term: u64, node: u64) -> Vote {
    Vote {
        leader_id: LeaderId { term, voted_for: node },
        committed: true,
    }
}

fn make_joint_membership() -> Membership {
    let record = |name: &str| MemberRecord {
        name: name.to_owned(),
        address: format!("{name}:4002"),
        voter: true,
        cluster: 0xc1,
    };
    let nodes = BTreeMap::from([(7, record("a")), (u64::MAX, record("b")), (9, record("c"))]);
    Membership::new(vec![BTreeSet::from([7, u64::MAX]), BTreeSet::from([7])], nodes).expect("valid membership")
}

fn make_sample_entries() -> Vec<RaftEntry> {
    let mut command = Command::new(Some(CommandAction::Write(WriteRequest::default())));
    command.executed_at = Some(at(4, 3));
    command.stamp_version(ClusterVersion::V8);
    let mut empty = Command::new(None);
    empty.stamp_version(ClusterVersion::V8);
    [
        EntryPayload::Blank,
        EntryPayload::Membership(make_joint_membership()),
        EntryPayload::Normal(make_proposal(command)),
        EntryPayload::Normal(make_proposal(empty)),
    ]
    .into_iter()
    .enumerate()
    .map(|(i, payload)| RaftEntry {
        log_id: log_id(at(4, i as u64 + 1)),
        payload,
    })
    .collect()
}

#[test]
fn every_entry_kind_round_trips() {
    for entry in make_sample_entries() {
        let decoded = codec::decode_entry(at(4, entry.log_id.index), codec::encode_entry(&entry)).expect("readable");
        assert_eq!(decoded, entry);
    }
}

#[test]
fn frozen_format_of_entry_bodies() {
    fixtures::check_message::<codec::MembershipMessage>("membership");
    fixtures::check_message::<codec::VoteMessage>("vote");
    let mut bodies = BTreeMap::new();
    for entry in make_sample_entries() {
        let label = match entry.payload {
            EntryPayload::Blank => "blank",
            EntryPayload::Membership(_) => "membership",
            EntryPayload::Normal(_) => "command",
        };
        bodies.insert(label, codec::encode_entry(&entry).to_vec());
    }
    for kind in 0..=u8::MAX {
        let decoded = codec::decode_entry(at(4, 1), Bytes::from(vec![kind]));
        let is_unknown = decoded.is_err_and(|error| error.to_string().contains("unknown entry kind"));
        let has_fixture = bodies.values().any(|body| body[0] == kind);
        assert!(is_unknown || has_fixture, "entry kind {kind} has no fixture");
    }
    fixtures::check_encodings("entry-bodies", bodies);
}

#[test]
fn frozen_format_of_settings_in_entries() {
    let bits = Setting::ALL.map(|setting| (setting.name(), setting.bit().to_le_bytes().to_vec()));
    fixtures::check_encodings("setting-bits", bits);
}

#[test]
fn frozen_format_of_raft_messages() {
    fixtures::check_message::<messages::StreamHeader>("raft-stream-header");
    fixtures::check_message::<messages::ControlRequest>("raft-control-request");
    fixtures::check_message::<messages::ControlResponse>("raft-control-response");
    fixtures::check_message::<messages::AppendMessage>("raft-append-request");
    fixtures::check_message::<messages::AppendResponse>("raft-append-response");
    fixtures::check_message::<messages::BulkFrame>("raft-bulk-frame");
}

#[test]
fn unknown_entry_kind_is_named_in_the_error() {
    let error = codec::decode_entry(at(2, 5), Bytes::from_static(&[9, 1, 2])).expect_err("kind 9 is unknown");
    assert!(
        error.to_string().contains("entry 5 of term 2: unknown entry kind 9"),
        "{error}"
    );
    assert!(codec::decode_entry(at(2, 5), Bytes::new()).is_err());
}

#[test]
fn command_of_an_unsupported_version_is_rejected() {
    let older = common::OLDER_RELEASE_HINT;
    let next = ClusterVersion::NEWEST.number() + 1;
    for (version, hint) in [(0, older), (6, older), (7, older), (next, "upgrade this node")] {
        let mut command = Command::new(None);
        command.version = version;
        let error = codec::decode_entry(at(1, 1), encode_command(&command)).expect_err("unsupported");
        let message = error.to_string();
        assert!(message.contains(&format!("version {version},")), "{message}");
        assert!(message.ends_with(hint), "{message}");
    }
}

#[test]
fn votes_and_memberships_round_trip() {
    let vote = make_vote(3, u64::MAX);
    assert_eq!(codec::decode_vote(&codec::encode_vote(&vote)).expect("readable"), vote);
    let bytes = codec::encode_stored_membership(&make_joint_membership(), &log_id(at(2, 8)));
    let decoded = codec::decode_stored_membership(&bytes).expect("readable");
    assert_eq!(decoded.membership(), &make_joint_membership());
    assert_eq!(decoded.log_id(), &Some(log_id(at(2, 8))));
}

#[test]
fn append_and_vote_requests_round_trip() {
    let request = AppendEntriesRequest::<TypeConfig> {
        vote: make_vote(4, 7),
        prev_log_id: None,
        entries: make_sample_entries(),
        leader_commit: Some(log_id(at(4, 2))),
    };
    let frame = messages::encode_frame(&messages::AppendMessage::from(&request));
    let message: messages::AppendMessage = messages::decode_frame(frame).expect("readable");
    let decoded = AppendEntriesRequest::<TypeConfig>::try_from(message).expect("valid");
    assert_eq!(
        (decoded.vote, decoded.prev_log_id, decoded.leader_commit),
        (request.vote, None, request.leader_commit)
    );
    assert_eq!(decoded.entries, request.entries);

    let mut request = VoteRequest::<TypeConfig>::new(make_vote(5, 9), Some(log_id(at(4, 4))));
    request.leadership_transfer_from = Some(make_vote(4, 8));
    let message: messages::VoteRequestMessage =
        messages::decode_frame(messages::encode_frame(&messages::VoteRequestMessage::from(&request)))
            .expect("readable");
    assert_eq!(VoteRequest::<TypeConfig>::try_from(message).expect("valid"), request);
}

#[test]
fn every_append_response_round_trips() {
    let id = log_id(at(4, 4));
    let conflict = |hint| Err(AppendError::Conflict { log_id: id, hint });
    for result in [
        Ok(None),
        Ok(Some(id)),
        conflict(None),
        conflict(Some(ConflictHint::new(Vec::new()))),
        conflict(Some(ConflictHint::new(vec![log_id(at(1, 1)), log_id(at(2, 3))]))),
        Err(AppendError::HigherVote(make_vote(9, 1))),
    ] {
        let frame = messages::encode_frame(&messages::AppendResponse::from(&result));
        let message = messages::decode_frame(frame).expect("readable");
        assert_eq!(messages::to_append_result(message).expect("valid"), result);
    }
}

#[test]
fn malformed_response_is_rejected() {
    assert!(messages::to_append_result(messages::AppendResponse::default()).is_err());
    assert!(messages::decode_frame::<messages::ControlResponse>(Bytes::from_static(&[0xff; 7])).is_err());
}

#[test]
fn transaction_timestamp_is_decoded() {
    let transaction = TransactionCommit {
        clock_us: 7,
        ..TransactionCommit::default()
    };
    let command = Command::new(Some(CommandAction::Transaction(transaction)));
    assert_eq!(
        codec::decode_timestamp(&encode_command(&command)).expect("readable"),
        Some(7)
    );
}

#[test]
fn settings_timestamp_is_decoded_if_there_is_one() {
    for (clock_us, expected) in [(7, Some(7)), (0, None)] {
        let change = SettingsChange {
            clock_us,
            ..SettingsChange::default()
        };
        let command = Command::new(Some(CommandAction::ChangeSettings(change)));
        assert_eq!(
            codec::decode_timestamp(&encode_command(&command)).expect("readable"),
            expected
        );
    }
}
