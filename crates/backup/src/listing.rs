//! Describes a catalog for users: each history with what can be restored from it, and what a restore would choose.

use std::collections::BTreeMap;

use bytesize::ByteSize;
use common::responses::recovery::{ListedBackup, ListedGap, ListedHistory, ListedRange, Listing, PlanSummary};

use crate::catalog::Catalog;
use crate::heads;
use crate::log::{Access, Range, find_last_write_us, sum_stored_bytes};
use crate::names::{Backup, BackupKind, Trust};
use crate::planner::{self, Plan, Planner};
use crate::reports::Detail;
use crate::target::{Selector, Target};
use crate::timestamp::{format_distinct, format_rfc3339};

pub(crate) fn list(catalog: &Catalog, access: &Access, detail: Detail) -> Listing {
    let mut histories = heads::list_live_histories(catalog);
    histories.sort_by_key(|history| (!history.is_head(), !history.is_own, history.id));
    let mut builder = ListingBuilder {
        catalog,
        detail,
        shows_histories: detail == Detail::Verbose || histories.len() > 1,
        backup_times_us: catalog.backups.iter().map(|backup| backup.taken_us).collect(),
        histories: Vec::new(),
        backups: BTreeMap::new(),
        summary: Vec::new(),
    };
    builder.backup_times_us.sort_unstable();
    for history in histories {
        builder.add_history(&Planner::new(catalog, history, access.clone()));
    }
    builder.finish(access)
}

pub(crate) fn summarize_plan(catalog: &Catalog, plan: &Plan) -> PlanSummary {
    let backup = catalog.format_name(&plan.backup);
    let replays_log = !plan.runs.is_empty();
    let log = if replays_log { " and the log archive" } else { "" };
    PlanSummary {
        history: plan.history.id.to_string(),
        is_own: plan.history.is_own,
        at: plan.format_target(),
        description: format!("{}, from backup {backup}{log}", plan.describe_target()),
        backup,
        replays_log,
    }
}

struct ListingBuilder<'c> {
    catalog: &'c Catalog,
    detail: Detail,
    /// Whether the summary has a heading for each history.
    shows_histories: bool,
    /// Sorted.
    backup_times_us: Vec<i64>,
    histories: Vec<ListedHistory>,
    /// By time. Histories can share a backup.
    backups: BTreeMap<(i64, Backup), ListedBackup>,
    summary: Vec<String>,
}

