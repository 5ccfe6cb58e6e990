//! Tests which samples the history keeps, and its file.

use std::collections::BTreeSet;

use metrics::Registry;
use serde_json::json;

use super::{DIRECTORY_NAME, FILE_FORMAT, FILE_NAME, History, Sample, SampleValues, SavedHistory};
use crate::readings::{READINGS, Reading};

const START_S: i64 = 1_800_000_000;

fn push_at(history: &History, time_s: i64) {
    history.push(Sample::new(time_s * 1_000_000, []));
}

fn list_times_s(history: &History) -> Vec<i64> {
    history
        .list_samples()
        .iter()
        .map(|sample| sample.time_us / 1_000_000)
        .collect()
}

#[test]
fn old_samples_are_thinned_out_and_fit_in_a_megabyte() {
    let history = History::new(Registry::default());
    let end_s = START_S + 25 * 3600;
    for time_s in (START_S..=end_s).step_by(10) {
        push_at(&history, time_s);
    }
    let times = list_times_s(&history);
    let (old, recent) = times.split_at(times.len() - 180);
    assert!(recent.iter().copied().eq((end_s - 1790..=end_s).step_by(10)));
    assert!(old.iter().copied().eq((end_s - 24 * 3600..=end_s - 1800).step_by(120)));

    let largest = Sample::new(0, READINGS.iter().map(|_| Some(1 << 48)));
    assert!(times.len() * (largest.values.capacity() + 2 * size_of::<Sample>()) < 1_000_000);
}

#[test]
fn frequent_restarts_do_not_enlarge_the_history() {
    let history = History::new(Registry::default());
    for time_s in START_S..START_S + 1200 {
        push_at(&history, time_s);
    }
    assert_eq!(list_times_s(&history).len(), 180 + 9);
}

#[test]
fn sampling_continues_if_the_clock_moves_backward() {
    let history = History::new(Registry::default());
    for time_s in [0, 10, 20, 5, 15] {
        push_at(&history, START_S + time_s);
    }
    assert_eq!(list_times_s(&history), [0, 5, 15].map(|time_s| START_S + time_s));
}

#[test]
fn only_the_same_node_loads_an_intact_file() {
    let dir = tempfile::tempdir().unwrap();
    let saved = History::new(Registry::default());
    saved.record_sample();
    saved.save(dir.path(), "n1");
    let load = |node_id| {
        let history = History::new(Registry::default());
        history.load(dir.path(), node_id);
        history.list_samples()
    };
    assert_eq!(load("n1"), saved.list_samples());
    assert_eq!(load("n2"), []);
    std::fs::write(dir.path().join(DIRECTORY_NAME).join(FILE_NAME), "corrupt").unwrap();
    assert_eq!(load("n1"), []);
}

#[test]
fn file_of_a_release_with_other_readings_is_loaded() {
    let dir = tempfile::tempdir().unwrap();
    let saved = SavedHistory {
        node_id: "n1".to_owned(),
        names: ["raft.role", "removed.reading", "http.queries"]
            .map(String::from)
            .into(),
        samples: vec![Sample::new(1_500_000, [Some(1), Some(5), Some(7)])],
    };
    std::fs::create_dir(dir.path().join(DIRECTORY_NAME)).unwrap();
    FILE_FORMAT
        .write_unsynced(&dir.path().join(DIRECTORY_NAME).join(FILE_NAME), &saved)
        .unwrap();
    let history = History::new(Registry::default());
    history.load(dir.path(), "n1");
    let values = json!({"http": {"queries": 7}, "raft": {"role": "Follower"}});
    let expected = json!({"timestamp": "1970-01-01T00:00:01.500000Z", "values": values});
    assert_eq!(history.list_samples()[0].to_json(), expected);
}

#[test]
fn names_of_readings_are_unique() {
    assert_eq!(
        BTreeSet::from_iter(READINGS.iter().map(Reading::full_name)).len(),
        READINGS.len()
    );
}

#[test]
fn frozen_format_of_the_metrics_history() {
    fixtures::check_message::<SavedHistory>("file-metrics");
    fixtures::check_message::<SampleValues>("file-metrics-values");
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(FILE_NAME);
    FILE_FORMAT.write_unsynced(&path, &()).unwrap();
    fixtures::check_encodings("state-files-of-telemetry", [("metrics", std::fs::read(path).unwrap())]);
}
