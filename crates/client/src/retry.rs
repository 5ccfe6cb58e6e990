//! Decides whether a failed request may be sent again.
//!
//! Invariants:
//!
//! * A write that may have been applied is resent only with an idempotency key (invariant D9).
//! * A request is not executed again after two attempts in which a node failed before it responded. The request itself
//!   may have caused those crashes, and further attempts could take down one node after another.
//! * A gateway's error counts as such a failure, because it may hide a crash. The request is then not sent again until a
//!   node has responded to a probe, so that a gateway without a healthy node does not use up the second attempt.

use std::time::{Duration, Instant};

use common::{Backoff, root_cause};
use reqwest::StatusCode;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::hint::add_connection_hint;

#[cfg(test)]
mod tests;

/// Delay before the first retry. It doubles with each retry, up to [`BACKOFF_MAX`].
const BACKOFF_MIN: Duration = Duration::from_millis(5);
const BACKOFF_MAX: Duration = Duration::from_millis(200);

/// Minimum delay after [`AttemptFailure::Lost`]. The other nodes need a moment to notice that the leader has crashed.
/// Until then, they would forward the retry to the crashed leader, and one crash would count twice toward
/// [`LOST_ATTEMPTS_MAX`].
const LOST_ATTEMPT_BACKOFF_MIN: Duration = Duration::from_millis(100);

/// A request is not executed again after this many attempts have failed with [`AttemptFailure::Lost`].
const LOST_ATTEMPTS_MAX: u32 = 2;

/// The header in which a node states the [`NextStep`].
pub static NEXT_STEP_HEADER: HeaderName = HeaderName::from_static("x-quorlite-next");
/// The header that every response of Quorlite or rqlite has.
pub const VERSION_HEADER: &str = "x-rqlite-version";
/// The header that carries a log index from before the write was first sent. Nodes eventually evict old idempotency
/// keys. If a node may have evicted keys that were stored after that index, it rejects the retry instead of possibly
/// running the write twice. The response to a request with [`ATTEMPT_HEADER`] carries an index for later requests.
pub static KEY_SINCE_HEADER: HeaderName = HeaderName::from_static("x-quorlite-key-since");
/// The header that describes the attempt to the node:
///
/// * `first`: no earlier attempt has had an effect.
/// * `resend`: an earlier attempt may have had an effect, and the node may still execute the request.
/// * `resolve`: the node must only report the outcome of an earlier attempt, without executing the request.
///
/// The header also prevents a follower from resending the request, so that the client can count all attempts.
pub static ATTEMPT_HEADER: HeaderName = HeaderName::from_static("x-quorlite-attempt");

/// Returns whether a response comes from a node, as opposed to a gateway. rqlite has no [`NEXT_STEP_HEADER`].
pub fn is_from_node(headers: &HeaderMap) -> bool {
    headers.contains_key(&NEXT_STEP_HEADER) || headers.contains_key(VERSION_HEADER)
}

/// Returns whether a response is an error that a gateway, such as a load balancer, has generated. Such a response says
/// nothing about a write. For example, Envoy responds with 503 if its connection breaks after the node has committed.
pub fn is_gateway_error(status: StatusCode, headers: &HeaderMap) -> bool {
    let is_upstream_failure = matches!(
        status,
        StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT
    );
    is_upstream_failure && !is_from_node(headers)
}

/// What to do after a response; see `docs/internals/retries.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextStep {
    /// Stop. The response is the outcome of all attempts.
    Done,
    /// Stop. The response does not show whether an attempt has taken effect.
    Unknown,
    /// The attempt had no effect. Repeat it at once with the response's [`KEY_SINCE_HEADER`].
    Refresh,
    /// Make another attempt, if [`Retry::next_delay`] allows one.
    Repeat(AttemptFailure),
}

impl NextStep {
    /// Returns the step that a node has stated. Only a response without a step is classified by its status.
    pub fn for_response(status: StatusCode, headers: &HeaderMap) -> NextStep {
        match headers.get(&NEXT_STEP_HEADER).map(HeaderValue::as_bytes) {
            Some(b"done") => NextStep::Done,
            Some(b"refresh") => NextStep::Refresh,
            Some(b"retry") => NextStep::Repeat(AttemptFailure::NoEffect),
            Some(b"resend") => NextStep::Repeat(AttemptFailure::Timeout),
            Some(b"resend-here") => NextStep::Repeat(AttemptFailure::Lost),
            None if is_gateway_error(status, headers) => NextStep::Repeat(AttemptFailure::Gateway),
            // An rqlite node has no leader.
            None if status == StatusCode::SERVICE_UNAVAILABLE => NextStep::Repeat(AttemptFailure::NoEffect),
            Some(_) | None => NextStep::Unknown,
        }
    }
}

/// Why a request received no complete response.
#[derive(Debug, Clone, thiserror::Error)]
pub enum TransportError {
    /// The connection could not be established, so the request was not sent. The message starts with the node's
    /// address.
    #[error("{0}")]
    Connect(String),
    /// The connection was lost, so the request may have taken effect.
    #[error("{0}")]
    ConnectionLost(String),
}

