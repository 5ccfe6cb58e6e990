//! Runs three kinds of import: loads of SQL text, loads of a database file, and `/boot` imports, which replace the
//! database of a single-node cluster.
//!
//! Each import inserts rows with a unique load number, so the checkers can determine whether the import took effect.

use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use protocol::entry::{LoadChunk, LoadFormat};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, WriteReply};
use store::Error;
use store::error::MembershipError;
use store::node::load::LoadRequest;

use super::{REQUEST_TIMEOUT, await_response, backup, describe_response, wait_until_readable};
use crate::client::{first_error, is_definite_rejection};
use crate::corruption::Trust;
use crate::lists::ObservedOutcome;
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::process::CrashKind;
use crate::rng::SeededRng;
use crate::world::World;

/// Maximum number of attempts for each phase of a load: staging the chunks and applying the staged data.
const ATTEMPTS_MAX: u64 = 12;

/// Maximum number of chunks per load.
const CHUNKS_MAX: usize = 24;

/// Maximum time to wait for clients to pause. If they take longer, the file load is skipped.
const QUIESCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Like [`QUIESCE_TIMEOUT`], for a `/boot` import. This timeout is longer because nodes have just been removed, and
/// clients may be waiting on those nodes until their requests time out.
const BOOT_QUIESCE_TIMEOUT: Duration = Duration::from_secs(5);

/// The data to load.
struct LoadData {
    load_id: u64,
    /// The load number, which identifies this load in the history and in its rows.
    number: u64,
    bytes: Bytes,
    format: LoadFormat,
    key: Option<IdempotencyKey>,
    /// Whether the data is deliberately invalid, in which case the load must fail on every node.
    is_invalid: bool,
}

/// Loads SQL text. Either all or none of its rows must be present afterward.
pub async fn load_sql_text(world: &World, rng: &mut SeededRng) {
    let Some((_, leader)) = world.leader() else { return };
    let rows = rng.between(1, 30);
    let is_invalid = rng.one_in(4);
    let number = world.history.begin_load(rows);
    let mut text = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n".to_owned();
    for row in 0..rows {
        // Writing to a `String` cannot fail.
        let _ = writeln!(text, "INSERT INTO loaded VALUES({number},{row});");
    }
    if is_invalid {
        text.push_str("INSERT INTO counted VALUES(2, 0, NULL);\n");
    }
    text.push_str("COMMIT;\n");
    let data = LoadData {
        load_id: leader.node.writer().generate_random_id(),
        number,
        bytes: text.into(),
        format: LoadFormat::Sql,
        key: maybe_idempotency_key(number, rng),
        is_invalid,
    };
    let outcome = data.stage_and_load(world, rng).await;
    record_outcome(world, number, "load of text", outcome);
}

/// Replaces the database on all nodes with a backup that contains a marker row. The checkers use that row to determine
/// whether the load took effect.
pub async fn load_file(world: &World, rng: &mut SeededRng) {
    let Some(_exclusive) = world.pause_clients(QUIESCE_TIMEOUT).await else {
        return;
    };
    let Some((machine, leader)) = world.leader() else {
        return;
    };
    let Some(running) = wait_until_readable(world, machine).await else {
        return;
    };
    let number = world.history.begin_load(1);
    let Some(mut bytes) = take_backup_with_marker(world, &running, number, rng) else {
        world.history.finish_load(number, ObservedOutcome::Rejected);
        return;
    };
    let is_invalid = rng.one_in(6);
    if is_invalid {
        bytes.truncate(bytes.len() / 2);
    }
    let data = LoadData {
        load_id: leader.node.writer().generate_random_id(),
        number,
        bytes: bytes.into(),
        format: LoadFormat::File,
        key: maybe_idempotency_key(number, rng),
        is_invalid,
    };
    let outcome = data.stage_and_load(world, rng).await;
    record_outcome(world, number, "load", outcome);
    world.finish_database_replacement().await;
}