impl ListingBuilder<'_> {
    fn add_history(&mut self, planner: &Planner<'_>) {
        let history = planner.history;
        let mut listed = ListedHistory {
            id: history.id.to_string(),
            state: if history.is_head() { "head" } else { "retired" }.to_owned(),
            is_own: history.is_own,
            is_foreign: self.catalog.is_foreign(history.end.timeline),
            cluster_id: self
                .catalog
                .tree
                .cluster_of(history.end.timeline)
                .map(|id| id.to_string()),
            parent: find_parent_id(planner),
            bytes: sum_stored_bytes(&planner.logs),
            last_write: find_last_write_us(&planner.logs).map(format_rfc3339),
            ranges: Vec::new(),
            gaps: Vec::new(),
        };
        if self.shows_histories {
            let description = heads::describe(self.catalog, &history);
            let mut heading = format!("history {}: {}, {description}", listed.id, listed.state);
            if let (Detail::Verbose, Some(parent)) = (self.detail, &listed.parent) {
                heading = format!("{heading}, parent {parent}");
            }
            self.summary.push(heading);
        }
        for ranges in planner
            .list_restorable_ranges()
            .chunk_by(|range, next| range.log == next.log)
        {
            self.add_ranges(planner, ranges, &mut listed);
        }
        for log in &planner.logs {
            for backup in &log.backups {
                self.add_backup(backup, &listed.id);
            }
        }
        self.histories.push(listed);
    }

    /// Adds the restorable `ranges` of one log, and the gaps that follow them.
    fn add_ranges(&mut self, planner: &Planner<'_>, ranges: &[Range], history: &mut ListedHistory) {
        let log = &planner.logs[ranges[0].log];
        let is_archived = !log.runs.is_empty() || log.backups.iter().any(|backup| backup.is_replayable);
        for (number, range) in ranges.iter().enumerate() {
            let listed = ListedRange {
                first: planner.format_index(log, range.first),
                last: planner.format_index(log, range.last),
                from: format_rfc3339(range.start_us),
                until: format_rfc3339(range.until_us),
            };
            // Without a log archive, the ranges would only repeat the backups.
            let backup = log
                .backups
                .binary_search_by_key(&range.first, |backup| backup.point.index);
            if is_archived || backup.is_err() {
                self.add_line(
                    format!("restorable: {} to {}", listed.from, listed.until),
                    format!("entries {} to {}", listed.first, listed.last),
                );
            }
            history.ranges.push(listed);
            let Some(gap) = find_gap(planner, range, ranges.get(number + 1)) else {
                continue;
            };
            if is_archived {
                self.add_line(
                    format!("gap: {} to {}", gap.from, gap.until),
                    format!("entries {} to {}", gap.first, gap.last),
                );
            }
            history.gaps.push(gap);
        }
    }

    fn add_backup(&mut self, backup: &Backup, history: &str) {
        let name = self.catalog.format_name(backup);
        let has_time = backup.taken_us > 0;
        let time = format_distinct(backup.taken_us, &self.backup_times_us).filter(|_| has_time);
        let listed = ListedBackup {
            label: time.unwrap_or_else(|| name.clone()),
            name,
            history: history.to_owned(),
            time: format_rfc3339(backup.taken_us),
            index: match backup.kind {
                BackupKind::Foreign => 0,
                _ => backup.point.index,
            },
            bytes: backup.bytes,
            kind: backup.kind.name().to_owned(),
            is_suspect: self.catalog.trust_of(backup) == Trust::Suspect,
            is_missing: self.catalog.lost.contains(backup),
        };
        let mut line = format!(
            "backup: {}  {}  {}",
            listed.label,
            ByteSize(listed.bytes).display().si(),
            listed.kind
        );
        if backup.is_initial() {
            line.push_str(", empty");
        }
        if listed.is_suspect {
            line.push_str(", suspect");
        }
        if listed.is_missing {
            line.push_str(", missing");
        }
        self.add_line(line, format!("entry {}  {}", listed.index, listed.name));
        // The empty database is stored after the first write, possibly even after the first backup has begun.
        let time_us = if backup.is_initial() {
            backup.clock_us
        } else {
            backup.taken_us
        };
        self.backups.entry((time_us, *backup)).or_insert(listed);
    }

    fn add_line(&mut self, text: String, details: String) {
        let indent = if self.shows_histories { "  " } else { "" };
        self.summary.push(match self.detail {
            Detail::Brief => format!("{indent}{text}"),
            Detail::Verbose => format!("{indent}{text}  {details}"),
        });
    }

    fn finish(mut self, access: &Access) -> Listing {
        let default = match planner::plan(self.catalog, Selector::Only, &Target::Newest, access) {
            Ok(plan) => Ok(summarize_plan(self.catalog, &plan)),
            Err(rejection) => Err(rejection.message),
        };
        self.summary.push(match &default {
            Ok(plan) => format!(
                "on an empty cluster, a restore would choose {}",
                self.describe_default(plan)
            ),
            Err(reason) if self.histories.is_empty() => reason.clone(),
            Err(reason) => format!("a restore needs a decision: {reason}"),
        });
        Listing {
            destination: self.catalog.location.clone(),
            histories: self.histories,
            backups: self.backups.into_values().collect(),
            no_default_reason: default.as_ref().err().cloned(),
            default: default.ok(),
            summary: self.summary,
        }
    }

    fn describe_default(&self, plan: &PlanSummary) -> String {
        let history = self.histories.iter().find(|history| history.id == plan.history);
        match (self.detail, history.and_then(|history| history.last_write.as_ref())) {
            (Detail::Verbose, _) => plan.description.clone(),
            (Detail::Brief, Some(time)) => format!("the state at {time}"),
            (Detail::Brief, None) => plan.backup.clone(),
        }
    }
}

/// Returns the gap between `range` and the `next` range of its log, or the end of that log.
fn find_gap(planner: &Planner<'_>, range: &Range, next: Option<&Range>) -> Option<ListedGap> {
    let log = &planner.logs[range.log];
    let newest = log.ranges.last()?;
    let (last, until_us) = match next {
        // None of the entries in between is a write.
        Some(next) if next.start_us == range.start_us => return None,
        Some(next) => (next.first - 1, next.start_us),
        None => (newest.last, newest.end_us),
    };
    (last > range.last).then(|| ListedGap {
        first: planner.format_index(log, range.last + 1),
        last: planner.format_index(log, last),
        from: format_rfc3339(range.until_us),
        until: format_rfc3339(until_us.max(range.until_us)),
    })
}

/// Returns the [`ListedHistory::parent`].
fn find_parent_id(planner: &Planner<'_>) -> Option<String> {
    let tree = &planner.catalog.tree;
    let inherited = tree.timeline(planner.history.end.timeline)?.history;
    if inherited != planner.history.id {
        return Some(inherited.to_string());
    }
    let mut timelines = planner.logs.iter().flat_map(|log| &log.timelines);
    let replaced = timelines.rfind(|timeline| timeline.replaces_cluster())?.parent?;
    Some(tree.cluster_of(replaced.timeline)?.to_string())
}
