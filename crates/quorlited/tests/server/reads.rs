//! Tests concurrent reads and writes: reads see acknowledged writes, and long queries do not block other requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
#[cfg(target_os = "linux")]
use std::time::{Duration, Instant};

use launcher::TestServer;

use crate::support::server::temp_data_dir;

/// Number of concurrent long queries. It exceeds both the number of worker threads on a small machine and the number of
/// idle read connections.
const LONG_QUERY_COUNT: usize = 6;

/// Number of point reads that must complete while the long queries run.
const POINT_READ_COUNT: i64 = 20;

/// Returns a query that counts to `limit`. The query is fast for a small limit, and effectively never finishes for a
/// large limit.
fn counting_query(limit: u64) -> String {
    format!(
        r#"[["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<?) SELECT max(i) AS i FROM n",{limit}]]"#
    )
}

fn parse_first_integer(response: &str) -> i64 {
    let value: serde_json::Value = serde_json::from_str(response).unwrap_or_else(|error| panic!("{error}: {response}"));
    value["results"][0]["values"][0][0]
        .as_i64()
        .unwrap_or_else(|| panic!("no number: {response}"))
}

async fn start_with_counter_table() -> (tempfile::TempDir, Arc<TestServer>) {
    let (temp_dir, dir) = temp_data_dir();
    let server = Arc::new(TestServer::start(&dir, &[]).await);
    let created = server
        .post_text(
            "/db/execute",
            r#"["CREATE TABLE n(k INTEGER PRIMARY KEY, v INTEGER)", "INSERT INTO n VALUES(1,0)"]"#,
        )
        .await;
    assert!(!created.contains("error"), "{created}");
    (temp_dir, server)
}

