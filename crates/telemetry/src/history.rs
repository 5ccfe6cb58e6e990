//! The history of a node's readings, for `/metrics/samples` and the console's charts.
//!
//! A sample is taken every 10 seconds. After 30 minutes, only the first sample of every 2 minutes remains, and after 24
//! hours none does. Counters are totals, so the remaining samples still account for every event.
//!
//! A graceful shutdown saves the samples in the data directory. The file names its readings, so that a release with
//! other readings can load it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use common::state_file::StateFileFormat;
use common::utc;
use metrics::Registry;
use parking_lot::Mutex;
use prost::Message;
use serde_json::{Value, json};
use tokio::time::MissedTickBehavior;
use tracing::warn;

use crate::readings::{READINGS, Reading, group_values, read_all};
use crate::snapshot::Snapshot;

#[cfg(test)]
mod tests;

/// The time between two samples.
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

/// How many of the newest samples are kept regardless of [`COARSE_INTERVAL_US`], and for how long. The number matters
/// if the node restarts often, because each start takes a sample.
const RECENT_SAMPLES_MAX: usize = 180;
const RECENT_AGE_MAX_US: i64 = 30 * 60 * 1_000_000;

const COARSE_INTERVAL_US: i64 = 2 * 60 * 1_000_000;
const AGE_MAX_US: i64 = 24 * 3600 * 1_000_000;

const DIRECTORY_NAME: &str = "metrics";
const FILE_NAME: &str = "samples";

const FILE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLMET",
    version: 1,
};

/// The readings at one time.
#[derive(Clone, PartialEq, Message)]
pub struct Sample {
    /// Microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    pub time_us: i64,
    /// An encoded [`SampleValues`]. Most values are small, so this takes a quarter of the memory of the integers.
    #[prost(bytes = "vec", tag = "2")]
    values: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct SampleValues {
    /// The value of each reading plus 1, or 0 if the reading was unavailable.
    #[prost(uint64, repeated, tag = "1")]
    incremented: Vec<u64>,
}

/// The contents of the file.
#[derive(Clone, PartialEq, Message)]
struct SavedHistory {
    #[prost(string, tag = "1")]
    node_id: String,
    /// The full name of the reading at each position of a sample.
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
    #[prost(message, repeated, tag = "3")]
    samples: Vec<Sample>,
}

impl Sample {
    fn new(time_us: i64, values: impl IntoIterator<Item = Option<u64>>) -> Self {
        let increment = |value: Option<u64>| value.map_or(0, |value| value.saturating_add(1));
        let incremented = values.into_iter().map(increment).collect();
        let values = SampleValues { incremented }.encode_to_vec();
        Self { time_us, values }
    }

    fn decode_values(&self) -> Vec<Option<u64>> {
        let values = SampleValues::decode(&self.values[..]).unwrap_or_default();
        values.incremented.iter().map(|value| value.checked_sub(1)).collect()
    }

    /// Returns an element of `values` in a response of `/metrics/samples`.
    pub fn to_json(&self) -> Value {
        let time = utc::from_micros(self.time_us);
        let groups = group_values(&self.decode_values());
        let mut sample = json!({"timestamp": utc::format(time, 6), "values": groups});
        if !groups.contains_key("raft") {
            sample["errors"] = json!({"raft": "store not open"});
        }
        sample
    }
}

/// The samples of the last 24 hours.
pub struct History {
    registry: Registry,
    /// Ordered by time.
    samples: Mutex<Vec<Sample>>,
}

impl History {
    /// Creates an empty history of the metrics in `registry`.
    pub fn new(registry: Registry) -> Self {
        let samples = Mutex::default();
        Self { registry, samples }
    }

    /// Returns all samples, oldest first.
    pub fn list_samples(&self) -> Vec<Sample> {
        self.samples.lock().clone()
    }

    /// Returns the time in microseconds and the value of the reading `full_name` for each sample that has it.
    pub fn list_values(&self, full_name: &str) -> Vec<(i64, u64)> {
        let position = READINGS.iter().position(|reading| reading.full_name() == full_name);
        let select = |sample: &Sample| Some((sample.time_us, (*sample.decode_values().get(position?)?)?));
        self.list_samples().iter().filter_map(select).collect()
    }

    /// Records a sample every [`SAMPLE_INTERVAL`] from now on, until the returned future is dropped.
    pub async fn sample_periodically(self: Arc<Self>) -> ! {
        let mut ticks = tokio::time::interval_at(tokio::time::Instant::now() + SAMPLE_INTERVAL, SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let history = Arc::clone(&self);
            tokio::task::spawn_blocking(move || history.record_sample()).await.ok();
        }
    }

    /// Records the current readings. May block.
    pub fn record_sample(&self) {
        let values = read_all(&Snapshot::take(&self.registry));
        self.push(Sample::new(utc::to_micros(utc::now()), values));
    }

    /// Appends `newest`, and removes the samples that are no longer kept.
    fn push(&self, newest: Sample) {
        let now_us = newest.time_us;
        let mut samples = self.samples.lock();
        // Samples are in the future if the clock has moved backward.
        samples.retain(|sample| (now_us - AGE_MAX_US..now_us).contains(&sample.time_us));
        samples.push(newest);
        let old_count = samples.partition_point(|sample| sample.time_us < now_us - RECENT_AGE_MAX_US);
        let recent_start = old_count.max(samples.len().saturating_sub(RECENT_SAMPLES_MAX));
        let mut recent = samples.split_off(recent_start);
        samples.dedup_by_key(|sample| sample.time_us / COARSE_INTERVAL_US);
        samples.append(&mut recent);
    }

    /// Replaces the samples with those that the node `node_id` has saved in its data directory `dir`, if there are any.
    pub fn load(&self, dir: &Path, node_id: &str) {
        let saved = match FILE_FORMAT.read::<SavedHistory>(&dir.join(DIRECTORY_NAME).join(FILE_NAME)) {
            Ok(Some(saved)) if saved.node_id == node_id => saved,
            Ok(_) => return,
            Err(error) => return warn!(%error, "could not load the metrics history"),
        };
        let find_position = |reading: &Reading| saved.names.iter().position(|name| *name == reading.full_name());
        let positions: Vec<Option<usize>> = READINGS.iter().map(find_position).collect();
        let convert = |sample: &Sample| {
            let values = sample.decode_values();
            Sample::new(
                sample.time_us,
                positions.iter().map(|position| *values.get((*position)?)?),
            )
        };
        *self.samples.lock() = saved.samples.iter().map(convert).collect();
    }

    /// Saves the samples for [`Self::load`]. A failure is only logged.
    pub fn save(&self, dir: &Path, node_id: &str) {
        let saved = SavedHistory {
            node_id: node_id.to_owned(),
            names: READINGS.iter().map(Reading::full_name).collect(),
            samples: self.list_samples(),
        };
        let dir = dir.join(DIRECTORY_NAME);
        // The directory usually exists. Any other failure also fails the write.
        std::fs::create_dir(&dir).ok();
        if let Err(error) = FILE_FORMAT.write_unsynced(&dir.join(FILE_NAME), &saved) {
            warn!(%error, "could not save the metrics history");
        }
    }
}
