//! Dry runs, which execute an ordinary write request in a fork and discard its changes.
//!
//! A dry run follows the rules of a request, not the rules of an interactive transaction. For example, it honors
//! `PRAGMA foreign_keys=OFF` and row count conditions, and it rejects SAVEPOINT, exactly as the real request would.

use protocol::entry::SchemaPolicy;
use protocol::request::{SessionCounters, WriteReply, WriteRequest};

use crate::error::Error;
use crate::ffi::vfs::ClockGuard;
use crate::fork::{Fork, ForkError};
use crate::limits::accounting::MemoryScope;
use crate::storage::disk;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::authorizer_state::{Finality, WriterMode};
use crate::write::engine::properties::StatementFlags;
use crate::write::request::RequestAttempt;
use crate::write::schema_guard::SchemaGuard;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::vacuum::is_vacuum;

impl Fork {
    /// Executes `request` in this fork, which must be unused, and returns the reply that the writer would produce.
    ///
    /// # Errors
    ///
    /// Fails if the fork is aborted or exceeds a limit. The errors of statements are part of the reply.
    pub fn dry_run(mut self, request: &WriteRequest) -> Result<WriteReply, ForkError> {
        // The request can leave settings and TEMP tables behind, so the connection must not be reused.
        self.has_ended = true;
        let connection = self.connection.as_ref().ok_or(ForkError::Ended)?;
        let _memory_scope = MemoryScope::for_read();
        disk::clear_failure();
        self.classify_outcome(self.execute_request(connection.engine(), request))
    }

    fn execute_request(&self, engine: Engine<'_>, request: &WriteRequest) -> Result<WriteReply, Error> {
        if self.schema_policy == SchemaPolicy::RejectChanges && is_vacuum(request) {
            return Err(Error::SchemaChangeRejected);
        }
        let guard = SchemaGuard::begin_on_engine(engine, self.schema_policy)?;
        let _clock = ClockGuard::bind(request.clock_us);
        engine
            .context
            .authorizer
            .set_mode(WriterMode::Request(Finality::Tentative));
        let settings = engine.context.settings();
        let mut retry_state = RetryState::default();
        while !self.snapshot.is_aborted() {
            let attempt = RequestAttempt {
                request,
                limits: &self.limits,
                counters: SessionCounters::default(),
                effect: 0,
                savepoint_policy: SavepointPolicy::Always,
                retry_state,
            };
            let (outcome, _) = attempt.run(engine)?;
            retry_state = match outcome {
                AttemptOutcome::Done(executed) => return guard.check_on_engine(engine).map(|()| executed.reply),
                AttemptOutcome::RolledBack(retry_state) => retry_state,
                AttemptOutcome::NeedsSavepoints => unreachable!("every statement already ran in a savepoint"),
            };
            // A statement such as INSERT OR ROLLBACK has rolled back the transaction, or has found corruption. As the
            // writer does, run the request again from the start, and skip that statement.
            if !engine.is_autocommit() {
                engine.run_internal("ROLLBACK")?;
            }
            engine.apply_settings(settings)?;
            engine.run_internal("BEGIN")?;
            reload_schema(engine, StatementFlags::SCHEMA)?;
        }
        Err(Error::Interrupted)
    }
}
