//! Runs register operations (write, compare-and-set, read) for the linearizability checker. A register is a row that
//! stores one integer.
//!
//! Every written value is unique within a history, so a read identifies the write that it observed.

use protocol::request::RequestKind;

use super::{WorkloadClient, unique_value};
use crate::history::{Effect, Outcome};
use crate::identifiers::{LogicalTime, WriteId};
use crate::json::integer_column;
use crate::linearizability::{RegisterAction, RegisterOperation};
use crate::transport::Transport;
use crate::workload;

impl<T: Transport> WorkloadClient<T> {
    /// Runs a random operation on a random register.
    pub(super) async fn run_register_operation(&mut self) {
        let register = self.id_base.random_register(&mut self.rng);
        if self.rng.below(10) < 4 {
            return self.read_register(register).await;
        }
        let id = self.next_write_id();
        let action = if self.rng.one_in(2) {
            RegisterAction::Write(unique_value(id))
        } else {
            RegisterAction::CompareAndSet {
                from: self.register_values.get(&register).copied().unwrap_or_default(),
                to: unique_value(id),
                succeeded: None,
            }
        };
        self.write_register(id, register, action).await;
    }

    pub(super) async fn write_register(&mut self, id: WriteId, register: u64, mut action: RegisterAction) {
        let statements = workload::register_statements(register, action);
        let key = self.pick_key(id);
        let begin = self.transport.next_logical_time();
        let sent = self
            .send_with_retries(&statements, RequestKind::Execute, key.as_deref())
            .await;
        let outcome = sent.outcome(Effect::Row);
        self.observe_outcome(outcome);
        self.count_outcome(outcome);
        let end = match outcome {
            // The operation definitely had no effect, so the history omits it.
            Outcome::Rejected => return,
            Outcome::Acknowledged { value, .. } if sent.is_trusted() => {
                if let RegisterAction::CompareAndSet { succeeded, .. } = &mut action {
                    *succeeded = Some(value.is_some());
                }
                if value.is_some() {
                    self.register_values.insert(register, unique_value(id));
                }
                Some(self.transport.next_logical_time())
            }
            // Untrusted results do not prove whether a compare-and-set succeeded.
            Outcome::Acknowledged { .. } | Outcome::Unknown => None,
        };
        self.record_operation(register, action, begin, end);
    }

    async fn read_register(&mut self, register: u64) {
        let statements = workload::register_statements(register, RegisterAction::Read(0));
        let consistency = self.pick_linearizable_level();
        let begin = self.transport.next_logical_time();
        let Some(results) = self.read(&statements, consistency).await else {
            return;
        };
        let end = self.transport.next_logical_time();
        // A missing register yields a value that no client writes, so that the checker reports a violation.
        let value = results.rows[0].first().map_or(i64::MIN, |row| integer_column(row, 0));
        self.register_values.insert(register, value);
        self.record_operation(register, RegisterAction::Read(value), begin, Some(end));
    }

    fn record_operation(&self, register: u64, action: RegisterAction, begin: LogicalTime, end: Option<LogicalTime>) {
        self.transport.counts().add("register operations");
        self.transport
            .log_event(&format!("register {register} {action:?} {begin}..{end:?}"));
        self.transport.history().record_operation(RegisterOperation {
            register,
            action,
            begin,
            end,
        });
    }
}
