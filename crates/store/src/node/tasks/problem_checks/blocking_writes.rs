//! Reports a write or a transaction that blocks the other writes, and logs its statements without their values.
//!
//! The problem itself contains no SQL, because the `status` permission is enough to read it. It names the ID under which
//! `/quorlite/queries` and the log list the statements.

use std::sync::Arc;

use tracing::warn;

use crate::database::Databases;
use crate::environment::Runner;
use crate::logged_sql;
use crate::node::components::Components;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::write_lock::WriteLock;
use crate::problems::{Finding, ProblemKind};
use crate::state::NodeState;

/// State carried from one check to the next.
pub(super) struct BlockingWrites {
    state: Arc<NodeState>,
    databases: Arc<Databases>,
    proposal_queue: Arc<ProposalQueue>,
    write_lock: Arc<WriteLock>,
    runner: Runner,
    /// The ID of the last long write whose statements were logged.
    logged_write: Option<u64>,
    /// The last grant of the write lock for which the holder's statements were logged.
    logged_grant: Option<u64>,
}

impl BlockingWrites {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            state: components.state.clone(),
            databases: components.databases.clone(),
            proposal_queue: components.proposal_queue.clone(),
            write_lock: components.write_lock.clone(),
            runner: components.environment.runner,
            logged_write: None,
            logged_grant: None,
        }
    }

    pub(super) fn check(&mut self) -> Option<Finding> {
        self.check_running_write()
            .or_else(|| self.check_applying_entry())
            .or_else(|| self.check_lock_holder())
    }

    /// Checks the write that the leader is executing before it proposes the write.
    fn check_running_write(&mut self) -> Option<Finding> {
        let (id, age) = self.proposal_queue.running_write()?;
        let describe = || format!("write {id} has been running for {} s", age.as_secs());
        let finding = Finding::new_if_due(ProblemKind::LongWrite, age, describe)?;
        self.log_queued_write(id);
        Some(finding.with_subject(id.to_string()))
    }

    /// Checks the committed entry that this node is applying, such as a VACUUM or a follower's copy of a long write.
    fn check_applying_entry(&mut self) -> Option<Finding> {
        let (index, since) = self.state.applier.applying()?;
        if self.state.apply_wait.reason().is_some() {
            return None;
        }
        let age = since.elapsed();
        let describe = || {
            format!(
                "log entry {index} has been running for {} s, and cannot be canceled",
                age.as_secs()
            )
        };
        let finding = Finding::new_if_due(ProblemKind::LongWrite, age, describe)?;
        if let Some(id) = self.proposal_queue.find_write_at(index) {
            self.log_queued_write(id);
        }
        Some(finding.with_subject(format!("entry {index}")))
    }

    fn log_queued_write(&mut self, id: u64) {
        if self.logged_write.replace(id) == Some(id) {
            return;
        }
        match self.proposal_queue.describe_load(id) {
            Some(sql) => log_sql(id, sql),
            None => self.log_statements(id, self.proposal_queue.copy_sql(id)),
        }
    }

    /// Checks the transaction that holds the write lock, and the statement that it is running.
    fn check_lock_holder(&mut self) -> Option<Finding> {
        let holder = self.write_lock.holder()?;
        let request = holder.last_request.as_deref();
        if let Some(request) = request
            && let Some(age) = self.proposal_queue.unqueued_age(request.id)
        {
            let id = request.id;
            // The request may have spent some of its time waiting for the lock.
            let age = age.min(holder.held_for);
            let describe = || format!("write {id} has been running in a transaction for {} s", age.as_secs());
            if let Some(finding) = Finding::new_if_due(ProblemKind::LongWrite, age, describe) {
                if self.logged_write.replace(id) != Some(id) {
                    self.logged_grant = Some(holder.grant_id);
                    self.log_statements(id, vec![request.sql.clone()]);
                }
                return Some(finding.with_subject(id.to_string()));
            }
        }
        if !holder.has_blocked_others {
            return None;
        }
        let describe = || {
            let client = request.and_then(|request| request.client);
            let client = client.map_or(String::new(), |client| format!(" of the client at {client}"));
            format!(
                "a transaction{client} has held the write lock for {} s",
                holder.held_for.as_secs()
            )
        };
        let finding = Finding::new_if_due(ProblemKind::WriteLockHeld, holder.held_for, describe)?;
        if self.logged_grant.replace(holder.grant_id) != Some(holder.grant_id)
            && let Some(request) = request
        {
            self.log_statements(request.id, vec![request.sql.clone()]);
        }
        Some(finding.with_subject(holder.grant_id.to_string()))
    }

    /// Logs the distinct statements in `texts` without their values, in the background.
    fn log_statements(&self, id: u64, texts: Vec<String>) {
        if texts.is_empty() {
            return;
        }
        let readers = self.databases.readers();
        self.runner
            .start_low_priority(move || log_sql(id, &logged_sql::normalize_statements(&readers, &texts)));
    }
}

fn log_sql(id: u64, sql: &str) {
    warn!(id, sql, "statement is blocking other writes");
}
