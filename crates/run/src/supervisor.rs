//! The life of `quorlite run` on one machine: follows the owner, takes over when it is gone, runs the application.
//!
//! ```text
//!  standby ──nobody owns it, or its beat has stopped for 3 s──► take over ──► fetch the rest ──► run the application
//!     ▲                                                                                               │
//!     └───────────────────── another machine has taken over: end the application ◄────────────────────┘
//! ```
//!
//! Clocks of different machines are never compared.

use std::io::IsTerminal as _;
use std::net::UdpSocket;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use ring::rand::SecureRandom as _;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

use crate::Error;
use crate::attachments::Attachments;
use crate::calls::Calls;
use crate::cluster::{Access, Cluster, Failure, integer, tell};
use crate::copy::{Copy, CopyError, first_key};
use crate::forward::Forwarder;
use crate::guard::{Guard, Order};
use crate::local::{Local, LocalDatabase, Note, databases, linked_database, user_of};
use crate::owner::{Application, Loss, Owner, fold, read_application, register, take_over};
use crate::tracker::{Tracker, Trouble, has_journal};

/// Time between two signs of life of the owner.
const BEAT: Duration = Duration::from_secs(1);
/// Time without an answer to a sign of life after which the owner stops its application.
const BEAT_TIME_MAX: Duration = Duration::from_secs(2);
/// Time without a sign of life after which another machine takes over. Longer than [`BEAT_TIME_MAX`].
const LEASE: Duration = Duration::from_secs(3);
/// Time between two looks at the cluster while another machine owns the application.
const WATCH_PAUSE: Duration = Duration::from_millis(250);
/// Time between two looks at whether it is time to fold.
const FOLD_PAUSE: Duration = Duration::from_millis(200);
/// Time between two notes in the cluster of how far this machine's copy is.
const REPORT_PAUSE: Duration = Duration::from_secs(5);
/// Longest wait for the end of an earlier supervisor's application.
const LOCK_TIME_MAX: Duration = Duration::from_secs(10);
/// Threads that answer system calls. One of them waits while a commit is stored.
const CALL_THREADS: usize = 8;
/// Oldest kernel that can hold a call while signals arrive.
const KERNEL_MIN: (u32, u32) = (5, 19);

/// Message where the cluster lacks the last commit that was seen.
const BEHIND: &str =
    "the cluster lacks commits that this machine has seen: it is another one, or was restored from an older backup";

/// The command line of `quorlite run`.
pub struct Options {
    /// Name of the application, the same on each machine.
    pub name: String,
    /// Folder with its databases.
    pub folder: PathBuf,
    /// Port on which it listens.
    pub port: Option<u16>,
    /// Address under which the other machines reach it; found out if it is not given.
    pub address: Option<String>,
    /// Databases that the cluster does not know.
    pub unknown: Unknown,
    /// The application's command line.
    pub command: Vec<String>,
}

/// Treatment of local databases that the cluster does not know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unknown {
    /// Refuse to start.
    Refuse,
    /// Store them in place of the cluster's.
    Import,
    /// Set them aside, and begin from the cluster's.
    Discard,
}

/// An event that the supervisor reacts to.
#[derive(Debug)]
pub enum Event {
    /// The application has ended.
    Ended(std::io::Result<ExitStatus>),
    /// The application must be ended.
    Trouble(Trouble),
    /// Another machine has taken over.
    Lost,
    /// The operator has sent a signal.
    Signal(Order),
}

/// The work that is left once the application has ended.
enum Next {
    /// End with this code.
    Exit(i32),
    /// Follow the machine that has taken over.
    Follow,
}

