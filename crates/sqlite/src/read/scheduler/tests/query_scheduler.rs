//! Tests the scheduling order with real threads, synchronized by conditions rather than sleeps.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Sender};
use std::thread::{self, Scope, ScopedJoinHandle};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::read::scheduler::{CONSECUTIVE_NEW_STARTS_MAX, QueryScheduler, Queue, wait_without_slot, yield_if_expired};

const TIMEOUT: Duration = Duration::from_secs(60);

fn new_scheduler(running_max: usize) -> Arc<QueryScheduler> {
    QueryScheduler::new(running_max, Arc::new(Instant::now))
}

/// Returns a scheduler whose clock never advances, so that a stalled thread cannot make it exceed `running_max`.
fn new_scheduler_without_stall_timeout(running_max: usize) -> Arc<QueryScheduler> {
    let now = Instant::now();
    QueryScheduler::new(running_max, Arc::new(move || now))
}

fn wait_for_queue_lengths(scheduler: &QueryScheduler, condition: impl Fn(usize, usize) -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let state = scheduler.state.lock();
        if condition(state.new.len(), state.resumed.len()) {
            return;
        }
        drop(state);
        assert!(Instant::now() < deadline, "timed out waiting for the condition");
        thread::yield_now();
    }
}

/// Spawns a query that calls `yield_if_expired` in a loop until `stop` is set. The thread returns how often it yielded.
fn spawn_endless_query<'s>(
    scope: &'s Scope<'s, '_>,
    scheduler: &'s Arc<QueryScheduler>,
    stop: &'s AtomicBool,
    started: Sender<()>,
) -> ScopedJoinHandle<'s, u32> {
    scope.spawn(move || {
        let _permit = scheduler.acquire();
        started.send(()).unwrap();
        let mut waits = 0;
        while !stop.load(Ordering::Acquire) {
            waits += u32::from(yield_if_expired());
        }
        waits
    })
}

#[test]
fn concurrency_limit_is_enforced() {
    let scheduler = new_scheduler_without_stall_timeout(2);
    let running = AtomicUsize::new(0);
    let peak = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(|| {
                for _ in 0..200 {
                    let permit = scheduler.acquire();
                    peak.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    running.fetch_sub(1, Ordering::SeqCst);
                    drop(permit);
                }
            });
        }
    });
    assert!(peak.load(Ordering::SeqCst) <= 2);
    assert_eq!(scheduler.state.lock().running, 0);
}

#[test]
fn new_query_is_not_starved_by_endless_queries() {
    let scheduler = new_scheduler(2);
    let stop = AtomicBool::new(false);
    let (started, starts) = mpsc::channel();
    thread::scope(|scope| {
        let long: Vec<_> = (0..4)
            .map(|_| spawn_endless_query(scope, &scheduler, &stop, started.clone()))
            .collect();
        for _ in 0..4 {
            starts
                .recv_timeout(TIMEOUT)
                .expect("every query should get a time slice");
        }
        let (done, short) = mpsc::channel();
        let newcomer = Arc::clone(&scheduler);
        thread::spawn(move || {
            for _ in 0..10 {
                drop(newcomer.acquire());
            }
            done.send(()).unwrap();
        });
        let finished = short.recv_timeout(TIMEOUT);
        stop.store(true, Ordering::Release);
        finished.expect("endless queries should yield");
        assert!(long.into_iter().all(|thread| thread.join().unwrap() > 0));
    });
    assert_eq!(scheduler.state.lock().running, 0);
}

#[test]
fn new_queries_run_first_but_resumed_queries_get_every_fourth_slot() {
    let scheduler = new_scheduler_without_stall_timeout(1);
    let order = Mutex::new(Vec::new());
    thread::scope(|scope| {
        let permit = scheduler.acquire();
        let spawn_waiting = |name: &'static str, queue: Queue| {
            let scheduler = &scheduler;
            let order = &order;
            scope.spawn(move || {
                let slot = scheduler.wait_for_slot(queue);
                order.lock().push(name);
                scheduler.release_slot(slot);
            });
        };
        spawn_waiting("long", Queue::Resumed);
        wait_for_queue_lengths(&scheduler, |_, resumed| resumed == 1);
        for place in 0..5 {
            spawn_waiting("new", Queue::New);
            wait_for_queue_lengths(&scheduler, |new, _| new > place);
        }
        drop(permit);
    });
    assert_eq!(CONSECUTIVE_NEW_STARTS_MAX, 3);
    assert_eq!(order.into_inner(), ["new", "new", "new", "long", "new", "new"]);
}

#[test]
fn query_waiting_for_client_frees_its_slot() {
    let scheduler = new_scheduler(1);
    let (blocked_sender, blocked) = mpsc::channel();
    let (wake, woken) = mpsc::channel::<()>();
    thread::scope(|scope| {
        let scheduler = &scheduler;
        scope.spawn(move || {
            let _permit = scheduler.acquire();
            wait_without_slot(|| {
                blocked_sender.send(()).unwrap();
                woken.recv().unwrap();
            });
            assert_eq!(scheduler.state.lock().running, 1, "the query should be running again");
        });
        blocked.recv_timeout(TIMEOUT).unwrap();
        // This would have to wait for the scheduler's stall timeout if the other query had kept its slot while blocked.
        drop(scheduler.acquire());
        wake.send(()).unwrap();
    });
    assert_eq!(scheduler.state.lock().running, 0);
    assert_eq!(
        wait_without_slot(|| 7),
        7,
        "a thread without a slot only calls the function"
    );
}

#[test]
fn query_that_never_yields_does_not_block_others() {
    let scheduler = new_scheduler(1);
    let permit = scheduler.acquire();
    let other = Arc::clone(&scheduler);
    thread::spawn(move || drop(other.acquire())).join().unwrap();
    assert_eq!(
        scheduler.state.lock().running,
        0,
        "later queries should not have to wait"
    );
    drop(permit);
    assert_eq!(scheduler.state.lock().running, 0);
}
