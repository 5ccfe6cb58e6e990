//! Runs register operations (write, compare-and-set, read) for the linearizability checker. A register is a row that
//! stores one integer.
//!
//! Every written value is unique within a run, so a read identifies the write that it observed.

use protocol::request::ReadLevel;

use super::{SimClient, make_idempotency_key};
use crate::history::{Effect, Outcome, WriteId};
use crate::linearizability::{RegisterAction, RegisterOperation};
use crate::sql;
use crate::workload::{self, IdBase};

impl SimClient {
    /// Runs one operation on one register.
    pub(super) async fn run_register_operation(&mut self) {
        let register = IdBase::default().random_register(&mut self.rng);
        match self.rng.weighted(&[(3, 0), (3, 1), (4, 2)]) {
            0 => {
                let to = self.next_unique_value();
                self.change_register(register, RegisterAction::Write(to)).await;
            }
            1 => {
                let from = self.register_values.get(&register).copied().unwrap_or_default();
                let to = self.next_unique_value();
                self.change_register(
                    register,
                    RegisterAction::CompareAndSet {
                        from,
                        to,
                        succeeded: None,
                    },
                )
                .await;
            }
            _ => self.read_register(register).await,
        }
    }

    /// Returns a value that no other operation writes.
    pub(super) fn next_unique_value(&mut self) -> i64 {
        self.sequence += 1;
        (self.id * 1_000_000 + self.sequence).cast_signed()
    }

    async fn change_register(&mut self, register: u64, action: RegisterAction) {
        let id = WriteId {
            client: self.id,
            sequence: self.sequence,
        };
        let key = self.rng.one_in(3).then(|| make_idempotency_key(id));
        let begin = self.world.trace.next_logical_time();
        let outcome = self
            .send_write(workload::register_statements(register, action), key, Effect::Row)
            .await;
        let end = self.world.trace.next_logical_time();
        let (action, end) = match outcome {
            // The operation definitely had no effect, so it is not recorded in the history.
            Outcome::Rejected => return,
            Outcome::Unknown => (action, None),
            // The leader's database may be corrupt, so its reply does not prove whether a compare-and-set succeeded.
            // Record the outcome as unknown.
            Outcome::Acknowledged { index, .. } if self.is_reply_untrusted => {
                self.seen_index = self.seen_index.max(index);
                (action, None)
            }
            Outcome::Acknowledged { index, value } => {
                self.seen_index = self.seen_index.max(index);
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

    /// Reads a register at a level that guarantees the latest value.
    async fn read_register(&mut self, register: u64) {
        let level = if self.rng.one_in(4) {
            ReadLevel::Strong
        } else {
            ReadLevel::Linearizable
        };
        if self.http_rng.one_in(3) {
            return self.read_register_over_http(register, level).await;
        }
        let machine = self.rng.index(self.world.machines.len());
        let begin = self.world.trace.next_logical_time();
        let Some(running) = self.wait_until_readable(machine, level, 0).await else {
            return;
        };
        match sql::read_register(&running.node, register) {
            Ok(_) if self.may_be_corrupt(&running) => self.world.counts.add("responses from suspect nodes"),
            Ok(value) => {
                self.register_values.insert(register, value);
                self.record_operation(RegisterOperation {
                    register,
                    action: RegisterAction::Read(value),
                    begin,
                    end: Some(self.world.trace.next_logical_time()),
                });
            }
            Err(error) => self.report_read_error(&running, error),
        }
    }

    pub(super) fn record_operation(&self, operation: RegisterOperation) {
        let RegisterOperation {
            register, action, end, ..
        } = operation;
        let suffix = if end.is_some() { "" } else { ": unknown" };
        self.world.counts.add("register operations");
        self.world.trace.record_line(
            &format!("c{}", self.id),
            format_args!("register {register} {action:?}{suffix}"),
        );
        self.world.history.record_operation(operation);
    }
}

/// Returns `action` with its `succeeded` flag set to `took_effect` if it is a compare-and-set, and unchanged otherwise.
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
