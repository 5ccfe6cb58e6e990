//! Tests which rounds a subscriber receives.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};

use super::{Subscriber, Subscription};
use crate::health::report::PeerReports;
use crate::node::tasks::spawner::Task;

/// Needs five seconds for each round, and records when the round was requested.
struct SlowSubscriber(mpsc::UnboundedSender<Option<Instant>>);

impl Subscriber for SlowSubscriber {
    async fn handle_reports(&mut self, round: &PeerReports) {
        self.0.send(round.requested_at).unwrap();
        sleep(Duration::from_secs(5)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn subscriber_skips_the_rounds_that_were_requested_while_it_was_busy() {
    let (publisher, rounds) = watch::channel(Arc::default());
    let (sender, mut received) = mpsc::unbounded_channel();
    let subscriber = SlowSubscriber(sender);
    let mut subscription = Subscription {
        rounds,
        subscriber,
        has_run: false,
    };
    tokio::spawn(async move { subscription.run().await });
    let start = Instant::now();
    // Each round takes two seconds. The first call lasts from second 2 to second 7, so the round from second 4 is
    // waiting when that call returns, and the round from second 6 is still in flight.
    for _ in 0..6 {
        let round = PeerReports {
            requested_at: Some(Instant::now()),
            ..PeerReports::default()
        };
        sleep(Duration::from_secs(2)).await;
        publisher.send_replace(Arc::new(round));
    }
    drop(publisher);
    assert_eq!(received.recv().await, Some(Some(start)));
    assert_eq!(received.recv().await, Some(Some(start + Duration::from_secs(8))));
    assert_eq!(received.recv().await, None);
}
