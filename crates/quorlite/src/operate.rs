//! Commands for operators: `quorlite rolling-restart` and `quorlite settings`.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use serde_json::{Value, json};

use crate::Error;
use crate::arguments::{Arguments, Flag, help};
use crate::client::options::{
    self, ALTERNATIVES, CA_CERT, CLIENT_CERT, CLIENT_KEY, HOST, INSECURE, PASSWORD_FILE, PORT, SCHEME, USER, flag,
    target,
};
use crate::client::{Client, Failure, Limit, MEMBERS_PATH, Member, Request, StatusCode, Upload, parse_members};

#[cfg(test)]
mod tests;

/// All flags of `quorlite rolling-restart`.
const RESTART_FLAGS: &[Flag] = &[
    flag("help", Some('h'), None, "show this help"),
    flag(
        "command",
        None,
        Some("COMMAND"),
        "restarts one node; run by sh with NODE_ID, NODE_HOST, NODE_URL and NODE_ADDRESS (inter-node) set",
    ),
    flag(
        "timeout",
        Some('t'),
        Some("DURATION"),
        "longest wait for the nodes to be ready, before and after each restart (default 5m)",
    ),
    HOST,
    PORT,
    ALTERNATIVES,
    USER,
    PASSWORD_FILE,
    SCHEME,
    INSECURE,
    CA_CERT,
    CLIENT_CERT,
    CLIENT_KEY,
];

/// Default for the longest wait for the nodes.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Pause between two checks of the nodes.
const PAUSE: Duration = Duration::from_millis(100);

/// Runs `quorlite rolling-restart`: restarts all nodes one after the other, the leader last, while the cluster serves.
///
/// ```text
///  all nodes ready? ──► choose a node that does not lead ──► run the command ──► is its process another? ──┐
///     ▲      │ no: wait        └─ only the leader is left: hand leadership over first                      │
///     └──────┴─────────────────────────────────────────────────────────────────────────────────────────────┘
/// ```
///
/// Invariant: no node is restarted unless all nodes are ready, voters vote, and all have what the leader had committed.
///
/// # Errors
///
/// The command line makes no sense, or a node did not come back. The remaining nodes are not restarted then.
pub fn rolling_restart(words: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse(RESTART_FLAGS, words)?;
    arguments.refuse_repetitions()?;
    if arguments.is_set("help") {
        say(&format!(
            "usage: quorlite rolling-restart [options] --command 'ssh $NODE_HOST systemctl restart quorlited'\n\n{}",
            help(RESTART_FLAGS).trim_end()
        ))?;
        return Ok(ExitCode::SUCCESS);
    }
    let (Some(command), []) = (arguments.text("command"), arguments.words.as_slice()) else {
        let text =
            "rolling-restart: say how to restart one node: --command 'ssh $NODE_HOST systemctl restart quorlited'";
        return Err(Error::Usage(text.to_owned()).into());
    };
    let target = target(&arguments, std::env::var("RQLITE_HOST").ok().as_deref())?;
    let first = target
        .hosts
        .iter()
        .map(|host| format!("{}://{host}", target.scheme.name()));
    let mut cluster = Cluster {
        urls: first.collect(),
        client: Client::new(target, options::settings(&arguments)?)?,
        timeout: arguments.duration("timeout")?.unwrap_or(TIMEOUT),
    };
    cluster.restart_all(command)?;
    Ok(ExitCode::SUCCESS)
}

/// The cluster that is restarted.
struct Cluster {
    client: Client,
    /// Last known addresses of the nodes; one of them answers.
    urls: Vec<String>,
    timeout: Duration,
}

impl Cluster {
    fn restart_all(&mut self, command: &str) -> anyhow::Result<()> {
        let mut members = self.wait_whole()?;
        let voters = members.iter().filter(|member| member.voter).count();
        if voters < 3 {
            say(&format!(
                "{voters} nodes vote: there is no majority, and no write, while one of them restarts"
            ))?;
        }
        let mut left: BTreeSet<String> = members.iter().map(|member| member.id.clone()).collect();
        while let Some(member) = next(&members, &left) {
            let member = member.clone();
            if member.leader && voters > 1 {
                self.hand_over(&member)?;
            }
            self.restart(&member, command)?;
            members = self.wait_whole()?;
            left.remove(&member.id);
        }
        let versions: BTreeSet<&str> = members.iter().map(|member| member.version.as_str()).collect();
        let versions: Vec<&str> = versions.into_iter().collect();
        say(&format!("all nodes have restarted, with {}", versions.join(" and ")))
    }

    fn hand_over(&self, leader: &Member) -> anyhow::Result<()> {
        let url = format!("{}/leader?wait", leader.api_addr);
        let began = Instant::now();
        let answer = self
            .client
            .send(&Request::post(&url, None))
            .and_then(|answer| answer.ok().map(drop));
        answer.with_context(|| format!("{}: hand leadership over", leader.id))?;
        say(&format!(
            "{}: handed leadership over in {:.1?}",
            leader.id,
            began.elapsed()
        ))
    }

