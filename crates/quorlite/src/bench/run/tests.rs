//! Tests closed and open loops against fake servers on a paused clock.

use super::*;

fn make_plan(seconds: u64, rate: Option<u32>) -> LoadPlan {
    LoadPlan {
        duration: Duration::from_secs(seconds),
        rate: rate.and_then(NonZeroU32::new),
    }
}

/// Runs `plan` against a server that takes `delay_ms(number)` to respond to a request.
async fn measure(plan: LoadPlan, clients: usize, delay_ms: fn(u64) -> u64) -> Measurement {
    let send = move |number| async move {
        tokio::time::sleep(Duration::from_millis(delay_ms(number))).await;
        Ok(())
    };
    run(plan, vec![send; clients]).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn open_loop_counts_a_stall_in_every_delayed_request() {
    let stall_once = |number| if number == 100 { 1000 } else { 0 };
    let Measurement { latencies, unsent, .. } = measure(make_plan(4, Some(100)), 1, stall_once).await;
    assert_eq!((latencies.count(), unsent), (400, 0));
    assert!(latencies.percentile(1.0) >= Duration::from_secs(1));
    // A quarter of the requests were due during the stall and waited 500 ms on average, so p87.5 is about 500 ms.
    let p87_5 = latencies.percentile(0.875);
    assert!((480..520).contains(&p87_5.as_millis()), "{p87_5:?}");
    assert!(latencies.percentile(0.74) < Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn closed_loop_counts_a_stall_once() {
    let stall_once = |number| if number == 100 { 1000 } else { 10 };
    let Measurement { latencies, .. } = measure(make_plan(4, None), 1, stall_once).await;
    assert!(latencies.percentile(1.0) >= Duration::from_secs(1));
    assert!(latencies.percentile(0.99) < Duration::from_millis(20));
}

#[tokio::test(start_paused = true)]
async fn clients_run_concurrently_and_share_the_rate() {
    assert_eq!(measure(make_plan(2, None), 7, |_| 100).await.latencies.count(), 140);
    let paced = measure(make_plan(2, Some(10)), 7, |_| 1).await;
    assert_eq!((paced.latencies.count(), paced.elapsed), (20, Duration::from_secs(2)));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_falls_behind_leaves_requests_unsent() {
    // Ten requests are due per second for 20 s, but the server handles only one per second. Sending continues for
    // another 10 s (`OVERRUN_MAX`), so about 30 of the 200 requests are sent.
    let Measurement { latencies, unsent, .. } = measure(make_plan(20, Some(10)), 1, |_| 1000).await;
    assert_eq!(latencies.count() + unsent, 200);
    assert!((165..=175).contains(&unsent), "{unsent} unsent");
}

#[tokio::test(start_paused = true)]
async fn the_shortest_run_sends_one_request() {
    for rate in [None, Some(1)] {
        assert_eq!(measure(make_plan(0, rate), 3, |_| 1).await.latencies.count(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn first_failure_ends_the_run_for_all_clients() {
    let fail_once = |number| async move {
        tokio::time::sleep(Duration::from_millis(10)).await;
        match number {
            5 => Err(ClientError::Request("leader not found".to_owned())),
            _ => Ok(()),
        }
    };
    for rate in [None, Some(100)] {
        let start = Instant::now();
        let error = run(make_plan(60, rate), [fail_once; 3]).await.unwrap_err();
        assert_eq!(error.to_string(), "leader not found");
        assert!(start.elapsed() < Duration::from_secs(1));
    }
}
