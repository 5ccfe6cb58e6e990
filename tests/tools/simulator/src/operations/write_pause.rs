//! Pauses and resumes writes while clients send them, and checks that no log has a SQL entry in between.

use std::time::Duration;

use http_wire::Request;
use protocol::entry::{CommandAction, LoadFormat};
use protocol::request::RequestKind;
use store::node::archive::NextSegment;
use tokio::time::sleep;

use crate::client::api::{self, HttpOutcome};
use crate::machine::{Machine, RunningNode};
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::world::{World, make_filler_write};

/// How long the administrator waits for a response. A pause of a cluster with a failed voter takes longer to fail.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(8);

const RETRY_DELAY: Duration = Duration::from_millis(300);

/// The time between the writes that race with the pause. It is shorter than a commit.
const RACE_INTERVAL: Duration = Duration::from_millis(1);

/// Limits the additional entries if a drain takes long.
const RACING_WRITES_MAX: usize = 100;

const READ_BYTES_MAX: usize = 1 << 20;

/// Pauses writes through a random node, and resumes them whether or not the pause has succeeded.
pub async fn pause_and_resume(world: &World, rng: &mut SeededRng) {
    let paused = tokio::select! {
        biased;
        paused = set_writes(world, rng.index(world.machines.len()), "paused") => paused,
        never = race_with_pause(world) => never,
    };
    if let Some(index) = paused {
        world.counts.add("write pauses");
        check_logs(world, index).await;
        sleep(rng.millis(0, 3_000)).await;
    }
    while set_writes(world, rng.index(world.machines.len()), "on").await.is_none() {
        sleep(RETRY_DELAY).await;
    }
    if let Some(index) = paused {
        check_logs(world, index).await;
    }
}

/// Sets `writes` to `value` through `machine`, and returns the index of the change if it has succeeded.
pub async fn set_writes(world: &World, machine: MachineId, value: &str) -> Option<u64> {
    let request = Request::post("/quorlite/settings", format!(r#"{{"writes": "{value}"}}"#));
    let HttpOutcome::Response(response) = api::send_request(world, machine, &request, RESPONSE_TIMEOUT).await else {
        return None;
    };
    let body = String::from_utf8_lossy(&response.body);
    world
        .trace
        .record_line("ops", format_args!("writes={value}: {}", body.trim_end()));
    serde_json::from_str::<serde_json::Value>(&body).ok()?["index"].as_u64()
}

/// Submits writes while the leader is draining, so that some of them are queued behind the pause.
async fn race_with_pause(world: &World) -> ! {
    let mut count = 0;
    while count < RACING_WRITES_MAX
        && let Some((_, RunningNode { node, .. })) = world.leader()
        && !node.writer().write_pause().is_paused()
    {
        if node.writer().write_pause().admit().is_err() {
            count += 1;
            let write = node
                .writer()
                .stamp(vec![make_filler_write()], RequestKind::Execute, true);
            tokio::spawn(async move { node.writer().write(write, RESPONSE_TIMEOUT).await.ok() });
        }
        sleep(RACE_INTERVAL).await;
    }
    std::future::pending().await
}

/// Fails the run if a node has applied SQL or a load between the pause at `index` and the next entry that resumes writes.
async fn check_logs(world: &World, index: u64) {
    for running in world.machines.iter().filter_map(Machine::running) {
        // The node may have failed, or may have purged these entries.
        let read = running.node.archive().read_applied_after(index, READ_BYTES_MAX).await;
        let Ok(NextSegment::Segment(segment)) = read else {
            continue;
        };
        for entry in segment.entries.iter().map_while(|entry| entry.decode_entry().ok()) {
            match entry.action() {
                Some(CommandAction::ChangeSettings(change)) if change.pauses_writes == Some(false) => {
                    world.counts.add("logs checked from a pause to its end");
                    break;
                }
                Some(CommandAction::Load(load)) if load.form() == LoadFormat::Cancel => {}
                Some(CommandAction::Write(_) | CommandAction::Transaction(_) | CommandAction::Load(_)) => {
                    return world.fail(format!(
                        "entry {} writes during the pause at entry {index}",
                        entry.position.index
                    ));
                }
                Some(_) | None => {}
            }
        }
    }
}