/// Runs a `/boot` import on `machine`, the only remaining node. The imported file is a backup that contains a marker
/// row, and is not replicated through the log.
pub async fn run_boot_import(world: &World, machine: MachineId, rng: &mut SeededRng) {
    let Some(_exclusive) = world.pause_clients(BOOT_QUIESCE_TIMEOUT).await else {
        return;
    };
    let Some(running) = wait_until_readable(world, machine).await else {
        return;
    };
    let number = world.history.begin_load(1);
    let Some(bytes) = take_backup_with_marker(world, &running, number, rng) else {
        world.history.finish_load(number, ObservedOutcome::Rejected);
        return;
    };
    if rng.one_in(4) {
        let crash = *rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
        running.process.crash_after(rng.below(60), crash);
    }
    world.maintenance.record_boot();
    let begun = running.node.loader().begin_boot().and_then(|mut boot| {
        boot.upload.write(&bytes)?;
        Ok(boot)
    });
    let response = match begun {
        Ok(boot) => {
            await_response(
                world,
                machine,
                &running,
                running.node.loader().boot(boot, REQUEST_TIMEOUT),
            )
            .await
        }
        Err(error) => Some(Err(error)),
    };
    let outcome = match &response {
        Some(Ok(())) => ObservedOutcome::Committed,
        Some(Err(error))
            if is_definite_rejection(error) || matches!(error, Error::Membership(MembershipError::Rejected(_))) =>
        {
            ObservedOutcome::Rejected
        }
        Some(Err(_)) | None => ObservedOutcome::Unknown,
    };
    let summary = response.map(|response| response.map_or_else(|error| error.to_string(), |()| "done".to_owned()));
    world
        .trace
        .record_line("ops", format_args!("boot of {}: {summary:?}", running.process.name));
    record_outcome(world, number, "boot", outcome);
    world.finish_database_replacement().await;
}

fn record_outcome(world: &World, number: u64, kind: &'static str, outcome: ObservedOutcome) {
    world
        .trace
        .record_line("ops", format_args!("{kind} {number}: {outcome:?}"));
    world.history.finish_load(number, outcome);
    if outcome == ObservedOutcome::Committed {
        world.counts.add(kind);
    }
}

/// Returns a backup of the node's database, with the marker row for load `number` added.
fn take_backup_with_marker(world: &World, running: &RunningNode, number: u64, rng: &mut SeededRng) -> Option<Vec<u8>> {
    let copy = match backup::take_backup_inline(&running.node, rng) {
        Ok(copy) => copy,
        Err(error) => {
            if running.process.is_alive() && !running.process.may_stop() && !running.files.is_full() {
                world.fail(format!("a backup of {} failed: {error}", running.process.name));
            }
            return None;
        }
    };
    let mark = || -> Result<Vec<u8>, String> {
        let connection = backup::open_database_bytes(&world.scratch, &copy)?;
        let inserted = connection.execute("INSERT INTO loaded VALUES(?, 0)", [number.cast_signed()]);
        inserted.map_err(|error| error.to_string())?;
        let path = connection.path().unwrap_or_default().to_owned();
        connection.close().map_err(|(_, error)| error.to_string())?;
        std::fs::read(path).map_err(|error| error.to_string())
    };
    let marked = mark();
    if let Err(problem) = &marked {
        world.fail(format!(
            "could not write to a backup of {}: {problem}",
            running.process.name
        ));
    }
    marked.ok()
}

fn maybe_idempotency_key(number: u64, rng: &mut SeededRng) -> Option<IdempotencyKey> {
    let key = ClientKey {
        key: format!("load {number}"),
        body_hash: number,
        ..ClientKey::default()
    };
    rng.one_in(2).then_some(IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    })
}

impl LoadData {
    /// Stages the data on all nodes and loads it, sometimes with a crash or a retry.
    async fn stage_and_load(&self, world: &World, rng: &mut SeededRng) -> ObservedOutcome {
        if !self.stage_chunks(world, rng).await {
            return ObservedOutcome::Rejected;
        }
        if rng.one_in(3) {
            let machine = rng.pick(&world.machines);
            if let Some(running) = machine.running() {
                let crash = *rng.pick(&[CrashKind::Kill, CrashKind::PowerLoss]);
                running.process.crash_after(rng.below(60), crash);
            }
        }
        let first = self.finish_load(world, rng).await;
        let outcome = first.unwrap_or(ObservedOutcome::Rejected);
        if self.key.is_some()
            && outcome != ObservedOutcome::Unknown
            && rng.one_in(2)
            && let Some(retried) = self.finish_load(world, rng).await
        {
            let differs = ![outcome, ObservedOutcome::Unknown].contains(&retried);
            // A retry with the same idempotency key must have the same outcome, with one exception. A load that was
            // rejected before it was appended to the log leaves no record of its key, so a retry may succeed if the
            // data is valid.
            if differs && (outcome == ObservedOutcome::Committed || self.is_invalid) {
                let number = self.number;
                world.fail(format!(
                    "load {number} ended as {outcome:?}, but a retry with the same key ended as {retried:?}"
                ));
            }
            // Report the retry's outcome if the retry committed. Also report that outcome if it is unknown and the
            // first attempt never reached the log, because the retry may then have taken effect.
            if retried == ObservedOutcome::Committed || first.is_none() && retried == ObservedOutcome::Unknown {
                return retried;
            }
        }
        outcome
    }

