//! The operations that manage the cluster. All of them except a resync run on the leader.

use std::time::Duration;

use auth::Permission;
use protocol::entry::SettingsChange;
use protocol::request::{ReadLevel, WriteReply};
use store::Node;
use store::error::MembershipError;
use store::member::{Leadership, MemberKind, RemovalPolicy};
use store::node::ReadRequest;
use tracing::info;

use crate::backup_requests::AUTO_BACKUPS_OFF_MESSAGE;
use crate::caller::{Caller, NonLeaderPolicy, Served, audit};
use crate::error::{Error, FailureKind, RouteError};
use crate::message::{
    BackupPurpose, ChangeRoleRequest, ExpediteRequest, OperationMessage, OptimizeRequest, RemoveNodeRequest,
    StepDownRequest, TakeBackupRequest, VerifyRequest,
};
use crate::operation::{Operation, Policy, Resend};
use crate::service::Service;

/// Stands for "no timeout" while a follower waits for the leader's backup, whose duration depends on the size of the
/// database. The upload has its own timeouts, and the follower notices if the leader fails.
const BACKUP_WAIT_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// After an error from any of these methods, [`Error::outcome`] reports whether the operation may have taken effect.
impl Service {
    /// Removes a node from the cluster.
    pub async fn remove_node(&self, caller: &Caller, request: RemoveNodeRequest) -> Result<Served<()>, Error> {
        self.authorize_and_run(&self.follow_handover(caller), request).await
    }

    /// Promotes or demotes a member. The caller's timeout limits only the wait for a leader.
    pub async fn change_role(&self, caller: &Caller, request: ChangeRoleRequest) -> Result<Served<()>, Error> {
        self.authorize_and_run(&self.follow_handover(caller), request).await
    }

    /// Returns `caller` for an operation in which the leader may hand over. A client that has found the leader must not be
    /// redirected to its successor.
    fn follow_handover(&self, caller: &Caller) -> Caller {
        let mut caller = caller.clone();
        if caller.non_leader_policy == NonLeaderPolicy::Redirect && self.node().is_leader(Leadership::Active) {
            caller.non_leader_policy = NonLeaderPolicy::Forward;
        }
        caller
    }

    /// Transfers leadership to another voter.
    pub async fn step_down(&self, caller: &Caller, request: StepDownRequest) -> Result<Served<()>, Error> {
        self.authorize_and_run(caller, request).await
    }

    /// Starts a verification of all databases, and returns the index of its first log entry.
    pub async fn verify(&self, caller: &Caller) -> Result<Served<u64>, Error> {
        self.authorize_and_run(caller, VerifyRequest {}).await
    }

    /// Refreshes outdated planner statistics, and returns the number of tables that were analyzed.
    pub async fn optimize(&self, caller: &Caller) -> Result<Served<u64>, Error> {
        self.authorize_and_run(caller, OptimizeRequest {}).await
    }

    /// Makes the leader upload an automatic backup now, even if nothing has changed. Returns the backup's log index, or
    /// `None` if the database has never been written to. The caller's timeout limits only the wait for a leader.
    pub async fn take_backup(&self, caller: &Caller, request: TakeBackupRequest) -> Result<Option<u64>, Error> {
        self.wait_and_check_leadership(caller).await?;
        let caller = Caller {
            timeout: BACKUP_WAIT_MAX,
            ..caller.clone()
        };
        let served = self.authorize_and_run(&caller, request).await?;
        Ok(Some(served.response).filter(|index| *index > 0))
    }

    /// Starts a resync, in which this node discards its database and downloads a fresh copy from the leader.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Conflict`] if no other node can provide a database.
    pub async fn resync(&self, caller: &Caller) -> Result<(), Error> {
        let result = match self.node().integrity().request_resync().await {
            Ok(()) => Ok(()),
            Err(store::Error::Membership(MembershipError::Rejected(reason))) => {
                Err(Error::new(FailureKind::Conflict, reason))
            }
            Err(error) => Err(error.into()),
        };
        audit(self.access(), caller, "resync this node", &result);
        result
    }

    /// Changes cluster settings.
    pub async fn change_settings(&self, caller: &Caller, change: SettingsChange) -> Result<Served<WriteReply>, Error> {
        self.authorize_and_run(caller, change).await
    }
}