/// Runs the application whenever this machine is its owner, until it ends in good order or a signal comes.
///
/// # Errors
///
/// [`Error`]: something that the operator must change.
pub fn run(access: &Arc<Access>, options: &Options) -> Result<i32, Error> {
    check_kernel()?;
    let file_limit = raise_file_limit();
    let folder = prepare_folder(&options.folder)?;
    let local = open_local(&folder)?;
    let cluster = Cluster::new(access)?;
    cluster.learn_nodes();
    let app = register(&cluster, &options.name)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .map_err(Error::system("start a runtime"))?;
    let (events, received) = mpsc::channel();
    let is_running = Arc::new(AtomicBool::new(false));
    forward_signals(&runtime, &events, &is_running);
    let mut machine = Machine {
        access,
        options,
        folder,
        local,
        cluster,
        app,
        epoch: random_epoch()?,
        runtime,
        is_import: false,
        former: None,
        is_running,
        file_limit,
    };
    let copy = machine.follow()?;
    let ran = machine.own(copy, &events, &received);
    if ran.is_err() {
        machine.release();
    }
    match ran? {
        Next::Exit(code) => Ok(code),
        Next::Follow => {
            // A fresh process: threads that wait for the old application's calls end with this one.
            drop(machine);
            let _ = setrlimit(Resource::Nofile, file_limit);
            let error = Command::new("/proc/self/exe").args(std::env::args_os().skip(1)).exec();
            Err(Error::system("start again")(error))
        }
    }
}

/// A machine that may run the application.
struct Machine<'a> {
    access: &'a Arc<Access>,
    options: &'a Options,
    folder: PathBuf,
    local: Local,
    cluster: Cluster,
    app: i64,
    /// New at each start.
    epoch: i64,
    runtime: Runtime,
    /// Whether the local databases take the place of the cluster's.
    is_import: bool,
    /// The knowledge of the last supervisor on this machine.
    former: Option<Note>,
    /// Whether there is an application that a signal must end first.
    is_running: Arc<AtomicBool>,
    /// The application's limit of open files.
    file_limit: Rlimit,
}

