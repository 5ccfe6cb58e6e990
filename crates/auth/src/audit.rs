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
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use serde::Serialize;
use tracing::warn;

#[cfg(test)]
mod tests;

/// Maximum number of failed logins that are logged per second, so that a brute-force attack cannot fill the disk.
/// Further failures are only counted, and the next logged failure reports the count.
const FAILED_LOGINS_PER_SECOND_MAX: u64 = 10;

const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

/// Days in the 400-year cycle of the Gregorian calendar.
const DAYS_PER_400_YEARS: u64 = 146_097;

/// Days from 0000-03-01 to 1970-01-01.
const DAYS_BEFORE_EPOCH: u64 = 719_468;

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
        self.write_record(user, client, action, &outcome, 0);
    }

    /// Logs a failed login, subject to rate limiting. `user` is the username that the client sent, or `None` if the
    /// users file has no such user.
    pub fn log_failed_login(&self, user: Option<&str>, client: Option<SocketAddr>) {
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        let second = now_s();
        if failures.second != second {
            (failures.second, failures.count) = (second, 0);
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
        let second = now_s();
        let (hour, minute) = (second / 3600 % 24, second / 60 % 60);
        let record = AuditRecord {
            time: format!(
                "{}T{hour:02}:{minute:02}:{:02}Z",
                format_date(second / SECONDS_PER_DAY),
                second % 60
            ),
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
            warn!(%error, action, "could not write audit log");
        }
    }
}

/// Returns the seconds since the Unix epoch.
fn now_s() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.unwrap_or_default().as_secs()
}

/// Returns the current date in UTC, as days since the Unix epoch.
pub(crate) fn today() -> u64 {
    now_s() / SECONDS_PER_DAY
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Parses `YYYY-MM-DD` into days since the Unix epoch. Returns `None` if the date is invalid.
///
/// Source: Howard Hinnant, "chrono-compatible low-level date algorithms".
pub(crate) fn parse_date(date: &str) -> Option<u64> {
    let mut parts = date.split('-').map(|part| part.parse::<u64>().ok());
    let (year, month, day) = (parts.next()??, parts.next()??, parts.next()??);
    if date.len() != 10 || year < 1970 || !(1..=12).contains(&month) {
        return None;
    }
    // Start years in March, so that a leap day is the last day of its year.
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year - 1, month + 9)
    };
    let day_of_year = (153 * month + 2) / 5 + day.checked_sub(1)?;
    let found = year * 365 + year / 4 - year / 100 + year / 400 + day_of_year - DAYS_BEFORE_EPOCH;
    // The round trip rejects dates such as February 30, which overflow into the next month.
    (format_date(found) == date).then_some(found)
}

/// Formats days since the Unix epoch as `YYYY-MM-DD`.
pub(crate) fn format_date(day: u64) -> String {
    let since = day + DAYS_BEFORE_EPOCH;
    let (era, day_of_era) = (since / DAYS_PER_400_YEARS, since % DAYS_PER_400_YEARS);
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month + 2) / 5 + 1;
    let (month, next) = if month < 10 { (month + 3, 0) } else { (month - 9, 1) };
    format!("{:04}-{month:02}-{day:02}", era * 400 + year_of_era + next)
}
