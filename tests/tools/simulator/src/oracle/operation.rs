//! The unit that the oracle replays and compares.

use protocol::entry::TransactionCommit;
use protocol::request::{Statement, WriteRequest};

/// The SQL of one log entry, with its timestamps and seeds.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    /// An ordinary write request.
    Request(WriteRequest),
    /// An interactive transaction. Its reply consists of the results that the client received before COMMIT.
    Transaction(TransactionCommit),
}

impl Operation {
    /// Returns the statements in execution order.
    pub fn statements(&self) -> Vec<Statement> {
        match self {
            Self::Request(write) => write.statements.clone(),
            Self::Transaction(transaction) => {
                let steps = transaction.statements.iter();
                steps.filter_map(|step| step.statement.clone()).collect()
            }
        }
    }
}
