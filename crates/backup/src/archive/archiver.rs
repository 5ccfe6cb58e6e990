//! Sends the log's entries to the archive soon after their commit, as long as this node leads, and removes old objects.
//!
//! ```text
//!  tick ──► leads? ──► how far is the archive? ──► entries from there on ──► … until it has all that is applied
//!                      (asked once in each term)        └ a gap: a copy comes first, and the entries after that one
//!                                                  copies are sent beside the entries, not before them
//! ```
//!
//! A new cluster accepts writes without waiting for the archiver or the bucket. A base backup of the live database would
//! absorb those writes, and they could be neither listed nor used as a recovery target. The first base backup is therefore
//! the empty database at entry 0, which any leader can rebuild later from its log (see `Archiver::archive_from_start`).

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use futures_util::{StreamExt, stream};
use service::counters::Archive as Told;
use service::transfer::BackupStream;
use service::{Service, duration};
use store::Node;
use store::node::archive::{Following, Segment, StepBack, release};
use store::node::status::Status;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};
use tracing::{info, warn};

use crate::Error;
use crate::archive::{self, Archive, ArchivedCopy, CLUSTERS, COPIES, ClusterSpan, Part, SCRATCH, refused};
use crate::config::AutoBackup;
use crate::uploader::{Keep, Timekeeper, database_bytes, days_us, until};

#[cfg(test)]
mod tests {
    mod archiver;
    mod retention;
}

/// Bytes of entries in one part. A few times as much is in memory while it is packed.
const PART_BYTES: usize = 8 * 1024 * 1024;

/// Bytes of entries after which there is a new copy, however small the database is: they are replayed within seconds.
const COPY_AFTER_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// The time after which there is a new copy if anything was written. Entries before the oldest copy can be removed.
const COPY_AFTER: Duration = Duration::from_secs(24 * 3600);

/// The pause before a copy is tried again.
const COPY_PAUSE: Duration = Duration::from_secs(10);

/// Longest time for which the first copy may delay the end of the process.
const FIRST_COPY_TIME_MAX: Duration = Duration::from_secs(3);

/// The times of writes may go back by less than this while all clocks are right.
const BEHIND_MAX_US: i64 = 1_000_000;

/// Time without a further piece after which a load that holds up a copy is given up.
const LOAD_SILENCE_MAX: Duration = Duration::from_secs(600);

/// Keeps the archive of one node's cluster.
pub struct Archiver {
    archive: Archive,
    delay: Duration,
    keep: Keep,
    node: Node,
    service: Service,
    chain: Option<Chain>,
    copying: Option<Copying>,
    copy_not_before: Instant,
    /// The reason why the last copy failed, until one succeeds.
    copy_failure: Option<String>,
    /// The time since which no copy could be made, and the last applied entry at that time.
    uncopied: Option<(Instant, u64)>,
    /// The time when this cluster is noted again, and others are looked for.
    note_due: Instant,
    /// Other clusters that keep their archive in the same place now.
    others: Option<String>,
}

/// The state of the archive, as the leader of a term knows it.
#[derive(Debug)]
struct Chain {
    term: u64,
    cluster: u64,
    /// All entries after this one and through `last` are archived.
    whole_after: u64,
    last: u64,
    /// Microseconds since 1970 UTC of the latest entry that changed anything.
    time_us: i64,
    /// The entries at which the time of writes goes back.
    steps: Vec<StepBack>,
    /// The latest copy after which all entries are archived.
    copy: Option<ArchivedCopy>,
    /// Bytes of entries since that copy, as far as this leader knows.
    bytes: u64,
    /// Whether the cluster has no base backup yet, and the archive can still start at the first log entry.
    needs_initial_backup: bool,
}

/// A copy on its way.
struct Copying {
    copy: ArchivedCopy,
    task: JoinHandle<Result<u64, Error>>,
    /// Dropping it gives the copy up, and removes the parts of it that are there.
    _stopper: watch::Sender<()>,
}

