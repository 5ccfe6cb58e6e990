//! Exports the log in segments, for an archive outside of the cluster, and rebuilds past states of the database from
//! them.
//!
//! ```text
//!  a copy at 100 ──► segment 101–230 ──► segment 231–240 ──► …     each names the revision at its end
//! ```
//!
//! Invariants:
//! * Only applied entries are exported, so only committed ones.
//! * A segment names the skipped entries in it, wherever in the log they were skipped.
//!
//! [`Replay`] builds a past state of the database from a copy and the segments after it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use command::Position;
use command::entry::{Action, Form};
use log::Log;
use net::BoxFuture;
use prost::Message;
use sqlite::clock::BEHIND_MAX_US;
use sqlite::{Cancel, Extension, Journal};

use crate::apply::state_hash::Kind;
use crate::apply::{Applier, Entry};
use crate::config::Config;
use crate::database::{Databases, behind, blocking};
use crate::environment::{Environment, Runner};
use crate::error::Error;
use crate::node::Node;
use crate::node::backup::{self, Begun, Revision};
use crate::raft::codec;
use crate::raft::state_machine::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, applicable};

/// The version of segments that this release writes, and the latest one that it reads.
pub const VERSION: u32 = 1;

/// Maximum number of places in [`Segment::steps`]. The earliest are dropped.
const STEPS_MAX: usize = 100;

impl Node {
    /// Returns the part of this node's log that follows the entry at `index`, as far as it is applied: about
    /// `bytes_max` bytes. Delays neither writes nor apply.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`], and errors of the log.
    pub fn segment_after(&self, index: u64, bytes_max: usize) -> BoxFuture<'_, Result<Following, Error>> {
        Box::pin(async move {
            let file = self.inner.databases.current().number();
            let known = self.inner.executor.run(move |applier| {
                let revision = Revision::of_applied(&applier.applied(), file);
                (revision, applier.passed_over())
            });
            let (revision, skips) = known.await.map_err(|error| Error::Stopped(error.to_string()))?;
            if revision.index <= index {
                return Ok(Following::Nothing);
            }
            let log = self.inner.log.clone();
            let range = index + 1..revision.index + 1;
            let read = behind(self.inner.environment.runner, move || read(&log, range, bytes_max));
            let entries = read.await??;
            let Some(last) = entries.last() else {
                return Ok(Following::Gap);
            };
            let is_latest = last.index == revision.index;
            let state_hashes = self.inner.raft_node.progress.health.state_hashes.all();
            let contents = state_hashes
                .iter()
                .filter(|state_hash| state_hash.kind == Kind::Content);
            Ok(Following::Segment(Segment {
                version: VERSION,
                revision: if is_latest { revision.id } else { String::new() },
                entries,
                skips,
                whole_after: 0,
                steps: Vec::new(),
                release: release(),
                contents: contents
                    .map(|state_hash| VerifiedContent {
                        index: state_hash.index,
                        hash: state_hash.hash,
                    })
                    .collect(),
            }))
        })
    }

    /// Returns a base backup ([`backup::Form::Archive`]) of the cluster's initial state: an empty database to which only
    /// entry 0, the founding membership, has been applied. The backup is rebuilt from the log in the empty directory
    /// `scratch`, so it is available on any node, even after later writes have been applied.
    ///
    /// Returns `None` if entry 0 has been compacted, or if it belongs to the cluster that this one was recovered from.
    ///
    /// # Errors
    ///
    /// Errors of the log, of SQLite and of the disk.
    pub fn build_initial_backup(&self, scratch: PathBuf) -> BoxFuture<'_, Result<Option<Vec<u8>>, Error>> {
        Box::pin(async move {
            let (log, runner) = (self.inner.log.clone(), self.inner.environment.runner);
            let current = self.revision().await?;
            let build = move || -> Result<Option<Vec<u8>>, Error> {
                let Some(founding_entry) = read(&log, 0..1, 0)?.pop() else {
                    return Ok(None);
                };
                let databases = Databases::open(&Config::new(scratch, String::new(), String::new()), runner)?;
                let mut applier = Applier::open(&databases.path(), databases.options())?;
                applier.apply_some(&[founding_entry.decoded()?], &mut Vec::new())?;
                let initial = backup::begin(&databases, &backup::Form::Archive, &Cancel::new())?;
                if !current.is_of_same_cluster(&initial.revision.id) {
                    return Ok(None);
                }
                let mut bytes = Vec::new();
                initial.write(&mut |piece| {
                    bytes.extend_from_slice(piece.as_ref());
                    ControlFlow::Continue(())
                })?;
                Ok(Some(bytes))
            };
            behind(runner, build).await?
        })
    }

    /// Returns whether this node's log holds exactly this entry.
    ///
    /// # Errors
    ///
    /// Errors of the log.
    pub fn holds(&self, entry: ArchivedEntry) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async move {
            let log = self.inner.log.clone();
            let read = behind(self.inner.environment.runner, move || {
                let held = log.read(entry.index..entry.index + 1, 0)?;
                let is_held = |held: &log::Record| held.position.term == entry.term && held.bytes == entry.body;
                Ok(held.first().is_some_and(is_held))
            });
            read.await?
        })
    }
}

