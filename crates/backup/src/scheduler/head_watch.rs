//! Decides when a busy leader reads the catalog again to look for other heads.
//!
//! Listing the records is cheap, but a head can appear without a new record: another timeline stores its first backup, or
//! the original of a clone continues the timeline from which the clone branched off. So after the records have changed,
//! the leader reads the whole catalog at growing intervals.

use std::time::Duration;

use tokio::time::Instant;

use crate::error::Error;
use crate::names::Record;
use crate::repository::Repository;
use crate::scheduler::session::View;

pub(super) struct HeadWatch {
    check_interval: Duration,
    next_check_at: Instant,
    /// The records that the last check found, without the claims.
    records: Vec<Record>,
    state: WatchState,
}

enum WatchState {
    Unchanged,
    Changed { changed_at: Instant, next_read_at: Instant },
}

impl HeadWatch {
    pub fn new(check_interval: Duration) -> Self {
        Self {
            check_interval,
            next_check_at: Instant::now(),
            records: Vec::new(),
            state: WatchState::Unchanged,
        }
    }

    /// Invalidates the catalog of `view` if it has to be read again.
    pub async fn check(&mut self, repository: &Repository, view: &mut View) -> Result<(), Error> {
        if !view.has_uploaded || Instant::now() < self.next_check_at {
            return Ok(());
        }
        view.has_uploaded = false;
        self.next_check_at = Instant::now() + self.check_interval;
        let mut stored = repository.list_records().await?;
        stored.retain(is_lasting);
        let known: Vec<Record> = view.catalog.records.values().copied().filter(is_lasting).collect();
        let now = Instant::now();
        if stored != known {
            self.state = WatchState::Changed {
                changed_at: now,
                next_read_at: now,
            };
        } else if stored != self.records {
            self.state = WatchState::Changed {
                changed_at: now,
                next_read_at: now + self.check_interval,
            };
        }
        self.records = stored;
        if let WatchState::Changed {
            changed_at,
            next_read_at,
        } = &mut self.state
            && *next_read_at <= now
        {
            *next_read_at = now + changed_at.elapsed();
            view.read_at = None;
        }
        Ok(())
    }
}

fn is_lasting(record: &Record) -> bool {
    !matches!(record, Record::Claim { .. })
}
