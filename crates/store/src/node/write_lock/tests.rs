//! Tests the write lock and its gate in virtual time.

use std::time::Duration;

use tokio::time::Instant;

use super::WriteLock;
use crate::config::TransactionLimits;

fn deadline_in(seconds: u64) -> Instant {
    Instant::now() + Duration::from_secs(seconds)
}

#[tokio::test(start_paused = true)]
async fn write_waits_until_lock_is_released() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    assert!(lock.try_acquire_permit().is_none());
    let started = Instant::now();
    let (permit, ()) = tokio::join!(lock.acquire_permit(), async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        drop(guard);
    });
    assert_eq!(started.elapsed(), Duration::from_millis(300));
    drop(permit);
    assert!(lock.try_acquire_permit().is_some());
}

#[tokio::test(start_paused = true)]
async fn writes_proceed_after_one_second_even_if_lock_is_held() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let started = Instant::now();
    drop(lock.acquire_permit().await);
    assert_eq!(started.elapsed(), Duration::from_secs(1));
    assert!(lock.try_acquire_permit().is_some());
    assert!(guard.is_held());
}

#[tokio::test(start_paused = true)]
async fn acquire_waits_for_in_flight_writes() {
    let lock = WriteLock::new(TransactionLimits::default());
    let permit = lock.try_acquire_permit().unwrap();
    let started = Instant::now();
    let (guard, ()) = tokio::join!(lock.acquire(deadline_in(5)), async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        drop(permit);
    });
    assert!(guard.unwrap().is_held());
    assert_eq!(started.elapsed(), Duration::from_millis(200));
}

#[tokio::test(start_paused = true)]
async fn idle_holder_loses_lock_to_waiter() {
    let lock = WriteLock::new(TransactionLimits::default());
    let first = lock.acquire(deadline_in(1)).await.unwrap();
    let started = Instant::now();
    let second = lock.acquire(deadline_in(60)).await.unwrap();
    assert_eq!(started.elapsed(), Duration::from_secs(5));
    assert!(second.is_held() && !first.is_held());
    // Dropping a revoked guard does not release the new holder's lock.
    drop(first);
    assert!(second.is_held());
}

#[tokio::test(start_paused = true)]
async fn busy_holder_keeps_lock_for_30_seconds() {
    let lock = WriteLock::new(TransactionLimits::default());
    let first = lock.acquire(deadline_in(1)).await.unwrap();
    first.set_running(true);
    assert!(lock.acquire(deadline_in(20)).await.is_none());
    let started = Instant::now();
    assert!(lock.acquire(deadline_in(60)).await.is_some());
    assert_eq!(started.elapsed(), Duration::from_secs(10));
}
