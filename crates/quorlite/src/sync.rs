//! `quorlite sync` keeps tables of one cluster current in another, through the change feed and the HTTP API.
//!
//! ```text
//!  source ──► copy: one snapshot ──┐
//!     └─────► follow: the feed ────┴─► statements ──► target: rows and position in one write
//! ```
//!
//! The process has no state of its own. Each write to the target also advances the position there, and fails unless that
//! position is the one that this process has last written. After any failure, the process therefore starts again from
//! the target's position, and no row is applied twice.

mod arguments;
mod cluster;
mod copy;
mod feed;
mod follow;
mod statements;
mod tables;
mod target;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use client::Scheme;
use common::Backoff;

use crate::arguments::UsageError;
use crate::client::ApiClient;
use crate::report::print_notice;
pub use crate::sync::arguments::SyncArguments;
use crate::sync::cluster::{Cluster, Retryable};
use crate::sync::feed::Feed;
use crate::sync::follow::{Stage, follow};
use crate::sync::target::TargetWriter;

const RETRY_DELAY_MIN: Duration = Duration::from_millis(200);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);

/// The size of a write to the target, as a node counts it. A node with 64 MB accepts twice as much.
const WRITE_BYTES_DEFAULT: usize = 2 << 20;

/// The size to which writes shrink if the target rejects larger ones.
const WRITE_BYTES_MIN: usize = 16 << 10;

/// Runs `quorlite sync`.
pub fn main(arguments: &SyncArguments) -> Result<ExitCode> {
    let source = arguments.make_settings("SOURCE", &arguments.source, arguments.source_token_file.as_ref())?;
    let target = arguments.make_settings("TARGET", &arguments.target, arguments.target_token_file.as_ref())?;
    let is_plaintext = source.endpoints.scheme == Scheme::Http && target.endpoints.scheme == Scheme::Http;
    if is_plaintext && (source.tls.ca_cert.is_some() || source.tls.client_cert.is_some()) {
        return Err(UsageError("a certificate requires HTTPS; use an https:// URL".to_owned()).into());
    }
    let source = Cluster::new("source", ApiClient::new(source)?);
    let target = Cluster::new("target", ApiClient::new(target)?);
    let mut write_bytes_max = WRITE_BYTES_DEFAULT;
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
    let mut started_at = Instant::now();
    loop {
        let Err(error) = synchronize(arguments, &source, &target, write_bytes_max) else {
            return Ok(ExitCode::SUCCESS);
        };
        match error.downcast_ref() {
            Some(Retryable::TooLarge(_)) if write_bytes_max > WRITE_BYTES_MIN => write_bytes_max /= 2,
            Some(Retryable::Outdated(_)) => {}
            // A timer runs the command again, and must learn of an outage.
            Some(Retryable::Unavailable(_)) if !arguments.once || started_at.elapsed() < RETRY_DELAY_MAX => {}
            _ => return Err(error),
        }
        print_notice(&format!("{error:#}; trying again"));
        if !arguments.once && started_at.elapsed() > 2 * RETRY_DELAY_MAX {
            backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        }
        std::thread::sleep(backoff.next_delay());
        if !arguments.once {
            started_at = Instant::now();
        }
    }
}

/// Continues from the target's position. Returns only after a failure, or with `--once`.
fn synchronize(arguments: &SyncArguments, source: &Cluster, target: &Cluster, write_bytes_max: usize) -> Result<()> {
    let cluster_id = source.fetch_cluster_id()?;
    ensure!(
        cluster_id != target.fetch_cluster_id()?,
        "the source and the target are the same cluster"
    );
    let source_name = arguments.source_name.clone().unwrap_or(cluster_id);
    let selection = tables::select(arguments, source)?;
    tables::prepare_target(&selection, target)?;

    let now = Feed::open(source, &selection, None)?.start;
    let mut target = TargetWriter::open(target, &selection, source_name, now.clone(), write_bytes_max)?;
    if Feed::resume(source, &selection, Some(&target.position().id))?.is_none() {
        print_notice("the source has been restored or replaced, so changes since the last sync may be missing");
        target.restart_at(Feed::open(source, &selection, Some("0"))?.start);
    }
    if target.needs_copy() {
        copy::copy_tables(source, &selection, &mut target)?;
    }
    follow(
        source,
        &selection,
        &mut target,
        Stage::Current,
        arguments.once.then_some(now.index),
    )?;
    target.send_complete_writes()
}
