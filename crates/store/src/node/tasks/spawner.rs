//! Runs a background task for as long as its node is running.

use tokio::sync::watch;

use crate::node::components::Components;
use crate::state::StopCause;
use crate::supervisor::restart_on_panic;

/// A loop that runs in the background.
pub(super) trait Task: Send + 'static {
    /// Runs the loop. The future is dropped at any `await` once the node stops, so work that must not be canceled needs
    /// its own Tokio task. After a panic, this method is called again.
    fn run(&mut self) -> impl Future<Output = ()> + Send;
}

/// Starts tasks, and ends them when the node shuts down, stops to protect its data, or is dropped.
pub(super) struct Spawner {
    closing: watch::Receiver<bool>,
    stopped: watch::Receiver<Option<StopCause>>,
}

impl Spawner {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            closing: components.closing.clone(),
            stopped: components.state.stopped.subscribe(),
        }
    }

    /// Starts `task`. `name` identifies it in the report of a panic.
    pub(super) fn spawn(&self, name: &'static str, task: impl Task) {
        let mut closing = self.closing.clone();
        let mut stopped = self.stopped.clone();
        tokio::spawn(async move {
            // The mutex lends the task to one attempt after another, and is never contended.
            let task = tokio::sync::Mutex::new(task);
            tokio::select! {
                biased;
                _ = closing.wait_for(|closing| *closing) => {}
                _ = stopped.wait_for(Option::is_some) => {}
                () = restart_on_panic(name, || async { task.lock().await.run().await }) => {}
            }
        });
    }
}
