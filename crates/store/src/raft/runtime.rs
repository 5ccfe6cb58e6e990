//! Controls when openraft's task runs, so that it can append several proposals in one batch.

use std::time::Duration;

use openraft::async_runtime::{AsyncRuntime, Mpsc, MpscReceiver, TryRecvError};
use openraft::{Instant, OptionalSend};
use openraft_rt_tokio::TokioRuntime;

/// Maximum time spent collecting proposals for one append. The task that collects them also handles fsync and apply
/// notifications, which must not be starved.
const BATCH_WINDOW_MAX: Duration = Duration::from_micros(200);

/// openraft's Tokio runtime, modified to yield before an append so that other ready requests can join the batch.
///
/// By default, openraft appends as soon as one proposal is queued. The first proposal wakes openraft's task, which then
/// runs before the other requests can queue their proposals. Every write would therefore cost an append, a callback and
/// an iteration of openraft's main loop.
///
/// ```text
///  without yielding:  request ─► append   request ─► append   request ─► append
///  with yielding:     request   request   request ─► append
/// ```
///
/// This adds no fixed delay, because the yield returns immediately if no other task is ready.
#[derive(Debug)]
pub(crate) struct BatchingRuntime(TokioRuntime);

impl AsyncRuntime for BatchingRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }

    /// Receives another proposal for the batch that was started at `since`. If none is queued, yields to other tasks
    /// once, unless [`BATCH_WINDOW_MAX`] has elapsed. Returns [`TryRecvError::Empty`] if the queue is still empty.
    ///
    /// openraft passes a deadline, which is the start of the batch plus a linger time. The linger time is zero, so the
    /// deadline equals `since`.
    async fn mpsc_recv_deadline<T: OptionalSend>(
        receiver: &mut <Self::Mpsc as Mpsc>::Receiver<T>,
        since: Self::Instant,
    ) -> Result<T, TryRecvError> {
        match receiver.try_recv() {
            Err(TryRecvError::Empty) if since.elapsed() < BATCH_WINDOW_MAX => {}
            taken => return taken,
        }
        tokio::task::yield_now().await;
        receiver.try_recv()
    }
}
