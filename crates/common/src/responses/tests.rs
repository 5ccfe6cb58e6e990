//! Tests that the responses stay compatible with other releases.

use fixtures::check_json;
use serde_json::{from_value, json};

use super::activity::{Collected, EventList, HealthReport, LocalQueryList, QueryList, StatementList};
use super::cluster::{CurrentSettings, StartedVerification};
use super::recovery::{
    DrillReport, Listing, PlanSummary, RestoreReport, RetiredHistory, SearchGapKind, SearchReport, TableRestoreReport,
    TakenBackup,
};
use super::status::AutoBackupSection;
use super::task::TaskLine;
use super::undo::{UndoDetail, UndoReport};

#[test]
fn frozen_format_of_responses() {
    check_json::<Collected<QueryList>>("queries");
    check_json::<LocalQueryList>("local-queries");
    check_json::<Collected<StatementList>>("statements");
    check_json::<Collected<()>>("statements-reset");
    check_json::<Collected<EventList>>("events");
    check_json::<Collected<HealthReport>>("problems");
    check_json::<CurrentSettings>("settings");
    check_json::<StartedVerification>("verification");
    check_json::<AutoBackupSection>("auto-backups");
    check_json::<TaskLine>("task-line");
    check_json::<TakenBackup>("taken-backup");
    check_json::<RetiredHistory>("retired-history");
    check_json::<Listing>("listing");
    check_json::<SearchReport>("search");
    check_json::<DrillReport>("drill");
    check_json::<PlanSummary>("restore-plan");
    check_json::<RestoreReport>("restore");
    check_json::<TableRestoreReport>("table-restore");
    check_json::<UndoReport>("undo");
    check_json::<UndoDetail>("undo-detail");
}

#[test]
fn additions_of_a_later_release_are_ignored() {
    let line = json!({"result": {"index": 7, "bytes": 4096}, "node": "n1"});
    let Ok(TaskLine::Result { result }) = from_value(line) else {
        panic!("the line was not recognized as the result");
    };
    assert_eq!(from_value::<TakenBackup>(result).unwrap().index, Some(7));
    for line in [json!({"progress": {"stage": "sorting"}}), json!({"notice": "slow"})] {
        assert!(matches!(from_value(line), Ok(TaskLine::Unknown {})));
    }
    assert!(matches!(from_value(json!("locked")), Ok(SearchGapKind::Unknown)));
}

#[test]
fn missing_field_is_not_mistaken_for_null_or_an_empty_list() {
    let error = from_value::<TakenBackup>(json!({})).unwrap_err();
    assert_eq!(error.to_string(), "missing field `index`");
    let error = from_value::<Collected<EventList>>(json!({"nodes": []})).unwrap_err();
    assert_eq!(error.to_string(), "missing field `events`");
}
