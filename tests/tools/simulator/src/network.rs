//! Simulates the network as ordered, TCP-like streams that can be delayed, stalled and broken.
//!
//! ```text
//!  connect ──► Link ─┬─ Flow a→b: frames wait for their delay, then for the route ──► peer's Duplex
//!                    └─ Flow b→a
//! ```
//!
//! A partition stalls the frames in flight. If the partition heals in time, the stream continues. Otherwise, the stream
//! breaks after a random timeout and the frames are lost. Killing a process resets its streams immediately, while a
//! power loss leaves them silent until they time out.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use net::{BoxFuture, Channel, ConnectionError, Dial, Duplex, QUEUED_FRAMES_MAX};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, watch};

use crate::conditions::{Conditions, pick_share};
use crate::front::Frontend;
use crate::process::{CrashKind, SimProcess};
use crate::release;
use crate::rng::SeededRng;
use crate::trace::Trace;

mod flow;
mod route;

use flow::{Flow, Link};
pub use route::Route;

/// A zero-based machine number.
pub type MachineId = usize;

/// The simulated network. Clones share the same state.
#[derive(Clone)]
pub struct Network(Arc<Inner>);

struct Inner {
    trace: Trace,
    state: Mutex<NetworkState>,
    /// Notifies the tasks that deliver frames (see `Flow`) whenever a route changes.
    changed: watch::Sender<u64>,
}

struct NetworkState {
    rng: SeededRng,
    routes: BTreeMap<(MachineId, MachineId), Route>,
    /// Each machine's process, and its frontend once it is serving requests.
    listeners: BTreeMap<MachineId, Listener>,
    addresses: BTreeMap<String, MachineId>,
    conditions: Conditions,
    /// The addresses that each process has looked up, as pairs of the process's name and the address.
    known_addresses: BTreeSet<(String, String)>,
    links: Vec<Weak<Link>>,
    delivered_frames: u64,
    broken_streams: u64,
}

#[derive(Clone)]
struct Listener {
    process: Arc<SimProcess>,
    front: Option<Frontend>,
}

/// The result of a connection attempt.
enum ConnectResult {
    Listener(Listener),
    ConnectionRefused,
    Unreachable,
}

impl Network {
    /// Creates a network of machines at `addresses`.
    pub fn new(addresses: Vec<String>, trace: Trace, mut rng: SeededRng) -> Network {
        let machines = addresses.len();
        let mut routes = BTreeMap::new();
        for from in 0..machines {
            for to in (0..machines).filter(|to| *to != from) {
                routes.insert((from, to), Route::new(&mut rng));
            }
        }
        let state = NetworkState {
            rng,
            routes,
            listeners: BTreeMap::new(),
            addresses: addresses
                .into_iter()
                .enumerate()
                .map(|(id, address)| (address, id))
                .collect(),
            conditions: Conditions::LAN,
            known_addresses: BTreeSet::new(),
            links: Vec::new(),
            delivered_frames: 0,
            broken_streams: 0,
        };
        Network(Arc::new(Inner {
            trace,
            state: Mutex::new(state),
            changed: watch::Sender::new(0),
        }))
    }

    /// Applies `conditions` to all routes. The machines below `voters` are the voters.
    pub fn set_conditions(&self, conditions: Conditions, voters: usize) {
        let state = &mut *self.state();
        state.conditions = conditions;
        for ((from, to), route) in &mut state.routes {
            let round_trip = if from.max(to) < &voters {
                conditions.voter_round_trip
            } else {
                conditions.replica_round_trip
            };
            route.distance = pick_share(round_trip / 2, &mut state.rng);
            route.bytes_per_second = conditions.bytes_per_second;
            route.is_lossy = conditions.is_lossy;
        }
    }

    /// Applies `change` to all routes.
    pub fn update_all_routes(&self, change: impl Fn(&mut Route)) {
        self.state().routes.values_mut().for_each(change);
        self.0.changed.send_modify(|version| *version += 1);
    }

    /// Applies `change` to the routes from and to `machine`.
    pub fn update_all_routes_of(&self, machine: MachineId, change: impl Fn(&mut Route)) {
        let mut state = self.state();
        let routes = state
            .routes
            .iter_mut()
            .filter(|((from, to), _)| [*from, *to].contains(&machine));
        routes.for_each(|(_, route)| change(route));
        self.0.changed.send_modify(|version| *version += 1);
    }