impl Archiver {
    /// Keeps the archive that `config` asks for, if it does.
    pub fn new(config: &AutoBackup, node: Node, service: Service) -> Option<Self> {
        Some(Self {
            archive: Archive::new(config.destination.clone()),
            delay: config.archive_delay?,
            keep: config.keep,
            node,
            service,
            chain: None,
            copying: None,
            copy_not_before: Instant::now(),
            copy_failure: None,
            uncopied: None,
            note_due: Instant::now(),
            others: None,
        })
    }

    /// Runs until the sender of `stop` is gone; then brings the archive up to date once more.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        let archive = self.archive.text();
        info!(%archive, delay = duration::text(self.delay), "the log is archived");
        let mut ticks = tokio::time::interval(self.delay);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut failure = None;
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = stop.changed() => break,
            }
            // Never interrupted: only this state knows which entries follow the copy that is on its way.
            let error = self.look().await.err().map(|error| error.to_string());
            // Once, not each second.
            match &error {
                Some(error) if failure.as_ref() != Some(error) => {
                    warn!(%error, %archive, "the archive has trouble; what is written meanwhile follows as soon as it can");
                }
                None if failure.is_some() => info!(%archive, "the archive goes on"),
                Some(_) | None => {}
            }
            if self.chain.is_some() || error.is_some() {
                self.tell(|told| told.error.clone_from(&error));
            }
            failure = error;
        }
        // Archives the last entries. The server waits for this a limited time.
        if let Err(error) = self.look().await {
            warn!(%error, %archive, "what was written last is not in the archive yet");
        }
        self.conclude_copy().await;
    }

    /// Ends the copy that is on its way. The first one of a cluster gets some time to finish: without it nothing that
    /// was written can be restored.
    async fn conclude_copy(&mut self) {
        let Some(Copying { mut task, _stopper, .. }) = self.copying.take() else {
            return;
        };
        let is_first = self.chain.as_ref().is_some_and(|chain| chain.copy.is_none());
        if is_first && tokio::time::timeout(FIRST_COPY_TIME_MAX, &mut task).await.is_ok() {
            return;
        }
        drop(_stopper);
        // The task removes its parts, and fails because it was stopped.
        task.await.ok();
    }

    fn tell(&self, change: impl FnOnce(&mut Told)) {
        let board = self.service.auto_backup();
        board.update(|told| change(told.archive.get_or_insert_default()));
    }

    /// Brings the archive up to date, if this node leads.
    async fn look(&mut self) -> Result<(), Error> {
        if !self.node.is_leader() || !self.node.is_ready() {
            (self.chain, self.copying, self.others) = (None, None, None);
            self.note_due = Instant::now();
            self.service.auto_backup().update(|told| told.archive = None);
            return Ok(());
        }
        let status = self.node.status();
        let is_known = |chain: &Chain| chain.term == status.term && chain.cluster == status.cluster;
        let mut chain = match self.chain.take().filter(is_known) {
            Some(chain) => chain,
            None => self.find(&status).await?,
        };
        let brought = self.bring(&mut chain).await;
        self.chain = Some(chain);
        brought?;
        if let Some(why) = &self.copy_failure {
            return Err(Error::Copy(why.clone()));
        }
        match &self.others {
            Some(others) => Err(Error::Unfit(format!(
                "another cluster keeps its archive in the same place: {others}. Give each cluster's backup a name of its own"
            ))),
            None => Ok(()),
        }
    }

    async fn bring(&mut self, chain: &mut Chain) -> Result<(), Error> {
        self.end_copy(chain).await;
        if chain.needs_initial_backup {
            let revision = self.node.revision().await.map_err(refused)?;
            // A cluster without data must not supersede an earlier cluster's archive in the same location.
            if revision.is_blank {
                return Ok(());
            }
            chain.copy = self.archive_from_start(chain, revision.index).await?;
            chain.needs_initial_backup = false;
        }
        loop {
            if chain.copy.is_none() && self.copying.is_none() && !self.begin_copy(chain).await? {
                return Ok(());
            }
            let now = SystemTime::now();
            let following = self.node.segment_after(chain.last, PART_BYTES).await.map_err(refused)?;
            let is_all = match following {
                Following::Nothing => true,
                Following::Segment(segment) => {
                    let is_latest = !segment.revision.is_empty();
                    self.send(chain, segment).await?;
                    is_latest
                }
                Following::Gap => {
                    warn!(
                        after = chain.last,
                        "the log does not lead on from the archive: a copy of the database does"
                    );
                    chain.copy = None;
                    if self.copying.is_some() {
                        // What it has can be restored, and the next one comes after it.
                        return Ok(());
                    }
                    continue;
                }
            };
            let is_whole = is_all && chain.copy.is_some();
            self.tell(|told| {
                told.index = chain.last;
                if is_whole {
                    told.whole_until = Some(now);
                }
            });
            if is_all {
                break;
            }
        }
        if self.copying.is_none() && self.is_copy_due(chain) {
            self.begin_copy(chain).await?;
        }
        if Instant::now() >= self.note_due {
            self.look_around(chain).await?;
        }
        Ok(())
    }

    /// Uploads the log from its first entry through `applied`, and then a base backup of the initial, empty database.
    /// Returns that backup, or `None` if the log is incomplete because of compaction or a boot. The caller then falls back
    /// to a base backup of the live database.
    async fn archive_from_start(&self, chain: &mut Chain, applied: u64) -> Result<Option<ArchivedCopy>, Error> {
        let parent = self.node.database_folder();
        let scratch = tempfile::Builder::new().prefix(SCRATCH).tempdir_in(&parent);
        let scratch = scratch.map_err(Error::file(format!("create a directory in {}", parent.display())))?;
        let database = self.node.build_initial_backup(scratch.path().to_owned()).await;
        let Some(database) = database.map_err(refused)? else {
            return Ok(None);
        };
        let Some(time_us) = self.find_first_write_us().await? else {
            return Ok(None);
        };
        // The base backup makes this cluster visible to restores, so it goes last. Otherwise a crash in between would
        // leave an empty database as the latest state, even though the cluster began with `-auto-restore`.
        while chain.last < applied {
            match self.node.segment_after(chain.last, PART_BYTES).await.map_err(refused)? {
                Following::Segment(segment) => self.send(chain, segment).await?,
                Following::Nothing | Following::Gap => return Ok(None),
            }
        }
        // Restores order clusters by the times of their base backups, so the time must not be the empty database's 0.
        let copy = ArchivedCopy {
            cluster: chain.cluster,
            index: 0,
            time_us,
        };
        let name = self.archive.copy_name(&copy);
        let bytes = self.archive.put_compressed(&name, move || database).await?;
        info!(bytes, "uploaded initial base backup");
        Ok(Some(copy))
    }

    /// Returns the time of the cluster's first write or load, or `None` if the log does not reach from entry 1 to it.
    async fn find_first_write_us(&self) -> Result<Option<i64>, Error> {
        let mut last = 0;
        while let Following::Segment(segment) = self.node.segment_after(last, PART_BYTES).await.map_err(refused)? {
            for entry in &segment.entries {
                if let Some(time_us) = entry.describe().map_err(refused)?.time_us {
                    return Ok(Some(time_us));
                }
            }
            last = segment.range().1;
        }
        Ok(None)
    }

    /// Notes that this cluster is there, looks for others, and checks that the bucket still has the copy before the
    /// entries.
    async fn look_around(&mut self, chain: &mut Chain) -> Result<(), Error> {
        let Some(copy) = chain.copy else { return Ok(()) };
        let now_us = chrono::Utc::now().timestamp_micros();
        self.others = archive::note(&self.archive, chain.cluster, now_us).await?;
        if !self.archive.copies().await?.contains(&copy) {
            warn!(
                index = copy.index,
                "somebody has removed the last copy from the archive: a new one is made"
            );
            chain.copy = None;
        }
        self.note_due = Instant::now() + archive::NOTE_INTERVAL;
        Ok(())
    }

    /// Finds out how far the archive is.
    async fn find(&self, status: &Status) -> Result<Chain, Error> {
        let cluster = status.cluster;
        let mut copies = self.archive.copies().await?;
        copies.retain(|copy| copy.cluster == cluster);
        copies.sort_unstable_by_key(|copy| copy.index);
        let (mut part, mut after) = (None, status.purged);
        while let Some(last) = self.archive.parts(cluster, after).await?.pop() {
            after = last.last;
            part = Some(last);
        }
        let mut chain = Chain {
            term: status.term,
            cluster,
            whole_after: 0,
            last: 0,
            time_us: 0,
            steps: Vec::new(),
            copy: None,
            bytes: 0,
            needs_initial_backup: false,
        };
        let segment = match &part {
            Some(part) => self.readable(self.archive.fetch_part(cluster, part).await)?,
            None => None,
        };
        if let Some((part, segment)) = part.zip(segment) {
            let last = segment.entries.last().cloned().unwrap_or_default();
            if !self.node.holds(last).await.map_err(refused)? {
                return Err(self.of_another_history(part.last));
            }
            (chain.whole_after, chain.last, chain.time_us) = (segment.whole_after, part.last, part.time_us);
            chain.steps = segment.steps;
            if segment.release != release() {
                // A copy is due: this release may apply the archived entries in another way.
                chain.bytes = u64::MAX;
            }
        }
        let has_readable_log = chain.last > 0;
        if copies.is_empty() {
            // A previous leader may have failed between uploading the first segments and the initial base backup.
            chain.needs_initial_backup = match self.archive.parts(cluster, 0).await?.first() {
                Some(oldest) => oldest.first == 1 && has_readable_log && chain.whole_after == 0,
                None => true,
            };
        }
        let is_followed =
            |copy: &&ArchivedCopy| has_readable_log && (chain.whole_after..=chain.last).contains(&copy.index);
        chain.copy = copies.iter().rfind(is_followed).copied();
        if chain.copy.is_none()
            && let Some(copy) = copies.pop_if(|copy| copy.index > chain.last)
        {
            // It is unknown which entries followed this copy. It is of use if there were none.
            let revision = self.node.revision().await.map_err(refused)?;
            if revision.clock_us == copy.time_us && self.readable(self.archive.try_copy(&copy).await)?.is_some() {
                (chain.whole_after, chain.last, chain.time_us) = (copy.index, copy.index, copy.time_us);
                chain.copy = Some(copy);
            }
        }
        info!(
            index = chain.last,
            copy = chain.copy.map_or(0, |copy| copy.index),
            "the archive goes on from here"
        );
        Ok(chain)
    }

    /// Returns `None` for objects that were archived before there was a key: a restore with the key refuses them, so
    /// nothing may build on them. Also for objects that this node cannot decrypt because it has only the public key: it
    /// begins with a copy.
    fn readable<T>(&self, read: Result<T, Error>) -> Result<Option<T>, Error> {
        match read {
            Err(Error::Encryption { is_plain, .. }) if is_plain || !self.archive.destination.can_decrypt() => Ok(None),
            read => read.map(Some),
        }
    }

    fn of_another_history(&self, index: u64) -> Error {
        Error::Unfit(format!(
            "{} has an entry {index} that this cluster does not have: its data were put back to an earlier state; give the \
             backup another name, and the archive begins anew beside it",
            self.archive.text()
        ))
    }

    async fn send(&self, chain: &mut Chain, mut segment: Segment) -> Result<(), Error> {
        segment.whole_after = chain.whole_after;
        let time_us = segment.note_steps(&chain.steps, chain.time_us).map_err(refused)?;
        let steps = segment.steps.clone();
        let (first, last) = segment.range();
        let bytes: usize = segment.entries.iter().map(|entry| entry.body.len()).sum();
        let part = Part { last, first, time_us };
        self.archive.put_part(chain.cluster, &part, segment).await?;
        (chain.last, chain.time_us, chain.steps) = (last, time_us, steps);
        chain.bytes = chain.bytes.saturating_add(bytes as u64);
        Ok(())
    }

    fn is_copy_due(&self, chain: &Chain) -> bool {
        let Some(copy) = &chain.copy else { return false };
        // One of the future was made while a clock was wrong.
        let apart_us = chrono::Utc::now().timestamp_micros().abs_diff(copy.time_us);
        let is_old = u128::from(apart_us) > COPY_AFTER.as_micros();
        chain.bytes > COPY_AFTER_BYTES_MIN.max(database_bytes(&self.service)) || is_old && chain.time_us != copy.time_us
    }

    /// Begins a copy; false while there is nothing to copy, or it cannot be copied now.
    async fn begin_copy(&mut self, chain: &mut Chain) -> Result<bool, Error> {
        if Instant::now() < self.copy_not_before {
            return Ok(false);
        }
        let failed = |error: service::Error| Error::Copy(error.to_string());
        if self.service.revision().await.map_err(failed)?.is_blank {
            return Ok(false);
        }
        self.copy_not_before = Instant::now() + COPY_PAUSE;
        let BackupStream { revision, body } = match self.service.archive_copy().await {
            Ok(stream) => stream,
            Err(error) => {
                self.copy_failure = Some(error.to_string());
                let (since, index) = *self.uncopied.get_or_insert((Instant::now(), self.node.applied()));
                if since.elapsed() > LOAD_SILENCE_MAX {
                    self.uncopied = None;
                    let given_up = self.node.give_up_silent(index, COPY_PAUSE).await;
                    given_up.map_err(refused)?;
                }
                return Ok(false);
            }
        };
        self.uncopied = None;
        let copy = ArchivedCopy {
            cluster: chain.cluster,
            index: revision.index,
            time_us: revision.clock_us,
        };
        if chain.copy.is_none() {
            if chain.time_us - copy.time_us > BEHIND_MAX_US {
                chain.steps.push(StepBack {
                    index: copy.index,
                    before_us: chain.time_us,
                    after_us: copy.time_us,
                });
            }
            (chain.whole_after, chain.last, chain.time_us) = (copy.index, copy.index, copy.time_us);
        }
        chain.bytes = 0;
        let (stopper, stop) = watch::channel(());
        // Objects of another cluster may be the backup that this one should have begun with.
        let keep = match self.service.makes_auto_backups().await.map_err(failed)? {
            true => self.keep,
            false => Keep::default(),
        };
        let (archive, bytes) = (self.archive.clone(), database_bytes(&self.service));
        let task = tokio::spawn(async move {
            let sent = archive.put_copy(&copy, until(stop, body), bytes).await?;
            if let Err(error) = remove_old(&archive, copy.cluster, keep).await {
                warn!(%error, "old parts of the archive are still there");
            }
            Ok(sent)
        });
        self.copying = Some(Copying {
            copy,
            task,
            _stopper: stopper,
        });
        Ok(true)
    }

    /// Handles the end of a copy, if it has ended.
    async fn end_copy(&mut self, chain: &mut Chain) {
        let Some(copying) = self.copying.take_if(|copying| copying.task.is_finished()) else {
            return;
        };
        let Copying { copy, task, .. } = copying;
        match task.await.unwrap_or_else(|error| Err(Error::Copy(error.to_string()))) {
            Ok(bytes) => {
                info!(index = copy.index, bytes, "the archive has a new copy");
                self.copy_failure = None;
                if copy.index >= chain.whole_after {
                    chain.copy = Some(copy);
                }
            }
            Err(error) => {
                self.copy_failure = Some(error.to_string());
                // The copy is due again, after a pause.
                chain.bytes = u64::MAX;
            }
        }
    }
}

