//! Searches the writes in the log archive, newest first, so that a recent accident is found without reading old segments.
//!
//! A search also reports the entries that it could not see. Otherwise, "no write matches" would wrongly suggest that a
//! write never happened.
//!
//! ```text
//!  1 ……… 100 │ segment 101–230 │ 231 ……… 300 │ segment 301–340 │ 341 ……… 345
//!  before the archive            missing                         not archived yet
//! ```

use common::responses::recovery::{FoundEntry, SearchGap, SearchGapKind, SearchReport};
use common::responses::task::Stage;
use futures_util::TryStreamExt;
use store::node::archive::ArchiveSegment;

use crate::catalog::{Catalog, Run};
use crate::error::{Error, RejectionReason};
use crate::executor::Reader;
use crate::log::Access;
use crate::planner::{self, Planner};
use crate::reports::{Progress, SearchRequest};
use crate::target::Target;
use crate::text_filter::TextFilter;
use crate::timestamp::{format_rfc3339, format_utc, parse_time};

/// Unless the user gives a start time, a search starts this many microseconds before its end.
const DEFAULT_WINDOW_US: i64 = 3_600_000_000;

/// A timestamp can be this many microseconds earlier than the start of its segment.
const JITTER_US: i64 = sqlite::clock::SKEW_MAX_US;

/// The requested part of a history.
struct Window {
    since_us: i64,
    until_us: i64,
    /// The position of the last log, and the last index in it.
    end: (usize, u64),
}

impl Window {
    fn overlaps(&self, start_us: i64, end_us: i64) -> bool {
        start_us <= self.until_us.saturating_add(JITTER_US) && end_us >= self.since_us
    }

    /// Returns the last index to search in the log at `position`.
    fn last_index(&self, position: usize) -> u64 {
        if position == self.end.0 { self.end.1 } else { u64::MAX }
    }
}

/// Searches the history that `request` selects. A corrupt segment is reported as a gap.
pub(crate) async fn search(
    mut reader: Reader<'_>,
    request: &SearchRequest,
    progress: &Progress,
) -> Result<SearchReport, Error> {
    loop {
        match search_once(&reader, request, progress).await {
            Err(Error::Corrupt { object, .. }) if reader.corrupt.insert(object.clone()) => reader.reload().await?,
            result => return result,
        }
    }
}

async fn search_once(reader: &Reader<'_>, request: &SearchRequest, progress: &Progress) -> Result<SearchReport, Error> {
    let history = planner::select_history(&reader.catalog, reader.selector, &reader.target)?;
    let planner = Planner::new(&reader.catalog, history, reader.access.clone());
    let window = find_window(&planner, request, &reader.target)?;
    let runs = list_runs(&planner, &window)?;
    let sizes = runs.iter().map(|(_, run)| run.span.entry_bytes);
    let total_bytes = sizes.fold(0, u64::saturating_add);
    let mut search = Search {
        planner: &planner,
        window: &window,
        filter: TextFilter::new(&request.contains),
        found: Vec::new(),
        sql_dumps: Vec::new(),
        next: window.end,
        bytes: 0,
    };
    'runs: for (position, run) in runs {
        if search.next < (position, run.span.first) {
            continue;
        }
        let mut segments = reader.repository.list_run(&run, 0, &reader.corrupt).await?;
        segments.retain(|it| window.overlaps(it.start_us, it.end_us) && (position, it.first) <= search.next);
        segments.reverse();
        let mut segments = reader.fetch_segments(segments);
        while let Some(mut segment) = segments.try_next().await? {
            segment.truncate_after(run.last());
            search.add_segment(position, &segment, request.count_max)?;
            let bytes = search.bytes.min(total_bytes);
            progress.set(Stage::Searching { bytes, total_bytes });
            if search.found.len() > request.count_max {
                break 'runs;
            }
        }
    }
    let has_more = search.found.len() > request.count_max;
    search.found.truncate(request.count_max);
    search.found.reverse();
    let logs = 0..=window.end.0;
    let mut gaps = Vec::from_iter(logs.flat_map(|position| find_gaps(&planner, position, &window)));
    gaps.extend(describe_sql_dumps(&search.sql_dumps));
    Ok(SearchReport {
        entries: search.found,
        has_more,
        gaps,
    })
}

