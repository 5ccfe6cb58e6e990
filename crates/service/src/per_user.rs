//! State that all requests of one table-restricted user share, such as the user's part of the read connections.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// One `T` for each user who has a request in progress.
#[derive(Debug)]
pub(crate) struct PerUser<T>(Mutex<HashMap<String, Arc<T>>>);

impl<T> Default for PerUser<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> PerUser<T> {
    /// Returns the state of `user`. The state is kept for at least as long as a clone of the result exists.
    pub fn get_or_create(&self, user: &str, create: impl FnOnce() -> T) -> Arc<T> {
        let mut states = self.0.lock();
        if let Some(state) = states.get(user) {
            return Arc::clone(state);
        }
        states.retain(|_, state| Arc::strong_count(state) > 1);
        Arc::clone(states.entry(user.to_owned()).or_insert(Arc::new(create())))
    }
}
