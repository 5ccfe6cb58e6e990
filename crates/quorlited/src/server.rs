//! Starts and stops the server's components in order.
//!
//! ```text
//!  startup   print banner ─► bind both ports ─► serve HTTP ("store not open") ─► open store
//!            ─► respond to probes ─► download backup (new node only) ─► serve inter-node port
//!            ─► join, bootstrap or resume ─► run
//!  shutdown  transfer leadership ─► drain transactions ─► leave cluster (optional)
//!            ─► stop accepting HTTP and drain ─► cancel backup, archive the rest ─► close inter-node port ─► close store
//! ```
//!
//! `JoinMethod` determines how the node enters a cluster, and `BackupConfigs` starts automatic backups and restores.
//!
//! The order provides these guarantees:
//!
//! * HTTP is served before the store opens, so that health checks get a response during a long log replay
//!   (docs/operations/monitoring.md, "Health checks").
//! * Leadership is transferred while HTTP is still served, so requests that arrive during the transfer are forwarded to
//!   the new leader.
//! * Open transactions finish before leadership is transferred, so they keep the write lock until they commit.
//! * Draining and the transfer share one `DrainBudget`, and closing the store has its own timeout. With the default
//!   flags, a node exits within 8 seconds, before Docker kills it.

use std::fmt::Display;
use std::fs::Permissions;
use std::io;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use auth::{AccessControl, AuditLog};
use backup::status::BackupStatus;
use backup::{AutoBackup, AutoRestore, Backups, Restore, Scheduler, UNARCHIVED_WRITES_WARNING};
use cluster::diagnosis::{FormationPhase, LeaderWatch};
use cluster::founding::CallWatch;
use cluster::join::JoinOptions;
use cluster::registry::Registry;
use cluster::rejoin::ReplicaRejoin;
use cluster::search_status::ClusterSearchStatus;
use cluster::{Bootstrap, Formation, FormationPlan, PeerClient, PeerServer, SecretFile, join, registry, split};
use discovery::DiscoveryBackend;
use http_api::cdc_status::CdcStatus;
use http_api::server::ShutdownHandle;
use http_api::{ApiOptions, ApiState, Backend, Phase, server};
use net::{Channel, ClusterId, ClusterSecret, Duplex, NodeSecrets, TcpTransport, tls};
use service::{Ingress, Service, VERSION, flusher};
use store::environment::crash_guard::CrashGuard;
use store::environment::{Environment, Random, Runner, open_log_disk};
use store::error::{DataDirError, error_chain};
use store::member::Leadership;
use store::node::{is_data_directory, reject_incompatible_dir};
use store::supervisor::{restart_on_panic, stop_on_panic, wait_for_fatal_panic};
use store::{Node, PageCacheBudget, StopCause, environment};
use telemetry::otlp::Exporter;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio::time::error::Elapsed;
use tracing::{info, warn};

use crate::commands::recover;
use crate::commands::restore::IDENTITY_FILE;
use crate::config::{Config, HttpConfig};
use crate::problems::ProcessChecks;
use crate::process::{
    FileDescriptorBudget, SIGTERM, SecureRandom, ServiceState, ShutdownSignals, WallClock, detect_host_machine,
    raise_open_file_limit,
};
use crate::{allocator, extensions, logging, process, process_metrics};

/// Timeout for closing the store at shutdown. Closing waits for the write that is being applied, and without a timeout
/// a long-running write could delay the exit for hours.
const STORE_CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The time that closing the store may take in addition to the unused part of `-drain-timeout`.
const STORE_CLOSE_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// The time that a leadership transfer may take even if `-drain-timeout` is very short.
const TRANSFER_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// The time that archiving the last writes may take even if draining has used up `-drain-timeout`.
const ARCHIVE_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Timeout for closing the store of an `-ephemeral` node, whose data is about to be deleted.
const EPHEMERAL_CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// How often an `-ephemeral` node checks whether it is ready, so that it can print its URL.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// How long a read replica that has data tries to reach its cluster before it reports to systemd that it has started.
const OFFLINE_START_DELAY: Duration = Duration::from_secs(3);

/// The number of HTTP connections is limited to the memory limit divided by this value, e.g. 1,024 connections for 128
/// MiB. The limit is needed because the memory budget does not track connection buffers or small requests.
const MEMORY_BYTES_PER_CONNECTION: usize = 128 * 1024;

/// The components of a running server.
struct RunningServer {
    node: Node,
    service: Service,
    api: Arc<ApiState>,
    /// The task that accepts connections from other nodes.
    inter_node: JoinHandle<()>,
    /// The task that accepts HTTP connections.
    http: JoinHandle<()>,
    http_shutdown: ShutdownHandle,
    /// The backup scheduler, if automatic backups are enabled.
    backups: Option<BackgroundTask>,
    /// The CDC delivery task, if CDC is enabled.
    cdc: Option<BackgroundTask>,
    /// The task that exports metrics, if `-otlp-endpoint` is set.
    otlp: Option<BackgroundTask>,
}

