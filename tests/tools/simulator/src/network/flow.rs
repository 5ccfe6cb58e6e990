//! Simulates one stream between two machines, with a task that delivers the frames in each direction.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use net::DeliveryProgress;
use store::environment::{Channel, QUEUED_FRAMES_MAX};
use tokio::sync::mpsc::{Receiver, Sender};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{MachineId, Network};
use crate::process::SimProcess;
use crate::release::{self, Release};

/// How long a stream stays open after one end has stopped receiving, so that the frames that this end has already sent
/// can still be delivered. The production transport uses the same limit.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(5);

/// How often the progress of a slow frame is reported. The production transport uses the same interval.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a stream, shared by the network and the stream's two `Flow`s, one for each direction.
pub struct Link {
    ends: (MachineId, MachineId),
    channel: Channel,
    state: watch::Sender<LinkState>,
}

/// The state of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkState {
    /// Frames are delivered.
    Open,
    /// One end has crashed, and the other end has not detected the crash yet. No frames are delivered.
    Silent,
    /// Both ends see the stream as closed.
    Broken,
}

impl Link {
    /// Creates an open stream.
    pub fn new(from: MachineId, to: MachineId, channel: Channel) -> Link {
        Link {
            ends: (from, to),
            channel,
            state: watch::Sender::new(LinkState::Open),
        }
    }

    /// Returns whether the stream begins or ends at `machine`.
    pub fn has_endpoint(&self, machine: MachineId) -> bool {
        self.ends.0 == machine || self.ends.1 == machine
    }

    /// Returns whether `machine` has accepted the stream, as opposed to having opened it.
    pub fn is_accepted_by(&self, machine: MachineId) -> bool {
        self.ends.1 == machine
    }

    /// Stops delivering frames, and breaks the stream after `timeout`.
    pub fn close_after(self: &Arc<Link>, timeout: Duration) {
        if timeout.is_zero() {
            self.state.send_replace(LinkState::Broken);
            return;
        }
        let waiting = self.state.send_if_modified(|state| {
            let was_open = *state == LinkState::Open;
            if was_open {
                *state = LinkState::Silent;
            }
            was_open
        });
        if waiting {
            self.break_after(timeout);
        }
    }

    fn break_after(self: &Arc<Link>, timeout: Duration) {
        let link = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep(timeout).await;
            link.state.send_replace(LinkState::Broken);
        });
    }
}

impl Link {
    fn is_open(&self) -> bool {
        *self.state.borrow() == LinkState::Open
    }

    /// Resolves when the stream stops delivering frames.
    async fn wait_stopped(&self) {
        // The sender lives as long as `self`, so this cannot fail.
        let _ = self
            .state
            .subscribe()
            .wait_for(|state| *state != LinkState::Open)
            .await
            .map(drop);
    }

    /// Resolves when both ends see the stream as closed.
    async fn wait_broken(&self) {
        let _ = self
            .state
            .subscribe()
            .wait_for(|state| *state == LinkState::Broken)
            .await
            .map(drop);
    }
}

/// A single direction of a stream.
pub struct Flow {
    network: Network,
    link: Arc<Link>,
    route: (MachineId, MachineId),
    processes: [Arc<SimProcess>; 2],
    /// Reports the progress of a slow frame to the two ends.
    progress: [DeliveryProgress; 2],
    in_flight: VecDeque<FrameInFlight>,
    /// When the stream has bandwidth for another frame.
    idle_at: Instant,
    /// Whether the sender has closed its end. Frames in flight are still delivered.
    is_closing: bool,
    /// Whether the receiver has closed its end. If so, this flow drops its frames, but the flow in the opposite
    /// direction still delivers frames.
    is_receiver_closed: bool,
}

struct FrameInFlight {
    bytes: Bytes,
    /// When the next part of the frame arrives.
    next_part_at: Instant,
    /// When the last part arrives.
    due_at: Instant,
}

impl Flow {
    /// Creates one direction of a stream between two processes. `route` is the sending machine and the receiving
    /// machine.
    pub fn new(
        network: Network,
        link: Arc<Link>,
        route: (MachineId, MachineId),
        processes: [Arc<SimProcess>; 2],
        progress: [DeliveryProgress; 2],
    ) -> Flow {
        Flow {
            network,
            link,
            route,
            processes,
            progress,
            in_flight: VecDeque::new(),
            idle_at: Instant::now(),
            is_closing: false,
            is_receiver_closed: false,
        }
    }

