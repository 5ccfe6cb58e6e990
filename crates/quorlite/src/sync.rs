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

const RETRY_DELAY_MIN: Duration = Duration::from_millis(500);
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
    let mut state = SyncState {
        write_bytes_max: WRITE_BYTES_DEFAULT,
        needs_copy: arguments.copy,
        has_kept_rows: false,
        is_connected: false,
    };
    let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
    let started_at = Instant::now();
    loop {
        let Err(error) = synchronize(arguments, &source, &target, &mut state) else {
            return Ok(ExitCode::from(if state.has_kept_rows { 3 } else { 0 }));
        };
        match error.downcast_ref() {
            Some(Retryable::TooLarge(_)) if state.write_bytes_max > WRITE_BYTES_MIN => state.write_bytes_max /= 2,
            Some(Retryable::TooLarge(_)) => return Err(error.context("the target rejects even the smallest write")),
            Some(Retryable::Outdated(_)) => {}
            // A timer runs the command again, and must learn of an outage.
            Some(Retryable::Unavailable(_)) if !arguments.once || started_at.elapsed() < RETRY_DELAY_MAX => {}
            _ => return Err(error),
        }
        print_notice(&format!("{error:#}; trying again"));
        if std::mem::take(&mut state.is_connected) {
            backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        }
        std::thread::sleep(backoff.next_delay());
    }
}

/// What the process remembers from one attempt to the next.
struct SyncState {
    write_bytes_max: usize,
    /// Whether `--copy` has yet to take effect.
    needs_copy: bool,
    /// Whether a copy has kept rows that may differ from the source's.
    has_kept_rows: bool,
    /// Whether the last attempt has reached the feed.
    is_connected: bool,
}

/// Continues from the target's position. Returns only after a failure, or with `--once`.
fn synchronize(arguments: &SyncArguments, source: &Cluster, target: &Cluster, state: &mut SyncState) -> Result<()> {
    let cluster_id = source.fetch_cluster_id()?;
    ensure!(
        cluster_id != target.fetch_cluster_id()?,
        "the source and the target are the same cluster"
    );
    let source_name = arguments.source_name.clone().unwrap_or(cluster_id);
    let mut selection = tables::select(arguments, source)?;
    tables::prepare_target(&mut selection, target)?;

    let now = Feed::open(source, &selection.format_filter(), None)?.start;
    let mut target = TargetWriter::open(target, &selection, source_name, now.clone(), state.write_bytes_max)?;
    if Feed::resume(source, &selection.format_filter(), Some(&target.position().id))?.is_none() {
        print_notice("the source has been restored or replaced, so changes since the last sync may be missing");
        target.restart_at(Feed::open(source, &selection.format_filter(), Some("0"))?.start);
    }
    if state.needs_copy || target.needs_copy() || copy::has_lost_rows(&selection, &mut target)? {
        target.restart_at(target.position().clone());
        state.has_kept_rows |= copy::copy_tables(source, &selection, &mut target)?;
        state.needs_copy = false;
    }
    state.is_connected = true;
    if !arguments.once {
        print_notice("following the source");
    }
    let end = arguments.once.then_some(now.index);
    follow(source, &selection, &mut target, Stage::Current, end)?;
    target.send_complete_writes()
}
