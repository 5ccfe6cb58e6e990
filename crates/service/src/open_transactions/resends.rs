//! Remembers the latest attempt of each request that has resent a BEGIN.

use std::collections::{HashMap, VecDeque};

use parking_lot::Mutex;

use crate::message::transaction::BeginAttempt;

/// Maximum number of resent requests whose latest attempt is remembered.
const RESENDS_MAX: usize = 4096;

/// The highest attempt number of each recently resent request, and the IDs of those requests, oldest first.
#[derive(Default)]
pub(super) struct RecentResends(Mutex<(HashMap<u64, u32>, VecDeque<u64>)>);

impl RecentResends {
    /// Records `attempt`, and returns whether a later attempt of its request has been recorded.
    pub fn record(&self, attempt: BeginAttempt) -> bool {
        let (numbers, order) = &mut *self.0.lock();
        if let Some(latest) = numbers.get_mut(&attempt.request_id) {
            *latest = attempt.number.max(*latest);
            return *latest > attempt.number;
        }
        if attempt.number > 0 {
            numbers.insert(attempt.request_id, attempt.number);
            order.push_back(attempt.request_id);
        }
        if order.len() > RESENDS_MAX
            && let Some(oldest) = order.pop_front()
        {
            numbers.remove(&oldest);
        }
        false
    }
}