/// The part of the log that follows an entry.
#[derive(Clone, Debug, PartialEq)]
pub enum Following {
    /// Nothing: that entry is the last one applied.
    Nothing,
    /// The entries from there on, or the first of them.
    Segment(Segment),
    /// The log does not continue from that entry: the next entries were purged, or a boot follows. Only a new copy of
    /// the database leads on.
    Gap,
}

/// Returns the entries of `range` up to a boot; none if the first entry is missing or is a boot.
fn read(log: &Log, range: Range<u64>, bytes_max: usize) -> Result<Vec<ArchivedEntry>, Error> {
    let records = log.read(range.clone(), bytes_max)?;
    if records.first().is_none_or(|first| first.position.index != range.start) {
        return Ok(Vec::new());
    }
    let mut entries = Vec::with_capacity(records.len());
    for record in records {
        let entry = ArchivedEntry {
            term: record.position.term,
            index: record.position.index,
            body: record.bytes,
        };
        if entry.is_boot()? {
            break;
        }
        entries.push(entry);
    }
    Ok(entries)
}

/// A part of the log, from one entry to another, without a gap.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Segment {
    /// [`VERSION`].
    #[prost(uint32, tag = "1")]
    pub version: u32,
    /// The entries; at least one.
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<ArchivedEntry>,
    /// [`Revision::id`] after the last entry; empty if further entries had been applied by then.
    #[prost(string, tag = "3")]
    pub revision: String,
    /// Log indexes that are skipped, among these entries and others.
    #[prost(uint64, repeated, tag = "4")]
    pub skips: Vec<u64>,
    /// The entry after which the archive has no gap. Set by the task that keeps the archive.
    #[prost(uint64, tag = "5")]
    pub whole_after: u64,
    /// The release that applied the entries. Another release may produce a different content.
    #[prost(string, tag = "6")]
    pub release: String,
    /// Content hashes of the latest verifications. Most belong to entries before these, since a verification takes
    /// long.
    #[prost(message, repeated, tag = "7")]
    pub contents: Vec<VerifiedContent>,
    /// Places where the time of writes goes back, in these entries and in earlier ones. Set with [`Self::note_steps`]
    /// by the task that keeps the archive.
    #[prost(message, repeated, tag = "8")]
    pub steps: Vec<StepBack>,
}

impl Segment {
    /// Encodes the segment for the archive.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    /// Decodes the bytes of [`Self::to_bytes`], without copying the entries.
    ///
    /// # Errors
    ///
    /// [`Error::Archive`] for damaged bytes, and for the version of a newer release.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, Error> {
        let segment = Self::decode(bytes).map_err(|error| Error::Archive(format!("a damaged part: {error}")))?;
        match segment.version {
            1..=VERSION => Ok(segment),
            version => Err(Error::Archive(format!(
                "a part of version {version}, and this release reads up to {VERSION}: restore with the release that wrote it"
            ))),
        }
    }

    /// Returns the indexes of the first and the last entry.
    pub fn range(&self) -> (u64, u64) {
        let index = |entry: Option<&ArchivedEntry>| entry.map_or(0, |entry| entry.index);
        (index(self.entries.first()), index(self.entries.last()))
    }

    /// Fills [`Self::steps`]: the places in this segment where the time of writes goes back, after the earlier places
    /// in `known`. `latest_us` is the latest time of a write since the last such place, before the segment. Returns the same
    /// after it.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] when an entry cannot be read.
    pub fn note_steps(&mut self, known: &[StepBack], mut latest_us: i64) -> Result<i64, Error> {
        self.steps = known.to_vec();
        for entry in &self.entries {
            let time_us = codec::time_in(&entry.body).map_err(|source| Error::Io {
                what: format!("read the time of entry {}", entry.index),
                source,
            })?;
            let Some(time_us) = time_us else { continue };
            if latest_us.saturating_sub(time_us) > BEHIND_MAX_US {
                self.steps.push(StepBack {
                    index: entry.index,
                    before_us: latest_us,
                    after_us: time_us,
                });
                latest_us = time_us;
            }
            latest_us = latest_us.max(time_us);
        }
        let surplus = self.steps.len().saturating_sub(STEPS_MAX);
        self.steps.drain(..surplus);
        Ok(latest_us)
    }
}

