//! Makes a backup whenever the database has changed, as long as this node leads, and removes old ones.
//!
//! ```text
//!  tick ──► leads? ──► changed since the last one? ──► is it there already? ──► copy, upload ──► old ones go
//!            │ no              │ no                          │ yes
//!            ▼                 ▼                             ▼
//!          nothing           skipped                     skipped by id        a failure: the next tick tries again
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use chrono::{DateTime, NaiveDateTime, Utc};
use futures_util::{StreamExt, stream};
use service::counters::{AutoBackup as Told, Upload, add, count};
use service::operation::{Backup, BackupForm};
use service::read::Chunks;
use service::transfer::BackupStream;
use service::{Body, Broken, Service, duration};
use store::node::backup::Revision;
use tokio::sync::watch;
use tokio::time::{Instant as TokioInstant, MissedTickBehavior};
use tracing::{info, warn};

use crate::Error;
use crate::config::AutoBackup;
use crate::storage::{Label, Listed, Parcel};

#[cfg(test)]
mod tests {
    mod retention;
    mod uploader;
}

/// Attempts to begin a copy.
const COPY_TRIES_MAX: usize = 10;

/// The pause between two attempts.
const COPY_PAUSE: Duration = Duration::from_millis(500);

/// Seconds between two lines in the log about a backup that takes long.
const LOG_INTERVAL_S: u64 = 30;

/// Time for which another cluster's backup is reported after it was found.
const OTHERS_TOLD: Duration = Duration::from_secs(3600);

/// The message while two clusters have one place for their backups.
const SHARED: &str = "somebody else puts backups there as well, and takes the place of this cluster's: give each cluster's backup a \
                      name of its own";

/// The message while the cluster's automatic backups are off.
pub(crate) const SWITCHED_OFF: &str = "automatic backups are off: this cluster may have begun without its backup. Load that if \
                                       you want it; then let new ones take its place: quorlite settings set auto_backups=on";

/// The message after a panic, until the next backup.
const PANICKED: &str = "the task that makes backups panicked, which is a fault of this program: its log says where";

/// Makes the backups of one node.
pub struct Uploader {
    config: AutoBackup,
    service: Service,
    last: Option<Last>,
    /// The time when another cluster's backup was last found where this leader had put one.
    others_seen: Option<Instant>,
    /// Old backups of another cluster, which are not removed.
    of_others: BTreeSet<String>,
}

/// The last content that is known to be there.
struct Last {
    revision: Revision,
    /// The term in which that was found: in a later one another leader may have made a backup.
    term: u64,
}

impl Uploader {
    /// Creates an uploader for the database of `service`.
    pub fn new(config: AutoBackup, service: Service) -> Self {
        let before = service.auto_backup().read();
        service.auto_backup().begin(Told {
            destination: config.destination.text(),
            interval: config.interval,
            last: before.as_ref().and_then(|told| told.last),
            sending: None,
            error: before.as_ref().map(|_| PANICKED.to_owned()),
            archive: before.and_then(|told| told.archive),
        });
        Self {
            config,
            service,
            last: None,
            others_seen: None,
            of_others: BTreeSet::new(),
        }
    }

