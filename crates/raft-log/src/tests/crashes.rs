//! Runs random operations with random crashes. Acknowledged operations must survive, and nothing may appear that was
//! not appended.
//!
//! Each accepted operation produces a new state of a reference model. After a restart or power failure, the log must
//! match one of these states, no earlier than the last acknowledged operation. Once recovery has exposed a state, no
//! later crash may roll it back.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use protocol::Position;

use super::{Completions, TestLog, at, make_record, seeded_random};
use crate::FlushStep;
use crate::testing::MemDisk;

/// One step of a test run.
#[derive(Debug, Clone)]
enum Action {
    Append {
        count: u64,
        length: usize,
        term: u64,
    },
    Vote(u8),
    /// Saves a committed position this many records before the end of the log.
    Committed(u64),
    /// Truncates this many records from the end of the log.
    Truncate(u64),
    /// Purges through the index at this offset from the last record. A negative offset is before the end of the log,
    /// and a positive offset is past the end.
    Purge(i64),
    Step,
    RunAll,
    FailWrites(u64),
    FailSyncs(u64),
    FailCreates(u64),
    /// Restarts the process.
    Restart,
    /// Restarts the process, and makes recovery fail after this many fsyncs.
    FailStart(u64),
    /// Simulates a power failure with this seed.
    Crash(u64),
}

/// The expected state of the log, without the committed position.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Model {
    purged: Option<Position>,
    last: Option<Position>,
    vote: Option<u8>,
    /// Each record's term and payload length, by log index.
    records: BTreeMap<u64, (u64, usize)>,
}

struct CrashTest {
    rig: TestLog,
    completions: Completions,
    /// The model state after each accepted operation. The first state is known to be durable.
    history: Vec<Model>,
    /// Every committed position that has been saved, plus `None`. Recovery may return any of them.
    committed: BTreeSet<Option<Position>>,
    term: u64,
}

impl Model {
    /// Reads the state of `rig`'s log. Fails if a record's payload differs from what was appended.
    fn read_from_log(rig: &TestLog) -> Result<Model, String> {
        let state = rig.log.status();
        let mut records = BTreeMap::new();
        for found in rig
            .log
            .read(0..u64::MAX, usize::MAX)
            .map_err(|error| error.to_string())?
        {
            let Position { term, index } = found.position;
            if found != make_record(term, index, found.bytes.len()) {
                return Err(format!("record {} is not what was appended", found.position));
            }
            records.insert(index, (term, found.bytes.len()));
        }
        Ok(Model {
            purged: state.purged,
            last: state.last,
            vote: state.vote.map(|vote| vote[0]),
            records,
        })
    }

    fn at(&self, index: u64) -> Option<Position> {
        let purged = self.purged.filter(|purged| purged.index == index);
        purged.or_else(|| self.records.get(&index).map(|(term, _)| at(*term, index)))
    }
}

impl CrashTest {
    fn new(disk: MemDisk) -> CrashTest {
        let rig = TestLog::open(disk).expect("opening an empty disk should succeed");
        let history = vec![Model::default()];
        CrashTest {
            rig,
            completions: Completions::default(),
            history,
            committed: BTreeSet::from([None]),
            term: 1,
        }
    }

    fn current(&self) -> &Model {
        self.history.last().expect("the history should never be empty")
    }

    fn push_state(&mut self, change: impl FnOnce(&mut Model)) {
        let mut next = self.current().clone();
        change(&mut next);
        self.history.push(next);
    }

    fn perform_action(&mut self, action: &Action) -> Result<(), String> {
        match action {
            Action::Append { count, length, term } => self.append(*count, *length, *term),
            Action::Vote(vote) => {
                let done = self.completions.callback(self.history.len() as u64);
                if self.rig.log.save_vote(Bytes::from(vec![*vote; 30]), done).is_ok() {
                    self.push_state(|model| model.vote = Some(*vote));
                }
            }
            Action::Committed(back) => {
                let last = self.current().last.map_or(0, |last| last.index);
                let position = self.current().at(last.saturating_sub(*back));
                if position >= self.rig.log.status().committed {
                    self.rig.log.save_committed(position);
                    self.committed.insert(position);
                }
            }
            Action::Truncate(back) => self.truncate(*back),
            Action::Purge(ahead) => self.purge(*ahead),
            Action::Step => drop(self.rig.flusher.step()),
            Action::RunAll => self.rig.flush_all(),
            Action::FailWrites(after) => self.rig.disk.fail_writes_after(*after),
            Action::FailSyncs(after) => self.rig.disk.fail_syncs_after(*after),
            Action::FailCreates(after) => self.rig.disk.fail_creates_after(*after),
            Action::Restart => {
                self.rig.disk.restart();
                self.reopen()?;
            }
            Action::FailStart(after) => {
                let disk = self.rig.disk.clone();
                disk.restart();
                disk.fail_syncs_after(*after);
                drop(TestLog::open(disk.clone()));
                disk.restart();
                self.reopen()?;
            }
            Action::Crash(seed) => {
                self.rig.disk.crash(&mut seeded_random(*seed));
                self.reopen()?;
            }
        }
        self.check_readable()
    }

    fn append(&mut self, count: u64, length: usize, term: u64) {
        self.term += term;
        let next = self.current().last.map_or(0, |last| last.index + 1);
        for index in next..next + count {
            let done = self.completions.callback(self.history.len() as u64);
            let term = self.term;
            if self
                .rig
                .log
                .append(vec![make_record(term, index, length)], done)
                .is_ok()
            {
                self.push_state(|model| {
                    model.records.insert(index, (term, length));
                    model.last = Some(at(term, index));
                });
            }
        }
    }

