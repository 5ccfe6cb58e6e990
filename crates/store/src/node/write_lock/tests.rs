//! Tests the write lock and its gate in virtual time.

use std::time::Duration;

use tokio::time::Instant;

use super::{TRANSFER_PAUSE_MAX, WriteLock};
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
    let (permit, ()) = tokio::join!(lock.acquire_permit(deadline_in(60)), async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        drop(guard);
    });
    assert_eq!(started.elapsed(), Duration::from_millis(200));
    assert!(permit.is_some());
    assert!(lock.try_acquire_permit().is_some());
}

#[tokio::test(start_paused = true)]
async fn write_times_out_while_the_holder_is_active() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let _running = guard.begin_request(Duration::ZERO);
    assert!(lock.acquire_permit(deadline_in(20)).await.is_none());
    assert!(guard.is_held());
}

#[tokio::test(start_paused = true)]
async fn waiter_that_arrives_during_a_request_notices_the_idle_timeout() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let running = guard.begin_request(Duration::ZERO);
    let started = Instant::now();
    let (permit, ()) = tokio::join!(lock.acquire_permit(deadline_in(60)), async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        drop(running);
    });
    assert!(permit.is_some() && !guard.is_held());
    assert_eq!(started.elapsed(), Duration::from_secs(7));
}

#[tokio::test(start_paused = true)]
async fn waiting_write_precedes_the_transactions_in_the_queue() {
    let lock = WriteLock::new(TransactionLimits::default());
    let first = lock.acquire(deadline_in(1)).await.unwrap();
    let (second, has_permit, ()) = tokio::join!(
        biased;
        lock.acquire(deadline_in(60)),
        async { lock.acquire_permit(deadline_in(60)).await.is_some() },
        async { drop(first) }
    );
    assert!(has_permit && second.unwrap().is_held());
}

#[tokio::test(start_paused = true)]
async fn abandoned_begins_lose_the_lock_quickly() {
    let lock = WriteLock::new(TransactionLimits::default());
    let started = Instant::now();
    let mut abandoned = Vec::new();
    for _ in 0..9 {
        abandoned.push(lock.acquire(deadline_in(60)).await.unwrap());
    }
    assert_eq!(started.elapsed(), Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn holder_can_extend_its_lock_time_limit() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let _running = guard.begin_request(Duration::from_secs(100));
    let started = Instant::now();
    assert!(lock.acquire_permit(deadline_in(200)).await.is_some());
    assert_eq!(started.elapsed(), Duration::from_secs(100));
}

#[tokio::test(start_paused = true)]
async fn acquire_waits_for_in_flight_writes() {
    let lock = WriteLock::new(TransactionLimits::default());
    let permit = lock.try_acquire_permit().unwrap();
    let started = Instant::now();
    let (guard, ()) = tokio::join!(lock.acquire(deadline_in(5)), async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        drop(permit);
    });
    assert!(guard.unwrap().is_held());
    assert_eq!(started.elapsed(), Duration::from_secs(3));
}

#[tokio::test(start_paused = true)]
async fn idle_holder_loses_lock_to_waiter() {
    let lock = WriteLock::new(TransactionLimits::default());
    let first = lock.acquire(deadline_in(1)).await.unwrap();
    drop(first.begin_request(Duration::ZERO));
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
    let _running = first.begin_request(Duration::ZERO);
    assert!(lock.acquire(deadline_in(20)).await.is_none());
    let started = Instant::now();
    assert!(lock.acquire(deadline_in(60)).await.is_some());
    assert_eq!(started.elapsed(), Duration::from_secs(10));
}

#[tokio::test(start_paused = true)]
async fn waiter_with_a_timeout_of_zero_revokes_an_expired_lock() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(0)).await.unwrap();
    assert!(lock.acquire_permit(deadline_in(0)).await.is_none());
    tokio::time::advance(Duration::from_secs(1)).await;
    assert!(lock.acquire_permit(deadline_in(0)).await.is_some());
    assert!(!guard.is_held());
}

#[tokio::test(start_paused = true)]
async fn transfer_waits_for_the_holder_but_not_for_the_transactions_behind_it() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let running = guard.begin_request(Duration::ZERO);
    let started = Instant::now();
    let waiter = async {
        lock.acquire(deadline_in(60)).await.unwrap();
        started.elapsed()
    };
    let transfer = async {
        let waited = started.elapsed();
        tokio::time::sleep(Duration::from_secs(1)).await;
        waited
    };
    let commit = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        drop((running, guard));
    };
    let (granted_after, transfer_after, ()) = tokio::join!(waiter, lock.pause_during(deadline_in(2), transfer), commit);
    assert_eq!(transfer_after, Duration::from_secs(1));
    assert_eq!(granted_after, Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn neither_a_slow_holder_nor_a_slow_transfer_extends_the_pause() {
    let lock = WriteLock::new(TransactionLimits::default());
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let _running = guard.begin_request(Duration::ZERO);
    let started = Instant::now();
    let transfer = async {
        assert_eq!(started.elapsed(), Duration::from_secs(2));
        drop(guard);
        lock.acquire(deadline_in(60)).await
    };
    assert!(lock.pause_during(deadline_in(2), transfer).await.is_some());
    assert_eq!(started.elapsed(), Duration::from_secs(2) + TRANSFER_PAUSE_MAX);
}

#[tokio::test(start_paused = true)]
async fn transfer_does_not_wait_for_a_transaction_that_is_behind_a_slow_write() {
    let lock = WriteLock::new(TransactionLimits::default());
    let _slow_write = lock.try_acquire_permit().unwrap();
    let started = Instant::now();
    let pause = lock.pause_during(deadline_in(30), async { started.elapsed() });
    let (_, waited) = tokio::join!(biased; lock.acquire(deadline_in(10)), pause);
    assert_eq!(waited, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn usage_includes_unfinished_holds_and_failed_waits() {
    let lock = WriteLock::new(TransactionLimits::default());
    let measure_seconds = || {
        let usage = lock.measure_usage();
        (usage.held.as_secs(), usage.waited.as_secs())
    };
    tokio::time::sleep(Duration::from_secs(10)).await;
    let guard = lock.acquire(deadline_in(1)).await.unwrap();
    let running = guard.begin_request(Duration::ZERO);
    let canceled = tokio::time::timeout_at(deadline_in(3), lock.acquire(deadline_in(60)));
    let (permit, canceled) = tokio::join!(lock.acquire_permit(deadline_in(2)), canceled);
    assert!(permit.is_none() && canceled.is_err());
    assert_eq!(measure_seconds(), (3, 2 + 3));

    // The lock is revoked after five idle seconds, although its guard still exists.
    drop(running);
    assert!(lock.acquire_permit(deadline_in(60)).await.is_some());
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(measure_seconds(), (3 + 5, 2 + 3 + 5));
}
