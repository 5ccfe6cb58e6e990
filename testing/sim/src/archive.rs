//! Archives the log of whoever leads, and builds past states from it, while everything goes wrong.
//!
//! ```text
//!  leader ──► a copy, and the log after it ──► replayed up to an entry, or a time ──► holds what a node held there?
//!         └─► what it holds now and then ────────────────────────────────────────────┘
//! ```
//!
//! Leaders die and follow each other, but what one of them gave out must be sound for ever. The bucket itself has its tests in
//! `backup`. Where a database was ever wrong, nobody could say which of them the archive should have.

use std::ops::ControlFlow;
use std::sync::Arc;

use sqlite::Cancel;
use store::Node;
use store::environment::Runner;
use store::node::archive::{ArchivedEntry, Following, Reached, Replay, Segment, StepBack, Stretch, Until};
use store::node::backup::Form;

use crate::chance::Chance;
use crate::clock::right_time_us;
use crate::machine::Running;
use crate::plan::Workload;
use crate::world::World;

/// Bytes of a segment: several to a second.
const SEGMENT_BYTES: usize = 8 * 1024;

/// About one look in this many builds a past state, since each build runs all of the log again.
const BUILT_ONE_IN: u64 = 12;

/// The archive of one cluster: a copy of its database, and the log after it.
struct Archive {
    cluster: u64,
    /// A database, and its last entry.
    copy: (u64, Vec<u8>),
    /// The latest time of a write since time last went back.
    latest_us: i64,
    segments: Vec<Segment>,
    /// Entries, and the content hash that a node had after each.
    known: Vec<(u64, u64)>,
}

/// Keeps an archive for as long as the task lives.
pub async fn run(world: Arc<World>) {
    // Where a guard is missing, the checkers alone must see it; and the oracle runs everything again already.
    if !world.plan.is_mended || world.plan.workload == Workload::Oracle {
        return;
    }
    let mut chance = Chance::new(world.plan.seed, "archive");
    let mut archive = None;
    let mut is_first_archive = true;
    loop {
        tokio::time::sleep(chance.millis(100, 1_500)).await;
        if world.was_damaged() {
            return;
        }
        let Some((_, leader)) = world.leader() else { continue };
        let kept = match archive.take() {
            Some(kept) => Some(kept),
            None if std::mem::take(&mut is_first_archive) => start_from_initial_backup(&world, &leader).await,
            None => copy(&leader),
        };
        archive = match kept {
            Some(kept) => follow(kept, &leader).await,
            None => None,
        };
        if let Some(archive) = &archive
            && chance.one_in(BUILT_ONE_IN)
            && !archive.known.is_empty()
            && !world.was_damaged()
        {
            let (index, hash) = *chance.pick(&archive.known);
            match archive.build(&world, Until::Index(index)) {
                Ok(built) if built == (index, hash) => world.counts.add("past states"),
                Ok(built) => world.fail(format!(
                    "the archive comes to {built:x?} at entry {index}, not to {hash:x}"
                )),
                Err(error) => world.fail(format!("no state {index} can be built from the archive: {error}")),
            }
            archive.check_time(&world, index, hash);
        }
    }
}

/// Starts an archive at entry 0, as the archiver of a new cluster does, so that replays cover the entire log. Returns
/// `None` if the log has been compacted or the node is crashing.
async fn start_from_initial_backup(world: &World, leader: &Running) -> Option<Archive> {
    let scratch = world.scratch.join("initial-backup");
    std::fs::create_dir_all(&scratch).ok()?;
    let cluster = leader.node.status().cluster;
    let database = leader.node.build_initial_backup(scratch).await.ok()??;
    leader.life.is_alive().then_some(Archive {
        cluster,
        copy: (0, database),
        latest_us: 0,
        segments: Vec::new(),
        known: Vec::new(),
    })
}

/// Begins with a copy; `None` while there can be none: a load is under way, or the node is about to die.
fn copy(leader: &Running) -> Option<Archive> {
    let (mut bytes, cancel) = (Vec::new(), Cancel::new());
    let cluster = leader.node.status().cluster;
    let begun = leader.node.begin_backup(&Form::Archive, &cancel).ok()?;
    let (index, latest_us) = (begun.revision.index, begun.revision.clock_us);
    let written = begun.write(&mut |piece| {
        bytes.extend_from_slice(piece.as_ref());
        ControlFlow::Continue(())
    });
    written.ok().filter(|()| leader.life.is_alive())?;
    Some(Archive {
        cluster,
        copy: (index, bytes),
        latest_us,
        segments: Vec::new(),
        known: Vec::new(),
    })
}