/// Converts a reqwest error. The message omits the URL, because the query string may contain SQL or an authentication
/// ticket.
impl From<reqwest::Error> for TransportError {
    fn from(error: reqwest::Error) -> TransportError {
        let host = error.url().map(|url| format!("{}: ", url.authority()));
        let is_connect = error.is_connect();
        let reason = root_cause(&error.without_url());
        if is_connect {
            TransportError::Connect(format!("{}{}", host.unwrap_or_default(), add_connection_hint(&reason)))
        } else {
            TransportError::ConnectionLost(reason)
        }
    }
}

/// How an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptFailure {
    /// The attempt definitely had no effect, e.g. because the node is down or has no leader.
    NoEffect,
    /// The outcome is unknown, but nothing suggests a crash, e.g. because the node is frozen.
    Timeout,
    /// The outcome is unknown because a node failed while it was handling the attempt.
    Lost,
    /// A gateway responded instead of a node; see [`is_gateway_error`]. This counts as [`Self::Lost`].
    Gateway,
}

/// When a request can safely be resent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryPolicy {
    /// Repeating the request is harmless, e.g. because it does not change any data.
    Always,
    /// The request has an idempotency key that this process does not own, e.g. a key that a client of the proxy chose.
    /// The key's owner may still retry the request.
    WithIdempotencyKey,
    /// The request has an idempotency key that only this process uses. After too many lost attempts, the request is no
    /// longer executed, but it can still be sent to look up the outcome of those attempts; see
    /// [`Retry::must_only_look_up_outcome`].
    WithPrivateKey,
    /// A retry is safe only if all earlier attempts definitely had no effect.
    IfNoEffect,
}

/// The retry state of one request.
#[derive(Debug)]
pub struct Retry {
    policy: RetryPolicy,
    timeout: Duration,
    first_failed_at: Option<Instant>,
    backoff: Backoff,
    failed_attempts: u32,
    lost_attempts: u32,
    is_outcome_unknown: bool,
}

impl Retry {
    /// Creates the retry state for a new request. Retries are allowed until `timeout` has elapsed since the first
    /// failure.
    pub fn new(policy: RetryPolicy, timeout: Duration) -> Retry {
        Retry {
            policy,
            timeout,
            first_failed_at: None,
            backoff: Backoff::new(BACKOFF_MIN, BACKOFF_MAX),
            failed_attempts: 0,
            lost_attempts: 0,
            is_outcome_unknown: false,
        }
    }

    /// Records a failed attempt. Returns the delay before the next attempt, or `None` if a retry would be unsafe or
    /// would start after the timeout.
    pub fn next_delay(&mut self, failure: AttemptFailure) -> Option<Duration> {
        self.failed_attempts = self.failed_attempts.saturating_add(1);
        self.is_outcome_unknown |= failure != AttemptFailure::NoEffect;
        let mut delay = self.backoff.next_delay();
        if matches!(failure, AttemptFailure::Lost | AttemptFailure::Gateway) {
            self.lost_attempts += 1;
            delay = delay.max(LOST_ATTEMPT_BACKOFF_MIN);
        }
        let is_safe = match self.policy {
            RetryPolicy::Always | RetryPolicy::WithIdempotencyKey => !self.must_only_look_up_outcome(),
            RetryPolicy::WithPrivateKey => true,
            RetryPolicy::IfNoEffect => !self.is_outcome_unknown,
        };
        self.start_timeout(Instant::now());
        (is_safe && delay < self.time_remaining()).then_some(delay)
    }

    /// Records a probe that no node responded to, which is not an attempt. Returns the delay before the next probe, or
    /// `None` if it would start after the timeout.
    pub fn next_probe_delay(&mut self) -> Option<Duration> {
        self.start_timeout(Instant::now());
        let delay = self.backoff.next_delay();
        (delay < self.time_remaining()).then_some(delay)
    }

    /// Starts the timeout at `failed_at`, unless it is already running.
    pub fn start_timeout(&mut self, failed_at: Instant) {
        self.first_failed_at.get_or_insert(failed_at);
    }

    /// Returns the part of the timeout that has not elapsed.
    pub fn time_remaining(&self) -> Duration {
        let elapsed = self.first_failed_at.map_or(Duration::ZERO, |at| at.elapsed());
        self.timeout.saturating_sub(elapsed)
    }

    /// Returns the number of attempts so far, which is also the number of the next attempt.
    pub fn failed_attempts(&self) -> u32 {
        self.failed_attempts
    }

    /// Returns whether a failed attempt may have changed data.
    pub fn may_have_taken_effect(&self) -> bool {
        self.is_outcome_unknown && self.policy != RetryPolicy::Always
    }

    /// Returns whether the next attempt must only look up the outcome of earlier attempts, without executing anything.
    pub fn must_only_look_up_outcome(&self) -> bool {
        self.lost_attempts >= LOST_ATTEMPTS_MAX
    }
}
