//! Runs VACUUM, the only client statement that cannot run inside a transaction.
//!
//! VACUUM commits and is published on its own, before the applied index is stored. After a crash it may therefore run
//! again, which is harmless.

use protocol::request::{OutcomeKind, StatementResult, WriteCounters, WriteReply, WriteRequest};
use protocol::version::ClusterVersion;
use sql_syntax::Setting;

use crate::error;
use crate::error::Error;
use crate::ffi::statement::{SqlError, StepStatus};
use crate::storage::disk;
use crate::write::attempt::ExecutedEntry;
use crate::write::ddl::reload::{close_temp_database, reload_schema};
use crate::write::engine::Engine;
use crate::write::engine::authorizer::ATTACH_UNSUPPORTED_MESSAGE;
use crate::write::engine::authorizer_state::WriterMode;
use crate::write::engine::properties::StatementFlags;
use crate::write::statement::effect_hash::EffectHash;
use crate::write::statement::outcome::read_only_error;
use crate::write::writer::DatabaseWriter;

const VACUUM_IN_TRANSACTION_MESSAGE: &str = "cannot VACUUM from within a transaction";

/// A VACUUM request that has run. The transaction that stores its applied index must also store both of these fields.
pub struct ExecutedVacuum {
    /// The reply and the effect hash.
    pub executed: ExecutedEntry,
    /// The replicated clock after the request, in microseconds since the Unix epoch.
    pub clock_us: i64,
}

/// Returns whether `request` is a single VACUUM.
pub fn is_vacuum(request: &WriteRequest) -> bool {
    let mut statements = request.statements.iter().filter(|text| !text.sql.is_empty());
    match (statements.next(), statements.next()) {
        (Some(text), None) => sql_syntax::begins_with(&text.sql, &["VACUUM"]),
        (_, _) => false,
    }
}

/// A request that is a single VACUUM. No other request can run without a transaction.
#[derive(Clone, Copy, Debug)]
pub struct VacuumRequest<'r>(&'r WriteRequest);

impl<'r> VacuumRequest<'r> {
    /// Returns `None` unless [`is_vacuum`] is true for `request`.
    pub fn recognize(request: &'r WriteRequest) -> Option<Self> {
        is_vacuum(request).then_some(Self(request))
    }

    /// Returns the whole request.
    pub fn request(self) -> &'r WriteRequest {
        self.0
    }
}

/// Runs `vacuum`. No commit may be pending.
///
/// # Errors
///
/// Any error is a node failure, and the caller must stop applying entries.
pub fn run_vacuum(writer: &mut DatabaseWriter, vacuum: VacuumRequest<'_>) -> Result<ExecutedVacuum, Error> {
    let request = vacuum.request();
    debug_assert!(
        writer.wal().pending_frames().is_none(),
        "VACUUM would publish a pending commit (D1)"
    );
    writer.roll_back_if_abandoned()?;
    disk::clear_failure();
    writer.apply_committed_rules()?;
    let mut state = writer.committed().clone();
    state.advance_clock(request.clock_us);
    let counters = request
        .session
        .map_or_else(|| state.counters(), |session| session.counters);
    let changes = WriteCounters::from(counters);
    let query_only = request
        .session
        .and_then(|session| session.setting(Setting::QueryOnly.bit()));
    let mut effect_hash = EffectHash::new(state.effect);
    let mut outcomes = Vec::new();
    for text in request.statements.iter().filter(|text| !text.sql.is_empty()) {
        let result = match query_only {
            Some(true) => Err(read_only_error()),
            Some(false) | None => rebuild_database(writer.engine(), &text.sql)?,
        };
        let head = writer.wal().head();
        head.publish(&head.record_commit(state.applied.map_or(0, |at| at.index), state.content_id())?)?;
        match &result {
            Err(error) if !error::is_corruption_code(error.code) => effect_hash.add_error(error.primary_code()),
            // Corruption stays out of the hash. Otherwise a corrupt leader would log hashes that no intact replica can
            // reproduce.
            Ok(()) | Err(_) => effect_hash.add_changes(&changes),
        }
        let kind = result.map_or_else(OutcomeKind::Error, |()| OutcomeKind::Changes(changes));
        let mut result = StatementResult::new(kind);
        // A reply can be stored with its idempotency key, so it must not change in version 8.
        if writer.engine().context.callbacks.version() >= ClusterVersion::V9 {
            result.clear_stale_counters(counters, counters);
        }
        outcomes.push(result);
    }
    let executed = ExecutedEntry {
        has_node_local_rows: false,
        reply: WriteReply {
            outcomes,
            ..WriteReply::default()
        },
        effect: effect_hash.finish(),
    };
    Ok(ExecutedVacuum {
        executed,
        clock_us: state.clock_us,
    })
}

/// Runs the VACUUM in `sql`, and reloads the schema. The inner error is the statement's result.
fn rebuild_database(engine: Engine<'_>, sql: &str) -> Result<Result<(), SqlError>, Error> {
    // Discard the TEMP tables first. If a TEMP table had the same name as an ordinary table, VACUUM would recreate
    // the ordinary table's indexes on the TEMP table.
    close_temp_database(engine)?;
    let length_guard = engine.allow_long_values()?;
    let authorizer = &engine.context.authorizer;
    let result = authorizer.run_in_mode(WriterMode::Vacuum, || run_vacuum_statement(engine, sql));
    drop(length_guard);
    if let Err(error) = &result {
        // The leader cannot try a VACUUM in advance, so corruption may be found on every replica. The VACUUM then only
        // fails, and the verification decides which replicas are quarantined.
        match engine.check_node_failure(error) {
            Err(Error::CorruptDatabase { .. }) => {}
            checked => checked?,
        }
    }
    reload_schema(engine, StatementFlags::SCHEMA | StatementFlags::STATISTICS)?;
    Ok(result.map_err(|mut error| {
        if let Some(reason) = authorizer.take_denial_reason() {
            error.message = reason.to_owned();
        }
        error
    }))
}

/// Runs `sql`, a VACUUM statement, to completion. Fails if `sql` contains more than one statement.
fn run_vacuum_statement(engine: Engine<'_>, sql: &str) -> Result<(), SqlError> {
    // Reject VACUUM INTO without running it. SQLite evaluates the file name expression before it calls the authorizer,
    // and that expression could run forever.
    if sql_syntax::tokenize(sql).any(|word| word.eq_ignore_ascii_case("INTO")) {
        return Err(SqlError::with_code(
            rusqlite::ffi::SQLITE_AUTH,
            ATTACH_UNSUPPORTED_MESSAGE,
        ));
    }
    let (statement, _, tail) = engine.prepare(sql)?;
    if !tail.trim().is_empty() {
        return Err(SqlError::new(VACUUM_IN_TRANSACTION_MESSAGE));
    }
    if let Some(mut statement) = statement {
        let mut execution = statement.begin();
        while execution.step()? == StepStatus::Row {}
    }
    Ok(())
}
