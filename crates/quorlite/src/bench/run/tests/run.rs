//! Tests closed and open loops against fake servers on a paused clock.

use std::collections::VecDeque;

use super::super::*;
use crate::bench::connection::BenchRequest;
use crate::bench::workload::value_for_key;

/// Computes a fake server's response status and body.
type Responder = fn(&BenchRequest) -> Result<(u16, Vec<u8>), BenchFailure>;

/// A fake server that delays each response by the next entry in `delays`. Once `delays` is empty, the server responds
/// immediately.
struct FakeServer {
    delays: VecDeque<Duration>,
    respond: Responder,
    body: Vec<u8>,
}

impl FakeServer {
    fn new(delays: &[u64], respond: Responder) -> FakeServer {
        let delays = delays.iter().map(|millis| Duration::from_millis(*millis)).collect();
        FakeServer {
            delays,
            respond,
            body: Vec::new(),
        }
    }
}

impl SendRequest for FakeServer {
    async fn call(&mut self, request: &BenchRequest) -> Result<BenchResponse<'_>, BenchFailure> {
        tokio::time::sleep(self.delays.pop_front().unwrap_or(Duration::ZERO)).await;
        let (status, body) = (self.respond)(request)?;
        self.body = body;
        Ok(BenchResponse {
            status,
            body: &self.body,
        })
    }

    fn node(&self) -> usize {
        0
    }
}

