//! Starts and stops the parts of a server, in their order.
//!
//! ```text
//!  start   banner ─► both ports bound ─► HTTP answers "not open" ─► store opens ─► a new node fetches its backup
//!                 ─► inter-node port serves ─► join, form or resume ─► run
//!  stop    backup given up ─► leave, if asked ─► hand leadership over ─► no new HTTP, drain ─► rest archived
//!                 ─► inter-node port closed ─► store closed
//! ```
//!
//! `JoinMethod` chooses how the node comes into a cluster, and `Backups` runs automatic backups and restores.
//!
//! Invariants:
//! * HTTP is there before the store is (docs/operations/upgrades.md, "Start").
//! * Leadership is handed over while HTTP still answers: what comes meanwhile is forwarded.
//! * The drain is bounded, and so is the end of the store.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use auth::{Access, AuditLog};
use backup::archive::{Archiver, Past};
use backup::{AutoBackup, AutoRestore, Restore, Uploader};
use cluster::join::{self, Attempts};
use cluster::registry::{self, Registry};
use cluster::{Bootstrap, Client, Formation, Plan, SecretFile, Server, search};
use discovery::Found;
use http::server::{self, Stopper};
use http::{ApiState, Options};
use net::{Channel, ClusterId, ClusterSecret, Duplex, NodeSecrets, TcpTransport, tls};
use service::{Service, VERSION};
use store::Node;
use store::environment::crash_guard::CrashGuard;
use store::environment::{self, Environment, Random, Runner, log_disk};
use store::error::chain;
use store::member::NamedMember;
use store::node::is_data_directory;
use store::supervisor::{fatal_panic, restart_on_panic, stop_on_panic};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::error::Elapsed;
use tracing::{info, warn};

use crate::commands::recover;
use crate::config::{BackupFiles, Config, Http, Stop};
use crate::extensions;
use crate::process::{
    self, FileShares, Notice, SIGTERM, SeededStream, Signals, WallClock, allow_many_files, memory_bytes, this_machine,
};

#[cfg(test)]
mod tests;

/// Longest wait for the transfer of leadership before the node stops without one.
const HANDOVER_TIME_MAX: Duration = Duration::from_secs(5);

/// Longest wait for the store to close: it finishes the write that is being applied, which may run for hours.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(5);

