//! Records the expected cost of each SQL string, so that `inline` can run short queries on the calling thread.

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use hashlink::LruCache;
use parking_lot::Mutex;

/// Maximum number of profiles. The least recently updated profile is evicted first.
const PROFILES_MAX: usize = 512;

/// Maximum length of a SQL string that is profiled, in bytes. With [`PROFILES_MAX`] profiles, the stored SQL takes at
/// most one megabyte.
const PROFILED_SQL_BYTES_MAX: usize = 2048;

/// The expected cost of a SQL string, based on its earlier runs and its bytecode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CostProfile {
    /// The statement has run once, and its bytecode has not been inspected yet.
    Seen,
    /// The statement's last run was short enough to run inline.
    Short,
    /// The statement's last run took longer, or could not be completed inline.
    Long,
    /// The statement never runs inline, because a single VM step may take unbounded time.
    Unbounded,
}

/// The cost profiles of SQL strings, shared by all readers of one database or owned by one fork connection.
pub(crate) struct StatementProfiles {
    pub(super) profiles: Mutex<LruCache<Box<str>, CostProfile>>,
    /// The version that was last passed to [`Self::discard_if_stale`].
    version: AtomicI32,
    /// Set when SQLite has reported a corrupt page.
    saw_corruption: AtomicBool,
}

impl Default for StatementProfiles {
    fn default() -> Self {
        Self {
            profiles: Mutex::new(LruCache::new(PROFILES_MAX)),
            version: AtomicI32::new(0),
            saw_corruption: AtomicBool::new(false),
        }
    }
}

impl StatementProfiles {
    /// Records that SQLite has reported a corrupt page to one of the readers.
    pub(crate) fn report_corruption(&self) {
        self.saw_corruption.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Self::report_corruption`] has been called, and resets the flag.
    pub(crate) fn take_corruption_flag(&self) -> bool {
        self.saw_corruption.swap(false, Ordering::Relaxed)
    }

    /// Discards all profiles if `version` differs from the previous call. `version` must change whenever bytecode can:
    /// readers pass the schema version, and forks pass the version of their statement cache.
    pub(crate) fn discard_if_stale(&self, version: i32) {
        let mut profiles = self.profiles.lock();
        if self.version.swap(version, Ordering::Relaxed) != version {
            profiles.clear();
        }
    }

    /// Returns whether `sql` is known to be a short read.
    pub(crate) fn is_short(&self, sql: &str) -> bool {
        self.profile(sql) == Some(CostProfile::Short)
    }

    /// Records a completed run of `sql`, which was `measured` as short or long. `is_bounded` inspects the statement's
    /// bytecode, and is called at most once per profile.
    pub(crate) fn record_run(&self, sql: &str, measured: CostProfile, is_bounded: impl FnOnce() -> bool) {
        let known = self.profile(sql);
        let profile = match known {
            None => CostProfile::Seen,
            // Inspect the bytecode only on the second run. Inspection is not worth its cost for one-off statements.
            Some(CostProfile::Seen) if is_bounded() => measured,
            Some(CostProfile::Seen | CostProfile::Unbounded) => CostProfile::Unbounded,
            Some(CostProfile::Short | CostProfile::Long) => measured,
        };
        if known != Some(profile) {
            self.set_profile(sql, profile);
        }
    }

    pub(super) fn profile(&self, sql: &str) -> Option<CostProfile> {
        self.profiles.lock().peek(sql).copied()
    }

    pub(super) fn set_profile(&self, sql: &str, profile: CostProfile) {
        if sql.len() > PROFILED_SQL_BYTES_MAX {
            return;
        }
        self.profiles.lock().insert(sql.into(), profile);
    }

    pub(super) fn remove_profile(&self, sql: &str) {
        self.profiles.lock().remove(sql);
    }
}
