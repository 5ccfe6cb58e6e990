//! Dry runs, which return the results of a write request without changing the database.

use auth::Permission;
use protocol::request::{RequestKind, SessionContext, SessionCounters, WriteReply};
use store::Node;
use store::member::Leadership;

use crate::caller::{Caller, authorize};
use crate::error::Error;
use crate::message::SqlRequest;
use crate::sql::check_pragmas;

/// Executes `sql` on this node in a fork (a private copy-on-write view of the database), and ignores the request's
/// idempotency key. The request is never forwarded, so no other node can mistake it for a real write.
///
/// # Errors
///
/// Fails if the real request would be rejected, or as described for [`store::node::transaction::Transactions::dry_run`].
pub async fn dry_run(node: &Node, caller: &Caller, kind: RequestKind, sql: SqlRequest) -> Result<WriteReply, Error> {
    let permission = match kind {
        RequestKind::Execute => Permission::Execute,
        RequestKind::Request | RequestKind::Query => Permission::Request,
    };
    authorize(caller, permission)?;
    caller.identity.require_unrestricted_writes("use dry runs")?;
    check_pragmas(&sql.statements)?;
    if node.is_leader(Leadership::Active) {
        node.writer().check_not_restoring()?;
    }
    let execution_time_max = sql.execution_time_max(node);
    let mut sql = SqlRequest {
        key: None,
        session: Some(SessionContext::for_single_request()),
        ..sql
    };
    let request = sql.take_write(node, kind);
    let transactions = node.transactions();
    let mut reply = transactions
        .dry_run(request, caller.to_author(), caller.timeout, execution_time_max)
        .await?;
    reply.clear_stale_counters(SessionCounters::default());
    reply.clear_withheld_rowids();
    Ok(reply)
}