    /// Runs the command, and waits until the node's process is another.
    fn restart(&self, member: &Member, command: &str) -> anyhow::Result<()> {
        let id = &member.id;
        let before = self
            .start_time(member)
            .with_context(|| format!("{id}: ask when it was started"))?;
        say(&format!("{id}: restarting"))?;
        let began = Instant::now();
        let status = Command::new("sh")
            .args(["-c", command])
            .env("NODE_ID", id)
            .env("NODE_HOST", host(&member.api_addr))
            .env("NODE_URL", &member.api_addr)
            .env("NODE_ADDRESS", &member.addr)
            .status()
            .context("run sh")?;
        if !status.success() {
            bail!("{id}: the command failed ({status}); the nodes after it were not restarted");
        }
        loop {
            match self.start_time(member) {
                Ok(now) if now != before => break,
                Err(Failure::Interrupted) => return Err(Failure::Interrupted.into()),
                Err(failure) if began.elapsed() > self.timeout => {
                    bail!("{id}: not back after {:?}: {failure}; look at its log", self.timeout)
                }
                Ok(_) if began.elapsed() > self.timeout => {
                    bail!("{id}: still the process that was started at {before}: the command does not restart it")
                }
                Ok(_) | Err(_) => self.client.pause(PAUSE)?,
            }
        }
        say(&format!("{id}: started again after {:.1?}", began.elapsed()))
    }

    fn start_time(&self, member: &Member) -> Result<String, Failure> {
        let url = format!("{}/status?key=node.start_time", member.api_addr);
        let answer = self.client.send(&Request::get(&url).within(Limit::Brief))?.ok()?;
        answer.text()
    }

    /// Waits until all nodes are ready, and prints the reason of the wait.
    fn wait_whole(&mut self) -> anyhow::Result<Vec<Member>> {
        let deadline = Instant::now() + self.timeout;
        let mut told = String::new();
        loop {
            let problem = match self.members() {
                Ok(members) => match self.problem(&members) {
                    None => return Ok(members),
                    Some(problem) => problem,
                },
                Err(failure @ (Failure::Interrupted | Failure::Unauthorized)) => return Err(failure.into()),
                Err(failure) => format!("no node tells who belongs to the cluster: {failure}"),
            };
            if Instant::now() > deadline {
                bail!("{problem}; no further node was restarted");
            }
            if told != problem {
                say(&format!("waiting: {problem}"))?;
                told = problem;
            }
            self.client.pause(PAUSE)?;
        }
    }

    /// Fetches the members from the first node that answers.
    fn members(&mut self) -> Result<Vec<Member>, Failure> {
        let mut last = Failure::NoHost;
        for url in self.urls.clone() {
            let url = format!("{url}/{MEMBERS_PATH}");
            let told = self
                .client
                .send(&Request::get(&url))
                .and_then(|answer| answer.ok()?.text());
            match told {
                Ok(told) => {
                    let members = parse_members(told.as_bytes()).map_err(Failure::Json)?;
                    let urls = members.iter().map(|member| member.api_addr.clone());
                    let urls: Vec<String> = urls.filter(|url| !url.is_empty()).collect();
                    if !urls.is_empty() {
                        self.urls = urls;
                    }
                    return Ok(members);
                }
                Err(failure @ (Failure::Interrupted | Failure::Unauthorized)) => return Err(failure),
                Err(failure) => last = failure,
            }
        }
        Err(last)
    }

    /// Returns the reason why no node may be restarted now, if there is one.
    fn problem(&self, members: &[Member]) -> Option<String> {
        if let Some(problem) = members.iter().find_map(shown_problem) {
            return Some(problem);
        }
        if !members.iter().any(|member| member.leader) {
            return Some("there is no leader".to_owned());
        }
        members.iter().find_map(|member| {
            let url = format!("{}/readyz?sync&timeout=800ms", member.api_addr);
            match self.client.send(&Request::get(&url).within(Limit::Brief)) {
                Ok(answer) if answer.status() == StatusCode::OK => None,
                Ok(answer) => {
                    let text = answer.text().unwrap_or_default();
                    let last = text.lines().last().unwrap_or_default();
                    Some(format!(
                        "{} is not ready: {}",
                        member.id,
                        last.trim_start_matches("[+]")
                    ))
                }
                Err(failure) => Some(format!(
                    "{} does not answer at {}: {failure}",
                    member.id, member.api_addr
                )),
            }
        })
    }
}

/// Returns the problem of a node that forbids to restart any other, if there is one.
fn shown_problem(member: &Member) -> Option<String> {
    let id = &member.id;
    if !member.reachable {
        Some(format!(
            "{id} does not answer: start it, or remove it if it is gone for good"
        ))
    } else if !member.quarantine.is_empty() {
        Some(format!("{id} is in quarantine: {}", member.quarantine))
    } else if member.catching_up {
        Some(format!("{id} does not vote yet: it is catching up"))
    } else {
        None
    }
}

