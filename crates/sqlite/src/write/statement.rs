//! Executes the statements of one SQL string, for requests, dumps and interactive transactions.
//!
//! Each value lives as long as the state that it holds:
//!
//! | Lifetime | Values |
//! | --- | --- |
//! | A request, a dump or an interactive transaction | [`session::SessionState`], [`options::RunOptions`] |
//! | One reply and one random seed | [`runner::StatementRunner`], [`counters::ChangeCounters`], [`results::ReplyBudget`] |
//! | One SQL string | A [`runner::StatementScope`], such as the one in [`unit`] |
//! | One statement | [`execution::StatementExecution`], which returns an [`outcome::ExecutedStatement`] |
//!
//! Start with [`runner`].

mod counters;
pub(crate) mod determinism;
pub(crate) mod effect_hash;
mod execution;
mod grants;
pub(crate) mod options;
pub(crate) mod outcome;
pub(crate) mod results;
pub(crate) mod runner;
pub(crate) mod savepoint;
pub(crate) mod session;
pub(crate) mod unit;
pub(crate) mod validation;