fn find_window(planner: &Planner<'_>, request: &SearchRequest, target: &Target) -> Result<Window, Error> {
    let latest = (planner.logs.len() - 1, u64::MAX);
    let (end, until_us) = match *target {
        Target::Index { writer, index } => match planner.find_log(writer, index) {
            Ok(log) => ((log.number, index), i64::MAX),
            Err(rejection) if rejection.reason == RejectionReason::Ambiguous || writer.is_some() => {
                return Err(rejection.into());
            }
            Err(_) => ((latest.0, index), i64::MAX),
        },
        Target::Time(time_us) => (latest, time_us),
        Target::Newest | Target::Backup(_) => (latest, i64::MAX),
    };
    let since_us = if request.since.is_empty() {
        let runs = planner.logs[..=end.0].iter().enumerate();
        let mut runs = runs.flat_map(|(position, log)| log.runs.iter().map(move |run| (position, run)));
        let last = runs.rfind(|(position, run)| (*position, run.start()) < end);
        // A run that extends beyond the last index does not show the time of that index, so include all of it.
        let end_us = last.map_or(0, |(position, run)| {
            if (position, run.last()) > end {
                run.span.start_us
            } else {
                run.end_us()
            }
        });
        end_us.min(until_us).saturating_sub(DEFAULT_WINDOW_US)
    } else {
        parse_time(&request.since).map_err(Error::Invalid)?
    };
    Ok(Window {
        since_us,
        until_us,
        end,
    })
}

/// Returns the runs that overlap `window`, newest first, each with the position of its log.
fn list_runs(planner: &Planner<'_>, window: &Window) -> Result<Vec<(usize, Run)>, Error> {
    let mut runs = Vec::new();
    let mut lacks_key = false;
    for (position, log) in planner.logs[..=window.end.0].iter().enumerate() {
        let is_wanted = |run: &&Run| {
            window.overlaps(run.span.start_us, run.span.end_us) && run.start() < window.last_index(position)
        };
        let has_other_key = |run: &Run| !planner.access.has_key(run.span.key);
        lacks_key |= log.runs.iter().filter(is_wanted).any(has_other_key);
        let readable = log.readable_runs(&planner.access).filter(is_wanted);
        runs.extend(readable.map(|run| (position, *run)));
    }
    if lacks_key && runs.is_empty() {
        let message = "the log archive needs another key; `key_file` must contain the secret key (AGE-SECRET-KEY-1…) \
             that encrypted it, and must not be set if it is not encrypted";
        return Err(RejectionReason::MissingKey.reject(message).into());
    }
    runs.sort_by_key(|(position, run)| std::cmp::Reverse((*position, run.last())));
    Ok(runs)
}

struct Search<'s> {
    planner: &'s Planner<'s>,
    window: &'s Window,
    filter: TextFilter,
    /// Newest first, like `sql_dumps`.
    found: Vec<FoundEntry>,
    sql_dumps: Vec<u64>,
    /// The newest entry that has not been searched: the position of its log, and its index. Segments can overlap.
    next: (usize, u64),
    bytes: u64,
}

impl Search<'_> {
    /// Searches `segment` backward, and stops once it has found more than `count_max` writes in total.
    fn add_segment(&mut self, position: usize, segment: &ArchiveSegment, count_max: usize) -> Result<(), Error> {
        for entry in segment.entries.iter().rev() {
            if (position, entry.index) > self.next || self.found.len() > count_max {
                continue;
            }
            self.next = (position, entry.index.saturating_sub(1));
            self.bytes += entry.body.len() as u64;
            let described = entry.describe()?;
            let times_us = self.window.since_us..=self.window.until_us;
            let time_us = match described.time_us {
                Some(time_us) if times_us.contains(&time_us) && !described.is_read_only => time_us,
                _ => continue,
            };
            if !self.filter.matches(&described.text) {
                self.sql_dumps.extend(described.is_sql_dump.then_some(entry.index));
                continue;
            }
            self.found.push(FoundEntry {
                index: entry.index,
                position: self.planner.format_index(&self.planner.logs[position], entry.index),
                time: format_rfc3339(time_us),
                user: described.user,
                text: self.filter.format_match(&described.text),
                has_error: described.has_error,
            });
        }
        Ok(())
    }
}

