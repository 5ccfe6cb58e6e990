//! Slow networks and disks for clusters that run in virtual time. The conditions can change at any moment, and also
//! affect open connections.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use store::environment::{Duplex, QUEUED_FRAMES_MAX};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// Number of round trips that it takes to open a connection with TLS.
const HANDSHAKE_ROUND_TRIPS: u32 = 5;

/// The timeout of a connection attempt across a partition.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// The largest frame that fits in one packet.
const SMALL_FRAME_BYTES_MAX: usize = 1_400;

/// The state of the network and the disks. Nodes are identified by name.
#[derive(Default)]
pub struct Conditions {
    pub round_trip: Duration,
    /// The additional delay of the frames from the first node to the second.
    pub one_way_delays: BTreeMap<[String; 2], Duration>,
    /// How long each frame that does not fit in one packet occupies its stream.
    pub large_frame_time: Duration,
    pub fsync_time: Duration,
    /// The nodes on one side of a partition.
    pub partitioned: BTreeSet<String>,
    /// The nodes whose large frames never arrive, as with a wrong MTU.
    pub losing_large_frames: BTreeSet<String>,
    /// The nodes whose fsyncs do not return, and until when.
    pub hung_disks: BTreeMap<String, Instant>,
    /// The nodes that apply no committed entry, and until when.
    pub slow_appliers: BTreeMap<String, Instant>,
    /// The nodes that accept connections but cannot open or keep their own, as with a wrong egress policy.
    pub unable_to_dial: BTreeSet<String>,
    /// The first node cannot open or keep connections to the second, as with a missing firewall rule.
    pub blocked_dials: BTreeSet<[String; 2]>,
    /// The nodes with a small volume, and how many bytes their logs can fill.
    pub log_capacities: BTreeMap<String, u64>,
    /// How far the wall clock of each node is ahead.
    pub clock_offsets: BTreeMap<String, Duration>,
    /// The total size of the frames that each node has sent and received.
    pub traffic_bytes: BTreeMap<String, usize>,
}

impl Conditions {
    /// Returns the duration of an fsync that the node `name` starts now.
    pub fn flush_delay(&self, name: &str) -> Duration {
        let hang = self
            .hung_disks
            .get(name)
            .map(|until| until.duration_since(Instant::now()));
        hang.unwrap_or_default() + self.fsync_time.max(Duration::from_millis(1))
    }

    fn can_dial(&self, names: &[String; 2]) -> bool {
        !self.unable_to_dial.contains(&names[0]) && !self.blocked_dials.contains(names)
    }

    fn latency(&self, names: &[String; 2]) -> Duration {
        self.round_trip / 2 + self.one_way_delays.get(names).copied().unwrap_or_default()
    }

    fn delivers(&self, [from, to]: &[String; 2], bytes: usize) -> bool {
        let is_lost = bytes > SMALL_FRAME_BYTES_MAX && self.losing_large_frames.contains(from);
        !is_lost && self.partitioned.contains(from) == self.partitioned.contains(to)
    }
}

/// Sleeps for `duration`. A zero duration does not yield, whereas Tokio's `sleep` may wait for its next tick.
pub async fn delay(duration: Duration) {
    if !duration.is_zero() {
        sleep(duration).await;
    }
}

/// Completes a connection from the first of `names` to the second. Returns a stream that forwards its frames to and
/// from `direct` under the `conditions`.
pub async fn relay_frames(
    conditions: Arc<Mutex<Conditions>>,
    names: [String; 2],
    direct: Duplex,
) -> io::Result<Duplex> {
    let round_trip = conditions.lock().round_trip;
    delay(HANDSHAKE_ROUND_TRIPS * round_trip).await;
    let can_dial = conditions.lock().can_dial(&names);
    if !can_dial || !conditions.lock().delivers(&names, 0) {
        delay(CONNECT_TIMEOUT).await;
        return Err(io::ErrorKind::TimedOut.into());
    }
    let (tx, outgoing) = mpsc::channel(QUEUED_FRAMES_MAX);
    let (incoming, rx) = mpsc::channel(QUEUED_FRAMES_MAX);
    let [from, to] = names.clone();
    let dial = names.clone();
    tokio::spawn(forward(conditions.clone(), names, dial.clone(), outgoing, direct.tx));
    tokio::spawn(forward(conditions, [to, from], dial, direct.rx, incoming));
    Ok(Duplex::new(tx, rx))
}

/// Forwards one direction of a stream that `dial[0]` opened. As in TCP, a lost frame blocks all later frames.
async fn forward(
    conditions: Arc<Mutex<Conditions>>,
    names: [String; 2],
    dial: [String; 2],
    mut from: mpsc::Receiver<Bytes>,
    to: mpsc::Sender<Bytes>,
) {
    let (send_later, mut in_flight) = mpsc::channel(QUEUED_FRAMES_MAX);
    let conditions = &conditions;
    let names = &names;
    let to = &to;
    let send = async move {
        let mut is_blocked = false;
        while let Some(frame) = from.recv().await {
            is_blocked |= !conditions.lock().can_dial(&dial);
            for name in names {
                *conditions.lock().traffic_bytes.entry(name.clone()).or_default() +=
                    net::frame::HEADER_BYTES + frame.len();
            }
            is_blocked |= !conditions.lock().delivers(names, frame.len());
            let transmission_time = conditions.lock().large_frame_time;
            if frame.len() > SMALL_FRAME_BYTES_MAX {
                delay(transmission_time).await;
            }
            let due = Instant::now() + conditions.lock().latency(names);
            if !is_blocked && send_later.send((due, frame)).await.is_err() {
                return;
            }
        }
    };
    let deliver = async move {
        while let Some((due, frame)) = in_flight.recv().await {
            delay(due.duration_since(Instant::now())).await;
            if to.send(frame).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        _ = async { tokio::join!(send, deliver) } => {}
        () = to.closed() => {}
    }
}
