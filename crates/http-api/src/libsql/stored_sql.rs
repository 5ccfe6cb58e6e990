//! SQL that a client stores with `store_sql`, and later refers to by ID.
//!
//! A small request can refer to a large SQL string many times. For example, a batch of 200 KB with 8,000 steps that all
//! refer to a string of 200 KB expands to 1.6 GB of SQL. The expanded SQL of a request is therefore subject to the same
//! size limit as a request body.

use std::collections::BTreeMap;

use memory::Reservation;

use crate::libsql::message::{MESSAGE_BYTES_MAX, SqlSource};
use crate::libsql::results::HranaError;

/// Maximum total size of the stored SQL of a stream or WebSocket. Over HTTP, the stored SQL is part of the baton, which
/// the client sends with every request.
const STORED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The stored SQL of a stream or WebSocket.
#[derive(Clone, Debug, Default)]
pub struct StoredSql {
    by_id: BTreeMap<i32, String>,
    bytes: usize,
}

impl From<BTreeMap<i32, String>> for StoredSql {
    fn from(by_id: BTreeMap<i32, String>) -> Self {
        let bytes = by_id.values().map(|text| entry_bytes(text)).sum();
        Self { by_id, bytes }
    }
}

/// Returns the memory that `text` uses once it is stored.
pub fn entry_bytes(text: &str) -> usize {
    size_of::<(i32, String)>() + text.len()
}

impl StoredSql {
    /// Returns the stored SQL strings, keyed by ID.
    pub fn by_id(&self) -> &BTreeMap<i32, String> {
        &self.by_id
    }

    /// Returns the memory that the stored SQL uses, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Stores `text` under `id`. Fails if the total would exceed [`STORED_BYTES_MAX`].
    pub fn insert(&mut self, id: i32, text: String) -> Result<(), HranaError> {
        if self.bytes + entry_bytes(&text) > STORED_BYTES_MAX {
            let message =
                format!("stored SQL exceeds the limit of {STORED_BYTES_MAX} bytes; remove unused SQL with close_sql");
            return Err(HranaError::new("SQL_STORE_TOO_LARGE", message));
        }
        self.remove(id);
        self.bytes += entry_bytes(&text);
        self.by_id.insert(id, text);
        Ok(())
    }

    /// Removes the text that is stored under `id`, if there is one.
    pub fn remove(&mut self, id: i32) {
        self.bytes -= self.by_id.remove(&id).map_or(0, |text| entry_bytes(&text));
    }

    /// Replaces the IDs in `sources` with copies of their SQL, and adds the copies to `memory`. Unknown IDs are left
    /// unchanged.
    ///
    /// # Errors
    ///
    /// Fails if the copies do not fit in memory, or if `memory` would exceed the maximum size of a request.
    pub fn expand<'s>(
        &self,
        sources: impl IntoIterator<Item = &'s mut SqlSource>,
        memory: &mut Reservation,
    ) -> Result<(), HranaError> {
        for source in sources {
            let SqlSource::Stored(id) = source else { continue };
            let Some(text) = self.by_id.get(id) else { continue };
            if memory.bytes() + text.len() > MESSAGE_BYTES_MAX {
                let message = format!(
                    "request refers to more than {MESSAGE_BYTES_MAX} bytes of stored SQL; split it into several requests"
                );
                return Err(HranaError::new("SQLITE_TOOBIG", message));
            }
            memory.try_grow(text.len())?;
            *source = SqlSource::Inline(text.clone());
        }
        Ok(())
    }
}
