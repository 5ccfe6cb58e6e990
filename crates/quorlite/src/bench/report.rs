//! Records the latencies and failures of a run, and formats the results as a table or as JSON.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::bench::connection::BenchFailure;
use crate::bench::options::BenchOptions;
use crate::bench::workload::RowVerification;

#[cfg(test)]
mod tests {
    mod histogram;
    mod recorder;
    mod report;
}

/// The latency percentiles to report, as (label, quantile) pairs.
const PERCENTILES: &[(&str, f64)] = &[("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999)];

/// Width of each `--timeline` window.
const TIMELINE_WINDOW: Duration = Duration::from_millis(100);

/// The report of a finished run.
pub struct Report<'a> {
    /// Options of the run.
    pub options: &'a BenchOptions,
    /// `HOST:PORT` of each node.
    pub addresses: &'a [String],
    /// The recorded latencies and failures.
    pub recorder: &'a Recorder,
    /// Wall-clock start time of the run, for correlating the results with external events, such as a node being killed.
    pub started: SystemTime,
    /// Total number of rows whose insert was acknowledged, including rows inserted during the warmup.
    pub acknowledged: u64,
    /// How long the write queue took to drain after the last queued write. Set only for the `queued` workload, and
    /// only if `--no-setup` was not given.
    pub drain: Option<Duration>,
    /// The result of `--verify`.
    pub verified: Option<RowVerification>,
}

impl Report<'_> {
    /// Returns whether the results are valid: at least one request succeeded, no response was incorrect, and no
    /// acknowledged row is missing. Other failures are tolerated only with `--keep-going`.
    pub fn is_valid(&self) -> bool {
        let failed = if self.options.keep_going {
            self.incorrect_response_count()
        } else {
            self.recorder.failures_total()
        };
        let complete = self.verified.is_none_or(|verified| verified.is_complete());
        failed == 0 && complete && self.recorder.latencies.count() > 0
    }

    /// Formats the report as a table.
    pub fn to_table(&self) -> String {
        let recorder = self.recorder;
        let options = self.options;
        let mut text = String::new();
        let mut line = |name: &str, value: String| {
            let _ = writeln!(text, "{name:10} {value}");
        };
        line("workload", self.format_title());
        line("requests", format_count_and_rate(recorder.requests, recorder.elapsed()));
        line("rows", format_count_and_rate(recorder.rows, recorder.elapsed()));
        line(
            "bytes",
            format!("{:.2} MB/s", per_second(recorder.bytes, recorder.elapsed()) / 1e6),
        );
        line("latency", self.format_latencies());
        if let Some(drain) = self.drain {
            let applied = format_count_and_rate(recorder.rows, recorder.elapsed() + drain);
            line(
                "applied",
                format!(
                    "{applied}; the write queue finished draining {} after the run ended",
                    format_millis(drain)
                ),
            );
        }
        if recorder.unsent > 0 {
            line(
                "unsent",
                format!(
                    "{} requests were not sent because the server fell too far behind the requested rate",
                    recorder.unsent
                ),
            );
        }
        for (kind, failures) in &recorder.failures {
            line("failed", format!("{kind}: {} ({})", failures.count, failures.first));
        }
        if options.failover_trace {
            line("gap", self.format_gap());
        }
        if let Some(verified) = self.verified {
            line("verified", format_verification(verified));
        }
        if options.timeline {
            text.push_str(&self.format_timeline());
        }
        text
    }

    /// Formats the report as JSON. Latencies are in microseconds. Points in time within the run are in milliseconds.
    pub fn to_json(&self) -> Value {
        let recorder = self.recorder;
        let options = self.options;
        let elapsed = recorder.elapsed();
        let mut latency = json!({});
        for &(name, quantile) in PERCENTILES {
            latency[name] = duration_to_json_micros(recorder.latencies.percentile(quantile));
        }
        latency["max"] = duration_to_json_micros(recorder.latencies.max());
        latency["mean"] = duration_to_json_micros(recorder.latencies.mean());
        let mut failures = json!({});
        for (kind, failures_of_kind) in &recorder.failures {
            failures[kind.as_str()] = json!({"count": failures_of_kind.count, "first": failures_of_kind.first});
        }
        let mut report = json!({
            "workload": options.kind.name(),
            "clients": options.clients,
            "rate": options.rate,
            "valid": self.is_valid(),
            "started_unix_ms": self.started.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64() * 1e3,
            "seconds": elapsed.as_secs_f64(),
            "requests": recorder.requests,
            "requests_per_s": per_second(recorder.requests, elapsed),
            "rows": recorder.rows,
            "rows_per_s": per_second(recorder.rows, elapsed),
            "bytes_per_s": per_second(recorder.bytes, elapsed),
            "latency_us": latency,
            "acknowledged": self.acknowledged,
            "unsent": recorder.unsent,
            "failures": failures,
        });
        self.add_optional_json_fields(&mut report);
        report
    }

    fn add_optional_json_fields(&self, report: &mut Value) {
        let recorder = self.recorder;
        if let Some(drain) = self.drain {
            let applied = per_second(recorder.rows, recorder.elapsed() + drain);
            report["queue"] = json!({"drain_ms": drain.as_secs_f64() * 1e3, "applied_per_s": applied});
        }
        if let Some(verified) = self.verified {
            report["verified"] = json!({
                "acknowledged": verified.acknowledged,
                "found": verified.found,
                "unacknowledged_found": verified.unacknowledged_found,
            });
        }
        if self.options.failover_trace
            && let Some(gap) = recorder.gap
        {
            report["gap"] = json!({
                "ms": gap.length().as_secs_f64() * 1e3,
                "from_ms": gap.from.0.as_secs_f64() * 1e3,
                "from_node": self.addresses[gap.from.1],
                "until_ms": gap.until.0.as_secs_f64() * 1e3,
                "until_node": self.addresses[gap.until.1],
            });
        }
        if self.options.timeline {
            let windows = recorder.windows.iter().enumerate().map(|(index, window)| {
                json!({
                    "at_ms": (TIMELINE_WINDOW * index as u32).as_millis() as u64,
                    "requests": window.requests,
                    "failures": window.failures,
                    "max_us": window.latency_max.as_secs_f64() * 1e6,
                })
            });
            report["windows"] = windows.collect();
        }
    }

    fn format_title(&self) -> String {
        let options = self.options;
        let level = if options.kind.has_reads() {
            format!(" at level {}", options.level.name())
        } else {
            String::new()
        };
        let pace = match options.rate {
            Some(rate) => format!("open loop at {rate} requests per s"),
            None => "closed loop".to_owned(),
        };
        let seconds = self.recorder.elapsed().as_secs_f64();
        format!(
            "{}{level}, {} clients, {pace}, {seconds:.2} s",
            options.kind.name(),
            options.clients
        )
    }

    fn format_latencies(&self) -> String {
        let latencies = &self.recorder.latencies;
        let mut text: String = PERCENTILES
            .iter()
            .map(|(name, quantile)| format!("{name} {}, ", format_millis(latencies.percentile(*quantile))))
            .collect();
        let _ = write!(text, "max {}", format_millis(latencies.max()));
        text
    }

    fn format_gap(&self) -> String {
        let Some(gap) = self.recorder.gap else {
            return "fewer than two writes were acknowledged".to_owned();
        };
        let addresses = self.addresses;
        let from = &addresses[gap.from.1];
        let until = &addresses[gap.until.1];
        let at = gap.from.0.as_secs_f64();
        format!(
            "{} without an acknowledgment, starting at {at:.3} s ({from}), until a write was acknowledged by {until}",
            format_millis(gap.length())
        )
    }

    fn format_timeline(&self) -> String {
        let mut text = String::from("\n     at s  requests  failed    max ms\n");
        for (index, window) in self.recorder.windows.iter().enumerate() {
            let at = (TIMELINE_WINDOW * index as u32).as_secs_f64();
            let max_ms = window.latency_max.as_secs_f64() * 1e3;
            let _ = writeln!(
                text,
                "{at:9.1} {:9} {:7} {max_ms:9.3}",
                window.requests, window.failures
            );
        }
        text
    }

    fn incorrect_response_count(&self) -> u64 {
        self.recorder
            .failures
            .get("incorrect response")
            .map_or(0, |count| count.count)
    }
}