/// Returns the node to restart next: the leader only when no other is left.
fn next<'m>(members: &'m [Member], left: &BTreeSet<String>) -> Option<&'m Member> {
    let candidates = members.iter().filter(|member| left.contains(&member.id));
    candidates.min_by_key(|member| (member.leader, member.voter))
}

/// Returns the host in `http://host:port`.
fn host(url: &str) -> &str {
    let authority = url.split_once("://").map_or(url, |(_, authority)| authority);
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

fn say(text: &str) -> anyhow::Result<()> {
    Ok(writeln!(std::io::stdout(), "{text}")?)
}

/// All flags of `quorlite settings`.
const SETTINGS_FLAGS: &[Flag] = &[
    flag("help", Some('h'), None, "show this help"),
    HOST,
    PORT,
    ALTERNATIVES,
    USER,
    PASSWORD_FILE,
    SCHEME,
    INSECURE,
    CA_CERT,
    CLIENT_CERT,
    CLIENT_KEY,
];

const SETTINGS_USAGE: &str = "usage: quorlite settings [options]                          show the settings of the cluster\n       \
                     quorlite settings [options] set foreign_keys=on|off  change them, on all nodes\n       \
                     quorlite settings [options] set auto_backups=on|off  let leaders make automatic backups, or not\n       \
                     quorlite settings [options] set changes=on|off       capture row changes, or not (docs/guides/change-data-capture.md)\n";

/// Names of all settings.
const SETTINGS: [&str; 3] = ["foreign_keys", "auto_backups", "changes"];

/// Counts the rows of each table that refer to rows which do not exist.
const ORPHANS_QUERY: &str = r#"["SELECT \"table\", count(*) FROM pragma_foreign_key_check GROUP BY 1"]"#;

/// Runs `quorlite settings`: shows the settings of a running cluster, or changes one.
///
/// # Errors
///
/// The command line makes no sense, or the cluster refused the change.
pub fn settings(words: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse(SETTINGS_FLAGS, words)?;
    arguments.refuse_repetitions()?;
    if arguments.is_set("help") {
        say(&format!("{SETTINGS_USAGE}\n{}", help(SETTINGS_FLAGS).trim_end()))?;
        return Ok(ExitCode::SUCCESS);
    }
    let words: Vec<&str> = arguments.words.iter().map(String::as_str).collect();
    let wanted = match words.as_slice() {
        [] => None,
        ["set", assignment] => Some(parse_setting(assignment)?),
        _ => return Err(Error::Usage(SETTINGS_USAGE.to_owned()).into()),
    };
    let target = target(&arguments, std::env::var("RQLITE_HOST").ok().as_deref())?;
    let client = Client::new(target, options::settings(&arguments)?)?;
    let Some((name, on)) = wanted else {
        let now = client.send(&Request::get("quorlite/settings"))?.ok()?.json()?;
        for name in SETTINGS {
            say(&format!("{name}={}", on_off(now[name] == true)))?;
        }
        return Ok(ExitCode::SUCCESS);
    };
    let upload = Upload::json(json!({ name: on }).to_string());
    client.send(&Request::post("quorlite/settings", upload))?.ok()?;
    if name != "foreign_keys" {
        say(&format!("{name}={}, from now on", on_off(on)))?;
        return Ok(ExitCode::SUCCESS);
    }
    say(&format!("{name}={}, for all writes from now on", on_off(on)))?;
    if on {
        tell_orphans(&client)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn on_off(on: bool) -> &'static str {
    if on { "on" } else { "off" }
}

/// Parses `NAME=on` or `NAME=off`.
fn parse_setting(assignment: &str) -> Result<(&'static str, bool), Error> {
    let unknown = || {
        Error::Usage(format!(
            "settings: {assignment:?} is no setting: there are foreign_keys=on, auto_backups=on and changes=on, or =off"
        ))
    };
    let (name, value) = assignment.split_once('=').ok_or_else(unknown)?;
    let name = SETTINGS.into_iter().find(|known| *known == name).ok_or_else(unknown)?;
    match value {
        "on" | "true" | "1" => Ok((name, true)),
        "off" | "false" | "0" => Ok((name, false)),
        _ => Err(unknown()),
    }
}

/// Prints how many rows break foreign keys already: SQLite checks new writes only.
fn tell_orphans(client: &Client) -> anyhow::Result<()> {
    let answer = client
        .send(&Request::post("db/query", Upload::json(ORPHANS_QUERY)))?
        .ok()?
        .json()?;
    let rows = answer["results"][0]["values"].as_array().cloned().unwrap_or_default();
    for row in rows {
        let (table, count) = (row[0].as_str().unwrap_or_default(), &row[1]);
        say(&format!(
            "{count} rows of {table} refer to rows that do not exist; PRAGMA foreign_key_check({table}) lists them"
        ))?;
    }
    match &answer["results"][0]["error"] {
        Value::String(error) => bail!("look for rows that refer to none: {error}"),
        _ => Ok(()),
    }
}