impl Machine<'_> {
    /// Keeps a copy up to date until this machine owns the application.
    fn follow(&mut self) -> Result<Copy, Error> {
        let mut local = self.examine_folder()?;
        let address = self.address();
        let mut forwarder = self
            .options
            .port
            .map(|port| Forwarder::start(self.runtime.handle(), port));
        let mut copy = self.fetch_copy()?;
        let mut watch = Watch::default();
        let mut reported: Option<Instant> = None;
        loop {
            match read_application(&self.cluster, self.app) {
                Ok(seen) if seen.epoch == self.epoch => break,
                Ok(seen) => {
                    let is_free = self.was_owner(&seen) || watch.is_free(&seen);
                    self.judge_unknown(&local.unknown, &watch, &seen, copy.live().is_empty())?;
                    if let Some(forwarder) = &forwarder {
                        let target = address_of(&seen.owner);
                        // Nobody listens here yet but the forwarder itself.
                        forwarder.set_target(if target == address { "" } else { &target });
                    }
                    watch.tell_owner(&seen);
                    if is_free && local.is_undecided && !watch.is_alive {
                        watch.tell_undecided();
                    } else if is_free && self.is_whole(&copy)? {
                        let owner = json!({"machine": machine_name(), "address": address, "since": seconds_now()});
                        match take_over(&self.cluster, &seen, self.epoch, &owner) {
                            Ok(()) => break,
                            Err(failure @ Failure::Denied(_)) => return Err(failure.into()),
                            // Another machine was faster, or the next look tells.
                            Err(_) => watch = Watch::default(),
                        }
                        continue;
                    }
                }
                Err(Failure::Unknown(_)) => watch.forget(),
                Err(failure) => return Err(failure.into()),
            }
            match copy.follow(&self.cluster) {
                Ok(true) => continue,
                Ok(false) | Err(CopyError::Cluster(Failure::Unknown(_))) => {}
                Err(CopyError::TooOld) => {
                    if self.is_behind(self.app, copy.last_row())? {
                        tell(BEHIND);
                        (local.is_undecided, watch) = (true, Watch::default());
                    }
                    copy = self.fetch_copy()?;
                }
                Err(error) => return Err(error.into()),
            }
            if reported.is_none_or(|at| at.elapsed() > REPORT_PAUSE) {
                self.report(copy.last);
                if !local.is_undecided || watch.is_alive {
                    self.note_copy(copy.last_row());
                }
                reported = Some(Instant::now());
            }
            std::thread::sleep(WATCH_PAUSE);
        }
        if let Some(forwarder) = forwarder.take() {
            forwarder.stop(self.runtime.handle());
        }
        Ok(copy)
    }

    /// Returns whether the cluster still has all that this copy has.
    fn is_whole(&self, copy: &Copy) -> Result<bool, Error> {
        Ok(!self.is_behind(self.app, copy.last_row())?)
    }

    fn fetch_copy(&self) -> Result<Copy, Error> {
        loop {
            match Copy::fetch(&self.cluster, self.app, &self.local.copy_folder()) {
                Err(CopyError::TooOld | CopyError::Cluster(Failure::Unknown(_))) => {}
                fetched => return Ok(fetched?),
            }
        }
    }

    /// Looks at what is in the folder, and at what the last supervisor here has left.
    fn examine_folder(&mut self) -> Result<LocalState, Error> {
        let folder = self.folder.display();
        if let Some(link) = linked_database(&self.folder).map_err(Error::file(&self.folder))? {
            return Err(Error::Refused(format!(
                "{folder}/{link} is a symbolic link, so its commits would go to a place that is not watched; move the database here"
            )));
        }
        let found = databases(&self.folder).map_err(Error::file(&self.folder))?;
        if let Some(user) = user_of(&self.folder, &found) {
            return Err(Error::Refused(format!(
                "{user} has a database in {folder} open, and its writes would not reach the cluster: end it first"
            )));
        }
        let note = self.local.note().filter(|note| note.name == self.options.name);
        let is_behind = match &note {
            Some(note) => self.is_behind(note.app, note.last)?,
            None => false,
        };
        self.former = note.filter(|note| note.app == self.app && !is_behind);
        let unknown = if is_behind {
            tell(BEHIND);
            found
        } else {
            let unknown = self.local.unknown_databases(self.former.as_ref());
            unknown.map_err(Error::file(&self.folder))?
        };
        if self.options.unknown != Unknown::Discard {
            return Ok(LocalState {
                is_undecided: is_behind && unknown.is_empty(),
                unknown,
            });
        }
        if !unknown.is_empty() {
            let kept = self.local.keep(&unknown).map_err(Error::file(&self.folder))?;
            tell(&format!("the databases of this machine are in {} now", kept.display()));
        }
        self.note_copy((first_key(self.app), 0));
        self.flush_note();
        Ok(LocalState::default())
    }

    /// Returns whether the cluster lacks the last commit that was seen here, by its key and its epoch.
    fn is_behind(&self, app: i64, (last, epoch): (i64, i64)) -> Result<bool, Error> {
        if app != self.app {
            return Ok(true);
        }
        let rows = self.cluster.query_patiently(&[
            json!(["SELECT fold FROM quorlite_run_app WHERE id=?", self.app]),
            json!(["SELECT epoch FROM quorlite_run_log WHERE k=?", last]),
        ])?;
        let fold = rows[0].first().map_or(0, |row| integer(row, 0));
        Ok(match rows[1].first() {
            Some(row) => epoch != 0 && integer(row, 0) != epoch,
            None => last > fold,
        })
    }

    /// Decides about local databases that the cluster does not know. The first machine brings its own: `is_first` says that
    /// the cluster has none yet.
    fn judge_unknown(
        &mut self,
        unknown: &[LocalDatabase],
        watch: &Watch,
        seen: &Application,
        is_first: bool,
    ) -> Result<(), Error> {
        if unknown.is_empty() {
            return Ok(());
        }
        self.is_import = is_first || self.options.unknown == Unknown::Import;
        if !self.is_import {
            return Err(Error::Refused(refusal(&self.folder, unknown)));
        }
        if let Some(database) = unknown.iter().find(|found| has_journal(&self.folder, &found.path)) {
            let path = self.folder.join(&database.path);
            return Err(Error::Refused(format!(
                "{path} was not closed in good order, and SQLite must undo what was left half done: run `sqlite3 {path} .tables`, or start \
                 the application once without `quorlite run`",
                path = path.display()
            )));
        }
        if !is_first && watch.is_alive && !seen.owner.is_empty() {
            let machine = machine_of(&seen.owner);
            return Err(Error::Refused(format!(
                "--import replaces the databases in the cluster, but {machine} runs the application: stop `quorlite run` on all other machines first"
            )));
        }
        Ok(())
    }

    /// Returns whether the last supervisor in this folder still counts as the owner. It has ended, and so has its application, or its
    /// lock would not be free.
    fn was_owner(&self, seen: &Application) -> bool {
        let is_same = |former: &Note| former.epoch == seen.epoch && machine_of(&seen.owner) == machine_name();
        self.former.as_ref().is_some_and(is_same)
    }

    /// Notes how far the copy on this machine is.
    fn note_copy(&self, last: (i64, i64)) {
        let former = self.former.as_ref();
        let note = Note {
            name: self.options.name.clone(),
            app: self.app,
            last,
            epoch: former.map_or(0, |former| former.epoch),
            seen: former.map_or(UNIX_EPOCH, |former| former.seen),
            is_over: former.is_none_or(|former| former.is_over),
        };
        self.write_note(&note);
    }

    fn write_note(&self, note: &Note) {
        if let Err(error) = self.local.write_note(note) {
            tell(&format!("write the supervisor's state: {error}"));
        }
    }

    /// Sees to it that the next start knows the note, even after a power cut.
    fn flush_note(&self) {
        if let Err(error) = self.local.flush_note() {
            tell(&format!("flush the supervisor's state: {error}"));
        }
    }

    /// Tells the cluster how far the copy on this machine is, for `quorlite run status`.
    fn report(&self, last: i64) {
        let row = json!([
            "INSERT OR REPLACE INTO quorlite_run_copy VALUES(?, ?, ?, unixepoch())",
            self.app,
            machine_name(),
            last
        ]);
        // The next one comes soon.
        let _ = self.cluster.execute(&[row]);
    }

    /// Runs the application as its owner.
    fn own(&mut self, copy: Copy, events: &Sender<Event>, received: &Receiver<Event>) -> Result<Next, Error> {
        let last = Arc::new(AtomicI64::new(copy.last));
        let guard = Arc::new(OnceLock::new());
        let beat = Beat {
            cluster: Cluster::new(self.access)?.with_timeout(BEAT * 4 / 5),
            app: self.app,
            epoch: self.epoch,
            guard: Arc::clone(&guard),
            events: events.clone(),
        };
        std::thread::spawn(move || beat.run());
        let copy = self.complete(copy)?;
        let machine = machine_name();
        if self.is_import && self.options.unknown != Unknown::Import && !copy.live().is_empty() {
            return Err(Error::Refused(
                "another machine has stored its databases a moment ago: start again to see what can be done".to_owned(),
            ));
        }
        if !self.is_import {
            // If this ends half-way, the next start must know that the files are the cluster's.
            self.note(last.load(Ordering::Relaxed), false);
            self.flush_note();
            let is_first = self.former.as_ref().is_none_or(|former| former.epoch == 0);
            let placed = self.local.place(&copy, is_first);
            placed.map_err(Error::file(&self.folder))?;
        }
        let owner = Owner::new(Cluster::new(self.access)?, self.app, self.epoch, copy);
        let mut tracker = Tracker::new(&self.folder, owner).map_err(Error::file(&self.folder))?;
        if self.is_import {
            let count = tracker.import()?;
            tell(&format!("stored {count} databases of this machine in the cluster"));
        }
        last.store(tracker.owner.copy.last, Ordering::Relaxed);
        self.note(last.load(Ordering::Relaxed), false);
        self.flush_note();
        let (started, listener) = Guard::start(&self.options.command, &self.local.lock, self.file_limit)
            .map_err(|error| Error::Refused(filter_refusal(&error)))?;
        let tracker = Arc::new(Mutex::new(tracker));
        let calls = Arc::new(Calls {
            listener,
            folder: self.folder.clone(),
            tracker: Arc::clone(&tracker),
            events: events.clone(),
            outside: Mutex::default(),
        });
        for _ in 0..CALL_THREADS {
            let calls = Arc::clone(&calls);
            std::thread::spawn(move || calls.serve());
        }
        self.start_folding(&tracker, &last, events)?;
        let attachments = Attachments::new(&self.folder, &tracker).map_err(Error::file(&self.folder))?;
        let failed = events.clone();
        std::thread::spawn(move || {
            if let Err(trouble) = attachments.run() {
                let _ = failed.send(Event::Trouble(trouble));
            }
        });
        let waiting = started.try_clone().map_err(Error::system("wait for the application"))?;
        let ended = events.clone();
        std::thread::spawn(move || ended.send(Event::Ended(waiting.wait())));
        self.is_running.store(true, Ordering::SeqCst);
        started.order(Order::Start);
        tell(&format!("{machine} runs {}", self.options.name));
        let guard = guard.get_or_init(|| started);
        self.attend(guard, &last, received)
    }

    /// Brings the copy to the row of the takeover.
    fn complete(&self, mut copy: Copy) -> Result<Copy, Error> {
        loop {
            match copy.follow(&self.cluster) {
                Ok(true) | Err(CopyError::Cluster(Failure::Unknown(_))) => {}
                Ok(false) => break,
                Err(CopyError::TooOld) if self.is_behind(self.app, copy.last_row())? => {
                    return Err(Error::Refused(BEHIND.to_owned()));
                }
                Err(CopyError::TooOld) => copy = self.fetch_copy()?,
                Err(error) => return Err(error.into()),
            }
        }
        copy.trim().map_err(Error::file(&self.folder))?;
        Ok(copy)
    }

    fn start_folding(
        &self,
        tracker: &Arc<Mutex<Tracker>>,
        last: &Arc<AtomicI64>,
        events: &Sender<Event>,
    ) -> Result<(), Error> {
        let cluster = Cluster::new(self.access)?;
        let (tracker, last, events) = (Arc::clone(tracker), Arc::clone(last), events.clone());
        std::thread::spawn(move || {
            loop {
                std::thread::sleep(FOLD_PAUSE);
                if let Err(loss) = fold(&cluster, &tracker, |tracker| &mut tracker.owner) {
                    let _ = events.send(Event::Trouble(loss.into()));
                    return;
                }
                if let Ok(tracker) = tracker.try_lock() {
                    last.store(tracker.owner.copy.last, Ordering::Relaxed);
                }
            }
        });
        Ok(())
    }

    /// Waits for the end of the application, and sees to it that it ends when it must.
    fn attend(&self, guard: &Guard, last: &AtomicI64, events: &Receiver<Event>) -> Result<Next, Error> {
        let mut next = None;
        let mut signals = 0;
        loop {
            self.note(last.load(Ordering::Relaxed), false);
            match events.recv_timeout(BEAT) {
                Ok(Event::Ended(status)) => {
                    self.is_running.store(false, Ordering::SeqCst);
                    self.note(last.load(Ordering::Relaxed), true);
                    self.flush_note();
                    match next {
                        Some(Ok(Next::Follow)) if signals > 0 => return Ok(Next::Exit(0)),
                        Some(next) => return next,
                        None => {}
                    }
                    self.release();
                    let status = status.map_err(Error::system("the guard of the application was killed"))?;
                    let code = match status.signal() {
                        // As it was told.
                        Some(_) if signals > 0 => 0,
                        Some(signal) => 128 + signal,
                        None => status.code().unwrap_or_default(),
                    };
                    tell(&format!("the application has ended: {status}"));
                    return Ok(Next::Exit(code));
                }
                Ok(Event::Signal(Order::Terminate)) => {
                    signals += 1;
                    // The terminal has sent its signal to the application too.
                    let is_known = signals == 1 && std::io::stdin().is_terminal();
                    if !is_known {
                        guard.order(if signals > 2 { Order::Kill } else { Order::Terminate });
                    }
                }
                Ok(Event::Signal(order)) => guard.order(order),
                Ok(Event::Lost | Event::Trouble(Trouble::Loss(Loss::TakenOver))) => {
                    tell("another machine has taken over: the application ends here");
                    next = Some(Ok(Next::Follow));
                    guard.order(Order::Kill);
                }
                Ok(Event::Trouble(trouble)) => {
                    tell(&format!("the application ends: {trouble}"));
                    next = Some(Err(trouble.into()));
                    guard.order(Order::Kill);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(error) => return Err(Error::Refused(error.to_string())),
            }
        }
    }

    /// Notes that the application runs here, or has ended.
    fn note(&self, last: i64, is_over: bool) {
        let note = Note {
            name: self.options.name.clone(),
            app: self.app,
            last: (last, self.epoch),
            epoch: self.epoch,
            seen: SystemTime::now(),
            is_over,
        };
        self.write_note(&note);
    }

    /// Lets another machine take over at once.
    fn release(&self) {
        let statement = json!([
            "UPDATE quorlite_run_app SET owner=NULL, beat=beat+1 WHERE id=? AND epoch=?",
            self.app,
            self.epoch
        ]);
        // Without an answer the others wait for the end of the lease.
        let _ = self.cluster.execute(&[statement]);
    }

    /// Returns `HOST:PORT` under which other machines reach the application.
    fn address(&self) -> String {
        let port = self.options.port.unwrap_or_default();
        match &self.options.address {
            Some(address)
                if address
                    .rsplit_once(':')
                    .is_some_and(|(_, port)| port.parse::<u16>().is_ok()) =>
            {
                address.clone()
            }
            Some(host) => format!("{host}:{port}"),
            None => format!("{}:{port}", own_host(&self.cluster.nodes())),
        }
    }
}