/// An entry as the log stores it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ArchivedEntry {
    /// The entry's term.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The entry's index.
    #[prost(uint64, tag = "2")]
    pub index: u64,
    /// The entry's body (docs/internals/formats.md, "An entry's body").
    #[prost(bytes = "bytes", tag = "3")]
    pub body: Bytes,
}

impl ArchivedEntry {
    /// Returns a description of the entry.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] when it cannot be read.
    pub fn describe(&self) -> Result<Described, Error> {
        Ok(describe(&self.decoded()?))
    }

    fn decoded(&self) -> Result<Entry, Error> {
        let at = Position {
            term: self.term,
            index: self.index,
        };
        let entry = codec::entry(at, self.body.clone()).map_err(|source| Error::Io {
            what: format!("read archived entry {}", self.index),
            source,
        })?;
        Ok(applicable(&entry))
    }

    /// Returns whether the entry is a boot. Decodes no more of the entry than necessary, since this runs for each entry
    /// while writes continue.
    fn is_boot(&self) -> Result<bool, Error> {
        let load = codec::load_in(&self.body).map_err(|source| Error::Io {
            what: format!("read entry {} for the archive", self.index),
            source,
        })?;
        Ok(load.is_some_and(|load| load.form() == Form::Boot))
    }
}

/// A description of an entry, for people who search the archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Described {
    /// When the entry was proposed, in microseconds since 1970 UTC; `None` if it changes nothing.
    pub time_us: Option<i64>,
    /// The entry's statements, or a description of what else it does; empty if it changes nothing.
    pub text: String,
    /// Whether the entry replaces the database with a file that is not in the log (`/boot`).
    pub is_boot: bool,
}

/// Returns a description of `entry`.
fn describe(entry: &Entry) -> Described {
    let (time_us, text) = match entry.action() {
        Some(Action::Write(write)) => {
            let texts: Vec<&str> = write
                .statements
                .iter()
                .map(|statement| statement.sql.as_str())
                .collect();
            (write.clock_us, texts.join("; "))
        }
        Some(Action::Load(load)) => {
            let text = match load.form() {
                Form::Nothing => return Described::default(),
                Form::File => "(a SQLite file replaced the database)",
                Form::Text => "(SQL text was loaded)",
                Form::Boot => "(a SQLite file was booted)",
                Form::Restore => "(the cluster began with a backup)",
            };
            (load.clock_us, text.to_owned())
        }
        Some(Action::Transaction(transaction)) => {
            let statements = transaction.statements.iter();
            let texts: Vec<&str> = statements
                .filter(|it| !it.can_skip)
                .filter_map(|it| Some(it.statement.as_ref()?.sql.as_str()))
                .collect();
            (transaction.clock_us, texts.join("; "))
        }
        Some(
            Action::Skip(_)
            | Action::Settings(_)
            | Action::Chunk(_)
            | Action::Verify(_)
            | Action::Change(_)
            | Action::Abort(_),
        )
        | None => return Described::default(),
    };
    Described {
        time_us: Some(time_us),
        text,
        is_boot: is_boot(entry),
    }
}

fn is_boot(entry: &Entry) -> bool {
    matches!(entry.action(), Some(Action::Load(load)) if load.form() == Form::Boot)
}

/// The content hash that the database had after an entry.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct VerifiedContent {
    /// The entry's index.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The hash (docs/internals/formats.md, "The content hash").
    #[prost(fixed64, tag = "2")]
    pub hash: u64,
}