    fn truncate(&mut self, back: u64) {
        let state = self.rig.log.status();
        let Some(last) = self
            .current()
            .last
            .and_then(|last| self.current().at(last.index.saturating_sub(back)))
        else {
            return;
        };
        if Some(last) < state.committed || state.failure.is_some() {
            return;
        }
        self.rig
            .log
            .truncate_after(Some(last), self.completions.callback(self.history.len() as u64));
        self.push_state(|model| {
            model.records.retain(|index, _| *index <= last.index);
            model.last = Some(last);
        });
    }

    fn purge(&mut self, ahead: i64) {
        let Some(last) = self.current().last else { return };
        if self.rig.log.status().failure.is_some() {
            return;
        }
        let index = last.index.saturating_add_signed(ahead);
        let through = if ahead > 0 {
            Some(at(self.term, index))
        } else {
            self.current().at(index)
        };
        let Some(through) = through.filter(|through| Some(*through) > self.current().purged) else {
            return;
        };
        self.rig
            .log
            .purge(through, self.completions.callback(self.history.len() as u64));
        self.push_state(|model| {
            model.records.retain(|index, _| *index > through.index);
            model.purged = Some(through);
            model.last = model.last.max(Some(through));
        });
    }

    /// Checks that accepted operations are immediately visible to reads.
    fn check_readable(&self) -> Result<(), String> {
        let found = Model::read_from_log(&self.rig)?;
        if found != *self.current() {
            return Err(format!("the log contains {found:?}, expected {:?}", self.current()));
        }
        Ok(())
    }

    /// Reopens the log and checks that the recovered state is allowed by the history.
    fn reopen(&mut self) -> Result<(), String> {
        let all = self.completions.all();
        if !all.is_sorted_by_key(|(id, _)| *id) {
            return Err(format!("completions out of order: {all:?}"));
        }
        let acknowledged = self
            .completions
            .succeeded()
            .last()
            .map_or(0, |last| usize::try_from(*last).expect("small"));
        let disk = self.rig.disk.clone();
        self.rig = TestLog::open(disk).map_err(|error| format!("does not open: {error}"))?;
        let found = Model::read_from_log(&self.rig)?;
        let allowed = &self.history[acknowledged..];
        let Some(nth) = allowed.iter().position(|model| *model == found) else {
            return Err(format!(
                "recovered {found:?} after {acknowledged} of {} operations were acknowledged, expected one of \
                 {allowed:?}",
                self.history.len() - 1
            ));
        };
        let committed = self.rig.log.status().committed;
        if !self.committed.contains(&committed) || committed.is_some_and(|committed| Some(committed) > found.last) {
            return Err(format!(
                "{committed:?} is committed, and the log ends at {:?}",
                found.last
            ));
        }
        self.history = vec![allowed[nth].clone()];
        self.completions = Completions::default();
        Ok(())
    }
}

/// Performs all `actions`, followed by two power failures.
fn run_actions(actions: &[Action], ignore_syncs: bool) -> Result<(), String> {
    let disk = MemDisk::new();
    disk.set_ignore_syncs(ignore_syncs);
    let mut run = CrashTest::new(disk);
    for (nth, action) in actions
        .iter()
        .chain([Action::Crash(1), Action::Crash(2)].iter())
        .enumerate()
    {
        run.perform_action(action)
            .map_err(|error| format!("step {nth}, {action:?}: {error}"))?;
    }
    Ok(())
}

fn any_action() -> impl Strategy<Value = Action> {
    let append = |lengths: std::ops::Range<usize>| {
        (1..4u64, lengths, 0..2u64).prop_map(|(count, length, term)| Action::Append { count, length, term })
    };
    prop_oneof![
        12 => append(0..1500),
        3 => append(0..6000),
        1 => append(12_000..40_000),
        2 => any::<u8>().prop_map(Action::Vote),
        3 => (0..4u64).prop_map(Action::Committed),
        2 => (0..6u64).prop_map(Action::Truncate),
        3 => (-8..2i64).prop_map(Action::Purge),
        8 => Just(Action::Step),
        4 => Just(Action::RunAll),
        1 => (0..3u64).prop_map(Action::FailWrites),
        1 => (0..4u64).prop_map(Action::FailSyncs),
        1 => (0..2u64).prop_map(Action::FailCreates),
        2 => Just(Action::Restart),
        1 => (0..3u64).prop_map(Action::FailStart),
        3 => any::<u64>().prop_map(Action::Crash),
    ]
}

fn any_action_sequence() -> impl Strategy<Value = Vec<Action>> {
    prop::collection::vec(any_action(), 1..120)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: test_size::choose(32, ProptestConfig::default().cases),
        max_shrink_iters: 2000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn crashes_lose_no_acknowledged_operation_and_add_no_records(actions in any_action_sequence()) {
        run_actions(&actions, false).map_err(TestCaseError::fail)?;
    }
}

#[test]
fn model_detects_data_loss_when_fsync_is_ignored() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut failures = 0;
    for _ in 0..20 {
        let actions = any_action_sequence().new_tree(&mut runner).expect("a case").current();
        failures += usize::from(run_actions(&actions, true).is_err());
    }
    assert!(failures > 10, "only {failures} of 20 runs detected lost data");
}

#[test]
fn idle_log_survives_any_crash() {
    let mut run = CrashTest::new(MemDisk::new());
    for seed in 0..20 {
        run.perform_action(&Action::Crash(seed)).expect("nothing to lose");
        assert_eq!(run.rig.flusher.step(), FlushStep::Idle);
    }
}
