//! Records the oracle's input: the entries that nodes applied, the replies that clients received, and samples of node
//! contents.

use std::collections::BTreeMap;
use std::sync::Arc;

#[cfg(debug_assertions)]
use apply::set_batch_listener;
use apply::{Entry, EntryBody};
use parking_lot::Mutex;
use protocol::entry::CommandAction;
use protocol::request::WriteReply;

use crate::counts::EventCounts;
use crate::oracle::DatabaseContents;
use crate::oracle::grammar::{GeneratedRequest, Grammar};
use crate::oracle::operation::Operation;
use crate::rng::SeededRng;

/// The oracle's state during a run.
pub struct Oracle {
    /// The request generator.
    pub grammar: Mutex<Grammar>,
    recording: Arc<Mutex<Recording>>,
}

/// The record of a run, which is compared with plain SQLite at the end.
#[derive(Default)]
pub struct Recording {
    /// The applied entries, by log index.
    pub entries: BTreeMap<u64, AppliedEntry>,
    /// The replies, in the order in which clients received them.
    pub replies: Vec<ReceivedReply>,
    /// The content samples, in the order in which they were taken.
    pub samples: Vec<ContentSample>,
    /// A description of each case in which two nodes applied different entries at the same log index.
    pub contradictions: Vec<String>,
    batches: u64,
    multi_entry_batches: u64,
}

/// A log entry, as a node passed it to its `Applier`, which executes entries in SQLite.
#[derive(Clone, Debug, PartialEq)]
pub struct AppliedEntry {
    /// The entry's term.
    pub term: u64,
    /// The entry's write, if any.
    pub write: Option<Operation>,
    /// Whether the write returned an error on the leader.
    pub has_error: bool,
    /// The new foreign key setting and the entry's timestamp, if the entry changes that setting.
    pub foreign_keys: Option<(bool, i64)>,
}

/// A reply that a client received.
pub struct ReceivedReply {
    /// The request that the client had sent.
    pub request: GeneratedRequest,
    /// The reply, with the index of its entry.
    pub reply: WriteReply,
}

/// A node's full content at one log index.
pub struct ContentSample {
    /// The name of the node's process.
    pub node: String,
    /// The index of the last applied entry.
    pub index: u64,
    /// The complete content.
    pub contents: DatabaseContents,
}

/// Does nothing. Release builds do not have the hook that reports applied entries, and therefore cannot run the oracle.
#[cfg(not(debug_assertions))]
fn set_batch_listener(_: impl FnMut(&[Entry]) + 'static) {}

impl Oracle {
    /// Creates an oracle with an empty recording.
    pub fn new(rng: SeededRng, foreign_keys: bool) -> Oracle {
        Oracle {
            grammar: Mutex::new(Grammar::new(rng, foreign_keys)),
            recording: Arc::default(),
        }
    }

    /// Starts recording the entries that nodes apply on this thread.
    pub fn start_recording(&self) {
        let recording = self.recording.clone();
        set_batch_listener(move |batch| recording.lock().record_batch(batch));
    }

    /// Records a reply that a client received.
    pub fn record_reply(&self, request: GeneratedRequest, reply: WriteReply) {
        self.recording.lock().replies.push(ReceivedReply { request, reply });
    }

    /// Records a sample of a node's content.
    pub fn record_hash_sample(&self, sample: ContentSample) {
        self.recording.lock().samples.push(sample);
    }

    /// Replays the recording on plain SQLite, and returns the mismatches.
    pub fn check(&self, foreign_keys: bool, counts: &EventCounts) -> Vec<String> {
        // Stop recording first. If there is a mismatch, reducing it to a minimal example (see `shrink`) applies more
        // entries on this thread, and those entries must not be recorded.
        set_batch_listener(|_| ());
        let recording = self.recording.lock();
        counts.add_amount("entries", recording.entries.len() as u64);
        counts.add_amount("batches", recording.batches);
        counts.add_amount("multi-entry batches", recording.multi_entry_batches);
        crate::oracle::compare::check_recording(&recording, foreign_keys, counts)
    }
}

impl Recording {
    fn record_batch(&mut self, batch: &[Entry]) {
        self.batches += 1;
        self.multi_entry_batches += u64::from(batch.len() > 1);
        for entry in batch {
            let applied = AppliedEntry {
                term: entry.position.term,
                write: extract_operation(&entry.body),
                has_error: matches!(&entry.body, EntryBody::Command(command) if command.has_error),
                foreign_keys: foreign_keys_change(&entry.body),
            };
            let index = entry.position.index;
            let known = self.entries.entry(index).or_insert_with(|| applied.clone());
            if *known != applied {
                self.contradictions
                    .push(format!("entry {index} was applied as {known:?} and as {applied:?}"));
            }
        }
    }
}

fn extract_operation(body: &EntryBody) -> Option<Operation> {
    match body {
        EntryBody::Blank | EntryBody::Membership(_) => None,
        EntryBody::Command(command) => match &command.action {
            Some(CommandAction::Write(write)) => Some(Operation::Request(write.clone())),
            Some(CommandAction::Transaction(transaction)) => Some(Operation::Transaction(transaction.clone())),
            Some(
                CommandAction::Settings(_)
                | CommandAction::Chunk(_)
                | CommandAction::Load(_)
                | CommandAction::Verify(_)
                | CommandAction::ChangeSettings(_)
                | CommandAction::Abort(_)
                | CommandAction::RaiseVersion(_),
            )
            | None => None,
        },
    }
}

fn foreign_keys_change(body: &EntryBody) -> Option<(bool, i64)> {
    let EntryBody::Command(command) = body else { return None };
    let Some(CommandAction::ChangeSettings(change)) = &command.action else {
        return None;
    };
    change.foreign_keys.map(|on| (on, change.clock_us))
}