impl Operation for RemoveNodeRequest {
    type Response = ();

    fn policy(&self) -> Policy {
        Policy::new("remove node", Permission::Remove, Resend::Always)
    }

    async fn run(&mut self, service: &Service, _: &Caller) -> Result<(), RouteError> {
        let policy = if self.force {
            RemovalPolicy::Force
        } else {
            RemovalPolicy::PreserveQuorum
        };
        Ok(service
            .require_leader()?
            .membership()
            .remove_member(&self.name, policy)
            .await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Remove(self.clone())
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        // The removal of a read replica waits for the running write.
        Duration::MAX
    }

    fn may_hand_over(&self) -> bool {
        true
    }

    fn audit_description(&self) -> Option<String> {
        Some(format!("remove node {}", self.name))
    }
}

impl Operation for ChangeRoleRequest {
    type Response = ();

    fn policy(&self) -> Policy {
        if self.voter {
            Policy::new("promote node", Permission::Promote, Resend::Always)
        } else {
            Policy::new("demote node", Permission::Demote, Resend::Always)
        }
    }

    async fn run(&mut self, service: &Service, _: &Caller) -> Result<(), RouteError> {
        let kind = if self.voter {
            MemberKind::Voter
        } else {
            MemberKind::ReadReplica
        };
        Ok(service
            .require_leader()?
            .membership()
            .change_role(&self.name, kind)
            .await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::ChangeRole(self.clone())
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        // A promotion waits until the node has caught up.
        Duration::MAX
    }

    fn may_hand_over(&self) -> bool {
        !self.voter
    }

    fn audit_description(&self) -> Option<String> {
        Some(format!("{} {}", self.policy().name, self.name))
    }
}

impl Operation for StepDownRequest {
    type Response = ();

    fn policy(&self) -> Policy {
        // A second transfer would make the new leader step down.
        Policy::new("stepdown", Permission::LeaderOps, Resend::Never)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<(), RouteError> {
        step_down(service.require_leader()?, self, caller.timeout).await
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::StepDown(self.clone())
    }

    fn audit_description(&self) -> Option<String> {
        Some(match self.name.as_str() {
            "" => "transfer leadership".to_owned(),
            name => format!("transfer leadership to {name}"),
        })
    }
}

impl Operation for VerifyRequest {
    type Response = u64;

    fn policy(&self) -> Policy {
        Policy::new("verify", Permission::Snapshot, Resend::Always)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<u64, RouteError> {
        Ok(service
            .require_leader()?
            .integrity()
            .verify(caller.timeout)
            .await?
            .index)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Verify(*self)
    }

    fn audit_description(&self) -> Option<String> {
        Some("verify".to_owned())
    }
}

impl Operation for OptimizeRequest {
    type Response = u64;