/// Old parts that are removed at a time.
const REMOVALS: usize = 8;

/// Minimum number of days without a note after which a cluster counts as gone.
const ABSENT_DAYS_MIN: u64 = 7;

/// Removes the objects that `keep` does not keep, of `cluster` and of clusters that were there before it. Ages are
/// taken from the bucket's clock: the clocks of leaders may have been wrong.
async fn remove_old(archive: &Archive, cluster: u64, keep: Keep) -> Result<(), Error> {
    if keep == Keep::default() {
        return Ok(());
    }
    let by = archive.destination.timekeeper();
    let rule = Rule { keep, by };
    let mut clusters = BTreeMap::<u64, Kept>::new();
    // In the order of their names, and so of the log.
    for listed in archive.names(COPIES).await? {
        if let Some(copy) = ArchivedCopy::parse(&listed.name) {
            clusters.entry(copy.cluster).or_default().add(copy, listed.put_us);
        }
    }
    let mut spans = Vec::new();
    for listed in archive.names(CLUSTERS).await? {
        if let Some(span) = ClusterSpan::parse(&listed.name) {
            let kept = clusters.entry(span.cluster).or_default();
            kept.seen_us = kept.seen_us.max(listed.put_us);
            spans.push(span);
        }
    }
    let own_us = clusters.get(&cluster).map_or(Vec::new(), |own| own.put_us.clone());
    for (other, kept) in clusters {
        let own_spans = spans.iter().filter(|span| span.cluster == other);
        let is_over = other != cluster && rule.is_over(&own_us, kept.seen_us);
        let (old, first) = match is_over {
            true => (kept.copies.as_slice(), None),
            false => {
                let (old, needed) = kept.copies.split_at(rule.surplus(&kept.put_us));
                (old, needed.first())
            }
        };
        if old.is_empty() {
            continue;
        }
        // Parts are removed first: if this breaks off, the copies still lead to the rest of them.
        let parts = remove_parts(archive, other, first.map_or(u64::MAX, |first| first.index)).await?;
        for copy in old {
            archive.remove_copy(copy).await?;
        }
        if is_over {
            for span in own_spans {
                archive.remove_span(span).await?;
            }
        }
        let cluster = format!("{other:016x}");
        info!(
            cluster,
            is_over,
            copies = old.len(),
            parts,
            "old parts of the archive removed"
        );
    }
    Ok(())
}