fn format_verification(verified: RowVerification) -> String {
    let status = if verified.is_complete() {
        "none missing"
    } else {
        "ROWS ARE MISSING"
    };
    format!(
        "{} rows acknowledged, {} found: {status}; {} unacknowledged rows also found",
        verified.acknowledged, verified.found, verified.unacknowledged_found
    )
}

fn format_count_and_rate(count: u64, elapsed: Duration) -> String {
    format!("{count}, {:.0} per s", per_second(count, elapsed))
}

fn per_second(count: u64, elapsed: Duration) -> f64 {
    if elapsed.is_zero() {
        0.0
    } else {
        count as f64 / elapsed.as_secs_f64()
    }
}

fn format_millis(time: Duration) -> String {
    format!("{:.3} ms", time.as_secs_f64() * 1e3)
}

fn duration_to_json_micros(time: Duration) -> Value {
    json!((time.as_secs_f64() * 1e7).round() / 10.0)
}

/// Records the latencies, row counts and failures of a run, and the longest gap between acknowledged writes.
///
/// A point in time is a `Duration` since the start of the run. The measurement interval is the part of the run that
/// follows the warmup. Requests that complete during the warmup do not count toward throughput or latency, but their
/// failures and write gaps are recorded.
pub struct Recorder {
    /// Latencies of all successful requests that completed after the warmup.
    pub latencies: BenchHistogram,
    /// Number of successful requests that completed within the measurement interval.
    pub requests: u64,
    /// Rows read or written by the requests counted in `requests`.
    pub rows: u64,
    /// Total size of the response bodies of the requests counted in `requests`.
    pub bytes: u64,
    /// Failures by kind (see [`BenchFailure::kind`]), including failures during the warmup.
    pub failures: BTreeMap<String, FailureCount>,
    /// Statistics for each 100 ms window of the measurement interval. A request belongs to the window in which it was
    /// sent.
    pub windows: Vec<TimelineWindow>,
    /// The longest gap between two consecutive acknowledged writes, including writes during the warmup.
    pub gap: Option<WriteGap>,
    /// Number of requests that `--rate` scheduled but that were never sent, because the server fell too far behind.
    pub unsent: u64,
    measurement_start: Duration,
    /// `None` if the run ends after a number of requests rather than at a fixed time.
    measurement_end: Option<Duration>,
    last_response: Duration,
    /// When the latest write was acknowledged, and the index of the node that acknowledged it.
    last_write: Option<(Duration, usize)>,
}