    fn policy(&self) -> Policy {
        Policy::new("optimize", Permission::Optimize, Resend::Once)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<u64, RouteError> {
        Ok(service.require_leader()?.optimizer().optimize(caller.timeout).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Optimize(*self)
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        Duration::MAX
    }

    fn audit_description(&self) -> Option<String> {
        Some("optimize".to_owned())
    }
}

impl Operation for TakeBackupRequest {
    type Response = u64;

    fn policy(&self) -> Policy {
        // Only a requested backup can replace or expire earlier backups.
        let permission = match self.purpose() {
            BackupPurpose::Requested => Permission::Snapshot,
            BackupPurpose::Undo | BackupPurpose::Repair | BackupPurpose::Refresh => Permission::Backup,
        };
        Policy {
            is_read: true,
            ..Policy::new("backup", permission, Resend::Always)
        }
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<u64, RouteError> {
        let node = service.require_leader()?;
        if !service.0.ingress.options.takes_auto_backups {
            return Err(Error::new(FailureKind::Rejected, AUTO_BACKUPS_OFF_MESSAGE).into());
        }
        // A new leader may not have applied all acknowledged writes yet.
        let confirmed = node
            .reader()
            .confirm_read(ReadRequest::new(ReadLevel::Linearizable, caller.timeout));
        confirmed.await.map_err(Error::from)?;
        Ok(service.backup_requests().submit(self.clone()).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::TakeBackup(self.clone())
    }

    fn audit_description(&self) -> Option<String> {
        (self.purpose() == BackupPurpose::Requested).then(|| "take an automatic backup".to_owned())
    }
}

impl Operation for SettingsChange {
    type Response = WriteReply;

    fn policy(&self) -> Policy {
        Policy::new("change settings", Permission::Load, Resend::Always)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<WriteReply, RouteError> {
        let writer = service.require_leader()?.writer();
        let mut change = self.clone();
        // The webhook would add its tables again, but only after a gap.
        if let Some(tables) = &mut change.captured_tables
            && let Some(webhook_tables) = &writer.initial_settings().captured_tables
        {
            tables.add(webhook_tables);
        }
        Ok(writer.change_settings(change, caller.timeout).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::ChangeSettings(self.clone())
    }

    fn audit_description(&self) -> Option<String> {
        Some(format!("change settings: {}", format_settings_change(self)))
    }
}

impl Operation for ExpediteRequest {
    type Response = ();

    fn policy(&self) -> Policy {
        // No client can start this operation, and only cluster members can forward operations.
        Policy::new("expedite", Permission::Public, Resend::Always)
    }

    async fn run(&mut self, service: &Service, _: &Caller) -> Result<(), RouteError> {
        let time_max = self.execution_time_max_us.map_or(Duration::MAX, Duration::from_micros);
        service
            .require_leader()?
            .proposal_queue()
            .expedite_writes(self.series_id, time_max);
        Ok(())
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Expedite(*self)
    }
}

/// Formats the changed settings, e.g. `foreign_keys=on`.
fn format_settings_change(change: &SettingsChange) -> String {
    let boolean_settings = [
        ("foreign_keys", change.foreign_keys),
        ("auto_backups", change.auto_backups),
        ("changes", change.captures_changes),
    ];
    let boolean_settings = boolean_settings.into_iter().filter_map(|(name, is_on)| {
        let value = if is_on? { "on" } else { "off" };
        Some(format!("{name}={value}"))
    });
    let extensions = change.extensions.as_ref().map(|set| {
        let names: Vec<&str> = set.extensions.iter().map(|extension| extension.name.as_str()).collect();
        format!("extensions={}", names.join(","))
    });
    let time_zone = change.time_zone.as_ref().map(|zone| format!("time_zone={}", zone.name));
    let tables = change.captured_tables.as_ref().and_then(|tables| tables.names());
    let tables = tables.map(|names| format!("tables={}", names.join(",")));
    let changes: Vec<String> = boolean_settings
        .chain(tables)
        .chain(extensions)
        .chain(time_zone)
        .collect();
    changes.join(" ")
}

/// Transfers leadership. If `request.wait` is false, returns immediately and performs the transfer in the background.
async fn step_down(node: &Node, request: &StepDownRequest, timeout: Duration) -> Result<(), RouteError> {
    let target = (!request.name.is_empty()).then(|| request.name.clone());
    if let Some(target) = &target {
        check_transfer_target(node, target)?;
    }
    if !request.wait {
        let node = node.clone();
        tokio::spawn(async move {
            if let Err(error) = node.handover().transfer_leadership(target.as_deref(), timeout).await {
                info!(%error, "could not transfer leadership");
            }
        });
        return Ok(());
    }
    match node.handover().transfer_leadership(target.as_deref(), timeout).await {
        // Another node became the leader in the meantime, which is what the caller wanted.
        Err(store::Error::NotLeader { leader: Some(leader) }) if leader.id != node.peer().id => Ok(()),
        result => Ok(result?),
    }
}

/// Checks that the node `target` is a voter other than this node. This check runs before the transfer starts, so that
/// the error also reaches a client that does not wait for the transfer.
fn check_transfer_target(node: &Node, target: &str) -> Result<(), Error> {
    if node.peer().name == target {
        return Err(store::Error::Membership(MembershipError::AlreadyLeader).into());
    }
    match node
        .membership()
        .members()
        .iter()
        .find(|member| member.peer.name == target)
    {
        None => Err(store::Error::Membership(MembershipError::UnknownNode).into()),
        Some(member) if !member.voter => Err(Error::new(
            FailureKind::Rejected,
            format!("{target} is a read replica and cannot become the leader"),
        )),
        Some(_) => Ok(()),
    }
}