/// Adds what the leader has applied since; `None` when its log does not lead on from there.
async fn follow(mut archive: Archive, leader: &Running) -> Option<Archive> {
    let node: &Node = &leader.node;
    if node.status().cluster != archive.cluster {
        return None;
    }
    loop {
        let last = archive
            .segments
            .last()
            .map_or(archive.copy.0, |segment| segment.range().1);
        let following = node.segment_after(last, SEGMENT_BYTES).await;
        if !leader.life.is_alive() {
            return Some(archive);
        }
        match following {
            Ok(Following::Segment(mut segment)) => {
                archive.latest_us = segment.note_steps(archive.steps(), archive.latest_us).ok()?;
                archive.segments.push(segment);
            }
            Ok(Following::Gap) => return None,
            // It is behind, or fails: another one follows.
            Ok(Following::Nothing) | Err(_) => break,
        }
    }
    let last = archive
        .segments
        .last()
        .map_or(archive.copy.0, |segment| segment.range().1);
    if let Ok(content) = node.content_hash().await
        && leader.life.is_alive()
        && (archive.copy.0..=last).contains(&content.index)
    {
        archive.known.push((content.index, content.hash));
    }
    Some(archive)
}

impl Archive {
    /// Where the time of writes goes back.
    fn steps(&self) -> &[StepBack] {
        self.segments.last().map_or(&[], |segment| &segment.steps)
    }

    /// Builds the state of the moment in which the entry at `index` was the last one, and a node held `hash`: whatever clocks were wrong
    /// before and after.
    fn check_time(&self, world: &World, index: u64, hash: u64) {
        let Some(time_us) = self.time_of(index) else { return };
        let now_us = right_time_us(&world.trace);
        let is_meant = |stretch: &Stretch| (stretch.first..stretch.end).contains(&index);
        let found = Stretch::all_at(time_us, self.steps(), now_us);
        let Some(stretch) = found.iter().find(|stretch| is_meant(stretch)) else {
            // Its clock went wrong a moment later, and the next leader's was behind.
            if !Stretch::all_at(time_us, self.steps(), i64::MAX).iter().any(is_meant) {
                world.fail(format!("nothing is found at {time_us}, when entry {index} was written"));
            }
            return;
        };
        match self.build(world, Until::TimeIn(time_us, *stretch)) {
            Ok((last, built)) if last >= index && built == hash => world.counts.add("past moments"),
            Ok(built) => world.fail(format!(
                "the archive comes to {built:x?} at {time_us}, not to {hash:x} of entry {index}"
            )),
            Err(error) => world.fail(format!("no state of {time_us} can be built from the archive: {error}")),
        }
    }

    /// A time at which the entry at `index` was the last one, by the clocks of the leaders since time last went back; `None` when the
    /// write behind it has no later time.
    fn time_of(&self, index: u64) -> Option<i64> {
        let steps = self.steps();
        let first = steps.iter().map(|step| step.index).rfind(|first| *first <= index);
        let proposed = |entry: &ArchivedEntry| Some((entry.index, entry.describe().ok()?.time_us?));
        let entries = self.segments.iter().flat_map(|segment| &segment.entries);
        let (before, behind): (Vec<_>, Vec<_>) = entries.filter_map(proposed).partition(|(at, _)| *at <= index);
        let since = before.iter().filter(|(at, _)| Some(*at) >= first);
        let time_us = since.map(|(_, time_us)| *time_us).max()?;
        let is_last = behind
            .first()
            .is_none_or(|(next, next_us)| *next_us > time_us || steps.iter().any(|step| step.index == *next));
        is_last.then_some(time_us)
    }

    /// Builds the state of `until`; answers its last entry and its content hash.
    fn build(&self, world: &World, until: Until) -> Result<(u64, u64), store::Error> {
        let folder = world.scratch.join("archive");
        // Of the one before; mostly there is none.
        std::fs::remove_dir_all(&folder).ok();
        let made = std::fs::create_dir_all(&folder);
        made.map_err(|source| store::Error::Io {
            what: "create a folder".to_owned(),
            source,
        })?;
        let mut replay = Replay::begin(&folder, Vec::new(), Runner::Inline, &mut self.copy.1.as_slice())?;
        for segment in &self.segments {
            if replay.apply(segment, until)? == Reached::Wanted {
                break;
            }
        }
        Ok((replay.index(), replay.content_hash()?))
    }
}