/// A place in the log where the time of writes goes back, because a clock was wrong before or after it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct StepBack {
    /// The index of the first write after this place.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// When the last write before this place was proposed, in microseconds since 1970 UTC.
    #[prost(sint64, tag = "2")]
    pub before_us: i64,
    /// When the first write after this place was proposed.
    #[prost(sint64, tag = "3")]
    pub after_us: i64,
}

/// Entries among which the time of writes does not go back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// The index of the first entry.
    pub first: u64,
    /// The index after the last entry.
    pub end: u64,
}

impl Stretch {
    /// Returns the stretches of the log that contain `time_us`, in their order. There are several if a clock was wrong
    /// around that time, and the log does not say which. A stretch that ends later than `now_us` ends with a wrong
    /// clock, and is returned only if there is no other.
    pub fn all_at(time_us: i64, steps: &[StepBack], now_us: i64) -> Vec<Self> {
        let (mut first, mut since_us) = (0, i64::MIN);
        let (mut known, mut doubtful) = (Vec::new(), Vec::new());
        for step in steps {
            let stretch = Self { first, end: step.index };
            if (since_us..=step.before_us).contains(&time_us) {
                let found = if step.before_us > now_us {
                    &mut doubtful
                } else {
                    &mut known
                };
                found.push(stretch);
            }
            (first, since_us) = (step.index, step.after_us);
        }
        if time_us >= since_us {
            known.push(Self { first, end: u64::MAX });
        }
        if known.is_empty() { doubtful } else { known }
    }
}

/// Returns the names of this release and of its SQLite version.
pub fn release() -> String {
    format!("quorlite {}, SQLite {}", env!("CARGO_PKG_VERSION"), sqlite::version())
}

/// The name of a restored node until it is started under its own.
const RESTORED_NAME: &str = "restored";

/// An address at which no node answers. A node that is alone in its cluster may be started at another address as long
/// as no node answers at the old one.
const RESTORED_ADDRESS: &str = "127.0.0.1:1";

/// Maximum time until a new node that is alone leads.
const READY_TIME_MAX: Duration = Duration::from_secs(30);

/// Maximum time for the new node to check the database that it is given.
const BOOT_TIME_MAX: Duration = Duration::from_secs(3600);

/// A past state of the database, built without consensus: a copy for the archive, to which entries of the log are
/// applied.
///
/// Invariants:
/// * Entries are applied as nodes apply them: in the order of the log, each exactly once.
/// * An entry that an operator had skipped is known to be skipped before its turn comes.
/// * A replay that leads to another content than the cluster had goes no further. The effects are compared after each
///   segment, and the whole content wherever the cluster has verified its own.
pub struct Replay {
    databases: Arc<Databases>,
    applier: Applier,
    config: Config,
    /// Content hashes at the places where the cluster verified its own, until a segment has the cluster's result.
    contents: BTreeMap<u64, u64>,
    /// The last entry up to which the effects are known to be the cluster's.
    sound: u64,
    /// The last entry up to which the whole content was compared.
    verified: u64,
}

impl Replay {
    /// Begins with a copy for the archive ([`backup::Form::Archive`]) in `dir`, which is empty. `extensions` are all
    /// extensions of the cluster except for those that are built in. `runner` says whether there may be threads.
    /// Blocks.
    ///
    /// # Errors
    ///
    /// Errors of reading and writing the copy, and of opening the database, also for lack of extensions.
    pub fn begin(dir: &Path, extensions: Vec<Extension>, runner: Runner, copy: &mut dyn Read) -> Result<Self, Error> {
        let mut config = Config {
            extensions,
            ..Config::new(dir.to_owned(), String::new(), String::new())
        };
        let databases = Databases::open(&config, runner)?;
        let building = databases.begin()?;
        let path = building.database();
        let written = File::create(&path).and_then(|mut file| io::copy(copy, &mut file));
        written.map_err(|source| Error::Io {
            what: format!("write {}", path.display()),
            source,
        })?;
        databases.switch(building)?;
        let applied = Applier::open(&databases.path(), databases.options())?.applied();
        drop(databases);
        // The cluster's flags change results.
        if let Some(settings) = applied.settings {
            config.foreign_keys = settings.foreign_keys;
        }
        let databases = Arc::new(Databases::open(&config, runner)?);
        let mut applier = Applier::open(&databases.path(), databases.options())?;
        applier.serve_loads(databases.clone());
        let copied = applier.applied().position.map_or(0, |at| at.index);
        Ok(Self {
            databases,
            applier,
            config,
            contents: BTreeMap::new(),
            sound: copied,
            verified: copied,
        })
    }

