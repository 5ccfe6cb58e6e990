//! Inspects the local database and prepares statements against its schema. Nothing here is forwarded to the leader.

use std::time::Duration;

use auth::Permission;
use protocol::request::{Statement, StatementDescription};
use protocol::rows::RowSink;
use sqlite::{QueryCancelToken, QueryOptions, SqlClass};
use store::Node;

use crate::caller::{Caller, authorize};
use crate::error::{Error, FailureKind};
use crate::executor::make_read_request;
use crate::message::ReadConsistency;
use crate::read::query::{now, read_error, run_query, thread_exited_error};
use crate::service::Service;

/// Runs `statements` on the local database without enforcing any consistency level, so it works even if there is no
/// leader. Blocks the calling thread.
///
/// # Errors
///
/// The error of an individual statement is passed to `sink`. This function returns an error only if the read as a
/// whole fails, e.g. because it has timed out.
pub fn query_local(
    node: &Node,
    statements: &[Statement],
    timeout: Option<Duration>,
    sink: &mut dyn RowSink,
) -> Result<(), Error> {
    let options = QueryOptions {
        deadline: timeout.and_then(|timeout| now().checked_add(timeout)),
        is_internal: true,
        ..QueryOptions::default()
    };
    let result = run_query(node, statements, &options, sink, &QueryCancelToken::new());
    result.map_err(|error| Error::new(FailureKind::Rejected, error.to_string()))
}

/// Checks the syntax of `statements`. A reference to a table or column that does not exist is not an error. Returns
/// the statements, and one result for each of them.
pub async fn check_syntax(
    node: &Node,
    statements: Vec<Statement>,
) -> Result<(Vec<Statement>, Vec<SyntaxCheck>), Error> {
    let node = node.clone();
    let checked = node.storage().runner().run_blocking(move || {
        let syntaxes = check_syntax_of_each(&node, &statements)?;
        Ok((statements, syntaxes))
    });
    checked.await.map_err(|_| thread_exited_error())?.map_err(read_error)
}

impl Service {
    /// Describes the first statement of `sql` without running it. The schema is as current as `consistency` requires.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] with SQLite's message if the statement cannot be prepared.
    pub(crate) async fn describe_statement(
        &self,
        caller: &Caller,
        sql: &str,
        consistency: ReadConsistency,
    ) -> Result<StatementDescription, Error> {
        authorize(caller, Permission::Query)?;
        let node = self.node().clone();
        let read = make_read_request(caller, consistency);
        node.reader().confirm_read_on_any_node(read).await?;
        let sql = sql.to_owned();
        let described = node.storage().runner().run_blocking(move || {
            let reader = node.reader().pool().check_out(Duration::MAX).map_err(read_error)?;
            reader.describe(&sql).map_err(Error::from)
        });
        described.await.map_err(|_| thread_exited_error())?
    }
}

/// The result of checking SQL text against SQLite's grammar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyntaxCheck {
    /// The text contains no statement.
    Empty,
    /// The syntax is valid.
    Valid,
    /// The syntax is invalid. Contains SQLite's message.
    Invalid(String),
}

fn check_syntax_of_each(node: &Node, statements: &[Statement]) -> Result<Vec<SyntaxCheck>, sqlite::Error> {
    let readers = node.reader().pool();
    let reader = readers.check_out(Duration::MAX)?;
    let syntax = |statement: &Statement| match reader.classify(&statement.sql) {
        SqlClass::Empty => SyntaxCheck::Empty,
        SqlClass::Read | SqlClass::Write | SqlClass::Forbidden(_) => SyntaxCheck::Valid,
        SqlClass::Unprepared(error) if is_syntax_error(&error.message) => SyntaxCheck::Invalid(error.message),
        // The statement could not be prepared for a reason other than its syntax, e.g. because it refers to a table
        // that does not exist.
        SqlClass::Unprepared(_) => SyntaxCheck::Valid,
    };
    Ok(statements.iter().map(syntax).collect())
}

/// Returns whether a SQLite error message reports a syntax error.
fn is_syntax_error(message: &str) -> bool {
    message.ends_with("syntax error") || message == "incomplete input" || message.starts_with("unrecognized token")
}