fn acknowledge_write(_: &BenchRequest) -> Result<(u16, Vec<u8>), BenchFailure> {
    Ok((200, br#"{"results":[{"last_insert_id":1,"rows_affected":1}]}"#.to_vec()))
}

fn reject_with_no_leader(_: &BenchRequest) -> Result<(u16, Vec<u8>), BenchFailure> {
    Ok((503, b"leader not found\n".to_vec()))
}

/// Paces an open loop on Tokio's paused clock.
fn spawn_virtual_pacer(schedule: Schedule, start: Instant, due_slots: Arc<Semaphore>) {
    tokio::spawn(async move {
        let mut released = 0;
        while released < schedule.slots && !due_slots.is_closed() {
            let due = schedule.due_slot_count(start.elapsed());
            due_slots.add_permits((due - released) as usize);
            released = due;
            tokio::time::sleep_until(start + schedule.scheduled_at(released)).await;
        }
    });
}

async fn run_command_line(line: &str, servers: Vec<FakeServer>) -> (WorkloadGenerator, Recorder) {
    let words = ["bench"].into_iter().chain(line.split_whitespace());
    let options = <BenchOptions as clap::Parser>::parse_from(words);
    let local = tokio::task::LocalSet::new();
    local
        .run_until(run(
            LoadPlan::new(&options),
            WorkloadGenerator::new(&options, 1),
            servers,
            spawn_virtual_pacer,
        ))
        .await
}

#[tokio::test(start_paused = true)]
async fn open_loop_counts_a_stall_in_every_delayed_request() {
    // One client sends 100 requests per second. Request 101 stalls for a second, and all others take no time.
    let mut delays = vec![0; 100];
    delays.push(1000);
    let (_, recorder) = run_command_line(
        "write -r 100 -d 4s -w 0",
        vec![FakeServer::new(&delays, acknowledge_write)],
    )
    .await;
    assert_eq!(
        (recorder.requests, recorder.latencies.count(), recorder.unsent),
        (400, 400, 0)
    );
    assert!(recorder.latencies.max() >= Duration::from_millis(1000));
    // A quarter of the requests were due during the stall and waited 500 ms on average, so p87.5 is about 500 ms.
    let p87_5 = recorder.latencies.percentile(0.875);
    assert!(
        (Duration::from_millis(480)..Duration::from_millis(520)).contains(&p87_5),
        "{p87_5:?}"
    );
    assert!(recorder.latencies.percentile(0.74) < Duration::from_millis(10));
    // The stall began in the timeline window at 1.0 s. Requests in later windows waited only for the rest of the stall.
    let latency_at_stall_start = recorder.windows[10].latency_max;
    assert!(
        latency_at_stall_start >= Duration::from_millis(1000),
        "{latency_at_stall_start:?}"
    );
    assert!(recorder.windows[15].latency_max < Duration::from_millis(520));
    assert!(recorder.windows[9].latency_max < Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn closed_loop_counts_a_stall_once() {
    let mut delays = vec![10; 100];
    delays.push(1000);
    delays.extend(vec![10; 400]);
    let (_, recorder) = run_command_line("write -d 4s -w 0", vec![FakeServer::new(&delays, acknowledge_write)]).await;
    assert!(recorder.latencies.max() >= Duration::from_millis(1000));
    assert!(recorder.latencies.percentile(0.99) < Duration::from_millis(20));
}

#[tokio::test(start_paused = true)]
async fn request_count_is_exact_across_clients() {
    let servers = (0..7)
        .map(|_| FakeServer::new(&[3, 1, 4, 1, 5, 9, 2, 6], acknowledge_write))
        .collect();
    let (workload, recorder) = run_command_line("write -n 100", servers).await;
    assert_eq!(recorder.requests, 100);
    assert_eq!(workload.acknowledged_ranges(), [(1, 100)]);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_falls_behind_leaves_requests_unsent() {
    // Ten requests are scheduled per second for 20 s, but the server handles only one per second. Sending continues for
    // another 10 s (`SCHEDULE_OVERRUN_MAX`), so about 30 of the 200 requests are sent.
    let server = FakeServer::new(&[1000; 100], acknowledge_write);
    let (_, recorder) = run_command_line("write -r 10 -d 20s -w 0", vec![server]).await;
    assert_eq!(recorder.latencies.count() + recorder.unsent, 200);
    assert!((165..=175).contains(&recorder.unsent), "{} unsent", recorder.unsent);
}

#[tokio::test(start_paused = true)]
async fn first_failure_aborts_the_run_without_keep_going() {
    let (workload, recorder) = run_command_line("write -n 50", vec![FakeServer::new(&[], reject_with_no_leader)]).await;
    assert_eq!((recorder.failures_total(), recorder.requests), (1, 0));
    assert!(workload.acknowledged_ranges().is_empty());
    let (_, recorder) = run_command_line(
        "write -n 50 --keep-going",
        vec![FakeServer::new(&[], reject_with_no_leader)],
    )
    .await;
    assert_eq!(recorder.failures["status 503"].count, 50);
}

#[tokio::test(start_paused = true)]
async fn open_loop_with_very_low_rate_sends_one_request() {
    let (_, recorder) =
        run_command_line("write -r 0.1 -d 2s -w 0", vec![FakeServer::new(&[], acknowledge_write)]).await;
    assert_eq!(recorder.latencies.count(), 1);
}

#[tokio::test(start_paused = true)]
async fn first_failure_aborts_an_open_loop() {
    let servers = (0..3).map(|_| FakeServer::new(&[], reject_with_no_leader)).collect();
    let (_, recorder) = run_command_line("write -r 100 -d 5s", servers).await;
    assert!((1..=3).contains(&recorder.failures_total()));
}

#[tokio::test(start_paused = true)]
async fn reads_count_as_failures_only_if_the_value_is_wrong() {
    fn respond_with_correct_value(request: &BenchRequest) -> Result<(u16, Vec<u8>), BenchFailure> {
        let text = String::from_utf8(request.body.clone()).unwrap();
        let key: u64 = text.rsplit(',').next().unwrap().trim_end_matches(']').parse().unwrap();
        let value = String::from_utf8(value_for_key(key).to_vec()).unwrap();
        Ok((
            200,
            format!(r#"{{"results":[{{"columns":["v"],"types":["text"],"values":[["{value}"]]}}]}}"#).into_bytes(),
        ))
    }
    fn respond_with_wrong_value(_: &BenchRequest) -> Result<(u16, Vec<u8>), BenchFailure> {
        respond_with_correct_value(&BenchRequest {
            path: "/",
            body: b"[[\"\",12345678]]".to_vec(),
        })
    }
    let (_, recorder) = run_command_line("read -n 20", vec![FakeServer::new(&[], respond_with_correct_value)]).await;
    assert_eq!(
        (recorder.requests, recorder.rows, recorder.failures_total()),
        (20, 20, 0)
    );
    let (_, recorder) = run_command_line(
        "read -n 20 --keep-going",
        vec![FakeServer::new(&[], respond_with_wrong_value)],
    )
    .await;
    assert_eq!(
        (recorder.requests, recorder.failures["incorrect response"].count),
        (0, 20)
    );
}