    /// Registers the address of an extra machine, such as the machine that runs processes on cloned data directories.
    /// No faults are injected into that machine's routes.
    pub fn add_machine(&self, machine: MachineId, address: &str) {
        self.state().addresses.insert(address.to_owned(), machine);
    }

    /// Sets the [distance](Route::distance) from one machine to another. Either can be an extra machine.
    pub fn set_distance(&self, from: MachineId, to: MachineId, distance: Duration) {
        self.state().routes.entry((from, to)).or_default().distance = distance;
    }

    /// Makes all further DNS lookups return immediately.
    pub fn remove_lookup_delay(&self) {
        self.state().conditions.lookup_time = Duration::ZERO;
    }

    /// Returns the transport that `process` on `machine` uses to reach its peers.
    pub fn transport(&self, machine: MachineId, process: Arc<SimProcess>) -> ProcessTransport {
        ProcessTransport {
            network: self.clone(),
            machine,
            process,
        }
    }

    /// Registers `process` as the listener on `machine`. `front` handles the incoming streams. Connection attempts fail
    /// while it is `None`, i.e. until the process is serving requests.
    pub fn listen(&self, machine: MachineId, process: Arc<SimProcess>, front: Option<Frontend>) {
        self.state().listeners.insert(machine, Listener { process, front });
    }

    /// Breaks the streams of the crashed process on `machine`.
    pub fn disconnect(&self, machine: MachineId, crash: CrashKind) {
        let mut state = self.state();
        if crash == CrashKind::Kill {
            // The operating system is still up, so new connections fail with `ECONNREFUSED` instead of timing out.
            if let Some(listener) = state.listeners.get_mut(&machine) {
                listener.front = None;
            }
        } else {
            state.listeners.remove(&machine);
        }
        let links: Vec<Arc<Link>> = state.links.iter().filter_map(Weak::upgrade).collect();
        for link in links.into_iter().filter(|link| link.has_endpoint(machine)) {
            state.broken_streams += 1;
            let timeout = state.rng.millis(50, 4000);
            link.close_after(if crash == CrashKind::Kill {
                Duration::ZERO
            } else {
                timeout
            });
        }
    }

    /// Applies `change` to the route from one machine to another, e.g. to partition it or slow it down.
    pub fn update_route(&self, from: MachineId, to: MachineId, change: impl FnOnce(&mut Route)) {
        if let Some(route) = self.state().routes.get_mut(&(from, to)) {
            change(route);
        }
        self.0.changed.send_modify(|version| *version += 1);
    }

    /// Breaks every stream between two machines.
    pub fn reset_streams(&self, one: MachineId, other: MachineId) {
        let mut state = self.state();
        let links: Vec<Arc<Link>> = state.links.iter().filter_map(Weak::upgrade).collect();
        for link in links
            .into_iter()
            .filter(|link| link.has_endpoint(one) && link.has_endpoint(other))
        {
            state.broken_streams += 1;
            link.close_after(Duration::ZERO);
        }
    }

    /// Blocks the streams that other machines open or have opened to `machine`, as a firewall would, until the routes
    /// are healed.
    pub fn block_incoming_streams(&self, machine: MachineId) {
        let mut state = self.state();
        for ((_, to), route) in &mut state.routes {
            route.blocks_connections |= *to == machine;
        }
        let links: Vec<Arc<Link>> = state.links.iter().filter_map(Weak::upgrade).collect();
        for link in links.into_iter().filter(|link| link.is_accepted_by(machine)) {
            state.broken_streams += 1;
            link.close_after(state.rng.millis(50, 4000));
        }
    }

    /// Returns two totals: the number of delivered frames and the number of broken streams.
    pub fn counts(&self) -> (u64, u64) {
        let state = self.state();
        (state.delivered_frames, state.broken_streams)
    }

    fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.0.state.lock()
    }

    fn route(&self, from: MachineId, to: MachineId) -> Route {
        self.state().routes.get(&(from, to)).cloned().unwrap_or_default()
    }

    fn with_rng<T>(&self, generate: impl FnOnce(&mut SeededRng) -> T) -> T {
        generate(&mut self.state().rng)
    }

    fn check_reachability(&self, from: MachineId, to: MachineId) -> ConnectResult {
        let state = self.state();
        let is_blocked = |route: &Route| route.is_partitioned || route.is_paused;
        let is_cut = |pair| state.routes.get(&pair).is_some_and(is_blocked);
        let is_firewalled = state
            .routes
            .get(&(from, to))
            .is_some_and(|route| route.blocks_connections);
        if is_firewalled || is_cut((from, to)) || is_cut((to, from)) {
            return ConnectResult::Unreachable;
        }
        match state.listeners.get(&to) {
            None => ConnectResult::Unreachable,
            Some(listener) if listener.process.is_alive() && listener.front.is_some() => {
                ConnectResult::Listener(listener.clone())
            }
            Some(_) => ConnectResult::ConnectionRefused,
        }
    }

    async fn connect(
        self,
        from: MachineId,
        process: Arc<SimProcess>,
        address: String,
        channel: Channel,
    ) -> io::Result<Duplex> {
        let to = self.state().addresses.get(&address).copied();
        let to = to.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no such address"))?;
        let conditions = self.state().conditions;
        let lookup = (process.name.clone(), address);
        if !self.state().known_addresses.contains(&lookup) {
            tokio::time::sleep(conditions.lookup_time).await;
            self.state().known_addresses.insert(lookup);
        }
        let round_trip = |_| self.pick_delay(from, to) + self.pick_delay(to, from);
        tokio::time::sleep((0..conditions.handshake_round_trips).map(round_trip).sum()).await;
        if !process.is_alive() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        match self.check_reachability(from, to) {
            ConnectResult::Listener(listener) => {
                release::negotiate_version([process.release(), listener.process.release()], channel)?;
                if channel != Channel::Admission && !process.secrets().shares_secret_with(listener.process.secrets()) {
                    return Err(ConnectionError::Unauthenticated.into());
                }
                Ok(self.open_stream((from, process), (to, listener), channel))
            }
            ConnectResult::ConnectionRefused => Err(io::ErrorKind::ConnectionRefused.into()),
            ConnectResult::Unreachable => {
                let timeout = self.with_rng(|rng| rng.millis(200, 2000));
                tokio::time::sleep(timeout).await;
                Err(io::ErrorKind::TimedOut.into())
            }
        }
    }

    /// Creates a stream, passes one end to the listening process, and returns the other end.
    fn open_stream(&self, near: (MachineId, Arc<SimProcess>), far: (MachineId, Listener), channel: Channel) -> Duplex {
        let (from, dialer) = near;
        let (to, listener) = far;
        let link = Arc::new(Link::new(from, to, channel));
        let mut state = self.state();
        state.links.retain(|link| link.strong_count() > 0);
        state.links.push(Arc::downgrade(&link));
        drop(state);
        let (near_tx, out) = mpsc::channel(QUEUED_FRAMES_MAX);
        let (into_far, far_rx) = mpsc::channel(QUEUED_FRAMES_MAX);
        let (far_tx, back) = mpsc::channel(QUEUED_FRAMES_MAX);
        let (into_near, near_rx) = mpsc::channel(QUEUED_FRAMES_MAX);
        let near = Duplex::new(near_tx, near_rx);
        let far = Duplex::new(far_tx, far_rx);
        let processes = [dialer, listener.process];
        let progress = [near.delivery.clone(), far.delivery.clone()];
        let flow = |route| Flow::new(self.clone(), link.clone(), route, processes.clone(), progress.clone());
        tokio::spawn(flow((from, to)).run(out, into_far));
        tokio::spawn(flow((to, from)).run(back, into_near));
        if let Some(front) = listener.front {
            tokio::spawn(async move { front.accept(channel, far).await });
        }
        near
    }

    /// Picks a random delay for a packet.
    fn pick_delay(&self, from: MachineId, to: MachineId) -> Duration {
        let route = self.route(from, to);
        route.pick_delay(&mut self.state().rng)
    }

    fn record_delivery(&self, from: MachineId, to: MachineId, channel: Channel, frame: &[u8]) {
        self.state().delivered_frames += 1;
        let hash = match channel {
            Channel::Control | Channel::Service | Channel::Admission => self.0.trace.hash_message(frame),
            Channel::Append | Channel::Bulk => xxhash_rust::xxh3::xxh3_64(frame),
        };
        self.0.trace.hash_event(
            "frame",
            &[from as u64, to as u64, channel as u64, frame.len() as u64, hash],
            &[],
        );
    }
}

/// The transport of one process.
#[derive(Clone)]
pub struct ProcessTransport {
    network: Network,
    machine: MachineId,
    process: Arc<SimProcess>,
}

impl Dial for ProcessTransport {
    fn dial(&self, address: &str, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let network = self.network.clone();
        let process = self.process.clone();
        Box::pin(network.connect(self.machine, process, address.to_owned(), channel))
    }
}

impl std::fmt::Debug for ProcessTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the transport of {}", self.process.name)
    }
}

#[cfg(test)]
mod tests;
