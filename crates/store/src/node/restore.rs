//! The database work behind restores on a running node: preparing a table restore, and checking a stored backup.

use std::io::{BufWriter, Seek as _, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use net::BoxFuture;
use sqlite::transfer::load;
use sqlite::transfer::table_restore::{TableRestore, TableRestorePlan};
use sqlite::{QueryCancelToken, SnapshotLimits, TemporaryFile};

use crate::error::Error;
use crate::node::Node;
use crate::node::archive::ArchiveReplay;

/// A table restore that is ready to be loaded.
pub struct PreparedTableRestore {
    restore: TableRestore,
}

impl Node {
    /// Compares `tables` in the local database with their state in `past`. This call blocks.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::NoSuchTable`] if a table cannot be restored from `past`.
    pub fn prepare_table_restore(
        &self,
        past: &ArchiveReplay,
        tables: &[String],
        cancel: &QueryCancelToken,
    ) -> Result<PreparedTableRestore, Error> {
        self.check_quarantine()?;
        let databases = &self.inner.databases;
        let current = databases.current();
        let claim = databases.budget.claim(cancel.clone());
        claim.pin_wal(&current);
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: cancel.clone(),
        };
        let past = past.databases().path();
        let restore = TableRestore::prepare(&current, databases.options(), databases.clock(), limits, &past, tables)?;
        Ok(PreparedTableRestore { restore })
    }

    /// Runs the checks that precede a load on the SQLite file at `path`, which may change the file's journal mode.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::InvalidDatabase`] if a load would reject the file.
    pub fn validate_database_file(&self, path: PathBuf, cancel: QueryCancelToken) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let databases = self.inner.databases.clone();
            let validate = move || load::validate(&path, databases.options(), move || !cancel.is_cancelled());
            Ok(self.inner.environment.runner.run_low_priority(validate).await??)
        })
    }
}

impl PreparedTableRestore {
    /// Returns what the restore changes.
    pub fn plan(&self) -> &TableRestorePlan {
        &self.restore.plan
    }

    /// Returns a temporary file with the script that performs the restore. `past` must be the state with which the
    /// restore was prepared. This call blocks.
    pub fn write_script(&self, past: &ArchiveReplay, cancel: &QueryCancelToken) -> Result<TemporaryFile, Error> {
        let to_error = || Error::io("could not write the restore script to a temporary file");
        let mut file = sqlite::create_unlinked_file(past.databases().current().db_dir()).map_err(to_error())?;
        let mut output = BufWriter::new(&mut *file);
        self.restore.write_script(&mut output, cancel)?;
        output.flush().map_err(to_error())?;
        drop(output);
        file.rewind().map_err(to_error())?;
        Ok(file)
    }
}