/// Returns the index of the running node's newest stored state, if a backup has writes that no segment has reached.
pub(crate) fn find_trailing_gap(catalog: &Catalog) -> Option<u64> {
    let planner = Planner::for_own_history(catalog, Access::default())?;
    let log = planner.latest_log();
    let window = Window {
        since_us: i64::MIN,
        until_us: i64::MAX,
        end: (log.number, u64::MAX),
    };
    let index = log.ranges.last()?.last;
    let is_trailing = |gap: &SearchGap| gap.kind == SearchGapKind::Missing && gap.last_index == index;
    find_gaps(&planner, log.number, &window)
        .iter()
        .any(is_trailing)
        .then_some(index)
}

/// Returns the entries of the log at `position` that may be writes within `window`, and that no readable segment has.
fn find_gaps(planner: &Planner<'_>, position: usize, window: &Window) -> Vec<SearchGap> {
    let log = &planner.logs[position];
    // Foreign files have no log, so none of their entries are missing.
    let ranges = if log.is_foreign() { &[][..] } else { &log.ranges };
    let restore = log.initial_restore();
    // The last examined state, and the time of its last write.
    let mut end = restore.map_or((0, i64::MIN), |restore| (restore.first_index, restore.started_us));
    let mut gaps = Vec::new();
    let mut skip_to = |end: &mut (u64, i64), next: (u64, i64), kind| {
        // Entries that are not writes advance the index but not the time. A search does not list them anyway.
        if next.0 > end.0 && next.1 != end.1 && end.0 < window.last_index(position) && window.overlaps(end.1, next.1) {
            gaps.push(describe_gap(planner, position, *end, next, kind));
        }
        if next.0 >= end.0 {
            *end = next;
        }
    };
    if let Some(first) = ranges.first() {
        skip_to(&mut end, (first.first, first.start_us), SearchGapKind::BeforeArchive);
    }
    for run in log.readable_runs(&planner.access) {
        skip_to(&mut end, (run.start(), run.span.start_us), SearchGapKind::Missing);
        if run.last() > end.0 {
            end = (run.last(), run.end_us());
        }
    }
    if let Some(newest) = ranges.last() {
        skip_to(&mut end, (newest.last, newest.end_us), SearchGapKind::Missing);
    }
    if let Some(database) = planner.find_live_position(log) {
        let applied = (database.index, database.clock_us);
        skip_to(&mut end, applied, SearchGapKind::NotArchivedYet);
    }
    gaps
}

fn describe_gap(
    planner: &Planner<'_>,
    position: usize,
    before: (u64, i64),
    last: (u64, i64),
    kind: SearchGapKind,
) -> SearchGap {
    let until = format_utc(last.1);
    let reason = match kind {
        SearchGapKind::BeforeArchive => format!("the log archive begins at {until} UTC"),
        SearchGapKind::NotArchivedYet => {
            "they are not archived yet; check the archive's status on the leader".to_owned()
        }
        _ => format!(
            "the log archive has a gap between {} and {until} UTC, or its segments are corrupt or need another key",
            format_utc(before.1)
        ),
    };
    let [first_text, last_text] =
        [before.0 + 1, last.0].map(|index| planner.format_index(&planner.logs[position], index));
    SearchGap {
        kind,
        first_index: before.0 + 1,
        last_index: last.0,
        message: format!("could not search entries {first_text} to {last_text}, because {reason}"),
    }
}

/// Returns the gap for the SQL dumps that were loaded at `indexes`, which are in reverse log order.
fn describe_sql_dumps(indexes: &[u64]) -> Option<SearchGap> {
    let first_index = *indexes.last()?;
    let last_index = *indexes.first()?;
    let dumps = match indexes.len() {
        1 => format!("the SQL dump that entry {first_index} loaded"),
        count => format!("{count} SQL dumps that were loaded from entry {first_index} to entry {last_index}"),
    };
    Some(SearchGap {
        kind: SearchGapKind::SqlDump,
        first_index,
        last_index,
        message: format!("could not search the statements in {dumps}"),
    })
}
