//! Tests that what goes to disk and to peers comes back the same, and that nothing else is taken for it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use command::Position;
use command::entry::{Action, Command, Skip, Transaction};
use openraft::EntryPayload;
use openraft::impls::leader_id_std::LeaderId;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, VoteRequest};

use crate::raft::proposal::{Entry, LogId, Membership, Proposal, Record, TypeConfig, Vote, log_id};
use crate::raft::{codec, messages};

fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

fn vote(term: u64, node: u64) -> Vote {
    Vote {
        leader_id: LeaderId { term, voted_for: node },
        committed: true,
    }
}

fn membership() -> Membership {
    let record = |name: &str| Record {
        name: name.to_owned(),
        address: format!("{name}:4002"),
        voter: true,
        cluster: 0xc1,
    };
    let nodes = BTreeMap::from([(7, record("a")), (u64::MAX, record("b")), (9, record("c"))]);
    Membership::new(vec![BTreeSet::from([7, u64::MAX]), BTreeSet::from([7])], nodes).expect("valid membership")
}

fn entries() -> Vec<Entry> {
    let command = Command::new(Some(Action::Skip(Skip { index: 3 })));
    [
        EntryPayload::Blank,
        EntryPayload::Membership(membership()),
        EntryPayload::Normal(Proposal::new(command)),
        EntryPayload::Normal(Proposal::new(Command::new(None))),
    ]
    .into_iter()
    .enumerate()
    .map(|(i, payload)| Entry {
        log_id: log_id(at(4, i as u64 + 1)),
        payload,
    })
    .collect()
}

#[test]
fn every_kind_of_entry_survives_its_bytes() {
    for entry in entries() {
        let read = codec::entry(at(4, entry.log_id.index), codec::entry_body(&entry)).expect("readable");
        assert_eq!(read, entry);
    }
}

#[test]
fn an_unknown_kind_is_refused_by_name() {
    let error = codec::entry(at(2, 5), Bytes::from_static(&[9, 1, 2])).expect_err("kind 9 is unknown");
    assert!(
        error.to_string().contains("entry 5 of term 2: kind 9 is unknown"),
        "{error}"
    );
    assert!(codec::entry(at(2, 5), Bytes::new()).is_err());
}

#[test]
fn a_command_of_a_newer_version_is_refused() {
    let mut command = Command::new(None);
    command.version = 99;
    let error = codec::entry(at(1, 1), codec::command_body(&command)).expect_err("newer");
    assert!(error.to_string().contains("version 99"), "{error}");
}

#[test]
fn votes_and_memberships_survive_their_bytes() {
    let vote = vote(3, u64::MAX);
    assert_eq!(codec::vote(&codec::vote_bytes(&vote)).expect("readable"), vote);
    let bytes = codec::stored_membership_bytes(&membership(), &log_id(at(2, 8)));
    let read = codec::stored_membership(&bytes).expect("readable");
    assert_eq!(read.membership(), &membership());
    assert_eq!(read.log_id(), &Some(log_id(at(2, 8))));
}

#[test]
fn appends_and_votes_survive_the_wire() {
    let request = AppendEntriesRequest::<TypeConfig> {
        vote: vote(4, 7),
        prev_log_id: None,
        entries: entries(),
        leader_commit: Some(log_id(at(4, 2))),
    };
    let frame = messages::frame(&messages::AppendAsk::from(&request));
    let ask: messages::AppendAsk = messages::read(frame).expect("readable");
    let read = AppendEntriesRequest::<TypeConfig>::try_from(ask).expect("whole");
    assert_eq!(
        (read.vote, read.prev_log_id, read.leader_commit),
        (request.vote, None, request.leader_commit)
    );
    assert_eq!(read.entries, request.entries);

    let mut request = VoteRequest::<TypeConfig>::new(vote(5, 9), Some(log_id(at(4, 4))));
    request.leadership_transfer = true;
    let ask: messages::VoteAsk = messages::read(messages::frame(&messages::VoteAsk::from(&request))).expect("readable");
    assert_eq!(VoteRequest::<TypeConfig>::try_from(ask).expect("whole"), request);
}

#[test]
fn every_append_answer_survives_the_wire() {
    let id = log_id(at(4, 4));
    for response in [
        AppendEntriesResponse::Success,
        AppendEntriesResponse::PartialSuccess(Some(id)),
        AppendEntriesResponse::PartialSuccess(None),
        AppendEntriesResponse::Conflict,
        AppendEntriesResponse::HigherVote(vote(9, 1)),
    ] {
        let answer: messages::AppendAnswer =
            messages::read(messages::frame(&messages::AppendAnswer::from(&response))).expect("readable");
        assert_eq!(
            AppendEntriesResponse::<TypeConfig>::try_from(answer).expect("whole"),
            response
        );
    }
    let results: [Result<Option<LogId>, StreamAppendError<TypeConfig>>; 4] = [
        Ok(None),
        Ok(Some(id)),
        Err(StreamAppendError::Conflict(id)),
        Err(StreamAppendError::HigherVote(vote(9, 1))),
    ];
    for result in results {
        let answer: messages::AppendAnswer =
            messages::read(messages::frame(&messages::stream_answer(&result))).expect("readable");
        assert_eq!(messages::stream_result(answer).expect("whole"), result);
    }
}

#[test]
fn an_answer_without_meaning_is_an_error() {
    let empty = messages::AppendAnswer {
        kind: 0,
        position: None,
        vote: None,
    };
    assert!(messages::stream_result(empty.clone()).is_err());
    assert!(AppendEntriesResponse::<TypeConfig>::try_from(empty).is_err());
    assert!(messages::read::<messages::ControlAnswer>(Bytes::from_static(&[0xff; 7])).is_err());
}

#[test]
fn the_time_of_a_transaction_counts_like_that_of_a_write() {
    let transaction = Transaction {
        clock_us: 7,
        ..Transaction::default()
    };
    let command = Command::new(Some(Action::Transaction(transaction)));
    assert_eq!(
        codec::time_in(&codec::command_body(&command)).expect("readable"),
        Some(7)
    );
}
