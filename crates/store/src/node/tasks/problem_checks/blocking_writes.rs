//! Reports a write or a transaction that blocks the other writes, and logs its statements without their values.
//!
//! The problem itself contains no SQL, because the `status` permission is enough to read it. It names the ID under which
//! `/quorlite/queries` and the log list the statements.

use std::sync::Arc;
use std::time::Duration;

use sql_syntax::{TRUNCATION_MARK, begins_with, is_one_of, normalize, split_statements, tokenize};
use sqlite::SqlClass;
use tracing::warn;

use crate::database::Databases;
use crate::environment::Runner;
use crate::node::components::Components;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::write_lock::WriteLock;
use crate::problems::{Finding, ProblemKind};
use crate::state::NodeState;

/// No further statement is added to the logged text once it has this many bytes. Also limits each statement.
const LOGGED_BYTES_MAX: usize = 1024;

/// How long logging waits for a read connection.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// What is logged in place of a statement whose values cannot be removed reliably.
const UNPREPARED_STATEMENT: &str = "(statement that could not be prepared)";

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
        self.runner.start_low_priority(move || {
            let reader = readers.check_out(READER_TIMEOUT).ok();
            // In invalid SQL, an unescaped quote can make a part of a value look like a name, which `normalize` keeps.
            let is_valid = |sql: &str| match reader.as_ref().map(|reader| reader.classify(sql)) {
                // The reader does not see the schema changes of earlier statements in the same request or transaction.
                Some(SqlClass::Unprepared(error)) => is_schema_error(&error.message) && is_parsed_before_lookups(sql),
                Some(_) => true,
                None => false,
            };
            let statements = texts.iter().flat_map(|text| split_statements(text));
            log_sql(id, &normalize_distinct(statements, is_valid));
        });
    }
}

fn log_sql(id: u64, sql: &str) {
    warn!(id, sql, "statement is blocking other writes");
}

/// Returns whether SQLite's `message` reports a mismatch with the schema, e.g. `no such column: y` or `table t has no
/// column named y`. Such errors have the same code as syntax errors.
fn is_schema_error(message: &str) -> bool {
    message.starts_with("no such ") || message.starts_with("table ") && message.contains(" has ")
}

/// Returns whether SQLite parses all of `sql` before it looks up any name, so that a schema error rules out a syntax
/// error. In `CREATE TRIGGER`, for example, a missing table stops the parser before the body.
fn is_parsed_before_lookups(sql: &str) -> bool {
    let is_index = tokenize(sql).take(3).any(|token| is_one_of(token, &["INDEX"]));
    is_index || !begins_with(sql, &["ALTER", "CREATE"])
}

fn normalize_distinct<'s>(statements: impl Iterator<Item = &'s str>, is_valid: impl Fn(&str) -> bool) -> String {
    let mut distinct: Vec<String> = Vec::new();
    for sql in statements {
        let mut normalized = normalize(sql, LOGGED_BYTES_MAX, |_| false);
        if !distinct.contains(&normalized) && !is_valid(sql) {
            UNPREPARED_STATEMENT.clone_into(&mut normalized);
        }
        if normalized.is_empty() || distinct.contains(&normalized) {
            continue;
        }
        if distinct.iter().map(String::len).sum::<usize>() >= LOGGED_BYTES_MAX {
            distinct.push(TRUNCATION_MARK.to_string());
            break;
        }
        distinct.push(normalized);
    }
    distinct.join("; ")
}
