//! Tests the deadline for large heads and the limit on anonymous HTTP/2 connections, in virtual time.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use hyper::Request;

use super::{ANONYMOUS_HTTP2_DIVISOR, ConnectionLimiter};
use crate::connection::PROGRESS_BYTES_MIN;

const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn start_limiter() -> Arc<ConnectionLimiter> {
    let limiter = Arc::new(ConnectionLimiter::new(
        2 * ANONYMOUS_HTTP2_DIVISOR,
        Duration::from_secs(30),
    ));
    tokio::spawn(Arc::clone(&limiter).sweep_stalled_connections());
    limiter
}

#[tokio::test(start_paused = true)]
async fn only_trust_lifts_the_deadline_of_a_large_head() {
    let limiter = start_limiter();
    let slots = [(); 3].map(|()| limiter.acquire(CLIENT).unwrap());
    let [trickling, waiting, trusted] = slots.each_ref().map(|slot| slot.state());
    let request = Request::get("/").header("x", "x".repeat(20_000)).body(()).unwrap();
    let _waiting_request = waiting.admit(&request).unwrap();
    let trusted_request = trusted.admit(&request).unwrap();
    trusted_request.busy().trust();
    for _ in 0..20 {
        trickling.record_read(PROGRESS_BYTES_MIN).unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(slots.map(|slot| slot.state().is_open()), [false, false, true]);
}

#[tokio::test(start_paused = true)]
async fn new_http2_connection_evicts_the_oldest_anonymous_one() {
    let limiter = start_limiter();
    let slots = [(); 4].map(|()| limiter.acquire(CLIENT).unwrap());
    slots[0].state().mark_busy().trust();
    for slot in &slots {
        slot.switch_to_http2();
    }
    assert_eq!(slots.map(|slot| slot.state().is_open()), [true, false, true, true]);
}

#[tokio::test(start_paused = true)]
async fn anonymous_connections_cannot_hide_behind_a_trusted_half() {
    let limiter = start_limiter();
    let mut connections = Vec::new();
    for number in 0..2 * ANONYMOUS_HTTP2_DIVISOR as u8 {
        let slot = limiter.acquire(Ipv4Addr::new(10, 0, 0, number / 2).into()).unwrap();
        let busy = slot.state().mark_busy();
        if number % 2 == 0 {
            busy.trust();
        }
        connections.push((slot, busy));
    }
    assert!(limiter.acquire(CLIENT).is_some());
    let states = connections.iter().map(|(slot, _)| slot.state());
    let evicted = Vec::from_iter(states.filter(|state| !state.is_open()));
    assert!(evicted.len() == 1 && !evicted[0].is_trusted());
}
