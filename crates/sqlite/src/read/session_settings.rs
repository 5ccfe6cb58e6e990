//! Applies the settings and counters of a client's session to a reader's connection, which many sessions share.

use std::cell::Cell;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::request::{SessionContext, SessionCounters};
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use sql_syntax::Setting;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::connection::RowidKind;
use crate::read::authorizer::ReadAuthorizer;

/// The session whose query is running on a connection, and which of its settings the connection has.
pub(super) struct SessionSettings {
    /// The values of `changes()` and `total_changes()` for the session whose query is running.
    counters: Arc<Mutex<SessionCounters>>,
    /// The session whose query is running.
    session: SessionContext,
    /// Whether the running query may have changed a setting, which then takes precedence over the session's value.
    has_changed_settings: Cell<bool>,
    is_like_case_sensitive: bool,
}

impl SessionSettings {
    /// Installs the functions that report the session's counters.
    pub(super) fn install(connection: &Connection) -> Result<Self, Error> {
        Ok(Self {
            counters: install_counter_functions(connection)?,
            session: SessionContext::default(),
            has_changed_settings: Cell::new(false),
            is_like_case_sensitive: false,
        })
    }

    /// Returns whether a query may have changed a setting, which then takes precedence over the session's value.
    pub(super) fn has_changed(&self) -> bool {
        self.has_changed_settings.get()
    }

    pub(super) fn set_changed(&self, has_changed: bool) {
        self.has_changed_settings.set(has_changed);
    }

    /// Applies the session state that can affect an ordinary query: the counters and `PRAGMA case_sensitive_like`.
    pub(super) fn apply_session(
        &mut self,
        connection: &Connection,
        authorizer: &ReadAuthorizer,
        session: &SessionContext,
    ) -> Result<(), Error> {
        self.session = *session;
        *self.counters.lock() = session.counters;
        connection::set_last_insert_rowid(connection, session.counters.last_insert_rowid);
        connection::swap_rowid_kind(connection, RowidKind::before_statement(session.counters.rowid_state()));
        let is_case_sensitive = session.setting(Setting::CaseSensitiveLike.bit()).unwrap_or_default();
        if self.is_like_case_sensitive != is_case_sensitive {
            // Do not reuse this connection. `PRAGMA case_sensitive_like` permanently replaces LIKE with a function that
            // is not allowed in an index, even if the PRAGMA is turned off again. The connection could then fail to
            // parse a schema that has such an index.
            authorizer.taint();
            let pragma = format!("PRAGMA case_sensitive_like={is_case_sensitive}");
            let result = authorizer.bypass(|| connection.execute_batch(&pragma));
            result.map_err(Error::sqlite("apply the session's settings"))?;
            self.is_like_case_sensitive = is_case_sensitive;
        }
        Ok(())
    }

    /// Applies the session's settings other than `case_sensitive_like`. In a query, only PRAGMAs and the plans of
    /// writes depend on them. They are not applied for every query, because changing a setting invalidates all prepared
    /// statements.
    pub(super) fn apply_pragma_settings(&self, connection: &Connection) -> rusqlite::Result<()> {
        for setting in Setting::ALL {
            let is_on = self.session.setting(setting.bit()).unwrap_or_default();
            match setting {
                // `query_only` is always on.
                Setting::CaseSensitiveLike | Setting::QueryOnly => {}
                // SQLite ignores `PRAGMA foreign_keys` inside a transaction, and every read runs in a transaction, so
                // apply the setting through the C API instead.
                Setting::ForeignKeys => {
                    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, is_on)?;
                }
                _ => connection.execute_batch(&format!("PRAGMA {}={is_on}", setting.name()))?,
            }
        }
        Ok(())
    }
}

/// Overrides `changes()` and `total_changes()` so that they read from a shared
/// [`SessionCounters`], and returns that value for the caller to update.
///
/// The connection's own counters are meaningless, because many sessions share the connection and none of them writes
/// through it.
fn install_counter_functions(connection: &Connection) -> Result<Arc<Mutex<SessionCounters>>, Error> {
    let counters = Arc::<Mutex<SessionCounters>>::default();
    let install = |name: &str, read: fn(&SessionCounters) -> i64| {
        let counters = Arc::clone(&counters);
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        let result = connection.create_scalar_function(name, 0, flags, move |_| Ok(read(&counters.lock())));
        result.map_err(Error::sqlite("install the counter functions"))
    };
    install("changes", |counters| counters.changes)?;
    install("total_changes", |counters| counters.total_changes)?;
    Ok(counters)
}
