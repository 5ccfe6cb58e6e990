//! Executes and commits entries on the leader before they are in the log.
//!
//! ```text
//!  begin ──► execute, execute … ──► commit ─┬─ Raft commits exactly these entries ──► publish
//!    ▲                                │     └─ anything else ──► discard, and apply the log like a follower
//!    └────────────────────────────────┘
//! ```
//!
//! The commits remain *pending* in the [`Publisher`](crate::publisher::Publisher), and the next transaction runs on top
//! of them. Nothing depends on a pending commit: readers cannot see it, it does not survive a crash, and all pending
//! commits can be discarded at any time. `store::node::proposal_queue` decides what is executed.
//!
//! Some work needs an empty pipeline, i.e. no pending commits: restarting the WAL, starting a change log segment, and
//! every command that is not [`Batching::Shared`].

use memory::Share;
use protocol::Position;
use protocol::entry::{Command, CommandAction, LoadFormat};
use sqlite::write::vacuum;
use sqlite::{Error, Interrupt};

use crate::applier::Applier;
use crate::entry::{Entry, EntryBody, reconfigures_connection};
use crate::replica::ReplicaDatabase;
use crate::transaction::ApplyTransaction;
use crate::transaction::leader::{LeaderTransaction, check_extensions};

/// No transaction begins while the pending commits have this many WAL frames (16 MiB with 4 KiB pages), because a
/// checkpoint cannot copy them.
const PENDING_FRAMES_MAX: u32 = 4096;

/// No transaction begins while the pending entries and their replies have this many bytes, or a quarter of the memory
/// budget for writes. The memory that a request has reserved does not cover its reply, and is released if the request
/// times out.
const PENDING_BYTES_MAX: usize = 16 << 20;

/// How the leader handles a command before it proposes the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Batching {
    /// The command is executed before it is proposed, in a transaction that it can share with other commands.
    Shared,
    /// The command is executed before it is proposed, in its own transaction, and with an empty pipeline.
    Alone,
    /// The command is proposed without being executed first, because it has effects that cannot be rolled back, such as
    /// replacing the database. This is safe because the command contains no client SQL other than VACUUM, so it is
    /// known to terminate.
    Unexecuted,
}

impl Batching {
    /// Returns how the leader must batch `command`.
    pub fn for_command(command: &Command) -> Self {
        match &command.action {
            Some(CommandAction::Load(load)) if matches!(load.form(), LoadFormat::Sql | LoadFormat::Tables) => {
                Self::Alone
            }
            Some(CommandAction::Load(_) | CommandAction::Chunk(_) | CommandAction::Verify(_)) => Self::Unexecuted,
            Some(CommandAction::Write(write)) if vacuum::is_vacuum(write) => Self::Unexecuted,
            Some(action) if reconfigures_connection(action) => Self::Unexecuted,
            Some(_) | None => Self::Shared,
        }
    }
}

impl Applier {
    /// Returns a handle that interrupts [`Self::execute_ahead`] from any thread.
    pub fn interrupt_handle(&self) -> Interrupt {
        self.database.writer.interrupt_handle()
    }

    /// Counts the statements that [`Self::execute_ahead`] has executed since the last call in the statement statistics.
    pub fn publish_statistics(&self) {
        self.database.writer.publish_statistics();
    }

    /// Leaves those statements out of the statement statistics, because they will be executed again.
    pub fn discard_statistics(&self) {
        self.database.writer.discard_statistics();
    }

    /// Requests a verification if SQLite has reported corruption to [`Self::execute_ahead`].
    pub fn publish_corruption_flag(&self) {
        self.status.report_corruption(&self.database);
    }

    /// Returns whether any commit has not been published yet.
    pub fn has_pending_commits(&self) -> bool {
        self.publisher.last_pending_index().is_some()
    }

    /// Prepares for executing the entries that follow `base`, the last entry in the leader's log. Returns false if the
    /// caller must first wait until the whole log has been applied.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`].
    pub fn prepare_batch(&mut self, base: Position) -> Result<bool, Error> {
        self.undo_transaction()?;
        if self.database.writer.committed().applied != Some(base) {
            self.discard_pending_commits()?;
        }
        // The first entry of a term is always blank.
        let last_executed = self.database.writer.committed().applied;
        if last_executed.is_some_and(|last| last.index + 1 == base.index && last.term < base.term) {
            let blank = Entry {
                position: base,
                body: EntryBody::Blank,
            };
            let committed = self.execute_ahead(blank, i64::MAX).and_then(LeaderTransaction::commit);
            self.undo_transaction()?;
            committed?;
        }
        self.checkpoints.is_executing_ahead = true;
        self.advance_checkpoint()?;
        Ok(self.database.writer.committed().applied == Some(base) && !self.needs_empty_pipeline())
    }

    /// Begins a transaction, and executes `entry` in it, with at most `memory_bytes_max` bytes of memory. The entry is
    /// not in the log yet.
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. Returns [`Error::SchemaChangeRejected`] or [`Error::TableAccessDenied`] if the entry
    /// exceeds the rights of its author.
    /// After an error or an interrupt, the caller must call [`Self::undo_transaction`].
    pub fn execute_ahead(&mut self, entry: Entry, memory_bytes_max: i64) -> Result<LeaderTransaction<'_>, Error> {
        let ReplicaDatabase { writer, keys } = &mut self.database;
        check_extensions(writer, &entry)?;
        let transaction = ApplyTransaction::begin(writer, keys, &mut self.participants, &self.status)?;
        LeaderTransaction::start(transaction, &self.publisher, entry, memory_bytes_max)
    }

    /// Returns whether the pending commits must be published before the next transaction begins.
    pub fn needs_empty_pipeline(&self) -> bool {
        self.has_pending_commits()
            && (self.database.writer.wal().pending_frames() >= Some(PENDING_FRAMES_MAX)
                || self.checkpoints.needs_empty_pipeline()
                || self.participants.changes.needs_new_segment(&self.database.writer)
                || self.publisher.pending_bytes() >= PENDING_BYTES_MAX.min(Share::Writes.limit() / 4))
    }
}
