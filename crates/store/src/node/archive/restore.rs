//! Prepares the restore of individual tables from a replayed log archive into a running cluster.

use std::io::{BufWriter, Seek as _, Write as _};
use std::time::Duration;

use common::responses::recovery::TableRestorePlan;
use sqlite::storage::disk::FloorWriter;
use sqlite::transfer::table_restore::{TableRestore, TableSelection};
use sqlite::{QueryCancelToken, SnapshotLimits, TemporaryFile};

use crate::error::Error;
use crate::node::archive::{Archive, ArchiveReplay};

/// A table restore that is ready to be loaded.
pub struct PreparedTableRestore {
    restore: TableRestore,
}

impl Archive {
    /// Compares `tables` in the local database with their state in `past`. This call blocks.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::NoSuchTable`] if a table cannot be restored from `past`.
    pub fn prepare_table_restore(
        &self,
        past: &ArchiveReplay,
        tables: &TableSelection,
        cancel: &QueryCancelToken,
    ) -> Result<PreparedTableRestore, Error> {
        self.health.check_quarantine()?;
        let databases = &self.databases;
        let current = databases.current();
        let claim = databases.budget.claim(cancel.clone());
        claim.pin_wal(&current, "a table restore");
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: cancel.clone(),
        };
        let past = past.databases.path();
        let restore = TableRestore::prepare(&current, databases.options(), databases.clock(), limits, &past, tables)?;
        Ok(PreparedTableRestore { restore })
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
        let generation = past.databases.current();
        let dir = generation.db_dir();
        let mut file = sqlite::create_unlinked_file(dir).map_err(to_error())?;
        let mut output = BufWriter::new(FloorWriter::new(dir, &mut *file));
        self.restore.write_script(&mut output, cancel)?;
        output.flush().map_err(to_error())?;
        drop(output);
        file.rewind().map_err(to_error())?;
        Ok(file)
    }
}