    /// Runs until the sender of `stop` is gone; a backup that is under way then is given up, and what it has left removed.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        let (interval, destination) = (self.config.interval, self.config.destination.text());
        info!(%destination, interval = duration::text(interval), "automatic backups are on");
        let mut ticks = tokio::time::interval_at(TokioInstant::now() + interval, interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                _ = stop.changed() => return,
            }
            match self.look(&stop).await {
                Ok(()) => self.tell(|told| told.error = self.is_shared().then(|| SHARED.to_owned())),
                Err(Error::Stopped) => return,
                Err(error) => {
                    warn!(%error, %destination, "no backup was made; the next try is due in one interval");
                    self.tell(|told| told.error = Some(error.to_string()));
                }
            }
            self.tell(|told| told.sending = None);
        }
    }

    fn tell(&self, change: impl FnOnce(&mut Told)) {
        self.service.auto_backup().update(change);
    }

    /// Makes a backup if the content has changed since the last one.
    async fn look(&mut self, stop: &watch::Receiver<()>) -> Result<(), Error> {
        if !self.service.leads() {
            return Ok(());
        }
        let counters = self.service.counters();
        count(&counters.copies.num_provider_checks);
        let copy = |error: service::Error| Error::Copy(error.to_string());
        if !self.service.makes_auto_backups().await.map_err(copy)? {
            return Err(Error::Unfit(SWITCHED_OFF.to_owned()));
        }
        let revision = self.service.revision().await.map_err(copy)?;
        let term = self.service.status().map_err(copy)?.term;
        let last = self.last.as_ref();
        if revision.is_blank || last.is_some_and(|last| last.revision.is_same(&revision)) {
            count(&counters.uploader.num_uploads_skipped);
            return Ok(());
        }
        let is_known = last.is_some_and(|last| last.term == term);
        let there = self.found(is_known).await;
        if !is_known
            && there
                .as_ref()
                .is_some_and(|label| label.revision == self.config.destination.mark(&revision))
        {
            count(&counters.uploader.num_uploads_skipped_id);
            return Ok(());
        }
        let of_others = there.filter(|label| !revision.is_of_same_cluster(&label.revision));
        let is_of_others = of_others.is_some();
        match of_others {
            Some(_) if is_known => self.note_others(),
            Some(label) if !self.config.is_dated => self.put_aside(&label).await?,
            Some(_) | None => {}
        }
        let made = self.make(stop, term).await;
        let uploader = &self.service.counters().uploader;
        match made {
            Ok((name, revision)) => {
                count(&uploader.num_uploads_ok);
                // Another cluster may still make backups there: the next look tells.
                if is_known || !is_of_others {
                    self.remove_old(&name, &revision).await;
                }
                self.last = Some(Last { revision, term });
                Ok(())
            }
            Err(Error::Stopped) => Err(Error::Stopped),
            Err(error) => {
                count(&uploader.num_uploads_fail);
                Err(error)
            }
        }
    }

    /// Returns the label of the latest backup that is there, whoever made it. `is_known` says that this leader has made
    /// one.
    async fn found(&self, is_known: bool) -> Option<Label> {
        let error = match self.latest().await {
            Ok(label) => return Some(label),
            Err(error) => error,
        };
        if !is_known {
            count(&self.service.counters().uploader.num_sum_get_fail);
            if !error.is_absence() {
                warn!(%error, "it is not known which backup is there: another one is made");
            }
        }
        None
    }

    /// Copies another cluster's backup, which this cluster's first one is about to replace. It may be the last copy of a cluster that
    /// has lost all disks.
    async fn put_aside(&self, label: &Label) -> Result<(), Error> {
        let (destination, name) = (&self.config.destination, self.config.destination.name());
        let aside = format!("{name}.replaced-{}", label.index);
        match destination.copy(name, &aside, database_bytes(&self.service)).await {
            Ok(_) => warn!(name = aside, "the backup of another cluster is kept under this name"),
            Err(error) if error.is_absence() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn note_others(&mut self) {
        if !self.is_shared() {
            warn!(destination = self.config.destination.text(), "{SHARED}");
        }
        self.others_seen = Some(Instant::now());
    }

    /// Checks whether another cluster's backups go to the same place. Either may be there at a given moment, so a find
    /// counts for [`OTHERS_TOLD`].
    fn is_shared(&self) -> bool {
        self.others_seen.is_some_and(|seen| seen.elapsed() < OTHERS_TOLD)
    }

    async fn latest(&self) -> Result<Label, Error> {
        let (destination, name) = (&self.config.destination, self.config.destination.name());
        if !self.config.is_dated {
            return destination.label(name).await;
        }
        let mut found = destination.list().await?;
        found.retain(|found| date(name, &found.name).is_some());
        let latest = found
            .into_iter()
            .max()
            .map_or_else(|| name.to_owned(), |latest| latest.name);
        destination.label(&latest).await
    }

    /// Copies the database, and stores the copy, as the leader of `term`. Returns its name and its content.
    async fn make(&self, stop: &watch::Receiver<()>, term: u64) -> Result<(String, Revision), Error> {
        let began = Instant::now();
        let BackupStream { revision, body } = self.copy().await?;
        let log_due = AtomicU64::new(LOG_INTERVAL_S);
        let service = self.service.clone();
        let name = match self.config.is_dated {
            true => dated(self.config.destination.name(), chrono::Utc::now()),
            false => self.config.destination.name().to_owned(),
        };
        let parcel = Parcel {
            label: Some(Label {
                index: revision.index,
                revision: self.config.destination.mark(&revision),
            }),
            body: while_leading(until(stop.clone(), body), move || {
                service.leads() && service.status().is_ok_and(|status| status.term == term)
            }),
            bytes: database_bytes(&self.service),
            progress: &|sent| {
                self.tell(|told| told.sending = Some(sent));
                let seconds = began.elapsed().as_secs();
                if seconds >= log_due.load(Relaxed) {
                    log_due.store(seconds + LOG_INTERVAL_S, Relaxed);
                    info!(name, sent, "a backup is under way");
                }
            },
        };
        let put = self.config.destination.put(&name, parcel).await;
        let bytes = put.map_err(|error| match stop.has_changed() {
            Ok(_) => error,
            Err(_) => Error::Stopped,
        })?;
        let uploader = &self.service.counters().uploader;
        uploader.last_upload_bytes.store(bytes, Relaxed);
        add(
            &uploader.total_upload_bytes,
            usize::try_from(bytes).unwrap_or(usize::MAX),
        );
        let last = Upload {
            time: SystemTime::now(),
            took: began.elapsed(),
            index: revision.index,
        };
        self.tell(|told| told.last = Some(last));
        info!(
            name,
            bytes,
            index = revision.index,
            took = duration::text(last.took),
            "backup made"
        );
        Ok((name, revision))
    }

    /// Begins a copy. Tries several times: SQLite may be busy with something else.
    async fn copy(&self) -> Result<BackupStream, Error> {
        let form = match self.config.is_vacuumed {
            true => BackupForm::Compact,
            false => BackupForm::Wal,
        };
        let mut wanted = Backup {
            form: form.into(),
            tables: Vec::new(),
            compress: self.config.is_compressed,
        };
        let copies = &self.service.counters().copies;
        let mut tries = 1;
        loop {
            match self.service.copy(wanted.clone()).await {
                Ok(copy) => {
                    count(&copies.num_provider_provides);
                    return Ok(copy);
                }
                Err(error)
                    if error.kind() == service::FailureKind::DiskFull && wanted.form() == BackupForm::Compact =>
                {
                    warn!(why = error.message, "the backup keeps its free pages");
                    wanted.set_form(BackupForm::Wal);
                    continue;
                }
                Err(error) if tries == COPY_TRIES_MAX => {
                    count(&copies.num_provider_provides_fail);
                    return Err(Error::Copy(error.to_string()));
                }
                Err(_) => tries += 1,
            }
            tokio::time::sleep(COPY_PAUSE).await;
        }
    }

    /// Removes expired backups, now that there is one of `revision` called `made`. After a failure the next call
    /// removes the rest.
    async fn remove_old(&mut self, made: &str, revision: &Revision) {
        let (destination, keep) = (Arc::clone(&self.config.destination), self.config.keep);
        // Another cluster's backups would count as this one's.
        if !self.config.is_dated || self.is_shared() || keep == Keep::default() {
            return;
        }
        let service = self.service.clone();
        let uploader = &service.counters().uploader;
        let failed = |error: Error| {
            count(&uploader.num_remove_fail);
            warn!(%error, "old backups are still there");
        };
        let found = match destination.list().await {
            Ok(found) => found,
            Err(error) => return failed(error),
        };
        for name in keep.surplus(destination.name(), found, made, destination.timekeeper()) {
            if self.of_others.contains(&name) {
                continue;
            }
            // A backup of rqlite has no revision: this cluster began with it.
            let is_of_others =
                |label: Label| !label.revision.is_empty() && !revision.is_of_same_cluster(&label.revision);
            if destination.label(&name).await.is_ok_and(is_of_others) {
                info!(
                    name,
                    "an old backup of another cluster stays: remove it if nobody needs it"
                );
                self.of_others.insert(name);
                continue;
            }
            if let Err(error) = destination.remove(&name).await {
                return failed(error);
            }
            count(&uploader.num_removed);
            info!(name, "old backup removed");
        }
    }
}

/// Returns the size of the database, which a copy has about.
pub(crate) fn database_bytes(service: &Service) -> u64 {
    let path = service.status().map(|status| status.database);
    let metadata = path.ok().and_then(|path| std::fs::metadata(path).ok());
    metadata.map_or(0, |metadata| metadata.len())
}

/// Returns `body`, which breaks off at its end if this node leads no more by then: the next leader may have stored a
/// newer backup.
fn while_leading(body: Chunks, is_leading: impl FnOnce() -> bool + Send + 'static) -> Chunks {
    let end = stream::once(async move { is_leading() });
    let deposed = || {
        Err(Broken(
            "this node leads no more: the next leader makes the backup".to_owned(),
        ))
    };
    let end = end.filter_map(move |leads| std::future::ready((!leads).then(deposed)));
    Box::pin(body.chain(end))
}

/// Returns `body`, which breaks off once the sender of `stop` is gone.
pub(crate) fn until(stop: watch::Receiver<()>, body: Body) -> Chunks {
    let body: Chunks = match body {
        Body::Whole(bytes) => Box::pin(stream::iter([Ok(bytes)])),
        Body::Stream(chunks) => chunks,
    };
    Box::pin(stream::unfold(Some((body, stop)), |state| async move {
        let (mut body, mut stop) = state?;
        tokio::select! {
            biased;
            _ = stop.changed() => Some((Err(Broken("this node stops".to_owned())), None)),
            chunk = body.next() => chunk.map(|chunk| (chunk, Some((body, stop)))),
        }
    }))
}

/// Format of the time before the name of a dated backup; a `_` stands between them.
const FORM: &str = "%Y%m%d%H%M%S";

/// Characters that [`FORM`] takes.
const LENGTH: usize = 14;

/// A day.
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The clock that tells the age of a backup.
///
/// The name of a backup has the date of the leader that made it, whose clock may have been wrong. So ages are taken from
/// the bucket's clock. A folder has none: a step of time that is longer than what is to be kept counts for nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timekeeper {
    /// The clock of a bucket, which is right.
    Bucket,
    /// The clock of the machine that wrote the object, which may have been wrong.
    Machine,
}