    /// Delivers frames until the stream breaks, or until the sender has closed it and all frames have arrived.
    pub async fn run(mut self, mut from: Receiver<Bytes>, to: Sender<Bytes>) {
        loop {
            let due = self.in_flight.front().map(|frame| frame.next_part_at.min(frame.due_at));
            let has_capacity = !self.is_closing && self.in_flight.len() < QUEUED_FRAMES_MAX;
            tokio::select! {
                biased;
                () = self.link.wait_broken() => return,
                () = to.closed(), if !self.is_receiver_closed => {
                    self.is_receiver_closed = true;
                    self.in_flight.clear();
                    self.link.break_after(DRAIN_TIME_MAX);
                }
                () = sleep_until(due), if due.is_some() => {
                    if !self.deliver_next_frame(&to).await {
                        break;
                    }
                }
                frame = from.recv(), if has_capacity => match frame {
                    Some(_) if self.is_receiver_closed => {}
                    Some(frame) => self.schedule_frame(frame),
                    None => self.is_closing = true,
                },
            }
            if self.is_closing && self.in_flight.is_empty() {
                break;
            }
        }
        self.link.close_after(Duration::ZERO);
    }

    fn schedule_frame(&mut self, frame: Bytes) {
        let (from, to) = self.route;
        let is_request = from == self.link.ends.0;
        let sender = &self.processes[usize::from(!is_request)];
        let frame = match sender.release() {
            Release::Current => frame,
            Release::Next => release::as_next_release_frame(&frame),
        };
        let started_at = self.idle_at.max(Instant::now());
        self.idle_at = started_at + self.network.route(from, to).transmission_time(frame.len());
        let delay = self.network.pick_delay(from, to);
        // As in TCP, a frame never overtakes an earlier frame.
        self.in_flight.push_back(FrameInFlight {
            bytes: frame,
            next_part_at: started_at + delay + PROGRESS_INTERVAL,
            due_at: self.idle_at + delay,
        });
    }

    /// Delivers the next part of the oldest frame in flight, once the route lets it through. Returns false if the stream
    /// has ended.
    async fn deliver_next_frame(&mut self, to: &Sender<Bytes>) -> bool {
        let Some(mut frame) = self.in_flight.pop_front() else {
            return true;
        };
        if !self.wait_for_route(frame.bytes.len()).await {
            return false;
        }
        // A process that has just crashed can neither send nor receive.
        if !self.processes.iter().all(|process| process.is_alive()) || !self.link.is_open() {
            self.link.wait_broken().await;
            return false;
        }
        if Instant::now() < frame.due_at {
            self.progress.iter().for_each(DeliveryProgress::record);
            frame.next_part_at = Instant::now() + PROGRESS_INTERVAL;
            self.in_flight.push_front(frame);
            return true;
        }
        let frame = frame.bytes;
        let (from, target) = self.route;
        self.network.record_delivery(from, target, self.link.channel, &frame);
        let is_taken = tokio::select! {
            biased;
            () = self.link.wait_stopped() => None,
            sent = to.send(frame) => Some(sent.is_ok()),
        };
        if is_taken.is_none() {
            self.link.wait_broken().await;
        }
        is_taken.unwrap_or(false)
    }

    /// Waits while the route is paused, or blocks a frame that is `bytes` bytes long. Returns false if the stream breaks
    /// or times out.
    async fn wait_for_route(&self, bytes: usize) -> bool {
        let (from, to) = self.route;
        if self.network.route(from, to).is_paused && !self.wait_while_paused().await {
            return false;
        }
        if !self.network.route(from, to).blocks(bytes) {
            return true;
        }
        let timeout = self.network.with_rng(|rng| rng.millis(300, 6000));
        let mut changed = self.network.0.changed.subscribe();
        let healed = async {
            while self.network.route(from, to).blocks(bytes) {
                if changed.changed().await.is_err() {
                    return;
                }
            }
            // The partition has healed. Simulate the delay until TCP next retransmits the stalled data.
            let pause = self.network.with_rng(|rng| rng.millis(1, 300));
            tokio::time::sleep(pause).await;
        };
        tokio::select! {
            biased;
            () = self.link.wait_broken() => false,
            healed = tokio::time::timeout(timeout, healed) => healed.is_ok(),
        }
    }
}

impl Flow {
    /// Waits, without a timeout, until neither end is paused. Returns false if the stream breaks first.
    async fn wait_while_paused(&self) -> bool {
        let (from, to) = self.route;
        let mut changed = self.network.0.changed.subscribe();
        let resumed = async {
            while self.network.route(from, to).is_paused {
                if changed.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = self.link.wait_broken() => false,
            () = resumed => true,
        }
    }
}

async fn sleep_until(due: Option<Instant>) {
    if let Some(due) = due {
        tokio::time::sleep_until(due).await;
    }
}