/// Removes the parts that end with the entry at `last` or before it, and returns their number.
async fn remove_parts(archive: &Archive, cluster: u64, last: u64) -> Result<usize, Error> {
    let mut removed = 0;
    loop {
        let mut parts = archive.parts(cluster, 0).await?;
        parts.retain(|part| part.last <= last);
        if parts.is_empty() {
            return Ok(removed);
        }
        removed += parts.len();
        let remove = |part| async move { archive.remove_part(cluster, &part).await };
        let mut removals = stream::iter(parts).map(remove).buffer_unordered(REMOVALS);
        while let Some(gone) = removals.next().await {
            gone?;
        }
    }
}

/// The copies of a cluster.
#[derive(Default)]
struct Kept {
    copies: Vec<ArchivedCopy>,
    /// The time when each copy was stored.
    put_us: Vec<i64>,
    /// The time when the cluster last stored a copy or a note.
    seen_us: i64,
}

impl Kept {
    fn add(&mut self, copy: ArchivedCopy, put_us: i64) {
        self.copies.push(copy);
        self.put_us.push(put_us);
        self.seen_us = self.seen_us.max(put_us);
    }
}

/// The rule for which copies are kept, and the clock that tells ages.
struct Rule {
    keep: Keep,
    by: Timekeeper,
}

