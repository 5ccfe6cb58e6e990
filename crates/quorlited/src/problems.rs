//! Reports the [problems](store::problems) of the process as a whole, such as an expiring certificate or a panic.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use auth::AccessControl;
use backup::status::BackupStatus;
use cluster::JoinPolicy;
use common::certificate_time::format_unix_time;
use common::duration::format_duration;
use net::{NodeSecrets, TcpTransport, tls};
use service::read::queries::QueryRegistry;
use store::Node;
use store::problems::{Finding, ProblemKind};
use store::supervisor::{panic_counts, restart_on_panic};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A certificate is reported this long before it expires, unless it is short-lived.
const CERTIFICATE_WARNING_TIME: Duration = Duration::from_secs(7 * 24 * 3600);

/// A change is overdue for a backup only after this time, even if the interval is shorter than one backup takes.
const BACKUP_OVERDUE_AGE_MIN: Duration = Duration::from_secs(20);

/// The components whose state the checks read.
pub struct ProcessChecks {
    pub node: Node,
    pub access: Arc<AccessControl>,
    pub queries: Arc<QueryRegistry>,
    pub secrets: NodeSecrets,
    pub backup_status: BackupStatus,
    pub transport: TcpTransport,
    /// The acceptors of the ports that use TLS, by port name.
    pub tls_ports: Vec<(&'static str, tls::Acceptor)>,
    pub join_policy: JoinPolicy,
}

impl ProcessChecks {
    /// Runs the checks in the background until the process exits.
    pub fn start(self) {
        let checks = Arc::new(self);
        tokio::spawn(restart_on_panic("problem checks", move || Arc::clone(&checks).run()));
    }

    async fn run(self: Arc<Self>) {
        let problems = self.node.monitor().problems();
        let reporter = problems.add_reporter();
        let mut panic_count = 0;
        loop {
            let count = panic_counts().count;
            if std::mem::replace(&mut panic_count, count) < count {
                let description = format!("number of panics since the process started: {count}");
                problems.report_incident(Finding::new(ProblemKind::Panic, description));
            }
            let mut findings = self.check_host_names();
            findings.extend(self.check_backup_age());
            if self.join_policy == JoinPolicy::Closed {
                let description = "-node-verify-client has no CA file, so this node rejects new members";
                findings.push(Finding::new(ProblemKind::NodeCaMissing, description));
            }
            findings.extend(self.queries.find_stuck_reads());
            if self.access.is_enabled() || !self.tls_ports.is_empty() {
                let checks = Arc::clone(&self);
                let checked = tokio::task::spawn_blocking(move || checks.check_files()).await;
                findings.extend(checked.unwrap_or_default());
            }
            self.publish_users_digest();
            reporter.report(findings);
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Lets the voters compare this node's users. A node has no key for the digest until it has joined a cluster.
    fn publish_users_digest(&self) {
        let key = self
            .secrets
            .generated()
            .map(|secret| secret.derive_key("compare users"));
        let digest = key.map(|key| self.access.digest_users(&key));
        self.node.monitor().publish_users_digest(digest);
    }

    fn check_host_names(&self) -> Vec<Finding> {
        let members = self.node.membership().members();
        // A node without a leader also dials its join addresses.
        let is_searching = self.node.leader().is_none();
        let is_needed = |address: &str| is_searching || members.iter().any(|member| member.peer.address == address);
        let describe = |(address, error): (String, String)| {
            let description = format!("could not resolve {address}: {error}");
            Finding::new(ProblemKind::NameResolutionFailing, description).with_subject(address)
        };
        self.transport
            .retry_failing_lookups(is_needed)
            .into_iter()
            .map(describe)
            .collect()
    }

    fn check_backup_age(&self) -> Option<Finding> {
        let backups = self.backup_status.current_state()?;
        let age = backups.changed_since?.elapsed().ok()?;
        if age < BACKUP_OVERDUE_AGE_MIN || !backups.is_overdue(SystemTime::now()) {
            return None;
        }
        let description = format!(
            "changes have not been backed up to {} for two intervals of {}",
            backups.destination,
            format_duration(backups.interval)
        );
        Some(Finding::new(ProblemKind::BackupOverdue, description))
    }

    /// Checks the users file and the certificates. Blocks while it reloads any that have changed.
    fn check_files(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if let Some(error) = self.access.reload_error() {
            let description = match error {
                auth::users::Error::TrailingText { .. } => {
                    "the -auth file has text after its list of users, which is ignored"
                }
                auth::users::Error::WithheldPermissions { .. } => {
                    "the -auth file gives a user with a table restriction permissions that would bypass it, so they are \
                     withheld; the log names them"
                }
                // The error is not included, because it may quote a password.
                _ => "the -auth file could not be reloaded, so its last valid version remains in effect",
            };
            findings.push(Finding::new(ProblemKind::UsersFileInvalid, description));
        }
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        for (port, acceptor) in &self.tls_ports {
            let Some(expiring) = acceptor.find_expiring_certificate(CERTIFICATE_WARNING_TIME) else {
                continue;
            };
            let (kind, state) = match Duration::from_secs(expiring.expires_at_s).checked_sub(now) {
                Some(left) => (
                    ProblemKind::CertificateExpiring,
                    format!("expires in {} hours", left.as_secs() / 3600),
                ),
                None => (ProblemKind::CertificateExpired, "has expired".to_owned()),
            };
            let expiry = format_unix_time(expiring.expires_at_s);
            let subject = if expiring.is_issuer {
                "a CA certificate in the chain"
            } else {
                "the certificate"
            };
            let description = format!("{subject} of the {port} port {state} (not valid after {expiry})");
            findings.push(Finding::new(kind, description).with_subject(*port));
        }
        findings
    }
}
