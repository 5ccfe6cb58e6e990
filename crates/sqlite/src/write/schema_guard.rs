//! Detects that a write has changed the schema, for users who must not do that.
//!
//! The guard compares three fields of the main database's header before and after the write. It thus checks the
//! effect of a write, and not its SQL text. For example, `CREATE TABLE IF NOT EXISTS` passes if the table exists,
//! and an INSERT fails if a virtual table or a function creates a table for it. The authorizer could not do this,
//! because SQLite does not call it for a cached statement.
//!
//! Only the leader and forks use a guard. A replica applies every entry that is in the log (invariant D3).

use protocol::entry::SchemaPolicy;
use protocol::rows::CellRef;

use crate::error::Error;
use crate::write::engine::Engine;
use crate::write::writer::DatabaseWriter;

/// The queries for the guarded fields. Migration tools record their progress in the last two.
const FIELD_QUERIES: [&str; 3] = [
    "PRAGMA main.schema_version",
    "PRAGMA main.user_version",
    "PRAGMA main.application_id",
];

/// The header fields at the start of a write.
#[derive(Clone, Copy)]
#[must_use = "the guard has no effect until it is checked"]
pub struct SchemaGuard {
    /// `None` if the write may change them.
    fields_before: Option<[i64; 3]>,
}

impl SchemaGuard {
    /// Starts to guard a write in the open transaction of `writer`.
    ///
    /// # Errors
    ///
    /// Fails if the header cannot be read.
    pub fn begin(writer: &DatabaseWriter, policy: SchemaPolicy) -> Result<Self, Error> {
        Self::begin_on_engine(writer.engine(), policy)
    }

    /// Checks the write that has run since [`Self::begin`].
    ///
    /// # Errors
    ///
    /// Returns [`Error::SchemaChangeRejected`] if the write has violated the policy. The caller must then roll back
    /// the transaction.
    pub fn check(self, writer: &DatabaseWriter) -> Result<(), Error> {
        self.check_on_engine(writer.engine())
    }

    pub(crate) fn begin_on_engine(engine: Engine<'_>, policy: SchemaPolicy) -> Result<Self, Error> {
        let fields_before = match policy {
            SchemaPolicy::AllowChanges => None,
            SchemaPolicy::RejectChanges => Some(read_fields(engine)?),
        };
        Ok(Self { fields_before })
    }

    pub(crate) fn check_on_engine(self, engine: Engine<'_>) -> Result<(), Error> {
        match self.fields_before {
            Some(before) if before != read_fields(engine)? => Err(Error::SchemaChangeRejected),
            Some(_) | None => Ok(()),
        }
    }
}

fn read_fields(engine: Engine<'_>) -> Result<[i64; 3], Error> {
    engine.run_internal_operation("read the schema version", |connection| {
        let mut fields = [0; 3];
        for (field, query) in fields.iter_mut().zip(FIELD_QUERIES) {
            connection.for_each_row(query, &[], |row| {
                if let [CellRef::Integer(value)] = row {
                    *field = *value;
                }
            })?;
        }
        Ok(fields)
    })
}