impl Recorder {
    /// Creates a recorder whose measurement interval starts at `from` and ends at `until`, or at the last response if
    /// `until` is `None`. Both times are relative to the start of the run.
    pub fn new(from: Duration, until: Option<Duration>) -> Recorder {
        Recorder {
            latencies: BenchHistogram::new(),
            requests: 0,
            rows: 0,
            bytes: 0,
            failures: BTreeMap::new(),
            windows: Vec::new(),
            gap: None,
            unsent: 0,
            measurement_start: from,
            measurement_end: until,
            last_response: from,
            last_write: None,
        }
    }

    /// Records a request whose response passed validation.
    pub fn record_success(&mut self, request: CompletedRequest) {
        if request.is_write {
            self.update_longest_gap(request.completed, request.node);
        }
        if request.completed < self.measurement_start {
            return;
        }
        let latency = request.completed.saturating_sub(request.sent);
        self.latencies.record(latency);
        self.last_response = self.last_response.max(request.completed);
        // A response that arrives after the measurement interval still counts toward latency, but must not inflate
        // throughput.
        if self.measurement_end.is_none_or(|until| request.completed <= until) {
            self.requests += 1;
            self.rows += request.rows;
            self.bytes += request.bytes as u64;
        }
        if let Some(window) = self.window_at(request.sent) {
            window.requests += 1;
            window.latency_max = window.latency_max.max(latency);
        }
    }

    /// Records a failed request. `sent` is the request's send time, relative to the start of the run.
    pub fn record_failure(&mut self, sent: Duration, failure: &BenchFailure) {
        let new_count = || FailureCount {
            count: 0,
            first: failure.to_string(),
        };
        self.failures
            .entry(failure.kind().into_owned())
            .or_insert_with(new_count)
            .count += 1;
        if let Some(window) = self.window_at(sent) {
            window.failures += 1;
        }
    }

    /// Returns the length of the measurement interval.
    pub fn elapsed(&self) -> Duration {
        self.measurement_end
            .unwrap_or(self.last_response)
            .saturating_sub(self.measurement_start)
    }

    /// Ends the measurement interval at the last successful response, if the interval has a fixed end that is later
    /// than that response. Called when the run is aborted.
    pub fn end_measurement_early(&mut self) {
        self.measurement_end = self.measurement_end.map(|until| until.min(self.last_response));
    }

    /// Returns the number of failures of all kinds.
    pub fn failures_total(&self) -> u64 {
        self.failures.values().map(|count| count.count).sum()
    }

    fn update_longest_gap(&mut self, now: Duration, node: usize) {
        if let Some(last) = self.last_write {
            let gap = WriteGap {
                from: last,
                until: (now, node),
            };
            if self.gap.is_none_or(|longest| gap.length() > longest.length()) {
                self.gap = Some(gap);
            }
        }
        self.last_write = Some((now, node));
    }

    /// Returns the timeline window that contains the time `sent`, creating the window if necessary. Returns `None` for
    /// a time during the warmup.
    fn window_at(&mut self, sent: Duration) -> Option<&mut TimelineWindow> {
        let index = (sent.checked_sub(self.measurement_start)?.as_nanos() / TIMELINE_WINDOW.as_nanos()) as usize;
        if self.windows.len() <= index {
            self.windows.resize(index + 1, TimelineWindow::default());
        }
        self.windows.get_mut(index)
    }
}

