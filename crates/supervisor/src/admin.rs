//! The commands that manage applications: `quorlite run status`, `move`, `export` and `remove`.

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use client::NodePool;
use serde_json::{Value, json};

use crate::Error;
use crate::chunks::{ChunkCache, fetch_manifest};
use crate::cluster::{ClusterClient, ClusterError, JsonRow, integer_column, with_retry};
use crate::copy::LocalCopy;
use crate::install::{Installer, log_pending_files};
use crate::manifest::{DataDir, Manifest, STATE_DIR};
use crate::owner::{Application, read_application, repeat_delete_until_done};
use crate::plan::{Plan, build_cluster_tree};
use crate::supervisor::{LEASE_DURATION, POLL_INTERVAL};

/// How long `move` waits for the application to stop and for its files to be stored.
const MOVE_TIMEOUT: Duration = Duration::from_secs(300);
/// `move` selects only standbys that have reported their progress within this many seconds.
const STANDBY_AGE_SECS_MAX: i64 = 15;
/// Maximum number of download attempts for `export`. It starts over if the running application has replaced a file
/// during the download.
const EXPORT_ATTEMPTS_MAX: usize = 20;

const APPLICATIONS_QUERY: &str = "\
    SELECT id, name, owner, beat, unixepoch(), \
    (SELECT coalesce(max(k), 0) FROM quorlite_run_log WHERE k BETWEEN a.id<<48 AND ((a.id+1)<<48)-1), \
    (SELECT coalesce(sum(length(body)), 0) FROM quorlite_run_log WHERE k BETWEEN a.id<<48 AND ((a.id+1)<<48)-1), \
    (SELECT count(*) FROM quorlite_run_entry WHERE app=a.id AND entry->>'kind'='Database'), \
    (SELECT coalesce(sum(entry->>'bytes'), 0) FROM quorlite_run_entry WHERE app=a.id AND entry->>'kind'='Database'), \
    (SELECT count(*) FROM quorlite_run_entry WHERE app=a.id AND entry->>'kind'='File'), \
    (SELECT coalesce(sum(entry->>'bytes'), 0) FROM quorlite_run_entry WHERE app=a.id AND entry->>'kind'='File'), \
    (SELECT count(*) FROM quorlite_run_entry WHERE app=a.id AND entry->>'kind'='Pending') \
    FROM quorlite_run_app a ORDER BY name";
/// The column of [`APPLICATIONS_QUERY`] that contains the first of the [`GAUGES`].
const FIRST_GAUGE_COLUMN: usize = 6;
/// Metric names for the last columns of [`APPLICATIONS_QUERY`].
const GAUGES: [&str; 6] = [
    "log_bytes",
    "databases",
    "database_bytes",
    "files",
    "file_bytes",
    "pending_files",
];
const STANDBYS_QUERY: &str = "SELECT app, machine, address, epoch, k, unixepoch()-seen FROM quorlite_run_copy \
    WHERE seen>unixepoch()-3600 ORDER BY seen DESC, machine";

/// Statements that each delete a batch of one application's rows.
const CLEANUP_SQL: &[&str] = &[
    "DELETE FROM quorlite_run_page WHERE k IN (SELECT k FROM quorlite_run_file f CROSS JOIN quorlite_run_page \
     ON k BETWEEN f.id<<32 AND ((f.id+1)<<32)-1 WHERE app=?1 LIMIT 500)",
    "DELETE FROM quorlite_run_log WHERE k IN (SELECT k FROM quorlite_run_log WHERE k BETWEEN ?1<<48 AND ((?1+1)<<48)-1 \
     LIMIT 50)",
    "DELETE FROM quorlite_run_chunk WHERE rowid IN (SELECT rowid FROM quorlite_run_chunk WHERE app=?1 LIMIT 100)",
    "DELETE FROM quorlite_run_entry WHERE rowid IN (SELECT rowid FROM quorlite_run_entry WHERE app=?1 LIMIT 2000)",
    "DELETE FROM quorlite_run_file WHERE app=?1",
    "DELETE FROM quorlite_run_copy WHERE app=?1",
    "DELETE FROM quorlite_run_app WHERE id=?1",
];

