//! Lists and cancels the writes that have not been proposed yet.
//!
//! Most of these writes are in the proposal queue. Two kinds are not: an ordinary write that waits for the write lock, and
//! a statement of an interactive transaction, which runs in a fork while the transaction may hold that lock.

use std::time::Duration;

use protocol::entry::CommandAction;
use protocol::request::Statement;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::error::{DiscardedWrite, Error};
use crate::node::active_write::ActiveWrite;
use crate::node::proposal_queue::{Phase, ProposalQueue, UnqueuedWrite};

/// Maximum length of [`ActiveWrite::sql`], in bytes.
const SQL_BYTES_MAX: usize = 4096;

/// [`ProposalQueue::copy_sql`] copies no further statement once it has copied this many bytes.
const COPIED_BYTES_MAX: usize = 1024 * 1024;

/// What is shown in place of the SQL of a load.
const LOAD_SQL: &str = "(load)";

/// Removes the [`UnqueuedWrite`] with this ID when dropped.
struct UnregisterOnDrop<'q>(&'q ProposalQueue, u64);

impl Drop for UnregisterOnDrop<'_> {
    fn drop(&mut self) {
        self.0.state.lock().unqueued.remove(&self.1);
    }
}

impl ProposalQueue {
    /// Returns the ID of the write that the apply thread is executing, and how long it has been running.
    pub(crate) fn running_write(&self) -> Option<(u64, Duration)> {
        let state = self.state.lock();
        let running = state.running.as_ref()?;
        Some((running.ticket.id, running.started_at.elapsed()))
    }

    /// Returns the ID of the write that this node has proposed at the log index `index`, if its client is still waiting.
    pub(crate) fn find_write_at(&self, index: u64) -> Option<u64> {
        let state = self.state.lock();
        let mut requests = state.requests.iter();
        let (ticket, _) = requests.find(|(_, request)| request.phase == Phase::Executed { index })?;
        Some(ticket.id)
    }

    /// Returns a placeholder for the SQL of the queued write `id` if that write is a load, whose SQL is in a file.
    pub(crate) fn describe_load(&self, id: u64) -> Option<&'static str> {
        let state = self.state.lock();
        let (_, request) = state.requests.iter().find(|(ticket, _)| ticket.id == id)?;
        matches!(request.command.action, Some(CommandAction::Load(_))).then_some(LOAD_SQL)
    }

    /// Returns the SQL of the first statements of the queued write `id`, or nothing if that write has ended.
    pub(crate) fn copy_sql(&self, id: u64) -> Vec<String> {
        let state = self.state.lock();
        let found = state.requests.iter().find(|(ticket, _)| ticket.id == id);
        let command = found.map(|(_, request)| request.command.clone());
        drop(state);
        let mut texts = Vec::new();
        let mut copied_bytes = 0;
        for statement in command.iter().flat_map(|command| command.statements()) {
            if copied_bytes >= COPIED_BYTES_MAX {
                break;
            }
            copied_bytes += statement.sql.len();
            texts.push(statement.sql.clone());
        }
        texts
    }

    /// Returns how long the [`UnqueuedWrite`] `id` has been listed, or `None` if it has ended.
    pub(crate) fn unqueued_age(&self, id: u64) -> Option<Duration> {
        Some(self.state.lock().unqueued.get(&id)?.listed_at.elapsed())
    }

    /// Returns the writes that are waiting or executing on this node.
    pub fn active_writes(&self) -> Vec<ActiveWrite> {
        let state = self.state.lock();
        let queued = state.requests.iter().filter(|(_, request)| request.is_cancelable());
        let queued = queued.filter_map(|(ticket, request)| {
            let sql = match &request.command.action {
                Some(CommandAction::Load(_)) => LOAD_SQL.to_owned(),
                _ => join_sql(request.command.statements()),
            };
            (!sql.is_empty()).then(|| ActiveWrite {
                id: ticket.id,
                sql,
                client: request.options.client,
                age: request.submitted_at.elapsed(),
                is_running: request.phase == Phase::Running,
                is_read_only: false,
                is_acknowledged: is_queued_batch(request.command.statements().next()),
            })
        });
        let unqueued = state.unqueued.values().map(|unqueued| ActiveWrite {
            age: unqueued.listed_at.elapsed(),
            ..unqueued.write.clone()
        });
        queued.chain(unqueued).collect()
    }

    /// Cancels a write, which then fails with [`DiscardedWrite::Canceled`]. Canceling a statement of an interactive
    /// transaction aborts that transaction. Returns false if the write is not one of [`Self::active_writes`], e.g.
    /// because it has already been proposed.
    pub fn cancel_write(&self, id: u64) -> bool {
        let mut state = self.state.lock();
        let mut requests = state.requests.iter();
        let found = requests.find(|(ticket, request)| ticket.id == id && request.is_cancelable());
        let Some(ticket) = found.map(|(ticket, _)| *ticket) else {
            return state.unqueued.remove(&id).is_some();
        };
        state.complete(ticket, Err(Error::Discarded(DiscardedWrite::Canceled)));
        true
    }

    /// Creates an [`ActiveWrite`] that has a new ID and is marked as running, to be passed to [`Self::run_as_active_write`].
    pub(crate) fn make_active_write<'s>(&self, statements: impl Iterator<Item = &'s Statement>) -> ActiveWrite {
        let mut statements = statements.peekable();
        ActiveWrite {
            id: self.next_query_id(),
            is_acknowledged: is_queued_batch(statements.peek().copied()),
            sql: join_sql(statements),
            client: None,
            age: Duration::ZERO,
            is_running: true,
            is_read_only: false,
        }
    }

    /// Runs `work`, and includes `write` in [`Self::active_writes`] until `work` completes. If the write is canceled,
    /// drops `work` or its result and returns [`DiscardedWrite::Canceled`].
    pub(crate) async fn run_as_active_write<T>(
        &self,
        write: ActiveWrite,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let id = write.id;
        let (cancel, canceled) = oneshot::channel();
        let unqueued = UnqueuedWrite {
            write,
            listed_at: Instant::now(),
            _cancel: cancel,
        };
        self.state.lock().unqueued.insert(id, unqueued);
        let _unlist = UnregisterOnDrop(self, id);
        let output = tokio::select! {
            biased;
            _ = canceled => None,
            output = work => Some(output),
        };
        let is_listed = self.state.lock().unqueued.remove(&id).is_some();
        match output {
            Some(output) if is_listed => Ok(output),
            _ => Err(Error::Discarded(DiscardedWrite::Canceled)),
        }
    }
}

fn is_queued_batch(first_statement: Option<&Statement>) -> bool {
    first_statement.is_some_and(|statement| statement.begins_queued_request)
}

/// Returns the text for [`ActiveWrite::sql`].
fn join_sql<'s>(statements: impl Iterator<Item = &'s Statement>) -> String {
    let mut joined = String::new();
    for Statement { sql, .. } in statements {
        let separator = if joined.is_empty() { "" } else { "; " };
        let Some(room) = SQL_BYTES_MAX.checked_sub(joined.len() + separator.len()) else {
            break;
        };
        joined.extend([separator, &sql[..sql.floor_char_boundary(room)]]);
    }
    joined
}
