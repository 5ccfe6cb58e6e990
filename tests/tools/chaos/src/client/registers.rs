//! Sends register operations to random nodes: write, compare-and-set and read. A register is a row that stores a single
//! integer, and the checkers verify that the operations on it are linearizable.
//!
//! Each value is written only once per round, so a value identifies the operation that wrote it.

use checkers::history::{Effect, Outcome};
use checkers::linearizability::{RegisterAction, RegisterOperation};
use checkers::workload;

use super::{AttemptResult, WorkloadClient, idempotency_key, write_outcome};
use checkers::json::integer_column;

impl WorkloadClient {
    /// Runs a random operation on a random register.
    pub(super) fn run_register_operation(&mut self) {
        let register = self.round.id_base().random_register(&mut self.rng);
        match self.rng.weighted(&[(3, 0), (3, 1), (4, 2)]) {
            0 => {
                let to = self.next_unique_value();
                self.write_register(register, RegisterAction::Write(to));
            }
            1 => {
                let from = self.register_values.get(&register).copied().unwrap_or_default();
                let to = self.next_unique_value();
                self.write_register(
                    register,
                    RegisterAction::CompareAndSet {
                        from,
                        to,
                        succeeded: None,
                    },
                );
            }
            _ => self.read_register(register),
        }
    }

    /// Returns a value that no other operation writes.
    pub(super) fn next_unique_value(&mut self) -> i64 {
        let id = self.next_write_id();
        (id.client * 1_000_000 + id.sequence).cast_signed()
    }

    fn write_register(&mut self, register: u64, action: RegisterAction) {
        let id = checkers::history::WriteId {
            client: self.id,
            sequence: self.sequence,
        };
        let key = self.rng.one_in(3).then(|| idempotency_key(id));
        let begin = self.round.suite.next_timestamp();
        let attempt = self.send_with_retry(
            "/db/execute",
            &workload::register_statements(register, action),
            key.as_deref(),
        );
        let end = self.round.suite.next_timestamp();
        let outcome = match attempt {
            AttemptResult::Completed(done) => write_outcome(&done, Effect::Row),
            AttemptResult::Rejected => Outcome::Rejected,
            AttemptResult::Unknown => Outcome::Unknown,
        };
        self.count_outcome(outcome);
        let (action, end) = match outcome {
            // The operation definitely had no effect, so the history omits it.
            Outcome::Rejected => return,
            Outcome::Unknown => (action, None),
            Outcome::Acknowledged { index, value } => {
                self.highest_index = self.highest_index.max(index);
                (with_compare_and_set_result(action, value.is_some()), Some(end))
            }
        };
        if let (
            RegisterAction::Write(value)
            | RegisterAction::CompareAndSet {
                to: value,
                succeeded: Some(true),
                ..
            },
            Some(_),
        ) = (action, end)
        {
            self.register_values.insert(register, value);
        }
        self.record_operation(RegisterOperation {
            register,
            action,
            begin,
            end,
        });
    }

    /// Reads a register linearizably.
    fn read_register(&mut self, register: u64) {
        let begin = self.round.suite.next_timestamp();
        let Some((_, results)) = self.query(true, &workload::register_statements(register, RegisterAction::Read(0)))
        else {
            return;
        };
        let end = self.round.suite.next_timestamp();
        let value = results
            .first()
            .and_then(|rows| rows.first())
            .map_or(i64::MIN, |row| integer_column(row, 0));
        self.register_values.insert(register, value);
        self.record_operation(RegisterOperation {
            register,
            action: RegisterAction::Read(value),
            begin,
            end: Some(end),
        });
    }

    fn record_operation(&self, operation: RegisterOperation) {
        let RegisterOperation {
            register,
            action,
            begin,
            end,
        } = operation;
        self.round.suite.counts.add("register operations");
        self.log_event(&format!("register {register} {action:?} {begin}..{end:?}"));
        self.round.history.record_operation(operation);
    }
}

/// If `action` is a compare-and-set, returns it with its result set to `took_effect`. Other actions are returned
/// unchanged.
fn with_compare_and_set_result(action: RegisterAction, took_effect: bool) -> RegisterAction {
    match action {
        RegisterAction::CompareAndSet { from, to, .. } => RegisterAction::CompareAndSet {
            from,
            to,
            succeeded: Some(took_effect),
        },
        RegisterAction::Read(_) | RegisterAction::Write(_) => action,
    }
}