    /// Replays the wanted entries of a segment. Skips entries that were replayed already. Blocks.
    ///
    /// # Errors
    ///
    /// [`Error::Archive`] when the segment does not follow, or leads to another revision than in the cluster; SQLite's
    /// errors.
    pub fn apply(&mut self, segment: &Segment, until: Until) -> Result<Reached, Error> {
        let skips = self.applier.skips();
        segment.skips.iter().for_each(|index| skips.announce(*index));
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let first = self.index() + 1;
        let wanted = segment.entries.iter().skip_while(|entry| entry.index < first);
        for (next, archived) in (first..).zip(wanted) {
            if archived.index != next {
                self.sound = self.index();
                let what = format!("entries {next} to {} are not in the archive", archived.index - 1);
                return Err(Error::Archive(what));
            }
            let entry = archived.decoded()?;
            if until.ends_before(&entry) {
                self.run(&mut batch)?;
                return Ok(Reached::Wanted);
            }
            let is_verified = matches!(entry.action(), Some(Action::Verify(_)));
            batch.push(entry);
            bytes += archived.body.len();
            if is_verified {
                self.run(&mut batch)?;
                self.contents.insert(next, self.content_hash()?);
            } else if batch.len() == BATCH_ENTRIES_MAX || bytes >= BATCH_BYTES_MAX {
                self.run(&mut batch)?;
                bytes = 0;
            }
        }
        self.run(&mut batch)?;
        self.compare(segment)?;
        Ok(Reached::End)
    }

    fn run(&mut self, batch: &mut Vec<Entry>) -> Result<(), Error> {
        while !batch.is_empty() {
            let mut replies = Vec::new();
            self.applier.apply_some(batch, &mut replies)?;
            batch.drain(..replies.len());
        }
        Ok(())
    }

    fn compare(&mut self, segment: &Segment) -> Result<(), Error> {
        for verified in &segment.contents {
            match self.contents.remove(&verified.index) {
                Some(hash) if hash == verified.hash => self.verified = self.verified.max(verified.index),
                Some(_) => {
                    self.sound = self.verified;
                    return Err(another_content(verified.index));
                }
                None => {}
            }
        }
        let revision = self.revision();
        let is_known = segment.range().1 == revision.index && !segment.revision.is_empty();
        if is_known && segment.revision != revision.id {
            return Err(another_content(revision.index));
        }
        if is_known {
            self.sound = revision.index;
        }
        Ok(())
    }

    /// Returns the last entry up to which the content is known to be the cluster's; for use after [`Self::apply`] has
    /// failed.
    pub fn sound(&self) -> u64 {
        self.sound
    }

    /// Returns the index of the last entry that was applied.
    pub fn index(&self) -> u64 {
        self.applier.applied().position.map_or(0, |at| at.index)
    }

    /// Returns the revision of the present content.
    pub fn revision(&self) -> Revision {
        Revision::of_applied(&self.applier.applied(), self.databases.current().number())
    }

    /// Returns whether the cluster enforced foreign keys at this point.
    pub fn foreign_keys(&self) -> bool {
        let settings = self.applier.applied().settings;
        settings.map_or(self.config.foreign_keys, |settings| settings.foreign_keys)
    }

    /// Returns the extensions that the cluster used at this point.
    pub fn extensions(&self) -> Vec<Extension> {
        self.databases.extensions().loaded()
    }

    /// Computes the content hash. Blocks for as long as it takes to read the database.
    ///
    /// # Errors
    ///
    /// SQLite's errors.
    pub fn content_hash(&self) -> Result<u64, Error> {
        Ok(sqlite::content_hash(&self.databases.readers())?.hash)
    }

