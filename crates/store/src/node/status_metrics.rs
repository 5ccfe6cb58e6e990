//! Reports a node's current state, such as its Raft indexes and file sizes, during each scrape of its metrics.

use std::sync::Arc;

use metrics::Scrape;
use sqlite::ReaderPool;

use crate::database::Databases;
use crate::health::DatabaseHealth;
use crate::health::state_hash::StateHash;
use crate::member::Role;
use crate::node::status::{Monitor, NodeStatus};

/// Registers the collector, which does not keep the node alive.
pub(super) fn register(monitor: &Arc<Monitor>, databases: &Arc<Databases>) {
    let sources = (Arc::downgrade(monitor), Arc::downgrade(databases));
    monitor.registry.collect(move |scrape| {
        let Some((monitor, databases)) = sources.0.upgrade().zip(sources.1.upgrade()) else {
            return;
        };
        let status = monitor.status();
        report_cluster(&status, scrape);
        report_log(&status, scrape);
        report_health(&status.health, scrape);
        report_database(&status, &databases.readers(), scrape);
    });
}

fn report_cluster(status: &NodeStatus, scrape: &mut Scrape<'_>) {
    scrape.flag(
        "quorlite_raft_is_leader",
        "1 if this node is the leader.",
        status.role == Role::Leader,
    );
    scrape.gauge_family(
        "quorlite_raft_role",
        "Always 1; the label is Leader, Follower, Candidate or Shutdown.",
        [([("role", format!("{:?}", status.role))], 1)],
    );
    scrape.flag(
        "quorlite_raft_has_leader",
        "1 if this node knows which node is the leader.",
        status.leader.is_some(),
    );
    scrape.flag(
        "quorlite_ready",
        "1 if this node has applied all entries committed before its startup and can serve requests.",
        status.ready,
    );
    scrape.gauge("quorlite_raft_term", "Current Raft term.", status.term);
    scrape.gauge(
        "quorlite_raft_members",
        "Number of cluster members.",
        status.members.len(),
    );
    scrape.gauge(
        "quorlite_raft_last_contact_seconds",
        "Time in seconds since this node's last contact with the leader.",
        status.last_contact.map_or(f64::NAN, |since| since.as_secs_f64()),
    );
    let lag = |matched: Option<u64>| matched.map_or(f64::NAN, |at| status.last_log.index.saturating_sub(at) as f64);
    scrape.gauge_family(
        "quorlite_raft_follower_lag_entries",
        "Number of log entries by which each follower lags behind the leader, or NaN if unknown; reported by the leader.",
        status.matched.iter().map(|(follower, matched)| ([("follower", follower)], lag(*matched))),
    );
    scrape.gauge_family(
        "quorlite_raft_round_trip_seconds",
        "Smoothed round-trip time in seconds to each member that has responded to this node.",
        status
            .round_trips
            .iter()
            .map(|(member, round_trip)| ([("member", member)], round_trip.as_secs_f64())),
    );
}

fn report_log(status: &NodeStatus, scrape: &mut Scrape<'_>) {
    scrape.gauge(
        "quorlite_raft_last_log_index",
        "Index of the last log entry.",
        status.last_log.index,
    );
    scrape.gauge(
        "quorlite_raft_flushed_index",
        "Index of the last entry synced to disk.",
        status.flushed,
    );
    scrape.gauge(
        "quorlite_raft_committed_index",
        "Index of the last known committed entry.",
        status.committed,
    );
    scrape.gauge(
        "quorlite_raft_applied_index",
        "Index of the last applied entry.",
        status.applied.index,
    );
    scrape.gauge(
        "quorlite_blocked_entry_index",
        "Index of the log entry that this node cannot apply, or 0 if there is none.",
        status.blocked_entry.map_or(0, |blocked| blocked.index),
    );
    scrape.gauge(
        "quorlite_raft_snapshot_index",
        "Index of the last snapshot.",
        status.snapshot.index,
    );
    scrape.gauge(
        "quorlite_raft_purged_index",
        "Index of the last Raft log entry that was deleted by log compaction.",
        status.purged,
    );
    scrape.gauge(
        "quorlite_log_bytes",
        "Size of the Raft log on disk in bytes.",
        status.log_bytes,
    );
    scrape.counter(
        "quorlite_log_flushes_total",
        "Total number of log fsyncs.",
        status.log_flushes,
    );
}

fn report_health(health: &DatabaseHealth, scrape: &mut Scrape<'_>) {
    let index = |hash: Option<StateHash>| hash.map_or(0, |hash| hash.index);
    scrape.flag(
        "quorlite_database_corrupt",
        "1 if this node's database has a corrupt page, or failed the integrity check of the latest verification.",
        health.corruption.is_some(),
    );
    scrape.flag(
        "quorlite_quarantined",
        "1 if this node is quarantined.",
        health.quarantine.is_some(),
    );
    scrape.counter(
        "quorlite_quarantines_total",
        "Total number of times that this node was quarantined because its data was corrupt or had diverged.",
        health.quarantines,
    );
    scrape.counter(
        "quorlite_resyncs_total",
        "Total number of resyncs that ended a quarantine or got this node past a blocked entry.",
        health.resyncs,
    );
    scrape.gauge(
        "quorlite_content_hash_index",
        "Log index at which this process last completed a verification of the whole database.",
        index(health.content),
    );
    scrape.gauge("quorlite_verification_age_seconds", "Time in seconds since this node last completed a verification, or since its first start if it has completed none.", health.verification.age.as_secs());
}

fn report_database(status: &NodeStatus, readers: &ReaderPool, scrape: &mut Scrape<'_>) {
    scrape.gauge(
        "quorlite_database_bytes",
        "Size of the database file in bytes.",
        status.database_file_bytes(""),
    );
    scrape.gauge(
        "quorlite_wal_bytes",
        "Size of SQLite's write-ahead log in bytes.",
        status.database_file_bytes("-wal"),
    );
    scrape.gauge(
        "quorlite_readers_open",
        "Number of open read connections.",
        readers.open_count(),
    );
    scrape.gauge(
        "quorlite_readers_max",
        "Maximum number of read connections, or 0 if unlimited.",
        readers.options().connections_max,
    );
}