/// The reason why the server ended other than by request. Each text includes its causes.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Signals, or the machine's randomness.
    #[error("{what}: {source}")]
    Machine {
        /// The operation that failed.
        what: &'static str,
        /// The cause.
        source: io::Error,
    },
    /// The file of users cannot be used.
    #[error(transparent)]
    Users(#[from] auth::Error),
    /// The file of the cluster's secret cannot be used.
    #[error(transparent)]
    Secret(#[from] net::secret::NoSecret),
    /// A port could not be bound.
    #[error("listen on {address} ({flag}): {source}")]
    Bind {
        /// The address.
        address: String,
        /// The flag that names it.
        flag: &'static str,
        /// The cause.
        source: io::Error,
    },
    /// A certificate, key or CA file is of no use.
    #[error("TLS of the {port}: {source}")]
    Tls {
        /// Which port it is for.
        port: &'static str,
        /// The cause.
        source: net::tls::Error,
    },
    /// The file that names other members is of no use.
    #[error(transparent)]
    PeersFile(#[from] recover::Error),
    /// The store could not be opened.
    #[error("{0}")]
    Open(String),
    /// A file of `-auto-backup` or `-auto-restore` is wrong, or there is nothing to restore.
    #[error(transparent)]
    Backup(#[from] backup::Error),
    /// The configuration of change data capture is of no use.
    #[error(transparent)]
    Cdc(#[from] cdc::Error),
    /// The configuration of discovery is of no use.
    #[error(transparent)]
    Discovery(#[from] discovery::Error),
    /// The node could not come into a cluster, or leave it.
    #[error("{}", chain(.0))]
    Cluster(#[from] cluster::Error),
    /// A signal came before the node was in a cluster.
    #[error("{0} came before this node was in a cluster")]
    Interrupted(&'static str),
    /// A task panicked without which the node serves nothing.
    #[error("the {0} panicked, which is a fault of this program: the lines above say where")]
    Panicked(&'static str),
    /// The node stopped itself to protect data.
    #[error("node stopped to protect data: {0}")]
    Stopped(String),
}

/// The parts of a server that runs.
struct Running {
    node: Node,
    service: Service,
    api: Arc<ApiState>,
    inter_node: JoinHandle<()>,
    http: JoinHandle<()>,
    http_stopper: Stopper,
    backups: RunningBackups,
    /// Sends row changes, if the configuration asks for it.
    cdc: Option<Task>,
}

/// Runs a server until it is asked to stop.
///
/// # Errors
///
/// [`Error`]; the process then exits with 1.
pub async fn run(mut config: Config) -> Result<(), Error> {
    let guard = Arc::<CrashGuard>::default();
    let mut signals = Signals::install(Arc::clone(&guard)).map_err(machine("handle signals"))?;
    announce(&config);
    let files = allow_many_files();
    config.store.limits.entry_memory_max = store::share_memory(memory_bytes());
    config.limit_readers(files.readers);
    store::keep_free_space(config.store.disk_watermark / 2);
    let backups = Backups::read(&config.backups)?;
    let cdc = read_cdc(&config)?;
    let access = Arc::new(access(&config)?);
    let cluster = ClusterId::default();
    let secrets = NodeSecrets::new(secret_in_file(&config)?);
    let secret = SecretFile::open(&config.store.dir, secrets.clone())?;
    let ports = Ports::bind(&config, (&cluster, &secrets), files).await?;
    let service = Service::with_access(config.service.clone(), Arc::clone(&access));
    let join_method = JoinMethod::choose(&config, &service)?;
    let api = Arc::new(ApiState::new(api_options(&config, &ports), service.clone()));
    let (http_stopper, stop) = server::stop();
    let http = start_serving("HTTP listener", ports.http.serve(Arc::clone(&api), stop));

    let random = Arc::new(SeededStream::from_system().map_err(machine("read random numbers"))?);
    let transport = TcpTransport::new(config.cluster.connect_timeout, environment::runtime, secrets)
        .with_cluster(cluster)
        .with_tls(ports.connector);
    let environment = environment(&config, transport.clone(), &random, &guard)?;
    let recovery = recover::read_peers(&config.store.dir)?;
    let has_other_members = recovery.is_some();
    let node = open(store_config(&config, recovery, &backups)?, environment, &mut signals).await?;
    recover::make_peers_folder(&config.store.dir)?;
    // A file that has come since it was read counts at the next start.
    if has_other_members {
        recover::finish_peers(&config.store.dir)?;
    }

    let client = Client::with_access(transport, Arc::new(cluster::Counters::new(ports.counters)), access);
    let restore = tokio::select! {
        fetched = backups.fetch(&config.store.dir, &node, &service, join_method.find_cluster(&node, &client)) => fetched?,
        name = signals.next() => return Err(Error::Interrupted(name)),
    };
    service.open(node.clone(), Arc::new(client.clone()), random.next());
    let parts = Parts {
        node: node.clone(),
        client: client.clone(),
        service: service.clone(),
        random,
        secret,
    };
    let (joining, bootstrap) = join_method.begin(&config, parts)?;
    let server = Server::new(node.clone(), service.clone(), bootstrap, client);
    let serving = serve_inter_node(ports.inter_node, node.clone(), server);
    let inter_node = start_serving("inter-node listener", serving);
    let backups = backups.start(&node, &service);
    let restoring = restore.map(|restore| tokio::spawn(restore.install(node.clone(), service.clone())));
    let running = Running {
        backups,
        cdc: cdc.map(|config| start_cdc(config, &node, &service)),
        node,
        service,
        api,
        inter_node,
        http,
        http_stopper,
    };
    let reason = tokio::select! {
        reason = running.live(joining, &config, &mut signals) => reason,
        error = unrestorable(restoring) => Reason::Failed(error),
        task = fatal_panic() => Reason::Failed(Error::Panicked(task)),
    };
    // Also after a failure: the entry that is being applied is not the reason.
    guard.expect_end();
    signals.only_log();
    running.stop(reason, config.stop).await
}

/// Reads the configuration of change data capture, if the flags name one.
fn read_cdc(config: &Config) -> Result<Option<cdc::Config>, Error> {
    let is_wanted = !config.cdc.is_empty();
    Ok(is_wanted.then(|| cdc::Config::read(&config.cdc)).transpose()?)
}

/// Starts to send row changes to the endpoint of `config`.
fn start_cdc(config: cdc::Config, node: &Node, service: &Service) -> Task {
    let (node, service) = (node.clone(), service.clone());
    Task::start("change data capture", move |stop| {
        cdc::Sender::new(config.clone(), node.clone(), service.clone()).run(stop)
    })
}

/// Returns the configuration of the store. `recovery` names the members of `peers.json`, if there is one.
fn store_config(
    config: &Config,
    recovery: Option<Vec<NamedMember>>,
    backups: &Backups,
) -> Result<store::config::Config, Error> {
    Ok(store::config::Config {
        recovery,
        extensions: extensions::offered(config).map_err(|error| Error::Open(format!("{error:#}")))?,
        log_bytes_kept: backups.log_bytes_kept(),
        captures_changes: !config.cdc.is_empty(),
        ..config.store.clone()
    })
}

/// Serves a port. Without it the process is of no use: a panic ends it.
fn start_serving(name: &'static str, serving: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(stop_on_panic(name, serving))
}

/// Opens the store, unless a signal comes first. That may take long if much of the log is still to be applied. A stop
/// meanwhile is as harmless as a crash.
async fn open(settings: store::config::Config, environment: Environment, signals: &mut Signals) -> Result<Node, Error> {
    tokio::select! {
        opened = Node::open(settings, environment) => opened.map_err(open_error),
        name = signals.next() => Err(Error::Interrupted(name)),
    }
}

/// The reason why a server stops.
enum Reason {
    /// A signal that asked the server to stop.
    Signal(&'static str),
    /// An error after which the server must not go on.
    Failed(Error),
}

impl Running {
    /// Comes into a cluster, then runs until there is a reason to stop.
    async fn live(&self, joining: Joining, config: &Config, signals: &mut Signals) -> Reason {
        let formed = tokio::select! {
            formed = joining.run() => formed.map_err(Error::from),
            name = signals.next() => Err(Error::Interrupted(name)),
            reason = self.node.stopped() => Err(Error::Stopped(reason)),
        };
        match formed {
            Ok(()) => {}
            // The cluster has formed meanwhile, so this is a stop like any other.
            Err(Error::Interrupted(name)) if self.node.leader().is_some() => return Reason::Signal(name),
            Err(error) => return Reason::Failed(error),
        }
        info!(
            url = config.service.api_url,
            console = format!("{}/console/", config.service.api_url),
            shell = shell(&config.http),
            "ready to serve"
        );
        process::notify(Notice::Serving);
        tokio::select! {
            name = signals.next() => Reason::Signal(name),
            reason = self.node.stopped() => Reason::Failed(Error::Stopped(reason)),
            never = search::watch_leader(&self.service) => match never {},
        }
    }

    async fn stop(mut self, reason: Reason, stop: Stop) -> Result<(), Error> {
        let name = match reason {
            Reason::Signal(name) => name,
            Reason::Failed(error) => {
                self.inter_node.abort();
                self.http.abort();
                return Err(error);
            }
        };
        info!(signal = name, "stopping");
        process::notify(Notice::Stopping);
        self.api.announce_stop();
        if name == SIGTERM {
            tokio::time::sleep(stop.delay).await;
        }
        self.backups.stop_backup().await;
        if stop.leaves {
            join::leave(&self.node, &self.service).await?;
            info!("left the cluster");
        }
        if stop.steps_down {
            step_down(&self.node).await;
        }
        self.http_stopper.stop();
        let drained = async {
            if let Err(error) = self.http.await {
                warn!(%error, "the HTTP listener broke");
            }
            // Queued writes are acknowledged already: they are sent to the current leader.
            self.service.queue().drain().await;
        };
        if tokio::time::timeout(stop.drain_timeout, drained).await.is_err() {
            warn!(after = ?stop.drain_timeout, "requests in progress cut");
        }
        self.backups.end_archive().await;
        if let Some(cdc) = self.cdc {
            // What it has not sent stays on the disk.
            cdc.stop().await.ok();
        }
        self.inter_node.abort();
        let closed = tokio::time::timeout(CLOSE_TIME_MAX, self.node.shutdown());
        if closed.await.is_err() {
            // The process ends as in a crash: committed entries are in the log.
            warn!(after = ?CLOSE_TIME_MAX, "the store did not close, the next start takes the rest from the log");
        }
        info!("stopped");
        Ok(())
    }
}

/// Returns once it is certain that a backup cannot be restored.
async fn unrestorable(restoring: Option<JoinHandle<Result<(), backup::Error>>>) -> Error {
    match restoring {
        None => std::future::pending().await,
        Some(restoring) => match restoring.await {
            Ok(Ok(())) => std::future::pending().await,
            Ok(Err(error)) => error.into(),
            Err(error) => Error::Stopped(format!("the restore broke off: {error}")),
        },
    }
}

/// Transfers leadership to another voter that is ready. A node that is alone keeps it.
async fn step_down(node: &Node) {
    let me = node.peer().id;
    let has_others = node.members().iter().any(|member| member.voter && member.peer.id != me);
    if !node.is_leader() || !has_others {
        return;
    }
    match node.transfer(None, HANDOVER_TIME_MAX).await {
        Ok(()) => info!("leadership handed over"),
        Err(error) => warn!(%error, "leadership not handed over"),
    }
}

/// Both ports, bound.
struct Ports {
    inter_node: net::Listener,
    http: server::Listener,
    counters: Arc<net::Counters>,
    /// TLS of connections to other nodes.
    connector: Option<tls::Connector>,
}

impl Ports {
    async fn bind(
        config: &Config,
        (cluster, secrets): (&ClusterId, &NodeSecrets),
        files: FileShares,
    ) -> Result<Self, Error> {
        let https = config.http.tls.as_ref().map(|tls| tls.acceptor(server::PROTOCOLS));
        let https = https.transpose().map_err(tls_error("HTTP API"))?;
        let between_nodes = config.cluster.tls.as_ref();
        let between_nodes = between_nodes.map(|tls| tls.between_nodes(&config.cluster.demand));
        let (acceptor, connector) = between_nodes.transpose().map_err(tls_error("inter-node port"))?.unzip();
        let counters = Arc::new(net::Counters::default());
        let address = &config.cluster.bind;
        let binding = net::Listener::bind(address, environment::runtime, Arc::clone(&counters), secrets.clone());
        let inter_node = binding
            .await
            .map_err(bind_error(address, "-raft-addr"))?
            .with_connections_max(files.inter_node.min(net::connection::CONNECTIONS_MAX))
            .with_cluster(cluster.clone())
            .with_tls(acceptor);
        let address = &config.http.bind;
        let http = server::Listener::bind(address)
            .await
            .map_err(bind_error(address, "-http-addr"))?
            .with_connections_max(files.http)
            .with_tls(https);
        if let (Ok(http), Ok(inter_node)) = (http.local_addr(), inter_node.local_addr()) {
            info!(%http, %inter_node, "listening");
        }
        Ok(Self {
            inter_node,
            http,
            counters,
            connector,
        })
    }
}

/// Serves the inter-node port until it is aborted.
async fn serve_inter_node(listener: net::Listener, node: Node, server: Server) {
    let accept = move |channel: Channel, duplex: Duplex, from: SocketAddr| match channel {
        Channel::Service | Channel::Admission => {
            let server = server.clone();
            tokio::spawn(async move { server.serve(channel, duplex, from).await });
        }
        Channel::Control | Channel::Append | Channel::Bulk => {
            let node = node.clone();
            tokio::spawn(async move { node.accept(channel, duplex).await });
        }
    };
    listener.serve(accept).await;
}

fn environment(
    config: &Config,
    transport: TcpTransport,
    random: &Arc<SeededStream>,
    guard: &Arc<CrashGuard>,
) -> Result<Environment, Error> {
    Ok(Environment {
        transport: Arc::new(transport),
        disk: log_disk(&config.store.dir).map_err(open_error)?,
        clock: Arc::new(WallClock),
        random: Arc::clone(random) as Arc<dyn Random>,
        runner: Runner::Threads,
        machine: this_machine(),
        guard: Arc::clone(guard),
    })
}

/// Reads the secret of `-cluster-secret-file`, which joining nodes must know as well, if there is one.
fn secret_in_file(config: &Config) -> Result<Option<ClusterSecret>, Error> {
    let path = config.cluster.secret.as_ref();
    Ok(path.map(|path| ClusterSecret::read(path)).transpose()?)
}

/// Opens the access control, with its audit log.
fn access(config: &Config) -> Result<Access, Error> {
    let access = match &config.users {
        Some(path) => Access::of_file(path, &config.cluster.join_as)?,
        None => Access::open(),
    };
    let audit_log = config.audit_log.as_ref().map(|path| AuditLog::open(path)).transpose();
    Ok(access.with_audit_log(audit_log.map_err(machine("open the file of -audit-log"))?))
}

fn api_options(config: &Config, ports: &Ports) -> Options {
    Options {
        bind: config.http.bind.clone(),
        is_loopback: ports
            .http
            .local_addr()
            .is_ok_and(|address| address.ip().to_canonical().is_loopback()),
        advertised: config.http.advertised.clone(),
        inter_node_bind: config.cluster.bind.clone(),
        tls: config.http.tls.clone(),
        is_inter_node_tls: config.cluster.tls.is_some(),
        allow_origin: config.http.allow_origin.clone(),
        atomic_requests: config.http.atomic_requests,
        body_bytes_max: config.http.body_bytes_max,
        store: config.store.clone(),
        connect_timeout: config.cluster.connect_timeout,
        log_level: config.log_level.clone(),
        is_in_kubernetes: config.is_in_kubernetes,
        command: process::command_line(),
    }
}

/// Returns the command that opens a shell on this node.
fn shell(http: &Http) -> String {
    let scheme = if http.tls.is_some() { "-s https " } else { "" };
    format!("quorlite {scheme}-H {}", http.advertised)
}

/// Prints the banner, and logs what starts: version, command line, node, and flags without effect.
fn announce(config: &Config) {
    // A closed standard output is no reason not to serve.
    let _ = writeln!(io::stdout(), "quorlite {VERSION}: SQLite, replicated");
    info!(
        version = VERSION,
        sqlite = service::node::sqlite_version(),
        os = std::env::consts::OS,
        arch = std::env::consts::ARCH,
        command = process::command_line().join(" "),
        "starting"
    );
    let dir = &config.store.dir;
    info!(node = %config.store.name, address = %config.store.address, dir = %dir.display(), "node");
    if !is_data_directory(dir)
        && let Ok(others) = std::fs::read_dir(dir).map(Iterator::count)
        && others > 0
    {
        info!(dir = %dir.display(), others, "new node in a directory that holds other files");
    }
    for remark in &config.remarks {
        warn!(%remark, "flag without effect");
    }
}

fn machine(what: &'static str) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::Machine { what, source }
}

fn bind_error(address: &str, flag: &'static str) -> impl FnOnce(io::Error) -> Error {
    let address = address.to_owned();
    move |source| Error::Bind { address, flag, source }
}

fn tls_error(port: &'static str) -> impl FnOnce(net::tls::Error) -> Error {
    move |source| Error::Tls { port, source }
}

/// Converts an error of the store, and adds its causes to the text.
fn open_error(error: store::Error) -> Error {
    Error::Open(chain(&error))
}

/// The way in which the node comes into its cluster, as the flags say.
struct JoinMethod {
    plan: Plan,
    /// Number of nodes that form the cluster together. 0: this node forms none with others.
    expect: usize,
    /// The key that this node keeps up to date while it leads.
    registry: Option<Arc<dyn Registry>>,
}

/// The parts of a server that are needed to bring its node into a cluster.
struct Parts {
    node: Node,
    client: Client,
    service: Service,
    random: Arc<SeededStream>,
    secret: SecretFile,
}

/// A node that comes into its cluster.
struct Joining {
    formation: Formation,
    join_method: JoinMethod,
}

impl JoinMethod {
    /// Chooses the way by the flags. Reads the configuration of discovery, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Discovery`]
    fn choose(config: &Config, service: &Service) -> Result<Self, Error> {
        let flags = &config.cluster;
        let expect = usize::try_from(flags.bootstrap_expect).unwrap_or(usize::MAX);
        let timeout = flags.bootstrap_expect_timeout;
        let found = flags.discovery.as_ref();
        let (plan, registry) = match found.map(|options| discovery::open(options, service)).transpose()? {
            None => {
                let attempts = Attempts {
                    targets: flags.join.clone(),
                    passes: flags.join_attempts,
                    interval: flags.join_interval,
                };
                (Plan::from_flags(attempts, expect, timeout), None)
            }
            Some(Found::Targets(targets)) => (Plan::Bootstrap { targets, timeout }, None),
            Some(Found::Registry(registry)) => (Plan::Register(Arc::clone(&registry)), Some(registry)),
        };
        let expect = if matches!(plan, Plan::Bootstrap { .. }) {
            expect
        } else {
            0
        };
        Ok(Self { plan, expect, registry })
    }

    /// Returns the address of another node that is in a cluster with a leader, if this way leads there and `node` is
    /// new.
    async fn find_cluster(&self, node: &Node, client: &Client) -> Option<String> {
        match node.is_initialized() {
            true => None,
            false => self.plan.find_cluster(node, client).await,
        }
    }

    /// Prepares the node to come into a cluster, and to answer other nodes that form one.
    ///
    /// # Errors
    ///
    /// [`Error::Cluster`]
    fn begin(self, config: &Config, parts: Parts) -> Result<(Joining, Arc<Bootstrap>), Error> {
        let Parts {
            node,
            client,
            service,
            random,
            secret,
        } = parts;
        let (dir, me) = (&config.store.dir, node.peer().clone());
        let bootstrap = Arc::new(Bootstrap::open(dir, me, self.expect, client.clone(), secret)?);
        let formation = Formation {
            node,
            bootstrap: Arc::clone(&bootstrap),
            client,
            service,
            random,
            voter: config.store.voter,
        };
        let joining = Joining {
            formation,
            join_method: self,
        };
        Ok((joining, bootstrap))
    }
}

impl Joining {
    /// Brings the node into a cluster. From then on the node reports its leadership to discovery, if the flags ask for
    /// that.
    ///
    /// # Errors
    ///
    /// The errors of [`Formation::run`].
    async fn run(self) -> Result<(), cluster::Error> {
        let Formation {
            node, client, service, ..
        } = &self.formation;
        let (node, client, service) = (node.clone(), client.clone(), service.clone());
        let targets = match &self.join_method.plan {
            Plan::Bootstrap { targets, .. } => Some(Arc::clone(targets)),
            Plan::Resume | Plan::Join(_) | Plan::Register(_) => None,
        };
        self.formation.run(self.join_method.plan).await?;
        if let Some(targets) = targets {
            let watch = move || {
                search::watch_other_clusters(node.clone(), client.clone(), service.clone(), Arc::clone(&targets))
            };
            tokio::spawn(restart_on_panic("discovery check", watch));
        } else if let Some(registry) = self.join_method.registry {
            let report = move || registry::report(node.clone(), client.clone(), service.clone(), Arc::clone(&registry));
            tokio::spawn(restart_on_panic("discovery report", report));
        }
        Ok(())
    }
}

/// Longest wait for the end of a backup that is given up, and for that of the archive.
const END_TIME_MAX: Duration = Duration::from_secs(5);

/// The automatic backups and restores that the files of the configuration describe.
struct Backups {
    backup: Option<AutoBackup>,
    restore: Option<AutoRestore>,
}

/// The tasks that make automatic backups and keep the archive, if the configuration asks for them.
struct RunningBackups {
    uploader: Option<Task>,
    archiver: Option<Task>,
}

/// A task that runs until its sender is gone.
struct Task {
    stopper: watch::Sender<()>,
    handle: JoinHandle<()>,
}

impl Backups {
    /// Reads the files that there are.
    ///
    /// # Errors
    ///
    /// One of the files is wrong.
    fn read(files: &BackupFiles) -> Result<Self, backup::Error> {
        Ok(Self {
            backup: files.backup.as_deref().map(AutoBackup::read).transpose()?,
            restore: files.restore.as_deref().map(AutoRestore::read).transpose()?,
        })
    }

    /// Fetches the backup that is to be restored into this node, if there is one. The node then takes no writes until
    /// that is done. A new node that finds another one in a `cluster` needs no backup: it gets the data from there,
    /// even while the object store cannot be reached.
    ///
    /// # Errors
    ///
    /// No backup could be fetched, or it is of no use.
    async fn fetch(
        &self,
        dir: &Path,
        node: &Node,
        service: &Service,
        cluster: impl Future<Output = Option<String>>,
    ) -> Result<Option<Restore>, backup::Error> {
        let Some(config) = &self.restore else { return Ok(None) };
        let restore = match cluster.await {
            Some(address) => {
                info!(
                    address,
                    "a cluster runs already: this node joins it, and fetches no backup"
                );
                Some(Restore::later(config, dir))
            }
            None => Restore::fetch(config, dir, node, service).await?,
        };
        service.set_restoring(restore.is_some());
        Ok(restore)
    }

    /// Returns the number of bytes of its log that the node must keep for the archive.
    fn log_bytes_kept(&self) -> u64 {
        self.backup.as_ref().map_or(0, AutoBackup::log_bytes_kept)
    }

    /// Starts to make backups, and to keep the archive.
    fn start(self, node: &Node, service: &Service) -> RunningBackups {
        let Some(config) = self.backup else {
            return RunningBackups {
                uploader: None,
                archiver: None,
            };
        };
        if let Some(past) = Past::new(&config, node.clone()) {
            service.open_past(Box::new(past));
        }
        let archiver = config.keeps_archive().then(|| {
            let (config, node, service) = (config.clone(), node.clone(), service.clone());
            Task::start("archive", move |stop| {
                let archiver = Archiver::new(&config, node.clone(), service.clone());
                async move {
                    if let Some(archiver) = archiver {
                        archiver.run(stop).await;
                    }
                }
            })
        });
        let service = service.clone();
        let uploader = Task::start("automatic backups", move |stop| {
            Uploader::new(config.clone(), service.clone()).run(stop)
        });
        RunningBackups {
            uploader: Some(uploader),
            archiver,
        }
    }
}

impl RunningBackups {
    /// Gives up the backup that is being made, and removes its parts.
    async fn stop_backup(&mut self) {
        if let Some(uploader) = self.uploader.take()
            && uploader.stop().await.is_err()
        {
            warn!("a backup was being made: parts of it may be left in the bucket");
        }
    }

    /// Archives the last writes, if this node still leads, and ends the archive. The node must still run.
    async fn end_archive(&mut self) {
        if let Some(archiver) = self.archiver.take()
            && archiver.stop().await.is_err()
        {
            warn!("what was written last is not in the archive: it follows once a node leads again");
        }
    }
}

impl Task {
    fn start<F: Future<Output = ()> + Send + 'static>(
        name: &'static str,
        mut run: impl FnMut(watch::Receiver<()>) -> F + Send + 'static,
    ) -> Self {
        let (stopper, stop) = watch::channel(());
        // On the runtime for transfers, so that packing, encrypting and sending take no time from writes and reads.
        let handle = environment::runtime().spawn(restart_on_panic(name, move || run(stop.clone())));
        Self { stopper, handle }
    }

    /// Stops the task, and waits for its end for a limited time.
    async fn stop(self) -> Result<(), Elapsed> {
        drop(self.stopper);
        tokio::time::timeout(END_TIME_MAX, self.handle).await.map(drop)
    }
}

const BACKUP_USAGE: &str = "Usage: quorlited backup check FILE
       quorlited backup key FILE

check: tries the configuration of -auto-backup or -auto-restore in FILE: writes a small object, reads it and removes it, or looks
whether the backup that is to be restored is there. Prints one line. Exit code 0: it works, 1: it does not.

key: makes a key for encrypted backups, and writes it to FILE, which \"key_file\" of the configuration then names.
";

/// Returns the words after `backup`, or `None` if the first word is another.
fn backup_words(words: &[String]) -> Option<&[String]> {
    match words {
        [first, rest @ ..] if first == "backup" => Some(rest),
        _ => None,
    }
}

/// Runs `quorlited backup`, and returns its exit code. Returns `None` if the words are for something else.
pub fn run_backup_command(words: &[String]) -> Option<ExitCode> {
    let done = match backup_words(words)? {
        [verb, file] if verb == "check" && !file.starts_with('-') => check_backup(Path::new(file)),
        [verb, file] if verb == "key" && !file.starts_with('-') => create_key(Path::new(file)),
        _ => {
            let _ = write!(io::stderr(), "{BACKUP_USAGE}");
            return Some(ExitCode::from(2));
        }
    };
    // If the output is closed, the exit code still reports the result.
    let _ = match &done {
        Ok(line) => writeln!(io::stdout(), "ok: {line}"),
        Err(line) => writeln!(io::stderr(), "failed: {line}"),
    };
    Some(ExitCode::from(u8::from(done.is_err())))
}

fn check_backup(file: &Path) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| error.to_string())?;
    let checked = runtime.block_on(backup::check(file));
    checked.map_err(|error| error.to_string())
}

fn create_key(file: &Path) -> Result<String, String> {
    let public = backup::create_key_file(file).map_err(|error| error.to_string())?;
    Ok(format!(
        "{} has a new key ({public}). Keep a copy of it elsewhere: without it nobody can read the backups",
        file.display()
    ))
}