/// The state of the folder in which a supervisor starts.
#[derive(Default)]
struct LocalState {
    /// Databases that the cluster does not have, or not as new.
    unknown: Vec<LocalDatabase>,
    /// Whether the cluster lacks commits, and this machine has no databases to replace them. It follows whoever goes on, and does not
    /// begin from the older state by itself.
    is_undecided: bool,
}

/// Judges by its own clock whether the owner is alive.
#[derive(Default)]
struct Watch {
    last: Option<(Application, Instant)>,
    /// The owner's epoch at the first look.
    first_epoch: Option<i64>,
    /// Whether an owner has given a sign of life, or there was a new one.
    is_alive: bool,
    told: String,
}

impl Watch {
    /// Returns whether the application has no owner, or one that was silent for the whole lease.
    fn is_free(&mut self, seen: &Application) -> bool {
        self.is_alive |= *self.first_epoch.get_or_insert(seen.epoch) != seen.epoch;
        if seen.owner.is_empty() {
            return true;
        }
        match &self.last {
            Some((last, since)) if last == seen => since.elapsed() >= LEASE,
            last => {
                self.is_alive |= last.is_some();
                self.last = Some((seen.clone(), Instant::now()));
                false
            }
        }
    }

    /// Counts anew: the owner may have been heard while the cluster did not answer here.
    fn forget(&mut self) {
        self.last = None;
    }