impl Rule {
    /// Returns how many copies of one cluster no kept state needs. They were put there at `put_us`, in the order of the
    /// log. Entries lead from each copy to the next one, so that the last copy before the kept time is needed.
    fn surplus(&self, put_us: &[i64]) -> usize {
        let by_days = self.keep.days.map(|days| {
            let kept_us = days_us(days);
            let ages = self.by.ages_us(put_us, kept_us);
            ages.iter().skip(1).take_while(|age_us| **age_us >= kept_us).count()
        });
        let by_last = self
            .keep
            .last
            .map(|last| put_us.len().saturating_sub(usize::try_from(last).unwrap_or(usize::MAX)));
        // What either rule keeps stays.
        by_days.into_iter().chain(by_last).min().unwrap_or(0)
    }

    /// Checks whether the archive of another cluster, last seen at `seen_us`, is no longer needed. That is so if the
    /// present cluster, whose copies were put there at `own_us`, covers all that is to be kept since then.
    fn is_over(&self, own_us: &[i64], seen_us: i64) -> bool {
        let absent_us = days_us(self.keep.days.unwrap_or(0).max(ABSENT_DAYS_MIN));
        let later_us = own_us.iter().filter(|put_us| **put_us > seen_us);
        let since_us: Vec<i64> = std::iter::once(&seen_us).chain(later_us).copied().collect();
        let is_absent = self.by.ages_us(&since_us, absent_us)[0] >= absent_us;
        let covers_days = self.keep.days.is_none_or(|days| {
            let ages = self.by.ages_us(own_us, absent_us);
            ages.first().is_some_and(|first_us| *first_us >= days_us(days))
        });
        let covers_last = self.keep.last.is_none_or(|last| own_us.len() as u64 >= last);
        is_absent && covers_days && covers_last
    }
}