#[tokio::test(flavor = "multi_thread")]
async fn point_reads_are_not_blocked_when_a_previously_fast_query_becomes_slow() {
    let (_temp_dir, server) = start_with_counter_table().await;
    for _ in 0..4 {
        assert_eq!(
            parse_first_integer(&server.post_text("/db/query", &counting_query(5)).await),
            5
        );
        assert_eq!(
            parse_first_integer(
                &server
                    .post_text("/db/query", r#"[["SELECT v FROM n WHERE k=?",1]]"#)
                    .await
            ),
            0
        );
    }
    let long: Vec<_> = (0..LONG_QUERY_COUNT)
        .map(|_| {
            let server = Arc::clone(&server);
            tokio::spawn(async move { server.post_text("/db/query", &counting_query(u64::MAX >> 1)).await })
        })
        .collect();
    let short = async {
        for count in 1..=POINT_READ_COUNT {
            let read = server
                .post_text("/db/query?level=none", r#"[["SELECT v FROM n WHERE k=?",1]]"#)
                .await;
            assert_eq!(parse_first_integer(&read), count - 1);
            let written = server.post_text("/db/execute", r#"["UPDATE n SET v=v+1"]"#).await;
            assert!(written.contains("rows_affected"), "{written}");
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(30), short)
        .await
        .expect("point reads should not be blocked");
    for query in long {
        assert!(!query.is_finished(), "a long query finished unexpectedly");
        query.abort();
    }
}

/// Each thread keeps free memory, which adds up to the limit of a small node.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn occasional_queries_do_not_keep_the_threads_of_a_burst() {
    let (_temp_dir, server) = start_with_counter_table().await;
    let count_query_threads = || {
        let threads = std::fs::read_dir(format!("/proc/{}/task", server.process_id())).unwrap();
        let names = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("comm")).ok());
        names.filter(|name| name == "query\n").count()
    };
    let mut burst = tokio::task::JoinSet::new();
    for _ in 0..LONG_QUERY_COUNT {
        let server = Arc::clone(&server);
        burst.spawn(async move { server.post_text("/db/query", &counting_query(u64::MAX >> 1)).await });
    }
    test_wait::wait_until("the burst", || count_query_threads() >= LONG_QUERY_COUNT).await;
    burst.shutdown().await;

    let wait = test_wait::Wait::start();
    while count_query_threads() > 1 {
        server.post_text("/db/query", &counting_query(100_000)).await;
        wait.pause("the idle threads to exit").await;
    }
}

/// Number of concurrent long queries in the write latency test. If the server did not share the CPU among queries in
/// time slices, this many queries would delay writes for seconds.
#[cfg(target_os = "linux")]
const MANY_LONG_QUERIES_COUNT: usize = 200;

/// The limit on p99 write latency while [`MANY_LONG_QUERIES_COUNT`] long queries run. An otherwise idle machine
/// achieves tens of milliseconds. Without time slicing, writes would take seconds.
#[cfg(target_os = "linux")]
const WRITE_P99_MAX: Duration = Duration::from_secs(3);

/// Returns the CPU time that the server has used so far, in user and kernel mode.
#[cfg(target_os = "linux")]
fn read_cpu_time(server: &TestServer) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.process_id())).unwrap();
    // Fields 14 and 15 of proc_pid_stat(5) count ticks of 10 ms. Field 3 follows the parenthesized command name.
    let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
    let ticks: u64 = fields.skip(11).take(2).map(|field| field.parse::<u64>().unwrap()).sum();
    Duration::from_millis(10 * ticks)
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn writes_and_short_reads_proceed_during_many_long_queries() {
    const WRITES: usize = 100;
    let (_temp_dir, server) = start_with_counter_table().await;
    let queries: Vec<_> = (0..MANY_LONG_QUERIES_COUNT)
        .map(|_| {
            let server = Arc::clone(&server);
            tokio::spawn(async move { server.post_text("/db/query", &counting_query(u64::MAX >> 1)).await })
        })
        .collect();
    server
        .wait_for("/quorlite/queries", |response| {
            response.body.matches("\"id\"").count() == MANY_LONG_QUERIES_COUNT
        })
        .await;
    let mut times = Vec::new();
    for count in 1..=WRITES {
        let started = Instant::now();
        let cpu_time_before = read_cpu_time(&server);
        let written = server.post_text("/db/execute", r#"["UPDATE n SET v=v+1"]"#).await;
        // The long queries keep at least one CPU busy, so the server's CPU time advances more slowly than real time
        // only while other processes prevent the server from running. Do not count that time as latency.
        times.push(
            started
                .elapsed()
                .min(read_cpu_time(&server).saturating_sub(cpu_time_before)),
        );
        assert!(written.contains("rows_affected"), "{written}");
        if count % 10 == 0 {
            // The SQL text is new each time, so the server does not yet know that the query is fast. The query
            // therefore has to wait for a time slice.
            let read = server
                .post_text("/db/query", &format!(r#"["SELECT v, {count} FROM n"]"#))
                .await;
            assert_eq!(parse_first_integer(&read), i64::try_from(count).unwrap());
        }
    }
    assert!(
        queries.iter().all(|query| !query.is_finished()),
        "a long query finished unexpectedly"
    );
    queries.iter().for_each(tokio::task::JoinHandle::abort);
    times.sort();
    println!("writes: median {:?}, p99 {:?}", times[WRITES / 2], times[WRITES - 2]);
    assert!(times[WRITES - 2] < WRITE_P99_MAX, "{times:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn read_after_acknowledgment_sees_the_write() {
    const WRITES: i64 = 100;
    const READERS: usize = 3;
    let (_temp_dir, server) = start_with_counter_table().await;
    let acknowledged = Arc::new(AtomicI64::new(0));
    let is_over = Arc::new(AtomicBool::new(false));
    let readers: Vec<_> = ["none", "weak", "linearizable"]
        .into_iter()
        .cycle()
        .take(READERS)
        .map(|level| {
            let server = server.clone();
            let acknowledged = acknowledged.clone();
            let is_over = is_over.clone();
            tokio::spawn(async move {
                let mut reads = 0;
                while !is_over.load(Ordering::Acquire) {
                    let least = acknowledged.load(Ordering::Acquire);
                    let target = format!("/db/query?level={level}");
                    let seen =
                        parse_first_integer(&server.post_text(&target, r#"[["SELECT v FROM n WHERE k=?",1]]"#).await);
                    assert!(
                        seen >= least,
                        "level {level}: {seen} was read after {least} was acknowledged"
                    );
                    reads += 1;
                }
                reads
            })
        })
        .collect();
    for value in 1..=WRITES {
        let written = server
            .post_text("/db/execute", &format!(r#"[["UPDATE n SET v=?",{value}]]"#))
            .await;
        assert!(written.contains("rows_affected"), "{written}");
        acknowledged.store(value, Ordering::Release);
    }
    is_over.store(true, Ordering::Release);
    for reader in readers {
        assert!(reader.await.unwrap() > 0);
    }
}