    fn tell_undecided(&mut self) {
        let text = "nobody runs the application. Start it with --import on the machine with the newest databases, or with --discard on any \
                    machine to go on from the cluster's state";
        if self.told != text {
            tell(text);
            text.clone_into(&mut self.told);
        }
    }

    fn tell_owner(&mut self, seen: &Application) {
        if !seen.owner.is_empty() && self.told != seen.owner {
            tell(&format!(
                "{} runs the application; this machine follows",
                machine_of(&seen.owner)
            ));
            self.told.clone_from(&seen.owner);
        }
    }
}

/// The owner's signs of life.
struct Beat {
    cluster: Cluster,
    app: i64,
    epoch: i64,
    guard: Arc<OnceLock<Guard>>,
    events: Sender<Event>,
}

impl Beat {
    /// Raises the application's beat, and stops the application while the cluster cannot be told.
    fn run(&self) {
        let statement = [json!([
            "UPDATE quorlite_run_app SET beat=beat+1 WHERE id=? AND epoch=?",
            self.app,
            self.epoch
        ])];
        let order = |order| {
            if let Some(guard) = self.guard.get() {
                guard.order(order);
            }
        };
        let mut heard = Instant::now();
        let mut is_stopped = false;
        loop {
            let began = Instant::now();
            match self.cluster.execute(&statement) {
                Ok(results) if results[0]["rows_affected"] == 1 => {
                    heard = began;
                    if is_stopped {
                        tell("the cluster answers again: the application goes on");
                        order(Order::Continue);
                        is_stopped = false;
                    }
                    std::thread::sleep(BEAT.saturating_sub(began.elapsed()));
                    continue;
                }
                Ok(_) => {
                    let _ = self.events.send(Event::Lost);
                    return;
                }
                Err(_) => {}
            }
            if !is_stopped && heard.elapsed() >= BEAT_TIME_MAX {
                tell("the cluster does not answer: the application is stopped until it does");
                order(Order::Stop);
                is_stopped = true;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

fn check_kernel() -> Result<(), Error> {
    let release = rustix::system::uname().release().to_string_lossy().into_owned();
    let mut numbers = release
        .split(|digit: char| !digit.is_ascii_digit())
        .map(|number| number.parse().unwrap_or(0));
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    if version < KERNEL_MIN {
        return Err(Error::Refused(format!(
            "this kernel is Linux {release}; `quorlite run` needs 5.19 or later, which can hold a system call while signals arrive"
        )));
    }
    Ok(())
}

fn prepare_folder(folder: &std::path::Path) -> Result<PathBuf, Error> {
    std::fs::create_dir_all(folder).map_err(Error::file(folder))?;
    folder.canonicalize().map_err(Error::file(folder))
}

/// Opens the supervisor's files. Waits a little for the guard of a supervisor that has just ended.
fn open_local(folder: &std::path::Path) -> Result<Local, Error> {
    let deadline = Instant::now() + LOCK_TIME_MAX;
    loop {
        match Local::open(folder).map_err(Error::file(folder))? {
            Some(local) => return Ok(local),
            None if Instant::now() < deadline => std::thread::sleep(WATCH_PAUSE),
            None => {
                let text = format!("{}: another `quorlite run` uses this folder", folder.display());
                return Err(Error::Refused(text));
            }
        }
    }
}

/// Explains why the kernel does not report system calls.
fn filter_refusal(error: &std::io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EBUSY) => {
            "another program already answers the system calls of this one: `quorlite run` cannot run under such a supervisor".to_owned()
        }
        Some(libc::EPERM | libc::EACCES | libc::ENOSYS) => {
            format!("the system does not allow to hold system calls ({error}): does the container's seccomp profile permit `seccomp`?")
        }
        _ => format!("hold the application's system calls: {error}"),
    }
}

fn refusal(folder: &std::path::Path, unknown: &[LocalDatabase]) -> String {
    use std::fmt::Write as _;
    let mut text = format!("{} has databases that the cluster does not know:\n", folder.display());
    for database in unknown {
        let age = database.modified.elapsed().unwrap_or_default().as_secs();
        let _ = writeln!(
            text,
            "  {} ({} KB, changed {age} s ago)",
            database.path,
            database.bytes / 1024
        );
    }
    text.push_str(
        "--import stores them in place of the cluster's; --discard sets them aside, into a folder below .quorlite, and begins from the \
         cluster's",
    );
    text
}

/// Passes signals on to the application. While there is none, those that mean the end end this process at once.
fn forward_signals(runtime: &Runtime, events: &Sender<Event>, is_running: &Arc<AtomicBool>) {
    let kinds = [
        (SignalKind::interrupt(), Order::Terminate),
        (SignalKind::terminate(), Order::Terminate),
        (SignalKind::hangup(), Order::Hangup),
        (SignalKind::user_defined1(), Order::User1),
        (SignalKind::user_defined2(), Order::User2),
    ];
    for (kind, order) in kinds {
        let (events, is_running) = (events.clone(), Arc::clone(is_running));
        runtime.spawn(async move {
            if let Ok(mut signals) = signal(kind) {
                while signals.recv().await.is_some() {
                    match is_running.load(Ordering::SeqCst) {
                        true => drop(events.send(Event::Signal(order))),
                        false if order == Order::Terminate => std::process::exit(0),
                        false => {}
                    }
                }
            }
        });
    }
}

fn random_epoch() -> Result<i64, Error> {
    let mut random = [0; 8];
    let filled = ring::rand::SystemRandom::new().fill(&mut random);
    filled.map_err(|_| Error::Refused("the system gives no random numbers".to_owned()))?;
    // 62 bits, and never 0, which means that there was no owner yet.
    Ok((i64::from_le_bytes(random) & (i64::MAX >> 1)) | 1)
}

/// Returns the address of this machine as the other nodes' machines see it.
fn own_host(nodes: &[String]) -> String {
    let found = nodes.iter().find_map(|url| {
        let host = url.split_once("://")?.1.split('/').next()?;
        let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
        // Sends nothing: only chooses the address from which packets would leave.
        socket.connect(host).ok()?;
        let address = socket.local_addr().ok()?.ip();
        (!address.is_loopback()).then(|| address.to_string())
    });
    found.unwrap_or_else(|| "127.0.0.1".to_owned())
}

/// Allows as many open files as the system permits, for each stored file needs one. Returns the limit of before.
fn raise_file_limit() -> Rlimit {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // Without it, a folder with many files ends with an error that names the limit.
    let _ = setrlimit(Resource::Nofile, raised);
    limit
}

fn machine_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

fn machine_of(owner: &str) -> String {
    let owner: Value = serde_json::from_str(owner).unwrap_or_default();
    owner["machine"].as_str().unwrap_or("another machine").to_owned()
}

fn address_of(owner: &str) -> String {
    let owner: Value = serde_json::from_str(owner).unwrap_or_default();
    owner["address"].as_str().unwrap_or_default().to_owned()
}

fn seconds_now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs()
}
