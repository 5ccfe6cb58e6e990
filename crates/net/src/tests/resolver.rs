//! Tests dialing by host name while DNS is slow or down, or addresses change, in virtual time.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::resolver::{LOOKUP_WAIT, NAMES_MAX, Resolver, UNDIALED_LOOKUPS_MAX};

const NAME: &str = "n1.test:4002";
const SLOW_LOOKUP: Duration = Duration::from_secs(5);

/// A DNS server that resolves every name to `10.0.0.{host}` after `latency`, or fails if `host` is `None`.
#[derive(Default)]
struct FakeDns {
    host: Option<u8>,
    latency: Duration,
    lookup_count: usize,
}

fn make_address(host: u8) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, host], 4002))
}

/// Returns a resolver that has dialed [`NAME`] at host 1, and whose DNS server then changed to `host` and `latency`.
async fn make_resolver(host: Option<u8>, latency: Duration) -> (Resolver, Arc<Mutex<FakeDns>>) {
    let dns = Arc::new(Mutex::new(FakeDns::default()));
    dns.lock().host = Some(1);
    let shared = Arc::clone(&dns);
    let resolver = Resolver::new(move |_| {
        let mut dns = shared.lock();
        dns.lookup_count += 1;
        let host = dns.host;
        let latency = dns.latency;
        Box::pin(async move {
            sleep(latency).await;
            Ok(vec![make_address(host.ok_or(io::ErrorKind::TimedOut)?)])
        })
    });
    dial(&resolver, 1).await.unwrap();
    *dns.lock() = FakeDns {
        host,
        latency,
        lookup_count: 0,
    };
    (resolver, dns)
}

/// Dials [`NAME`], and returns how long that took. Only `live_host` responds.
async fn dial(resolver: &Resolver, live_host: u8) -> io::Result<Duration> {
    let started = Instant::now();
    let connect = async |addresses: Vec<SocketAddr>| {
        if addresses == [make_address(live_host)] {
            Ok(())
        } else {
            std::future::pending().await
        }
    };
    timeout(2 * SLOW_LOOKUP, resolver.connect(NAME, connect)).await??;
    Ok(started.elapsed())
}

#[tokio::test(start_paused = true)]
async fn last_known_address_is_used_while_dns_is_slow_or_down() {
    for (host, latency) in [(Some(1), SLOW_LOOKUP), (None, SLOW_LOOKUP), (None, Duration::ZERO)] {
        let (resolver, _) = make_resolver(host, latency).await;
        for _ in 0..3 {
            assert!(dial(&resolver, 1).await.unwrap() <= LOOKUP_WAIT);
            resolver.check_resolvable(NAME).await.unwrap();
            sleep(2 * SLOW_LOOKUP).await;
        }
        assert_eq!(resolver.check_resolvable("new.test:1").await.is_ok(), host.is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn changed_address_is_used_as_soon_as_the_lookup_finishes() {
    for latency in [Duration::ZERO, SLOW_LOOKUP] {
        let (resolver, _) = make_resolver(Some(2), latency).await;
        assert_eq!(dial(&resolver, 2).await.unwrap(), latency);
    }
}

#[tokio::test(start_paused = true)]
async fn lookup_is_shared_and_outlives_its_dials() {
    let (resolver, dns) = make_resolver(Some(2), SLOW_LOOKUP).await;
    for _ in 0..100 {
        let reject = async |_| Err::<(), _>(io::ErrorKind::ConnectionRefused.into());
        resolver.connect(NAME, reject).await.unwrap_err();
    }
    assert_eq!(dns.lock().lookup_count, 1);
    sleep(SLOW_LOOKUP).await;
    assert!(dial(&resolver, 2).await.unwrap() <= LOOKUP_WAIT);
}

#[tokio::test(start_paused = true)]
async fn names_from_unauthenticated_peers_do_not_displace_dialed_names() {
    let (resolver, dns) = make_resolver(Some(9), Duration::from_millis(1)).await;
    for number in 0..=NAMES_MAX {
        resolver.check_resolvable(&format!("a{number}:1")).await.unwrap();
    }
    *dns.lock() = FakeDns {
        latency: Duration::from_hours(1),
        ..FakeDns::default()
    };
    for number in 0..2 * UNDIALED_LOOKUPS_MAX {
        let name = format!("b{number}:1");
        timeout(LOOKUP_WAIT, resolver.check_resolvable(&name)).await.ok();
    }
    assert_eq!(dns.lock().lookup_count, UNDIALED_LOOKUPS_MAX);
    dial(&resolver, 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn failing_lookup_is_reported_and_repeated_until_it_succeeds() {
    for (host, latency) in [(None, Duration::from_millis(1)), (Some(1), Duration::from_secs(15))] {
        let (resolver, dns) = make_resolver(host, latency).await;
        dial(&resolver, 1).await.unwrap();
        sleep(Duration::from_secs(10)).await;
        dns.lock().host = Some(1);
        assert_eq!(resolver.retry_failing_lookups(|_| false), []);
        assert_eq!(resolver.retry_failing_lookups(|_| true)[0].0, NAME);
        sleep(Duration::from_secs(10)).await;
        assert_eq!(resolver.retry_failing_lookups(|_| true), []);
    }
}
