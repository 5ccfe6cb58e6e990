//! `quorlite run status`: reports which machine runs each application (its owner), how far the standby machines lag
//! behind, and the size of the application's files.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use crate::Error;
use crate::cluster::{ClusterAccess, ClusterClient, JsonRow, integer_column};

/// Time between two samples of the heartbeat counter. A healthy owner increments the counter every second, so an
/// unchanged counter means that the owner is unresponsive.
const HEARTBEAT_SAMPLE_INTERVAL: Duration = Duration::from_millis(2500);

const APPLICATIONS_QUERY: &str = "\
    SELECT id, name, owner, beat, unixepoch(), \
    (SELECT coalesce(sum(length(body)), 0) FROM quorlite_run_log WHERE k BETWEEN id<<48 AND ((id+1)<<48)-1), \
    (SELECT coalesce(max(k), 0) FROM quorlite_run_log WHERE k BETWEEN id<<48 AND ((id+1)<<48)-1) \
    FROM quorlite_run_app ORDER BY name";
const FILES_QUERY: &str = "SELECT app, path, bytes FROM quorlite_run_file f WHERE bytes>=0 AND \
    id=(SELECT max(id) FROM quorlite_run_file WHERE app=f.app AND path=f.path AND bytes IS NOT NULL) ORDER BY path";
const COPIES_QUERY: &str =
    "SELECT app, machine, k, unixepoch()-seen FROM quorlite_run_copy WHERE seen>unixepoch()-3600 ORDER BY machine";

/// Returns a report on all applications in the cluster.
pub fn status(access: &Arc<ClusterAccess>) -> Result<String, Error> {
    let cluster = ClusterClient::new(access)?;
    let tables = json!(["SELECT count(*) FROM sqlite_schema WHERE name='quorlite_run_copy'"]);
    if cluster.query_with_retry(&[tables])?[0]
        .first()
        .map_or(0, |row| integer_column(row, 0))
        == 0
    {
        return Ok("no application has been run on this cluster\n".to_owned());
    }
    let before = cluster.query_with_retry(&[json!([APPLICATIONS_QUERY])])?;
    std::thread::sleep(HEARTBEAT_SAMPLE_INTERVAL);
    let now = cluster.query_with_retry(&[json!([APPLICATIONS_QUERY]), json!([FILES_QUERY]), json!([COPIES_QUERY])])?;
    let mut text = String::new();
    for application in &now[0] {
        let is_same = |row: &&JsonRow| row[0] == application[0] && row[3] == application[3];
        let is_unresponsive = before[0].iter().any(|row| is_same(&row));
        let of_application = |row: &&JsonRow| row[0] == application[0];
        write_owner_line(&mut text, application, is_unresponsive);
        for file in now[1].iter().filter(of_application) {
            let _ = writeln!(
                text,
                "  {}: {}",
                file[1].as_str().unwrap_or_default(),
                format_size(integer_column(file, 2))
            );
        }
        let _ = writeln!(
            text,
            "  commit log size: {}",
            format_size(integer_column(application, 5))
        );
        let owner = parse_owner(application);
        for copy in now[2]
            .iter()
            .filter(of_application)
            .filter(|copy| copy[1] != owner["machine"])
        {
            let behind = (integer_column(application, 6) - integer_column(copy, 2)).max(0);
            let machine = copy[1].as_str().unwrap_or_default();
            let _ = writeln!(
                text,
                "  standby {machine}: {behind} commits behind, last reported {} s ago",
                integer_column(copy, 3)
            );
        }
    }
    Ok(text)
}

fn parse_owner(application: &JsonRow) -> Value {
    serde_json::from_str(application[2].as_str().unwrap_or_default()).unwrap_or_default()
}

fn write_owner_line(text: &mut String, application: &JsonRow, is_unresponsive: bool) {
    let (name, owner) = (application[1].as_str().unwrap_or_default(), parse_owner(application));
    let Some(machine) = owner["machine"].as_str() else {
        let _ = writeln!(text, "{name}: not running");
        return;
    };
    let minutes = (integer_column(application, 4) - owner["since"].as_i64().unwrap_or_default()).max(0) / 60;
    let address = owner["address"].as_str().unwrap_or_default();
    let warning = if is_unresponsive {
        ", but is not sending heartbeats"
    } else {
        ""
    };
    let _ = writeln!(
        text,
        "{name}: runs on {machine} ({address}), started {minutes} min ago{warning}"
    );
}

fn format_size(bytes: i64) -> String {
    match bytes {
        ..1024 => format!("{bytes} B"),
        1024..1_048_576 => format!("{} KB", bytes / 1024),
        _ => format!("{:.1} MB", bytes as f64 / 1_048_576.0),
    }
}
