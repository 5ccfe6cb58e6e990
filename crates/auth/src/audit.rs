//! Writes the audit log (`-audit-log`): one JSON line for each administrative action or failed login. The log contains
//! no data values or secrets.
//!
//! ```text
//!  {"time":"2026-12-20T17:33:01Z","user":"ada","client":"192.0.2.7:50114","action":"remove node n3","outcome":"done"}
//! ```

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::SystemTime;

use common::secrets::hide_secrets;
use common::utc;
use parking_lot::Mutex;
use serde::Serialize;
use tracing::warn;

#[cfg(test)]
mod tests;

/// Maximum number of failed logins that are logged per second, so that a brute-force attack cannot fill the disk.
/// Further failures are only counted, and the next logged failure reports the count.
const FAILED_LOGINS_PER_SECOND_MAX: u64 = 10;

/// An open audit log. Each record is appended with a single write.
#[derive(Debug)]
pub struct AuditLog {
    file: File,
    failures: Mutex<FailedLoginCounter>,
}

#[derive(Debug, Default)]
struct FailedLoginCounter {
    second: u64,
    count: u64,
    /// Number of failed logins that were suppressed since the last logged failure.
    suppressed: u64,
}

#[derive(Serialize)]
struct AuditRecord<'a> {
    time: String,
    user: Option<&'a str>,
    client: Option<SocketAddr>,
    action: &'a str,
    outcome: &'a str,
    #[serde(skip_serializing_if = "is_zero")]
    suppressed_failures: u64,
}

impl AuditLog {
    /// Opens the file at `path` for appending. A new file is readable only by its owner.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
        Ok(Self {
            file,
            failures: Mutex::default(),
        })
    }

    /// Logs an action by `user` and its outcome.
    pub fn log_action(
        &self,
        user: Option<&str>,
        client: Option<SocketAddr>,
        action: &str,
        outcome: Result<(), String>,
    ) {
        let outcome = outcome.err().unwrap_or_else(|| "done".to_owned());
        let [action, outcome] = [action, &outcome].map(|text| hide_secrets(text, [""; 0]));
        self.write_record(user, client, &action, &outcome, 0);
    }

    /// Logs a failed login, subject to rate limiting. `user` is the username that the client sent, or `None` if the
    /// users file has no such user.
    pub fn log_failed_login(&self, user: Option<&str>, client: Option<SocketAddr>) {
        let mut failures = self.failures.lock();
        let second = now_s();
        if failures.second != second {
            failures.second = second;
            failures.count = 0;
        }
        failures.count += 1;
        if failures.count > FAILED_LOGINS_PER_SECOND_MAX {
            failures.suppressed += 1;
            return;
        }
        let suppressed = std::mem::take(&mut failures.suppressed);
        drop(failures);
        self.write_record(user, client, "login", "denied", suppressed);
    }

    fn write_record(
        &self,
        user: Option<&str>,
        client: Option<SocketAddr>,
        action: &str,
        outcome: &str,
        suppressed_failures: u64,
    ) {
        let record = AuditRecord {
            time: utc::format(utc::now(), 0),
            user,
            client,
            action,
            outcome,
            suppressed_failures,
        };
        let written = serde_json::to_vec(&record)
            .map_err(io::Error::from)
            .and_then(|mut line| {
                line.push(b'\n');
                (&self.file).write_all(&line)
            });
        if let Err(error) = written {
            warn!(%error, action, "could not write a record to the audit log");
        }
    }
}

/// Returns the seconds since the Unix epoch.
fn now_s() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.unwrap_or_default().as_secs()
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}