    /// Makes `dir`, which is empty, the data directory of a new cluster of one node with this content, and returns the
    /// content hash. That node may be started at any address, and under any name.
    ///
    /// # Errors
    ///
    /// [`Error::Archive`] when the new node has a different content; errors of opening and booting a node.
    pub async fn found(self, dir: &Path, environment: Environment) -> Result<u64, Error> {
        let config = Config {
            foreign_keys: self.foreign_keys(),
            extensions: self.extensions(),
            ..Config::new(dir.to_owned(), RESTORED_NAME.to_owned(), RESTORED_ADDRESS.to_owned())
        };
        let node = Node::open(config, environment).await?;
        let filled = self.fill(&node).await;
        node.shutdown().await;
        filled
    }

    async fn fill(self, node: &Node) -> Result<u64, Error> {
        node.initialize(vec![node.peer().clone()]).await?;
        node.ready(READY_TIME_MAX).await?;
        let mut boot = node.begin_boot()?;
        let runner = node.inner.environment.runner;
        let written = blocking(runner, move || {
            let hash = self.content_hash()?;
            self.write(&mut |chunk| boot.upload.write(chunk))?;
            Ok::<_, Error>((hash, boot))
        });
        let (hash, boot) = written.await??;
        node.boot(boot, BOOT_TIME_MAX).await?;
        let found = node.content_hash().await?.hash;
        match found == hash {
            true => Ok(hash),
            false => Err(Error::Archive(format!(
                "the new node holds another content than the archive: hash {found:016x} instead of {hash:016x}"
            ))),
        }
    }

    /// Writes the content to `file` as a SQLite file without our own tables, and returns the number of bytes. Blocks.
    ///
    /// # Errors
    ///
    /// Errors of SQLite and of the disk.
    pub fn save(&self, file: &mut File) -> Result<u64, Error> {
        let mut bytes = 0;
        self.write(&mut |chunk| {
            bytes += chunk.len() as u64;
            file.write_all(chunk)
                .map_err(sqlite::Error::io("write a restored database"))
        })?;
        Ok(bytes)
    }

    /// Takes the snapshot of a backup. Blocks.
    ///
    /// # Errors
    ///
    /// See [`Node::begin_backup`].
    pub fn begin_backup(&self, form: &backup::Form, cancel: &Cancel) -> Result<Begun, sqlite::Error> {
        backup::begin(&self.databases, form, cancel)
    }

    /// Sends the content to `sink` as a SQLite file without our own tables.
    fn write(&self, sink: &mut dyn FnMut(&[u8]) -> Result<(), sqlite::Error>) -> Result<(), Error> {
        let begun = self.begin_backup(&backup::Form::File(Journal::Wal), &Cancel::new())?;
        let mut failure = None;
        let written = begun.write(&mut |piece| match sink(piece.as_ref()) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                failure = Some(error);
                ControlFlow::Break(())
            }
        });
        match failure {
            Some(error) => Err(error.into()),
            None => Ok(written?),
        }
    }
}

fn another_content(index: u64) -> Error {
    Error::Archive(format!(
        "the entries up to {index} come to another content here than they did in the cluster: restore with the release that it ran"
    ))
}

/// The last entry that is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Until {
    /// The last entry that was proposed by this time, in microseconds since 1970 UTC.
    Time(i64),
    /// The last entry of a stretch that was proposed by this time.
    TimeIn(i64, Stretch),
    /// The entry at this index, or the last one before it.
    Index(u64),
    /// The last entry of all.
    End,
}

impl Until {
    /// Returns the wanted time in microseconds since 1970 UTC, if a time is wanted.
    pub fn time_us(self) -> Option<i64> {
        match self {
            Self::Time(time_us) | Self::TimeIn(time_us, _) => Some(time_us),
            Self::Index(_) | Self::End => None,
        }
    }

    /// Returns whether `entry` comes after the last wanted one.
    fn ends_before(self, entry: &Entry) -> bool {
        match self {
            Self::Time(wanted_us) => describe(entry).time_us.is_some_and(|time_us| time_us > wanted_us),
            Self::TimeIn(wanted_us, stretch) => {
                let index = entry.position.index;
                index >= stretch.end || index >= stretch.first && Self::Time(wanted_us).ends_before(entry)
            }
            Self::Index(index) => entry.position.index > index,
            Self::End => false,
        }
    }
}

/// The position of a replay after a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reached {
    /// The last wanted entry: the next one is not wanted.
    Wanted,
    /// The end of the segment.
    End,
}
