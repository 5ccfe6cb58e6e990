//! Resolves a time to the stored range that contains it.
//!
//! With correct clocks, a time is in one range or in one gap. If a leader's clock was set back from 10:30 to 10:00, the
//! time 10:15 occurs twice, and is rejected. But if a clock was a year ahead for one write, that must not make the whole
//! next year ambiguous.

use sqlite::clock::SKEW_MAX_US;

use crate::error::{Rejection, RejectionReason};
use crate::log::Range;
use crate::timestamp::format_rfc3339;

/// A place at which the requested time occurs.
#[derive(Clone, Copy)]
struct Candidate {
    /// The position of the range in the history's ranges.
    number: usize,
    place: Place,
    /// When the range starts.
    start_us: i64,
    /// When the range or the gap ends.
    end_us: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    InRange,
    GapAfter,
}

/// Returns the only range that contains `time_us`. `ranges` are the stored ranges of a history, in order.
pub(super) fn find_range(ranges: &[Range], time_us: i64, now_us: i64) -> Result<Range, Rejection> {
    let present_us = now_us.saturating_add(SKEW_MAX_US);
    let mut candidates = list_candidates(ranges, time_us);
    // A candidate that ends in the future comes from a clock that was ahead. It covers only the time until the clock was
    // corrected.
    if let Some(&latest) = candidates.last()
        && latest.end_us <= present_us
    {
        candidates.retain(|candidate| candidate.end_us <= present_us || candidate.start_us > latest.start_us);
    }
    let time = format_rfc3339(time_us);
    let problem = match candidates[..] {
        [only] if only.place == Place::GapAfter => "in a gap",
        [only] if only.end_us > present_us && may_follow_clock_correction(&ranges[only.number..], time_us) => {
            "in a gap, or after the last known position, because a leader's clock was ahead"
        }
        [only] => return Ok(ranges[only.number]),
        [] if time_us > present_us => "in the future",
        [] if ranges.first().is_none_or(|first| time_us < first.start_us) => "before the start of this history",
        [] => "after the last known position",
        _ => {
            return Err(RejectionReason::Ambiguous.reject(format!(
                "time {time} occurs more than once, because a leader's clock was set back; search for the write, and \
                 specify its index"
            )));
        }
    };
    Err(RejectionReason::Unrestorable.reject(format!("time {time} is {problem}")))
}

fn list_candidates(ranges: &[Range], time_us: i64) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for (number, range) in ranges.iter().enumerate() {
        let start_us = range.start_us;
        // After a backward jump of the clock, the next range does not show when this range ended.
        let next = ranges.get(number + 1).filter(|next| next.start_us >= range.end_us);
        if time_us < start_us || next.is_some_and(|next| time_us >= next.start_us) {
            continue;
        }
        if time_us <= range.until_us {
            candidates.push(Candidate {
                number,
                place: Place::InRange,
                start_us,
                end_us: range.end_us,
            });
        } else if let Some(next) = next {
            candidates.push(Candidate {
                number,
                place: Place::GapAfter,
                start_us,
                end_us: next.start_us,
            });
        }
    }
    candidates
}

/// Returns whether the clock jumps backward within `ranges`, and may have done so before `time_us`.
fn may_follow_clock_correction(ranges: &[Range], time_us: i64) -> bool {
    for (earlier, next) in ranges.iter().zip(ranges.iter().skip(1)) {
        let jumps_backward = next.start_us < earlier.end_us;
        let is_jump_in_gap = earlier.log == next.log && next.first > earlier.last;
        if jumps_backward && (is_jump_in_gap || next.start_us <= time_us) {
            return true;
        }
    }
    false
}