/// The output format of [`status`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatusFormat {
    /// A summary for people.
    Text,
    /// The Prometheus text format.
    Metrics,
}

/// Returns a report on all applications in the cluster.
pub fn status(nodes: &NodePool, format: StatusFormat) -> Result<String, Error> {
    let cluster = ClusterClient::new(nodes)?;
    let mut rows = vec![Vec::new(), Vec::new()];
    if has_run_tables(&cluster)? {
        rows = cluster.query_with_retry(&[json!([APPLICATIONS_QUERY]), json!([STANDBYS_QUERY])])?;
    }
    let mut lines = Vec::new();
    for application in &rows[0] {
        let is_up = has_live_owner(
            &cluster,
            &read_application_with_retry(&cluster, integer_column(application, 0))?,
        )?;
        let standbys: Vec<&JsonRow> = rows[1].iter().filter(|row| row[0] == application[0]).collect();
        match format {
            StatusFormat::Text => lines.push(format_summary(application, &standbys, is_up)),
            StatusFormat::Metrics => lines.extend(format_metrics(application, &standbys, is_up)),
        }
    }
    match format {
        StatusFormat::Text if lines.is_empty() => lines.push("the cluster has no applications\n".to_owned()),
        StatusFormat::Text => {}
        // Prometheus requires all samples of a metric to be adjacent.
        StatusFormat::Metrics => lines.sort(),
    }
    Ok(lines.concat())
}

fn format_summary(application: &JsonRow, standbys: &[&JsonRow], is_up: bool) -> String {
    let owner: Value = serde_json::from_str(text_column(application, 2)).unwrap_or_default();
    let mut text = format!("{}: not running\n", text_column(application, 1));
    if let (Some(machine), Some(address)) = (owner["machine"].as_str(), owner["address"].as_str()) {
        let minutes = (integer_column(application, 4) - owner["since"].as_i64().unwrap_or_default()).max(0) / 60;
        let warning = if is_up { "" } else { ", but is not sending heartbeats" };
        let name = text_column(application, 1);
        text = format!("{name}: runs on {machine} ({address}), started {minutes} min ago{warning}\n");
    }
    let [log_bytes, databases, database_bytes, files, file_bytes, pending] =
        std::array::from_fn(|gauge| integer_column(application, FIRST_GAUGE_COLUMN + gauge));
    let [log_size, database_size, file_size] = [log_bytes, database_bytes, file_bytes].map(format_size);
    let _ = writeln!(
        text,
        "  databases: {databases} ({database_size}), commit log: {log_size}"
    );
    let _ = writeln!(
        text,
        "  other files: {files} ({file_size}), waiting for upload: {pending}"
    );
    for standby in standbys {
        let (machine, address) = (text_column(standby, 1), text_column(standby, 2));
        let (lag, age) = (standby_lag_commits(application, standby), integer_column(standby, 5));
        let _ = writeln!(
            text,
            "  standby {machine} ({address}): {lag} commits behind, last reported {age} s ago"
        );
    }
    text
}

fn format_metrics(application: &JsonRow, standbys: &[&JsonRow], is_up: bool) -> Vec<String> {
    // JSON escapes quotes, backslashes and newlines in the same way as Prometheus.
    let labels = format!("application={}", application[1]);
    let mut lines = vec![format!("quorlite_run_up{{{labels}}} {}\n", u8::from(is_up))];
    for (name, value) in GAUGES.iter().zip(&application[FIRST_GAUGE_COLUMN..]) {
        lines.push(format!("quorlite_run_{name}{{{labels}}} {value}\n"));
    }
    for standby in standbys {
        let labels = format!("{labels},machine={},address={}", standby[1], standby[2]);
        let lag = standby_lag_commits(application, standby);
        lines.push(format!("quorlite_run_standby_lag_commits{{{labels}}} {lag}\n"));
        lines.push(format!("quorlite_run_standby_age_seconds{{{labels}}} {}\n", standby[5]));
    }
    lines
}

