//! Computes the ages of stored objects from their modification times, which may come from a wrong clock.

#[cfg(test)]
mod tests;

/// The clock that determines the age of a backup.
///
/// The timestamp in a backup's name comes from the leader's clock, which may have been wrong, so ages are based on the
/// objects' modification times instead. A bucket sets these times from its own clock. A directory has no independent
/// clock, so if the interval between two consecutive backups in a directory is longer than the retention period, it is
/// treated as a clock jump and does not count toward their ages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockSource {
    /// The bucket's clock, which is trusted.
    Bucket,
    /// The clock of the machine that wrote the object, which may have been wrong.
    Machine,
}

impl ClockSource {
    /// Returns the age of each object relative to the last object, given their modification times in creation order. If
    /// the time goes backward between two objects, no time is counted for that interval. With [`Self::Machine`], the
    /// same applies to an interval longer than `retention_us`.
    pub fn ages_us(self, times_us: &[i64], retention_us: i64) -> Vec<i64> {
        match self {
            Self::Bucket => ages_us(times_us, i64::MAX),
            Self::Machine => ages_us(times_us, retention_us),
        }
    }
}

/// Returns the age of each time in `times_us` relative to the last one. An interval between two consecutive times
/// counts as zero if it is negative or longer than `step_max_us`.
fn ages_us(times_us: &[i64], step_max_us: i64) -> Vec<i64> {
    let mut ages = vec![0_i64; times_us.len()];
    for i in (1..times_us.len()).rev() {
        let step = times_us[i].saturating_sub(times_us[i - 1]);
        let elapsed = if (0..=step_max_us).contains(&step) { step } else { 0 };
        ages[i - 1] = ages[i].saturating_add(elapsed);
    }
    ages
}