    /// Sends all chunks to the current leader. Returns false if staging did not complete.
    async fn stage_chunks(&self, world: &World, rng: &mut SeededRng) -> bool {
        let chunk_bytes_min = self.bytes.len().div_ceil(CHUNKS_MAX);
        let chunk_bytes = usize::try_from(rng.between(1_000, 60_000)).unwrap_or(chunk_bytes_min);
        let mut offset = 0;
        let mut attempts = 0;
        while offset < self.bytes.len() && attempts < ATTEMPTS_MAX {
            let end = self.bytes.len().min(offset + chunk_bytes.max(chunk_bytes_min));
            let chunk = LoadChunk {
                load_id: self.load_id,
                offset: offset as u64,
                bytes: self.bytes.slice(offset..end),
                is_table_script: false,
            };
            let response = self
                .call_leader(world, async |running| {
                    running.node.loader().append_chunk(chunk.clone(), REQUEST_TIMEOUT).await
                })
                .await;
            match response {
                Some(Ok(reply)) if reply.error.is_none() => offset = end,
                Some(Ok(_)) => return false,
                Some(Err(_)) | None => {
                    attempts += 1;
                    tokio::time::sleep(rng.millis(5, 200)).await;
                }
            }
        }
        offset >= self.bytes.len()
    }

    /// Sends the leader the request to apply the staged data, and retries while that is safe. Returns `None` if every
    /// attempt was rejected before it was appended to the log. `None` implies nothing about the outcome of an earlier
    /// call with the same key.
    async fn finish_load(&self, world: &World, rng: &mut SeededRng) -> Option<ObservedOutcome> {
        let loading = LoadRequest {
            load_id: self.load_id,
            bytes: self.bytes.len() as u64,
            form: self.format,
            key: self.key.clone(),
            execution_time_max: None,
            restore: None,
            undo: None,
            counters: None,
            author: None,
            ignores_pause: false,
        };
        let mut is_certain = true;
        for _ in 0..ATTEMPTS_MAX {
            let may_be_corrupt = Trust::of_cluster(world) != Trust::Full;
            let response = self
                .call_leader(world, async |running| {
                    running
                        .node
                        .loader()
                        .finish_load(loading.clone(), REQUEST_TIMEOUT)
                        .await
                })
                .await;
            world.trace.record_line(
                "ops",
                format_args!("load {}: {}", self.number, describe_response(&response)),
            );
            match response {
                Some(Ok(reply)) => return Some(self.outcome_from_reply(&reply, may_be_corrupt, is_certain)),
                Some(Err(error)) if is_definite_rejection(&error) => tokio::time::sleep(rng.millis(5, 200)).await,
                Some(Err(_)) | None if self.key.is_none() => return Some(ObservedOutcome::Unknown),
                Some(Err(_)) | None => {
                    is_certain = false;
                    tokio::time::sleep(rng.millis(5, 200)).await;
                }
            }
        }
        (!is_certain).then_some(ObservedOutcome::Unknown)
    }

    fn outcome_from_reply(&self, reply: &WriteReply, may_be_corrupt: bool, is_certain: bool) -> ObservedOutcome {
        match first_error(reply) {
            None => ObservedOutcome::Committed,
            // A node whose database is corrupt may reject a load that the other nodes accept.
            Some(_) if may_be_corrupt && !self.is_invalid => ObservedOutcome::Unknown,
            // This attempt failed. The load as a whole had no effect if no earlier attempt had an unknown outcome. The
            // same is true if the load has an idempotency key, because this attempt would have returned the reply of an
            // earlier attempt that succeeded.
            Some(_) if is_certain || self.key.is_some() => ObservedOutcome::Rejected,
            Some(_) => ObservedOutcome::Unknown,
        }
    }

    /// Sends `request` to the leader. Returns `None` if there is no leader or no response.
    async fn call_leader<T>(&self, world: &World, request: impl AsyncFnOnce(RunningNode) -> T) -> Option<T> {
        let (machine, running) = world.leader()?;
        await_response(world, machine, &running.clone(), request(running)).await
    }
}