fn standby_lag_commits(application: &JsonRow, standby: &JsonRow) -> i64 {
    (integer_column(application, 5) - integer_column(standby, 4)).max(0)
}

fn format_size(bytes: i64) -> String {
    match bytes {
        ..1024 => format!("{bytes} B"),
        1024..1_048_576 => format!("{} KB", bytes / 1024),
        _ => format!("{:.1} MB", bytes as f64 / 1_048_576.0),
    }
}

/// Hands the application over to the standby whose host name or address is `to`, or to any standby. Returns a message
/// once that standby has taken over.
pub fn move_application(nodes: &NodePool, name: &str, to: Option<&str>) -> Result<String, Error> {
    let cluster = ClusterClient::new(nodes)?;
    let before = find_application(&cluster, name)?;
    if before.owner.is_empty() {
        return Err(Error::Precondition(format!("{name} is not running on any machine")));
    }
    let standbys = cluster.query_with_retry(&[json!([STANDBYS_QUERY])])?;
    let is_candidate = |row: &&JsonRow| {
        let is_named = to.is_none_or(|to| row[1] == to || row[2] == to);
        row[0] == before.id && row[3] != before.epoch && is_named && integer_column(row, 5) <= STANDBY_AGE_SECS_MAX
    };
    let Some(standby) = standbys[0].iter().find(is_candidate) else {
        let to = to.map(|to| format!(" named {to}")).unwrap_or_default();
        let text = format!("{name} has no running standby{to}; `quorlite run status` lists the standbys");
        return Err(Error::Precondition(text));
    };
    let sql = "UPDATE quorlite_run_app SET successor=? WHERE id=? AND epoch=?";
    with_retry(|| cluster.execute(&[json!([sql, standby[3], before.id, before.epoch])]))?;
    let deadline = Instant::now() + MOVE_TIMEOUT;
    while Instant::now() < deadline {
        let now = read_application_with_retry(&cluster, before.id)?;
        let (machine, wanted) = (now.owner_field("machine"), text_column(standby, 1));
        if standby[3] == now.epoch {
            return Ok(format!("moved {name} to {wanted} ({})\n", text_column(standby, 2)));
        } else if now.epoch != before.epoch {
            return Err(Error::Precondition(format!(
                "standby {wanted} did not respond, so {machine} took over {name} instead"
            )));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Err(Error::Precondition(format!(
        "{name} has not moved to the standby yet; check that the application exits on SIGTERM, and monitor the move \
         with `quorlite run status`"
    )))
}

/// Writes the application's databases and files to `dir`, which must be empty or missing. The application may keep
/// running. Returns a message for the operator.
pub fn export_application(nodes: &NodePool, name: &str, dir: &Path) -> Result<String, Error> {
    let cluster = ClusterClient::new(nodes)?;
    let app = find_application(&cluster, name)?.id;
    std::fs::create_dir_all(dir).map_err(Error::file(dir))?;
    if std::fs::read_dir(dir).map_err(Error::file(dir))?.next().is_some() {
        let text = format!("{} is not empty; export to a new directory", dir.display());
        return Err(Error::Precondition(text));
    }
    let state_dir = dir.join(STATE_DIR);
    let cache = ChunkCache {
        dir: state_dir.join("chunks"),
        app,
    };
    let data_dir = DataDir {
        root: dir.to_owned(),
        excludes: Vec::new(),
    };
    // Download the databases before the manifest. A small file is stored before any database row that refers to it, so
    // the manifest then contains every such file.
    let copy = LocalCopy::fetch_with_retry(&cluster, app, &state_dir.join("copy"))?;
    for _ in 0..EXPORT_ATTEMPTS_MAX {
        let manifest = fetch_manifest(&cluster, app)?;
        let target = build_cluster_tree(&data_dir, &manifest, &copy);
        if !cache.fetch(&cluster, target.values().flat_map(|entry| &entry.chunks))? {
            continue;
        }
        log_pending_files(&manifest, &target);
        let count = target.values().filter(|entry| entry.is_file()).count();
        let installer = Installer {
            root: dir,
            cluster: &cluster,
            cache: &cache,
            copy: &copy,
        };
        let local = Manifest::from_iter(
            target
                .first_key_value()
                .map(|(root, entry)| (root.clone(), entry.clone())),
        );
        installer.install(
            &local,
            &mut Plan {
                target,
                ..Plan::default()
            },
        )?;
        std::fs::remove_dir_all(&state_dir).map_err(Error::file(&state_dir))?;
        return Ok(format!("exported {count} files to {}\n", dir.display()));
    }
    std::fs::remove_dir_all(&state_dir).map_err(Error::file(&state_dir))?;
    Err(Error::Precondition(format!(
        "could not export {name}: its files keep changing during the download; stop the application and try again"
    )))
}

/// Deletes a stopped application and all of its data from the cluster. Returns a message for the operator.
pub fn remove_application(nodes: &NodePool, name: &str) -> Result<String, Error> {
    let cluster = ClusterClient::new(nodes)?;
    let app = find_application(&cluster, name)?.id;
    // Set the epoch (the owner's fencing token) to a negative value, which blocks writes from the last owner and
    // prevents takeovers. If this command is interrupted, the partly deleted application therefore cannot be started,
    // and the command can be repeated.
    let fence = [json!([
        "UPDATE quorlite_run_app SET epoch=-1 WHERE id=? AND owner IS NULL",
        app
    ])];
    if with_retry(|| cluster.execute(&fence))?[0]["rows_affected"] != 1 {
        return Err(Error::Precondition(format!(
            "{name} is running or did not stop cleanly; stop `quorlite run` on all machines first, or after a crash, \
             run `quorlite run --nodes NODES --name {name} --data NEW_DIR -- true` once"
        )));
    }
    for sql in CLEANUP_SQL {
        repeat_delete_until_done(&cluster, &json!([sql, app]))?;
    }
    Ok(format!("removed {name} from the cluster\n"))
}

fn has_run_tables(cluster: &ClusterClient) -> Result<bool, ClusterError> {
    let query = json!(["SELECT 1 FROM sqlite_schema WHERE name='quorlite_run_app'"]);
    Ok(!cluster.query_with_retry(&[query])?[0].is_empty())
}

fn find_application(cluster: &ClusterClient, name: &str) -> Result<Application, Error> {
    let query = [json!(["SELECT id FROM quorlite_run_app WHERE name=?", name])];
    if has_run_tables(cluster)?
        && let Some(row) = cluster.query_with_retry(&query)?[0].first()
    {
        return Ok(read_application_with_retry(cluster, integer_column(row, 0))?);
    }
    Err(Error::Precondition(format!(
        "the cluster has no application named {name}; `quorlite run status` lists the applications"
    )))
}

fn read_application_with_retry(cluster: &ClusterClient, app: i64) -> Result<Application, ClusterError> {
    with_retry(|| read_application(cluster, app))
}

/// Waits for up to one lease duration, and returns whether the application's owner has sent a heartbeat since the row
/// `seen` was read.
fn has_live_owner(cluster: &ClusterClient, seen: &Application) -> Result<bool, ClusterError> {
    let deadline = Instant::now() + LEASE_DURATION;
    while !seen.owner.is_empty() && Instant::now() < deadline {
        std::thread::sleep(POLL_INTERVAL);
        if read_application_with_retry(cluster, seen.id)?.heartbeat != seen.heartbeat {
            return Ok(true);
        }
    }
    Ok(false)
}

fn text_column(row: &JsonRow, at: usize) -> &str {
    row[at].as_str().unwrap_or_default()
}
