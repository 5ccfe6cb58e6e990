//! Every response states what a retrying client must do next, in the header `X-Quorlite-Next`.
//!
//! Statuses and error codes follow the conventions of rqlite and libSQL, so the same outcome has several forms. For
//! example, the failure of the leader during a write is status 502 on `/v3/pipeline`, but status 200 with the code
//! `outcome_unknown` on `/db/execute`. The header saves each driver from classifying these forms.
//! `docs/internals/retries.md` specifies the values.

use hyper::header::{HeaderName, HeaderValue};
use protocol::request::KEY_EXPIRED;
use service::{NOT_APPENDED, OUTCOME_UNKNOWN};

#[cfg(test)]
mod tests;

/// The header that carries a [`NextStep`].
pub static NEXT_STEP_HEADER: HeaderName = HeaderName::from_static("x-quorlite-next");

/// What a client that follows the retry contract does after a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Stop. The response is the outcome of all attempts.
    Done,
    /// Stop. The request may have taken effect, and no further attempt can find out.
    Unknown,
    /// This attempt had no effect. Try another node.
    Retry,
    /// This attempt had no effect. Repeat it with the response's `X-Quorlite-Key-Since`.
    Refresh,
    /// The request may have taken effect. Resend it to another node.
    Resend,
    /// The leader failed while it was handling the request. Resend it to this node, which has detected the failure.
    ResendHere,
}

impl NextStep {
    /// Returns the step after a `/db/*` response whose top-level error code is `code`.
    pub fn for_error_code(code: Option<&str>) -> Self {
        match code {
            Some(NOT_APPENDED) => Self::Retry,
            Some(OUTCOME_UNKNOWN) => Self::ResendHere,
            Some(KEY_EXPIRED) => Self::Unknown,
            Some(_) | None => Self::Done,
        }
    }

    /// Returns the value of [`NEXT_STEP_HEADER`].
    pub fn header_value(self) -> HeaderValue {
        match self {
            Self::Done => const { HeaderValue::from_static("done") },
            Self::Unknown => const { HeaderValue::from_static("unknown") },
            Self::Retry => const { HeaderValue::from_static("retry") },
            Self::Refresh => const { HeaderValue::from_static("refresh") },
            Self::Resend => const { HeaderValue::from_static("resend") },
            Self::ResendHere => const { HeaderValue::from_static("resend-here") },
        }
    }
}