/// A successful request.
#[derive(Debug, Clone, Copy)]
pub struct CompletedRequest {
    /// Time from the start of the run until the request was sent. With `--rate` (an open loop), this is the request's
    /// scheduled time, even if the request was sent later.
    pub sent: Duration,
    /// Time from the start of the run until the whole response had been received.
    pub completed: Duration,
    /// Number of rows written or read.
    pub rows: u64,
    /// Size of the response body in bytes.
    pub bytes: usize,
    /// Whether the response acknowledged a write.
    pub is_write: bool,
    /// Index of the responding node in the address list.
    pub node: usize,
}

/// Statistics for the requests sent within one timeline window.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct TimelineWindow {
    /// Number of successful requests.
    pub requests: u64,
    /// Number of failed requests.
    pub failures: u64,
    /// Highest latency of a successful request.
    pub latency_max: Duration,
}

/// The interval between two consecutive acknowledged writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriteGap {
    /// The acknowledgment before the gap: its time since the start of the run, and the index of the node that sent it.
    pub from: (Duration, usize),
    /// The acknowledgment after the gap: its time since the start of the run, and the index of the node that sent it.
    pub until: (Duration, usize),
}

impl WriteGap {
    /// Returns the duration of the gap.
    pub fn length(&self) -> Duration {
        self.until.0 - self.from.0
    }
}

/// The number of failures of one kind, with an example message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureCount {
    /// Number of failures.
    pub count: u64,
    /// Message of the first failure.
    pub first: String,
}

/// Base-2 logarithm of the number of histogram buckets between two consecutive powers of two. The value 7 gives 128
/// buckets, which limits the relative error of a recorded latency to 0.8%.
const SUB_BUCKET_BITS: u32 = 7;
/// The histogram covers latencies up to 2^`VALUE_BITS_MAX` nanoseconds (about 18 minutes). Larger values go into the
/// last bucket.
const VALUE_BITS_MAX: u32 = 40;
const BUCKET_COUNT: usize = ((VALUE_BITS_MAX - SUB_BUCKET_BITS + 1) as usize) << SUB_BUCKET_BITS;

/// A log-linear latency histogram whose percentiles are accurate to within 1%.
///
/// Each range between two powers of two is divided into 128 equal buckets, and values below 128 ns have one bucket
/// each. Memory use is fixed at 35 kB. The design follows HdrHistogram, but we need too little of the `hdrhistogram`
/// crate to justify the dependency.
pub struct BenchHistogram {
    counts: Vec<u64>,
    count: u64,
    sum: Duration,
    max: Duration,
}

impl BenchHistogram {
    /// Creates an empty histogram.
    pub fn new() -> BenchHistogram {
        BenchHistogram {
            counts: vec![0; BUCKET_COUNT],
            count: 0,
            sum: Duration::ZERO,
            max: Duration::ZERO,
        }
    }

    /// Records one latency.
    pub fn record(&mut self, latency: Duration) {
        let nanos = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        self.counts[bucket_index(nanos)] += 1;
        self.count += 1;
        self.sum += latency;
        self.max = self.max.max(latency);
    }

    /// Returns the latency at `quantile` (0 to 1), accurate to within 1%, or zero if the histogram is empty. The result
    /// never exceeds [`BenchHistogram::max`].
    pub fn percentile(&self, quantile: f64) -> Duration {
        let wanted = ((self.count as f64 * quantile).ceil() as u64).clamp(1, self.count.max(1));
        let mut seen = 0;
        for (index, count) in self.counts.iter().enumerate() {
            seen += count;
            if seen >= wanted {
                return Duration::from_nanos(bucket_upper_bound(index)).min(self.max);
            }
        }
        self.max
    }

    /// Returns the highest recorded latency, which is stored exactly rather than rounded to a bucket boundary.
    pub fn max(&self) -> Duration {
        self.max
    }

    /// Returns the mean latency, computed from the exact values rather than from the buckets, or zero if the histogram
    /// is empty.
    pub fn mean(&self) -> Duration {
        if self.count == 0 {
            Duration::ZERO
        } else {
            self.sum.div_f64(self.count as f64)
        }
    }

    /// Returns the number of recorded values.
    pub fn count(&self) -> u64 {
        self.count
    }
}

/// Returns the bucket index for a value. The position of the highest set bit selects a block of buckets, and the next
/// [`SUB_BUCKET_BITS`] bits select the bucket within that block.
fn bucket_index(nanos: u64) -> usize {
    let capped = nanos.min((1 << VALUE_BITS_MAX) - 1);
    let block = (u64::BITS - capped.leading_zeros()).saturating_sub(SUB_BUCKET_BITS + 1);
    ((u64::from(block) << SUB_BUCKET_BITS) + (capped >> block)) as usize
}

/// Returns the largest value that falls into a bucket.
fn bucket_upper_bound(index: usize) -> u64 {
    let index = index as u64;
    let block = (index >> SUB_BUCKET_BITS).saturating_sub(1);
    let offset = index - (block << SUB_BUCKET_BITS);
    ((offset + 1) << block) - 1
}
