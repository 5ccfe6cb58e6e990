//! Describes a catalog for users: each history with what can be restored from it, and what a restore would choose.

use std::collections::BTreeMap;

use crate::catalog::Catalog;
use crate::heads;
use crate::log::{Access, Log};
use crate::names::{Backup, BackupKind, Trust};
use crate::planner::{self, Plan, Planner};
use crate::reports::{ListedBackup, ListedGap, ListedHistory, ListedRange, Listing, PlanSummary};
use crate::target::{Selector, Target};
use crate::timestamp::format_rfc3339;

pub(crate) fn list(catalog: &Catalog, access: &Access) -> Listing {
    let mut ends = heads::list_histories(catalog);
    ends.sort_by_key(|end| (!end.is_head(), !end.is_own, end.id));
    let mut histories = Vec::new();
    let mut backups = BTreeMap::new();
    let mut summary = Vec::new();
    for end in ends {
        let planner = Planner::new(catalog, end, access.clone());
        let history = describe_history(&planner, &mut summary);
        for backup in planner.logs.iter().flat_map(|log| &log.backups) {
            let listed = describe_backup(catalog, backup, &history.id);
            summary.push(format_backup(&listed));
            // The empty database is stored after the first write, possibly even after the first backup has begun.
            let time_us = if backup.point.index == 0 {
                backup.clock_us
            } else {
                backup.taken_us
            };
            backups.entry((time_us, **backup)).or_insert(listed);
        }
        histories.push(history);
    }
    let default = planner::plan(catalog, Selector::Only, &Target::Newest, access);
    let default = default
        .map(|plan| summarize_plan(catalog, &plan))
        .map_err(|rejection| rejection.message);
    summary.push(match &default {
        Ok(plan) => format!("a restore would choose {}", plan.description),
        Err(reason) if histories.is_empty() => reason.clone(),
        Err(reason) => format!("a restore needs a decision: {reason}"),
    });
    Listing {
        destination: catalog.location.clone(),
        histories,
        backups: backups.into_values().collect(),
        no_default_reason: default.as_ref().err().cloned(),
        default: default.ok(),
        summary,
    }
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

/// Describes a history, and adds its lines to `summary`.
fn describe_history(planner: &Planner<'_>, summary: &mut Vec<String>) -> ListedHistory {
    let catalog = planner.catalog;
    let end = planner.history;
    let timeline = catalog.tree.timeline(end.end.timeline);
    let timelines = planner.logs.iter().flat_map(|log| &log.timelines);
    let takeover = timelines.rev().find(|timeline| timeline.replaces_cluster());
    let continued = takeover
        .and_then(|timeline| catalog.tree.cluster_of(timeline.parent?.timeline))
        .map(|id| id.to_string());
    let parent = match timeline {
        Some(timeline) if timeline.history != end.id => Some(timeline.history.to_string()),
        _ => continued.clone(),
    };
    let mut history = ListedHistory {
        id: end.id.to_string(),
        state: if !end.is_head() { "retired" } else { "head" },
        is_own: end.is_own,
        is_foreign: catalog.is_foreign(end.end.timeline),
        cluster_id: catalog.tree.cluster_of(end.end.timeline).map(|id| id.to_string()),
        parent: parent.clone(),
        bytes: planner.logs.iter().map(Log::stored_bytes).fold(0, u64::saturating_add),
        ranges: Vec::new(),
        gaps: Vec::new(),
    };
    let kind = if parent == continued {
        "parent cluster"
    } else {
        "parent"
    };
    let parent = String::from_iter(history.parent.iter().map(|id| format!(", {kind} {id}")));
    let owner = heads::describe(catalog, &end);
    summary.push(format!(
        "history {}: {}, {owner}{parent}, {}",
        history.id,
        history.state,
        format_bytes(history.bytes)
    ));
    add_ranges(planner, &mut history, summary);
    history
}

fn add_ranges(planner: &Planner<'_>, history: &mut ListedHistory, summary: &mut Vec<String>) {
    let ranges = planner.list_restorable_ranges();
    for (number, range) in ranges.iter().enumerate() {
        let log = &planner.logs[range.log];
        let format_index = |index| planner.format_index(log, index);
        history.ranges.push(ListedRange {
            first: format_index(range.first),
            last: format_index(range.last),
            from: format_rfc3339(range.start_us),
            until: format_rfc3339(range.until_us),
        });
        // Without a log archive, the ranges would only repeat the backups.
        let has_log = !log.runs.is_empty() || log.backups.iter().any(|backup| backup.is_replayable);
        if has_log || !log.backups.iter().any(|backup| backup.point.index == range.first) {
            summary.push(format!("  restorable: {}", planner.describe_range(range)));
        }
        let next = ranges.get(number + 1).filter(|next| next.log == range.log);
        let stored_end = log.ranges.last().map_or(0, |newest| newest.last);
        let gap_end = next.map_or(stored_end, |next| next.first - 1);
        let has_writes = next.is_none_or(|next| next.start_us != range.start_us);
        if gap_end > range.last && has_writes {
            let [first, last] = [range.last + 1, gap_end].map(format_index);
            summary.extend(has_log.then(|| format!("  gap: entries {first} to {last}")));
            history.gaps.push(ListedGap { first, last });
        }
    }
}

fn describe_backup(catalog: &Catalog, backup: &Backup, history: &str) -> ListedBackup {
    ListedBackup {
        name: catalog.format_name(backup),
        history: history.to_owned(),
        time: format_rfc3339(backup.taken_us),
        index: if backup.kind == BackupKind::Foreign {
            0
        } else {
            backup.point.index
        },
        bytes: backup.bytes,
        kind: backup.kind.name(),
        is_suspect: catalog.trust_of(backup) == Trust::Suspect,
        is_missing: catalog.lost.contains(backup),
    }
}

fn format_backup(backup: &ListedBackup) -> String {
    let ListedBackup {
        name,
        time,
        index,
        kind,
        ..
    } = backup;
    let time = match time.split_once('.') {
        Some((seconds, _)) if !time.starts_with("1970") => format!("{seconds}Z"),
        _ => "unknown time".to_owned(),
    };
    let suspect = if backup.is_suspect { ", suspect" } else { "" };
    let missing = if backup.is_missing { ", missing" } else { "" };
    format!(
        "  backup: {time}  entry {index}  {kind}{suspect}{missing}  {}  {name}",
        format_bytes(backup.bytes)
    )
}

fn format_bytes(bytes: u64) -> String {
    match bytes {
        0..1_000_000 => format!("{:.1} kB", bytes as f64 / 1e3),
        1_000_000..1_000_000_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}