/// Runs the server until it receives a shutdown signal or fails. An error's message already includes its causes.
pub fn run(mut config: Config) -> Result<()> {
    if let Some(bytes) = config.memory_limit.into_iter().chain(memory::detect_limit()).min() {
        memory::set_limit(bytes);
    }
    store::limit_allocator_arenas();
    process::hide_new_files_from_other_users();
    logging::start(&config.log_level)?;
    if !config.is_ephemeral {
        return process::block_on(run_quorlited(config))?;
    }
    let dir = tempfile::Builder::new()
        .prefix("quorlite-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir();
    let dir = dir.map_err(could_not("create a temporary data directory"))?;
    config.store.dir = dir.path().to_owned();
    process::block_on(run_quorlited(config))??;
    dir.close().map_err(could_not("remove the temporary data directory"))
}

/// Starts the components, serves requests, and stops the components.
async fn run_quorlited(mut config: Config) -> Result<()> {
    let crash_guard = Arc::<CrashGuard>::default();
    let mut signals =
        ShutdownSignals::install(Arc::clone(&crash_guard)).map_err(could_not("install signal handlers"))?;
    reject_incompatible_dir(&config.store.dir).map_err(error_with_causes)?;
    log_startup(&config);
    let fd_budget = apply_resource_limits(&mut config)?;
    let backup_configs = BackupConfigs::read(&config)?;
    let cdc = read_cdc_config(&config)?;
    let cluster_id = ClusterId::default();
    let secrets = NodeSecrets::new(read_cluster_secret(&config)?);
    let access = Arc::new(load_access_control(&config, secrets.clone())?);
    let secret_file = SecretFile::open(&config.store.dir, secrets.clone()).map_err(error_with_causes)?;
    let metrics = metrics::Registry::default();
    let exporter = create_exporter(&config, &metrics)?;
    let listeners = Listeners::bind(&mut config, &cluster_id, &secrets, fd_budget, &metrics).await?;
    process_metrics::register(&metrics, &config.store, &access, &listeners.tls_ports);
    let (ingress, batches) = Ingress::new(config.service.clone(), Arc::clone(&access), metrics.clone());
    let join_method = JoinMethod::from_config(&config)?;
    warn_if_open_to_network(&config, &listeners);
    let api = build_api_state(&config, &listeners, ingress.clone());
    let otlp = start_telemetry(&config, &api, exporter);
    let (http_shutdown, stop) = server::shutdown_channel();
    let http = spawn_listener("HTTP listener", listeners.http.serve(Arc::clone(&api), stop));

    let random = Arc::new(SecureRandom::from_system().map_err(could_not("read a random seed"))?);
    let transport = build_transport(&config, secrets.clone(), cluster_id.clone()).with_tls(listeners.connector);
    let environment = build_environment(&config, transport.clone(), &random, &crash_guard, metrics)?;
    let node = open_store(&config, &backup_configs, cdc.as_ref(), environment, &mut signals).await?;
    backup_configs.check_directory(&node)?;
    let client = PeerClient::with_access(transport.clone(), node.metrics(), Arc::clone(&access));
    let service = Service::new(ingress, node.clone(), Arc::new(client.clone()), random.next());
    let backend = build_backend(service.clone(), &backup_configs, &join_method);
    api.startup.enter(Phase::Preparing(service.clone()));
    let checks = ProcessChecks {
        node: node.clone(),
        access,
        queries: Arc::clone(&service.reads().queries),
        secrets,
        backup_status: backend.backups.status().clone(),
        transport,
        tls_ports: listeners.tls_ports,
        join_policy: config.join_policy(),
    };
    checks.start();

    let dir = &config.store.dir;
    let call_watch = CallWatch::open(dir, node.clone(), cluster_id.watch_callers()).map_err(error_with_causes)?;
    tokio::spawn(stop_on_panic("cluster check", call_watch.run()));
    let expect = join_method.bootstrap_expect;
    let bootstrap = Bootstrap::open(dir, node.peer().clone(), expect, client.clone(), secret_file);
    let bootstrap = Arc::new(bootstrap.map_err(error_with_causes)?);
    let server = PeerServer::new(node.clone(), service.clone(), Arc::clone(&bootstrap), client.clone());
    let server = server.with_join_policy(config.join_policy());
    let (inter_node, is_open) = serve_inter_node(listeners.inter_node, node.clone(), server);
    let prepare = async {
        let checked = split::check_at_startup(&join_method.plan, expect, &node, &client, &config.service.api_url).await;
        checked
            .inspect_err(|_| crash_guard.expect_exit())
            .map_err(error_with_causes)?;
        apply_foreign_keys_flag(&config, &node).await;
        let find_cluster = join_method.find_cluster(&node, &client);
        anyhow::Ok(backup_configs.download_backup(&node, find_cluster).await?)
    };
    let restore = tokio::select! {
        prepared = prepare => prepared?,
        name = signals.next() => return Err(interrupted_error(name)),
    };
    flusher::spawn(&service, batches);
    api.startup.enter(Phase::Serving(Arc::clone(&backend)));
    is_open.send_replace(true);
    let formation = Formation {
        node: node.clone(),
        bootstrap,
        client,
        search_status: join_method.search_status.clone(),
        api_url: config.service.api_url.clone(),
        random,
        is_voter: config.store.voter,
    };
    let backup_status = backend.backups.status();
    let backups = backup_configs.start(dir, &service, backup_status);
    let restore_task = restore.map(|restore| tokio::spawn(restore.install(backend.backups.clone())));
    let running = RunningServer {
        backups,
        cdc: cdc.map(|config| start_cdc(config, node.clone(), Arc::clone(&backend.cdc_status))),
        otlp,
        node,
        service,
        api,
        inter_node,
        http,
        http_shutdown,
    };
    let serving = running.serve(join_method, formation, &config, &mut signals);
    let reason = wait_for_stop_reason(serving, restore_task).await;
    // Record that this exit is intentional, even after a failure. Otherwise, the crash guard would count the exit at
    // the next startup as a crash caused by the log entry that is currently being applied.
    crash_guard.expect_exit();
    signals.ignore_further_signals();
    running.shutdown(reason, &config).await
}

/// Waits until `serving` ends, the automatic restore fails, or an essential task panics.
async fn wait_for_stop_reason(
    serving: impl Future<Output = StopReason>,
    restore_task: Option<JoinHandle<Result<(), backup::Error>>>,
) -> StopReason {
    tokio::select! {
        reason = serving => reason,
        error = wait_for_restore_failure(restore_task) => StopReason::Failed(error),
        task = wait_for_fatal_panic() => StopReason::Failed(anyhow!("the {task} panicked; this is a bug (see the panic message above)")),
    }
}

/// Applies the resource limits: those that are derived from the file descriptor limit and the memory limit, and the disk
/// space reserve, which is derived from `-disk-watermark`.
fn apply_resource_limits(config: &mut Config) -> Result<FileDescriptorBudget> {
    let mut fd_budget = raise_open_file_limit();
    memory::start_backstop(allocator::release_free_memory).map_err(could_not("start the memory monitor"))?;
    // A committed entry cannot be rejected, so applying it may use up to half of the memory limit, even if that exceeds
    // the memory budgeted for writes. If memory then runs low, the memory monitor that was started above cancels the
    // largest requests.
    config.store.limits.entry_memory_max = i64::try_from(memory::limit() / 2).unwrap_or(i64::MAX);
    fd_budget.http = fd_budget.http.min(memory::limit() / MEMORY_BYTES_PER_CONNECTION);
    config.limit_readers(fd_budget.readers.min(PageCacheBudget::for_readers().connections_max));
    service::changes::limit_streams(fd_budget.streams);
    service::transfer::limit_downloads(fd_budget.downloads);
    let open_max = &mut config.store.transactions.open_max;
    *open_max = PageCacheBudget::for_forks().connections_max.min(*open_max);
    // Stop SQLite from growing its files once free space falls below half of `-disk-watermark`. The remaining space
    // lets the node keep appending to the Raft log on a nearly full disk.
    store::reserve_free_space(config.store.disk_watermark / 2);
    Ok(fd_budget)
}

/// Applies `-fk` if it is new, and from then on reports when it differs from the cluster setting.
async fn apply_foreign_keys_flag(config: &Config, node: &Node) {
    let flag = config.foreign_keys_flag;
    if let Err(error) = flag.apply_and_record(node, &config.store.dir).await {
        warn!(error = error_chain(&error), "could not apply or record -fk");
    }
    let node = node.clone();
    tokio::spawn(restart_on_panic("-fk check", move || {
        flag.report_difference(node.clone())
    }));
}

/// Reads the CDC configuration, if `-cdc-config` is set.
fn read_cdc_config(config: &Config) -> Result<Option<cdc::Config>> {
    let is_enabled = !config.cdc.is_empty();
    Ok(is_enabled.then(|| cdc::Config::read(&config.cdc)).transpose()?)
}

/// Starts the task that delivers row changes to the configured endpoint.
fn start_cdc(config: cdc::Config, node: Node, status: Arc<CdcStatus>) -> BackgroundTask {
    BackgroundTask::start("change data capture", move |stop| {
        cdc::CdcSender::new(config.clone(), node.clone(), Arc::clone(&status)).run(stop)
    })
}

/// Creates the OTLP exporter, if `-otlp-endpoint` is set.
fn create_exporter(config: &Config, metrics: &metrics::Registry) -> Result<Option<Exporter>> {
    let create = |options| Exporter::new(options, metrics, &config.store.name, VERSION);
    let exporter = config.otlp.clone().map(create).transpose();
    exporter.map_err(could_not("configure the OTLP export"))
}

/// Loads the metrics history, takes its first sample, and starts the task of `exporter`.
fn start_telemetry(config: &Config, api: &ApiState, exporter: Option<Exporter>) -> Option<BackgroundTask> {
    api.history.load(&config.store.dir, &config.store.name);
    api.history.record_sample();
    let exporter = Arc::new(exporter?);
    api.otlp.get_or_init(|| Arc::clone(&exporter));
    Some(BackgroundTask::start("OTLP export", move |stop| {
        Arc::clone(&exporter).run(stop)
    }))
}

/// Spawns a listener task. The server cannot work without its listeners, so a panic terminates the process.
fn spawn_listener(name: &'static str, serving: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(stop_on_panic(name, serving))
}

/// Opens the store, unless a shutdown signal arrives first. Opening can be slow if many log entries must be replayed.
/// Interrupting it is safe, because the next startup recovers in the same way as after a crash.
async fn open_store(
    config: &Config,
    backups: &BackupConfigs,
    cdc: Option<&cdc::Config>,
    environment: Environment,
    signals: &mut ShutdownSignals,
) -> Result<Node> {
    let dir = &config.store.dir;
    let settings = store::config::Config {
        recovery: recover::read_peers_file(dir)?,
        extensions: extensions::collect_available_extensions(config).map_err(|error| anyhow!("{error:#}"))?,
        retained_log_bytes: backups.retained_log_bytes(),
        captured_tables: cdc.map(cdc::Config::needed_tables),
        delivers_changes: !config.cdc.is_empty(),
        // `split::check_at_startup` ends the wait.
        waits_to_lead_alone: !config.cluster.join.is_empty() || config.cluster.discovery.is_some(),
        ..config.store.clone()
    };
    let has_peers_file = settings.recovery.is_some();
    let node = tokio::select! {
        opened = Node::open(settings, environment) => opened.map_err(|error| match error {
            store::Error::DataDir(DataDirError::LastCopy(_)) => error.into(),
            _ => error_with_causes(error),
        })?,
        name = signals.next() => return Err(interrupted_error(name)),
    };
    if let Err(error) = CrashGuard::record_fatal_signals(dir) {
        warn!(%error, "could not install crash handlers; if a write crashes the process, the node may be unable to identify \
             that write as the cause");
    }
    recover::create_peers_file_dir(dir)?;
    if let Err(error) = recover::record_backup_config_path(dir, config.auto_backup.as_deref()) {
        warn!(%error, "could not record the path of the -auto-backup file; pass it to quorlited recover if necessary");
    }
    // Rename `peers.json` only if the store has just applied it. A file that an operator created after the read above
    // must keep its name, so that it takes effect at the next startup.
    if has_peers_file {
        recover::mark_peers_file_applied(dir)?;
    }
    Ok(node)
}

/// The reason why the server is stopping.
enum StopReason {
    /// A signal requested a graceful shutdown. Contains the name of the signal.
    Signal(&'static str),
    /// A fatal error occurred.
    Failed(Error),
}

impl From<StopCause> for StopReason {
    fn from(cause: StopCause) -> Self {
        Self::Failed(convert_stop_cause(cause))
    }
}

fn convert_stop_cause(cause: StopCause) -> Error {
    match cause {
        StopCause::Failure(reason) => anyhow!("node stopped to protect data: {reason}"),
        StopCause::LastCopy(message) => store::Error::DataDir(DataDirError::LastCopy(message)).into(),
    }
}

/// Returns whether `error`, which [`run`] has returned, means that the node must not be restarted, because it may have the
/// last copy of acknowledged writes.
pub fn is_last_copy_error(error: &Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(store::Error::DataDir(DataDirError::LastCopy(_)))
    )
}

impl RunningServer {
    /// Joins, bootstraps or resumes a cluster, and then serves requests until a shutdown signal arrives or a fatal
    /// error occurs.
    async fn serve(
        &self,
        join: JoinMethod,
        formation: Formation,
        config: &Config,
        signals: &mut ShutdownSignals,
    ) -> StopReason {
        let leader_watch = LeaderWatch {
            node: self.node.clone(),
            client: formation.client.clone(),
            service: self.service.clone(),
            search_status: join.search_status.clone(),
            location: join.plan.location(),
        };
        let rejoin = ReplicaRejoin {
            formation: formation.clone(),
            plan: join.plan.clone(),
        };
        // A replica learns the cluster ID together with the database, which may predate its own join.
        let membership = self.node.membership();
        let mut members = membership.members().into_iter();
        let own_record = members.find(|member| member.peer.id == self.node.peer().id);
        let is_voter = own_record.map_or(formation.is_voter, |member| member.voter);
        let can_serve_offline = !is_voter && membership.cluster_id() != 0;
        tokio::select! {
            never = report_offline_start(), if can_serve_offline => never,
            joined = join.run(formation) => if let Err(error) = joined {
                return StopReason::Failed(error_with_causes(error));
            },
            // A node that already knows a leader is a cluster member, so it shuts down gracefully instead of failing.
            name = signals.next() => return match self.node.leader() {
                Some(_) => StopReason::Signal(name),
                None if can_serve_offline => StopReason::Signal(name),
                None => StopReason::Failed(interrupted_error(name)),
            },
            reason = self.node.wait_stopped() => return reason.into(),
            never = leader_watch.run(FormationPhase::Searching) => never,
        }
        info!(
            url = config.service.api_url,
            console = format!("{}/console/", config.service.api_url),
            shell = format_shell_command(&config.http),
            "ready to serve"
        );
        process::notify_systemd(ServiceState::Ready);
        tokio::select! {
            name = signals.next() => StopReason::Signal(name),
            reason = self.node.wait_stopped() => reason.into(),
            never = leader_watch.run(FormationPhase::Finished) => never,
            never = rejoin.run() => never,
            never = self.print_url_when_ready(&config.service.api_url), if config.is_ephemeral => never,
        }
    }

    /// Waits until the node accepts writes, and then prints its URL for the program that started the node.
    async fn print_url_when_ready(&self, url: &str) -> ! {
        let is_ready = || self.node.is_leader(Leadership::Current) && self.node.status().ready;
        while !is_ready() || self.node.writer().check_not_restoring().is_err() {
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
        let _ = writeln!(io::stdout(), "{url}");
        std::future::pending().await
    }

    /// Stops an `-ephemeral` node without waiting for requests. Closing the store ensures that no new files appear
    /// while the data directory is being removed.
    async fn stop_immediately(self, reason: StopReason) -> Result<()> {
        self.inter_node.abort();
        self.http.abort();
        let _ = tokio::time::timeout(EPHEMERAL_CLOSE_TIMEOUT, self.node.shutdown()).await;
        match reason {
            StopReason::Signal(_) => Ok(()),
            StopReason::Failed(error) => Err(error),
        }
    }

    /// Shuts down gracefully after a signal, or aborts the listeners after a fatal error. Also fails if queued writes
    /// are lost during the shutdown.
    async fn shutdown(mut self, reason: StopReason, config: &Config) -> Result<()> {
        if config.is_ephemeral {
            return self.stop_immediately(reason).await;
        }
        let shutdown = &config.shutdown;
        let name = match reason {
            StopReason::Signal(name) => name,
            StopReason::Failed(error) => {
                self.inter_node.abort();
                self.http.abort();
                return Err(error);
            }
        };
        info!(signal = name, "stopping");
        process::notify_systemd(ServiceState::Stopping);
        self.api.announce_stop();
        self.node.handover().announce_shutdown();
        let queue = self.service.queue();
        let dropped_earlier = queue.dropped_count();
        queue.begin_drain();
        // `/readyz` now fails. After SIGTERM, keep serving for a while so that load balancers can notice the failure
        // and stop routing to this node. The delay is skipped for SIGINT (Ctrl-C).
        if name == SIGTERM {
            tokio::time::sleep(shutdown.delay).await;
        }
        let budget = DrainBudget::start(shutdown.drain_timeout);
        if !self.hand_over_and_drain_transactions(config, &budget).await {
            warn!("timed out waiting for open transactions (-drain-timeout)");
        }
        if shutdown.leaves_cluster {
            // A node that has left the cluster cannot submit writes.
            queue.close();
            self.service.drain(async {}, budget.time_before_reserve()).await;
            join::leave(&self.node, &self.service, config.progress_timeout())
                .await
                .map_err(error_with_causes)?;
            info!("left the cluster");
        }
        // This node may have had no successor earlier, or may have been elected since.
        if shutdown.transfers_leadership && needs_successor(&self.node) {
            let timeout = budget.time_before_reserve().max(TRANSFER_TIMEOUT_MIN);
            log_transfer(self.node.handover().hand_over_leadership(timeout).await);
        }
        self.http_shutdown.stop();
        let requests = async {
            if let Err(error) = (&mut self.http).await {
                warn!(%error, "HTTP listener failed");
            }
        };
        if !self.service.drain(requests, budget.final_timeout()).await {
            warn!(after = ?shutdown.drain_timeout, "timed out waiting for in-flight requests and queued writes (-drain-timeout); canceling the \
                 remaining requests and writes");
        }
        // A request that is still running must not queue a write that would be missing from the count below.
        queue.close();
        // The scheduler uploads the remaining entries, so the store must still be open.
        if let Some(backups) = self.backups {
            stop_backups(backups, &self.service, &budget).await;
        }
        if let Some(cdc) = self.cdc {
            // A timeout is harmless here: undelivered changes remain on disk and are delivered later.
            cdc.stop(TASK_STOP_TIMEOUT).await.ok();
        }
        self.inter_node.abort();
        self.api.history.save(&config.store.dir, &config.store.name);
        let timeout = STORE_CLOSE_TIMEOUT.min(STORE_CLOSE_TIMEOUT_MIN + budget.remaining());
        tokio::join!(stop_otlp(self.otlp, timeout), close_store(&self.node, timeout));
        if let Some(cause) = self.node.stop_cause() {
            return Err(convert_stop_cause(cause));
        }
        info!("stopped");
        match queue.unapplied_count() - dropped_earlier {
            0 => Ok(()),
            lost => Err(anyhow!(
                "could not apply {lost} of the queued writes before stopping; they may be lost; see the log for the reason"
            )),
        }
    }

    /// Transfers leadership, and waits for the open transactions. Returns whether all of them have ended in time.
    async fn hand_over_and_drain_transactions(&self, config: &Config, budget: &DrainBudget) -> bool {
        let transactions = self.service.transactions();
        transactions.begin_drain();
        let mut deadline = budget.transactions_deadline();
        // Other nodes cannot begin write transactions until this node has handed over, so that comes first.
        if config.shutdown.transfers_leadership && needs_successor(&self.node) {
            let handover = self.node.handover();
            let transfer = handover.hand_over_after_write_lock(deadline, budget.transfer_deadline());
            log_transfer(transfer.await);
            // Transactions that have waited for the write lock until now need time to finish.
            deadline = (Instant::now() + budget.reserve()).clamp(deadline, budget.transfer_deadline());
        }
        transactions.drain(deadline).await
    }
}

/// Completes the startup of a read replica that is still searching for its cluster, so that systemd can start the units
/// that read from it.
async fn report_offline_start() -> ! {
    tokio::time::sleep(OFFLINE_START_DELAY).await;
    info!("this read replica has not reached its cluster yet; serving reads at level none");
    process::notify_systemd(ServiceState::Ready);
    std::future::pending().await
}

/// Divides `-drain-timeout` among the steps of a shutdown. A step that ends early leaves its time to the later steps.
///
/// ```text
///  0 ── holder of the write lock, and other transactions ── 3/5 ── 4/5 ── requests and queued writes ── 1
///               └─ the leadership transfer, as soon as the lock is free ─┘
/// ```
struct DrainBudget {
    started_at: Instant,
    timeout: Duration,
}

impl DrainBudget {
    fn start(timeout: Duration) -> Self {
        let started_at = Instant::now();
        Self { started_at, timeout }
    }

    fn transactions_deadline(&self) -> Instant {
        self.started_at + self.timeout / 5 * 3
    }

    fn transfer_deadline(&self) -> Instant {
        self.transactions_deadline() + TRANSFER_TIMEOUT_MIN.max(self.timeout / 5)
    }

    fn remaining(&self) -> Duration {
        self.timeout.saturating_sub(self.started_at.elapsed())
    }

    /// Returns the time that is reserved for running requests and queued writes.
    fn reserve(&self) -> Duration {
        self.timeout / 5
    }

    fn time_before_reserve(&self) -> Duration {
        self.remaining().saturating_sub(self.reserve())
    }

    /// Returns the timeout of the last step, which keeps its reserve even if leaving the cluster was slow.
    fn final_timeout(&self) -> Duration {
        self.remaining().max(self.reserve())
    }

    /// Returns the time for archiving the last writes. A short `-drain-timeout` does not reduce it.
    fn archive_timeout(&self) -> Duration {
        let unused = self
            .timeout
            .max(TASK_STOP_TIMEOUT)
            .saturating_sub(self.started_at.elapsed());
        unused.clamp(ARCHIVE_TIMEOUT_MIN, TASK_STOP_TIMEOUT)
    }
}

/// Stops the backup scheduler, which archives the last writes.
async fn stop_backups(scheduler: BackgroundTask, service: &Service, budget: &DrainBudget) {
    // A leader must not acknowledge another node's write after its last upload.
    service.drain_forwarded(budget.remaining().min(budget.reserve())).await;
    if scheduler.stop(budget.archive_timeout()).await.is_err() {
        warn!(
            error = "timed out stopping automatic backups",
            "{UNARCHIVED_WRITES_WARNING}"
        );
    }
}

/// Stops the OTLP exporter, which exports the metrics once more unless that takes longer than `timeout`.
async fn stop_otlp(exporter: Option<BackgroundTask>, timeout: Duration) {
    if let Some(exporter) = exporter
        && exporter.stop(timeout).await.is_err()
    {
        warn!(after = ?timeout, "timed out exporting the final metrics");
    }
}

/// Closes the store, unless that takes longer than `timeout`.
async fn close_store(node: &Node, timeout: Duration) {
    if tokio::time::timeout(timeout, node.shutdown()).await.is_err() {
        // Exit without waiting for the store. This is equivalent to a crash, which is safe because committed entries
        // are durable in the Raft log and are replayed at the next startup.
        warn!(after = ?timeout, "timed out closing the database; unapplied entries will be replayed from the Raft log at the next \
             startup");
    }
}

/// Waits for the `-auto-restore` task to fail, and returns its error. Never completes if the restore succeeds or no
/// restore is running.
async fn wait_for_restore_failure(restore_task: Option<JoinHandle<Result<(), backup::Error>>>) -> Error {
    match restore_task {
        None => std::future::pending().await,
        Some(restore_task) => match restore_task.await {
            Ok(Ok(())) => std::future::pending().await,
            Ok(Err(error)) => error.into(),
            Err(error) => anyhow!("node stopped to protect data: the -auto-restore task failed: {error}"),
        },
    }
}

/// Returns whether this node is the leader of a cluster with other voters, which would have to wait for an election
/// timeout if this node simply stopped.
fn needs_successor(node: &Node) -> bool {
    let me = node.peer().id;
    let mut members = node.membership().members().into_iter();
    node.is_leader(Leadership::Elected) && members.any(|member| member.voter && member.peer.id != me)
}

fn log_transfer(result: Result<(), store::Error>) {
    match result {
        Ok(()) => info!("transferred leadership"),
        Err(error) => warn!(%error, "could not transfer leadership"),
    }
}

/// The bound HTTP and inter-node listeners.
struct Listeners {
    inter_node: net::PeerListener,
    http: server::HttpListener,
    /// The TLS connector for outgoing connections to other nodes.
    connector: Option<tls::Connector>,
    /// The acceptors of the ports that use TLS, by port name.
    tls_ports: Vec<(&'static str, tls::Acceptor)>,
}

impl Listeners {
    fn is_http_on_loopback(&self) -> bool {
        let address = self.http.local_addr();
        address.is_ok_and(|address| address.ip().to_canonical().is_loopback())
    }

    /// Loads the TLS certificates and binds both ports. Connections are not accepted yet.
    async fn bind(
        config: &mut Config,
        cluster: &ClusterId,
        secrets: &NodeSecrets,
        fd_budget: FileDescriptorBudget,
        metrics: &metrics::Registry,
    ) -> Result<Self> {
        let https = config
            .http
            .tls
            .as_ref()
            .map(|tls| tls.create_acceptor(http_api::ALPN_PROTOCOLS));
        let https = https.transpose().map_err(could_not("configure TLS for the HTTP API"))?;
        let node_tls = config.cluster.tls.as_ref();
        let node_tls = node_tls.map(|tls| tls.create_inter_node_tls(&config.cluster.peer_verification));
        let (acceptor, connector) = node_tls
            .transpose()
            .map_err(could_not("configure TLS for the inter-node port"))?
            .unzip();
        let tls_ports = [("http", https.clone()), ("raft", acceptor.clone())].into_iter();
        let tls_ports = tls_ports.filter_map(|(port, tls)| Some((port, tls?))).collect();
        let address = &config.cluster.bind;
        let binding = net::PeerListener::bind(address, environment::transfer_runtime, metrics, secrets.clone());
        let inter_node = binding
            .await
            .map_err(could_not(format!("listen on {address} (-raft-addr)")))?
            .with_connections_max(fd_budget.inter_node.min(net::connection::CONNECTIONS_MAX))
            .with_progress_timeout(config.progress_timeout())
            .with_cluster(cluster.clone())
            .with_tls(acceptor);
        let address = &config.http.bind;
        let http = server::HttpListener::bind(address)
            .await
            .map_err(could_not(format!("listen on {address} (-http-addr)")))?
            .with_connections_max(fd_budget.http)
            .with_tls(https);
        if let (Ok(http), Ok(inter_node)) = (http.local_addr(), inter_node.local_addr()) {
            info!(%http, %inter_node, "listening");
            if config.is_ephemeral {
                config.use_bound_ports(http.port(), inter_node.port());
            }
        }
        Ok(Self {
            inter_node,
            http,
            connector,
            tls_ports,
        })
    }
}

/// Spawns the task that accepts connections from other nodes. It passes each connection to the handler for its channel,
/// which identifies the type of traffic, e.g. Raft messages or join requests.
///
/// Connections wait until the returned sender reports that the node is serving. Probes are the exception, because nodes
/// that start together would otherwise wait for each other's responses until their probes time out. So are the
/// Raft connections to a member, which an old copy of a single node needs to catch up before it may serve.
fn serve_inter_node(
    listener: net::PeerListener,
    node: Node,
    server: PeerServer,
) -> (JoinHandle<()>, watch::Sender<bool>) {
    let (open_sender, is_open) = watch::channel(false);
    let server = server.with_open_signal(is_open.clone());
    let accept = move |channel: Channel, duplex: Duplex, from: SocketAddr| {
        let node = node.clone();
        let server = server.clone();
        let mut is_open = is_open.clone();
        tokio::spawn(async move {
            let must_wait = match channel {
                Channel::Admission => false,
                Channel::Service => true,
                Channel::Control | Channel::Append | Channel::Bulk => !node.membership().is_initialized(),
            };
            if must_wait && is_open.wait_for(|is_open| *is_open).await.is_err() {
                return;
            }
            match channel {
                Channel::Service | Channel::Admission => server.serve(channel, duplex, from).await,
                Channel::Control | Channel::Append | Channel::Bulk => node.serve_peer_stream(channel, duplex).await,
            }
        });
    };
    (
        spawn_listener("inter-node listener", listener.serve(accept)),
        open_sender,
    )
}

fn build_transport(config: &Config, secrets: NodeSecrets, cluster_id: ClusterId) -> TcpTransport {
    TcpTransport::new(config.cluster.connect_timeout, environment::transfer_runtime, secrets)
        .with_progress_timeout(config.progress_timeout())
        .with_cluster(cluster_id)
}

/// Builds the production environment: TCP connections, the real disk and clock, and background threads.
fn build_environment(
    config: &Config,
    transport: TcpTransport,
    random: &Arc<SecureRandom>,
    crash_guard: &Arc<CrashGuard>,
    metrics: metrics::Registry,
) -> Result<Environment> {
    Ok(Environment {
        transport: Arc::new(transport),
        disk: open_log_disk(&config.store.dir).map_err(error_with_causes)?,
        clock: Arc::new(WallClock),
        random: Arc::clone(random) as Arc<dyn Random>,
        runner: Runner::Threads,
        machine: detect_host_machine(),
        crash_guard: Arc::clone(crash_guard),
        metrics,
    })
}

/// Reads the pre-shared secret from `-cluster-secret-file`, if the flag is set. Joining nodes must have the same
/// secret.
fn read_cluster_secret(config: &Config) -> Result<Option<ClusterSecret>> {
    let path = config.cluster.secret_file.as_ref();
    Ok(path.map(|path| ClusterSecret::read(path)).transpose()?)
}

/// Loads the users file and opens the audit log.
fn load_access_control(config: &Config, secrets: NodeSecrets) -> Result<AccessControl> {
    let access = match &config.users_file {
        Some(path) => AccessControl::from_file(path, &config.cluster.join_as)?,
        None => AccessControl::disabled(),
    };
    let access = access.with_ticket_key(move || Some(secrets.generated()?.derive_key("sign tickets")));
    let audit_log = config.audit_log.as_ref().map(|path| AuditLog::open(path)).transpose();
    Ok(access.with_audit_log(audit_log.map_err(could_not("open the audit log (-audit-log)"))?))
}

fn warn_if_open_to_network(config: &Config, listeners: &Listeners) {
    if config.users_file.is_none() && !listeners.is_http_on_loopback() {
        warn!(
            address = config.http.bind,
            hint = "set -auth; see docs/operations/access-control.md",
            "authentication is disabled, so every client that can connect to the HTTP port has full access"
        );
    }
}

fn build_api_state(config: &Config, listeners: &Listeners, ingress: Ingress) -> Arc<ApiState> {
    let options = ApiOptions {
        bind: config.http.bind.clone(),
        is_loopback: listeners.is_http_on_loopback(),
        advertised: config.http.advertised.clone(),
        inter_node_bind: config.cluster.bind.clone(),
        tls: config.http.tls.clone(),
        is_inter_node_tls: config.cluster.tls.is_some(),
        allow_origin: config.http.allow_origin.clone(),
        atomic_requests: config.http.atomic_requests,
        default_read_level: config.http.default_read_level,
        body_bytes_max: config.http.body_bytes_max,
        store: config.store.clone(),
        connect_timeout: config.cluster.connect_timeout,
        log_level: config.log_level.clone(),
        cluster_name: config.cluster_name.clone(),
        is_in_kubernetes: config.is_in_kubernetes,
        is_cdc_enabled: !config.cdc.is_empty(),
    };
    Arc::new(ApiState::new(options, ingress))
}

fn build_backend(service: Service, backups: &BackupConfigs, join_method: &JoinMethod) -> Arc<Backend> {
    Arc::new(Backend {
        backups: Backups::new(backups.backup.as_ref(), service.clone()),
        service,
        search_status: join_method.search_status.clone(),
        cdc_status: Arc::default(),
    })
}

/// Returns the `quorlite` command that connects to this node.
fn format_shell_command(http: &HttpConfig) -> String {
    let scheme = if http.tls.is_some() { "-s https " } else { "" };
    format!("quorlite {scheme}-H {}", http.advertised)
}

/// Prints the banner, and logs the version, the command line, the node's identity and any flags that have no effect.
fn log_startup(config: &Config) {
    // The first line that an `-ephemeral` node prints must be its URL.
    if !config.is_ephemeral {
        logging::print_banner(format!("quorlite {VERSION}: SQLite, replicated"));
    }
    info!(
        version = VERSION,
        sqlite = service::sqlite_version(),
        os = std::env::consts::OS,
        arch = std::env::consts::ARCH,
        command = process::redacted_command_line().join(" "),
        "starting"
    );
    if cfg!(debug_assertions) {
        warn!("this development build is several times slower; build with --release for measurements and production");
    }
    let dir = &config.store.dir;
    info!(node = %config.store.name, address = %config.store.address, dir = %dir.display(), "node configuration");
    if !is_data_directory(dir)
        && let Ok(others) = std::fs::read_dir(dir).map(Iterator::count)
        && others > 0
    {
        info!(dir = %dir.display(), others, "creating a new node in a non-empty directory");
    }
    for warning in &config.warnings {
        warn!(%warning, "ignoring flag");
    }
}

/// Returns a `map_err` callback that adds the operation that failed, e.g. `open the audit log`.
fn could_not<E: Display>(operation: impl Display) -> impl FnOnce(E) -> Error {
    move |error| anyhow!("could not {operation}: {error}")
}

/// Converts `error` into an [`Error`] whose message includes the messages of all its causes.
fn error_with_causes(error: impl std::error::Error) -> Error {
    Error::msg(error_chain(&error))
}

fn interrupted_error(signal: &str) -> Error {
    anyhow!("received {signal} before this node joined a cluster")
}

/// How the node joins, bootstraps or resumes a cluster, as determined by the flags.
struct JoinMethod {
    plan: FormationPlan,
    /// Number of nodes that bootstrap the cluster together, or 0 if this node does not bootstrap with others.
    bootstrap_expect: usize,
    /// The Consul or etcd registry that this node updates while it is the leader.
    registry: Option<Arc<dyn Registry>>,
    search_status: ClusterSearchStatus,
}

impl JoinMethod {
    /// Selects the join method from the flags, and reads the discovery configuration if there is one.
    fn from_config(config: &Config) -> Result<Self> {
        let search_status = ClusterSearchStatus::default();
        let flags = &config.cluster;
        let bootstrap_expect = usize::try_from(flags.bootstrap_expect).unwrap_or(usize::MAX);
        let timeout = flags.bootstrap_expect_timeout;
        let discovery_options = flags.discovery.as_ref();
        let (plan, registry) = match discovery_options
            .map(|options| discovery::open(options, &search_status))
            .transpose()?
        {
            None => {
                let join_options = JoinOptions {
                    targets: flags.join.clone(),
                    passes: flags.join_attempts,
                    interval: flags.join_interval,
                };
                (FormationPlan::from_flags(join_options, bootstrap_expect, timeout), None)
            }
            Some(DiscoveryBackend::Targets(targets)) => (FormationPlan::Bootstrap { targets, timeout }, None),
            Some(DiscoveryBackend::Registry(registry)) => {
                (FormationPlan::DiscoverLeader(Arc::clone(&registry)), Some(registry))
            }
        };
        let bootstrap_expect = if matches!(plan, FormationPlan::Bootstrap { .. }) {
            bootstrap_expect
        } else {
            0
        };
        Ok(Self {
            plan,
            bootstrap_expect,
            registry,
            search_status,
        })
    }

    /// Looks for an existing cluster, and returns the address of one of its members. Returns `None` without searching
    /// if this node already belongs to a cluster.
    async fn find_cluster(&self, node: &Node, client: &PeerClient) -> Option<String> {
        if node.membership().is_initialized() {
            None
        } else {
            self.plan.find_cluster(node, client).await
        }
    }

    /// Joins, bootstraps or resumes the cluster. Must run only after the inter-node port has started to accept
    /// connections. Afterward, starts a background task if the join method needs one:
    ///
    /// * With `-join` or DNS discovery, the task warns if an address belongs to a different cluster.
    /// * With Consul or etcd discovery, the task publishes this node's address while this node is the leader.
    async fn run(self, formation: Formation) -> Result<(), cluster::Error> {
        let node = formation.node.clone();
        let client = formation.client.clone();
        let api_url = formation.api_url.clone();
        let status = self.search_status;
        let targets = match &self.plan {
            FormationPlan::Bootstrap { targets, .. } => Some(Arc::clone(targets)),
            // A new node is about to join the cluster at these addresses.
            FormationPlan::Join(options) if node.membership().is_initialized() => {
                Some(Arc::new(options.targets.clone()) as _)
            }
            FormationPlan::Resume | FormationPlan::Join(_) | FormationPlan::DiscoverLeader(_) => None,
        };
        formation.run(self.plan).await?;
        if let Some(targets) = targets {
            let watch =
                move || split::watch_other_clusters(node.clone(), client.clone(), status.clone(), Arc::clone(&targets));
            tokio::spawn(restart_on_panic("discovery check", watch));
        } else if let Some(registry) = self.registry {
            let report =
                move || registry::publish_leader(node.clone(), client.clone(), api_url.clone(), Arc::clone(&registry));
            tokio::spawn(restart_on_panic("discovery report", report));
        }
        Ok(())
    }
}

/// Timeout for stopping a background task, such as the backup scheduler.
const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The parsed automatic backup and restore configurations.
struct BackupConfigs {
    backup: Option<AutoBackup>,
    restore: Option<AutoRestore>,
}

/// A task that restarts after a panic, and stops when `stop_sender` is dropped.
struct BackgroundTask {
    stop_sender: watch::Sender<()>,
    handle: JoinHandle<()>,
}

impl BackupConfigs {
    /// Reads the `-auto-backup` and `-auto-restore` configuration files. A configuration is `None` if its flag is not
    /// set.
    fn read(config: &Config) -> Result<Self, backup::Error> {
        let backup = config.auto_backup.as_deref().map(AutoBackup::read).transpose()?;
        let restore = config.auto_restore.as_deref().map(AutoRestore::read).transpose()?;
        if let Some(backup) = &backup {
            backup.attach_data_directory(&config.store.dir)?;
        }
        if let Some(restore) = &restore {
            restore.attach_data_directory(&config.store.dir)?;
        }
        let restore = restore.map(|restore| restore.with_auto_backup(backup.as_ref()));
        Ok(Self { backup, restore })
    }

    /// Fails if `node` is new and cannot write to its backup directory. Any other node starts during an outage of that
    /// directory, and the leader reports `backup_failing`.
    fn check_directory(&self, node: &Node) -> Result<(), backup::Error> {
        match &self.backup {
            Some(backup) if !node.membership().is_initialized() => backup.check_writable(),
            _ => Ok(()),
        }
    }

    /// Downloads the `-auto-restore` backup, if there is one to restore. The node then rejects writes until the restore
    /// has finished.
    ///
    /// If the `existing_cluster` future yields the address of a cluster member, the download is deferred, because the
    /// node will get its data from that cluster. This lets the node start even while the object store is unreachable.
    async fn download_backup(
        &self,
        node: &Node,
        existing_cluster: impl Future<Output = Option<String>>,
    ) -> Result<Option<Restore>, backup::Error> {
        let Some(config) = &self.restore else { return Ok(None) };
        let restore = match existing_cluster.await {
            Some(address) => {
                info!(
                    address,
                    "found an existing cluster; joining the cluster instead of downloading the -auto-restore backup"
                );
                Some(Restore::deferred(config))
            }
            None => Restore::fetch(config, node).await?,
        };
        node.writer().set_restoring(restore.is_some());
        Ok(restore)
    }

    /// Returns how many bytes of the Raft log the node may keep for entries that the log archive still needs. Returns 0
    /// without `-auto-backup`.
    fn retained_log_bytes(&self) -> u64 {
        self.backup.as_ref().map_or(0, AutoBackup::retained_log_bytes)
    }

    /// Starts the backup scheduler. `dir` is the data directory.
    fn start(self, dir: &Path, service: &Service, status: &BackupStatus) -> Option<BackgroundTask> {
        let config = self.backup?;
        // The cluster does not record when it was formed. The identity file is written when a node first starts, so only a
        // node that joined later, and leads before the first backup, can delay that backup.
        let identity = std::fs::metadata(dir.join(IDENTITY_FILE)).and_then(|file| file.modified());
        let formed_at = identity.unwrap_or_else(|_| std::time::SystemTime::now());
        let service = service.clone();
        let status = status.clone();
        Some(BackgroundTask::start("automatic backups", move |stop| {
            Scheduler::new(config.clone(), service.clone(), status.clone(), formed_at).run(stop)
        }))
    }
}

impl BackgroundTask {
    /// Spawns the future that `run` returns, and calls `run` again after a panic. The receiver passed to `run` is
    /// closed when the task should stop.
    fn start<F: Future<Output = ()> + Send + 'static>(
        name: &'static str,
        mut run: impl FnMut(watch::Receiver<()>) -> F + Send + 'static,
    ) -> Self {
        let (stop_sender, stop) = watch::channel(());
        // Use the separate runtime for bulk transfers, so that compression, encryption and uploads do not delay reads
        // and writes.
        let handle = environment::transfer_runtime().spawn(restart_on_panic(name, move || run(stop.clone())));
        Self { stop_sender, handle }
    }

    /// Signals the task to stop, and waits up to `timeout` for it to finish.
    async fn stop(self, timeout: Duration) -> Result<(), Elapsed> {
        drop(self.stop_sender);
        tokio::time::timeout(timeout, self.handle).await.map(drop)
    }
}
