//! Dry runs of write requests. A dry run takes no lock and appends nothing to the log, so any node can serve it.

use std::sync::Arc;
use std::time::Duration;

use protocol::entry::Author;
use protocol::request::{WriteReply, WriteRequest};
use sqlite::ForkError;
use tokio::time::Instant;

use crate::error::Error;
use crate::node::transaction::{AbortCause, BeginOptions, InteractiveTransaction, TransactionMode, Transactions};

const SNAPSHOT_RELEASED_REASON: &str = "the dry run was interrupted because concurrent writes filled the WAL, or because the node is replacing its \
     database or stopping; try again when there are fewer writes";

impl Transactions {
    /// Executes `request` in a fork that contains every acknowledged write, and discards the changes. `timeout` limits
    /// the wait for those writes, and `execution_time_max` limits the execution. Dropping the future cancels it.
    ///
    /// # Errors
    ///
    /// Returns the errors of a linearizable read, and
    /// [`TransactionError::Aborted`](crate::error::TransactionError::Aborted) or
    /// [`TransactionError::ExceedsLimit`](crate::error::TransactionError::ExceedsLimit) if the execution did not
    /// finish.
    pub async fn dry_run(
        self: &Arc<Self>,
        request: WriteRequest,
        author: Option<Author>,
        timeout: Duration,
        execution_time_max: Duration,
    ) -> Result<WriteReply, Error> {
        self.reader.check_serves_current_data()?;
        // A dry run never commits, so a pause of all writes neither rejects it nor waits for it.
        let options = BeginOptions::default();
        let mut transaction = InteractiveTransaction::new(self.clone(), TransactionMode::Concurrent, options, timeout);
        transaction.set_author(author);
        let fork = transaction
            .open_fork(options.counters, Instant::now() + timeout)
            .await?
            .fork;
        let executed = transaction.run_in_fork(fork.handle(), execution_time_max, move || {
            fork.dry_run(&request).map_err(|error| match error {
                ForkError::Aborted => AbortCause {
                    limit: None,
                    reason: SNAPSHOT_RELEASED_REASON.to_owned(),
                },
                error => error.into(),
            })
        });
        executed.await
    }
}