/// The rules for which backups stay: those that either rule keeps. Without a rule all do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Keep {
    /// Number of the latest backups that stay.
    pub last: Option<u64>,
    /// Number of days for which a backup stays.
    pub days: Option<u64>,
}

/// Returns the name of a backup of `name` that is made at `time`.
fn dated(name: &str, time: DateTime<Utc>) -> String {
    format!("{}_{name}", time.format(FORM))
}

/// Returns the time when the backup of `name` called `found` was made; `None` if it is none.
fn date(name: &str, found: &str) -> Option<NaiveDateTime> {
    let (stamp, rest) = found.split_at_checked(LENGTH)?;
    let is_date = stamp.bytes().all(|byte| byte.is_ascii_digit()) && rest.strip_prefix('_') == Some(name);
    NaiveDateTime::parse_from_str(stamp, FORM).ok().filter(|_| is_date)
}

/// Converts days to microseconds.
pub(crate) fn days_us(days: u64) -> i64 {
    i64::try_from(DAY.as_micros()).map_or(i64::MAX, |day_us| {
        day_us.saturating_mul(i64::try_from(days).unwrap_or(i64::MAX))
    })
}

impl Timekeeper {
    /// Returns how long before the last of `times_us` each of them was. They are in the order in which the objects were
    /// made, which are kept for `kept_us`. By a machine's clock, a longer step or a step back is taken for a change of
    /// the clock, and counts for nothing.
    pub fn ages_us(self, times_us: &[i64], kept_us: i64) -> Vec<i64> {
        ages_us(
            times_us,
            match self {
                Self::Bucket => i64::MAX,
                Self::Machine => kept_us,
            },
        )
    }
}

