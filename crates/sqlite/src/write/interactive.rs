//! Interactive transactions, whose statements run twice.
//!
//! [`run`] executes a statement, first in the client's fork, and again at COMMIT. [`replay`] compares the two
//! executions on the leader, and repeats their effects on the other replicas.

pub(crate) mod replay;
pub(crate) mod run;
