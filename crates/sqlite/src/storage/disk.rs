//! Access to the disk, apart from SQLite's own file I/O: failure tracking, fault injection, reserved space and
//! temporary files.

mod failure;
mod file;
mod floor;
mod incremental_sync;
mod read_budget;
mod space;
mod temporary;

pub use self::failure::{FailureCause, LocalFailure};
pub(crate) use self::failure::{
    MEMORY_LIMIT_OPERATION, STACK_LIMIT_OPERATION, check_failure, clear_failure, corrupt_page_error_or,
    describe_checksum_failure, fail_on_corrupt_page, record_failure, take_exhaustion, take_exhaustion_error_or,
};
pub use self::file::{
    FaultAction, FileFaults, create_file, install_faults, open_file, remove_faults, remove_file, rename_file,
    sync_dir_entry, sync_with, truncate_file, write_at,
};
pub(crate) use self::file::{
    injector_for, is_poisoned, poison, remove_if_exists, sidecar_path, sync_file, sync_parent_dir, with_faults,
};
pub(crate) use self::floor::check_floor;
pub use self::floor::{FloorWriter, SpaceFloor, has_reached_floor};
pub use self::incremental_sync::IncrementalSync;
pub use self::read_budget::{OVER_BUDGET_MESSAGE, ReadDiskBudget, ReadDiskClaim, poll_revocation};
pub(crate) use self::read_budget::{ReadDiskScope, remove_temporary_bytes, try_add_temporary_bytes};
pub(crate) use self::space::{begin_transaction, end_transaction, fits_checkpoint, measure_wal_allowance};
pub use self::space::{measure_missing_bytes, reserve_for_wal, reserve_free_space, try_claim_space};
pub use self::temporary::{FileRemover, TemporaryFile, create_unlinked_file};
pub(crate) use self::temporary::{SCRATCH_PREFIX, ScratchDir, remove_scratch_dirs};