fn ages_us(times_us: &[i64], step_max_us: i64) -> Vec<i64> {
    let mut ages = vec![0_i64; times_us.len()];
    for place in (1..times_us.len()).rev() {
        let step = times_us[place].saturating_sub(times_us[place - 1]);
        let passed = if (0..=step_max_us).contains(&step) { step } else { 0 };
        ages[place - 1] = ages[place].saturating_add(passed);
    }
    ages
}

impl Keep {
    /// Returns the names among `found` of backups of `name` that are to go. The one called `made` is the latest, whatever the clocks
    /// say, and never goes.
    pub fn surplus(&self, name: &str, mut found: Vec<Listed>, made: &str, by: Timekeeper) -> Vec<String> {
        if *self == Self::default() {
            return Vec::new();
        }
        found.retain(|found| date(name, &found.name).is_some());
        found.sort_unstable();
        let Some(made) = found.iter().find(|found| found.name == made).cloned() else {
            // The bucket does not list it yet, so the age of the others is unknown.
            return Vec::new();
        };
        // In a folder, a clock that was ahead has made backups of the future. They are judged by themselves.
        let (mut earlier, later): (Vec<_>, Vec<_>) = found.into_iter().partition(|found| found.put_us <= made.put_us);
        earlier.retain(|found| *found != made);
        earlier.push(made);
        [earlier, later]
            .iter()
            .flat_map(|backups| self.surplus_of(backups, by))
            .collect()
    }

    /// Like [`Self::surplus`], for backups that were made one after the other.
    fn surplus_of(&self, backups: &[Listed], by: Timekeeper) -> Vec<String> {
        let times_us: Vec<i64> = backups.iter().map(|backup| backup.put_us).collect();
        let kept_us = self.days.map(days_us);
        let ages = by.ages_us(&times_us, kept_us.unwrap_or(i64::MAX));
        let last = usize::try_from(self.last.unwrap_or(0)).unwrap_or(usize::MAX).max(1);
        let candidates = backups.iter().zip(ages).take(backups.len().saturating_sub(last));
        let old = candidates.filter(|(_, age_us)| kept_us.is_none_or(|kept_us| *age_us > kept_us));
        old.map(|(backup, _)| backup.name.clone()).collect()
    }
}
