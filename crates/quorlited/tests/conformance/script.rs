//! Parses the golden scripts in `tests/conformance/scripts/`. Each test case checks one rule of the HTTP API.
//!
//! ```text
//! # What this file covers.                  a comment, allowed anywhere
//! flags -http-allow-origin http://a.b       flags for every node; must precede the first case
//!
//! ## INSERT returns the rowid               the title, which starts a case
//! @one                                      run only on a single node; @follower: only on a follower of three;
//!                                           @leaderless: only on the last surviving node of three, whether it
//!                                           was the leader or a follower
//! @applied                                  first wait until the node has caught up with the leader
//! > POST /db/execute?pretty                 a request; further `> ` lines are its headers
//! ["INSERT INTO t VALUES(1)"]               the request body
//! < 200                                     the expected status; further `< ` lines are required headers,
//! < Content-Type: application/json          and `< !Allow` is a header that must be absent
//! {"results":[{"last_insert_id":<int>}]}    the complete expected body; omit it for an empty body
//! ```
//!
//! A case may contain several requests. The cases of a file run in order against one new database. By convention, a
//! case whose title starts with `Setup:` only prepares data.
//!
//! Body lines are joined with `\n`, without a trailing newline. See [`super::pattern`] for placeholders such as
//! `<int>`.

use anyhow::{Context as _, Result, bail, ensure};

#[cfg(test)]
mod tests;

/// A parsed script file.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Script {
    /// Flags for every node that runs this script.
    pub flags: Vec<String>,
    /// The test cases, in order.
    pub cases: Vec<TestCase>,
}

/// One rule of the HTTP API, and the requests that test it.
#[derive(Debug, PartialEq, Eq)]
pub struct TestCase {
    /// The line on which the case starts, counting from 1.
    pub line: usize,
    /// A description of the rule.
    pub title: String,
    /// The scenario that the case is restricted to. `None` means every scenario that has a leader.
    pub only: Option<Scenario>,
    /// Whether the case first waits until the node under test has caught up with the leader's applied index. The
    /// `@applied` directive enables this wait.
    pub waits_for_apply: bool,
    /// The requests and their expected responses, in order.
    pub exchanges: Vec<Exchange>,
}

/// The role of the node under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// A single-node cluster.
    SingleNode,
    /// A follower in a cluster of three.
    Follower,
    /// A follower whose two peers, including the leader, are down.
    Leaderless,
    /// A leader whose two followers are down, so that it has lost its quorum. The node must respond like a follower
    /// without a leader.
    LeaderWithoutQuorum,
}

/// A request and its expected response.
#[derive(Debug, PartialEq, Eq)]
pub struct Exchange {
    /// The HTTP method, e.g. `POST`.
    pub method: String,
    /// The path and query string. Placeholders are substituted before the request is sent, but nothing is escaped or
    /// normalized.
    pub target: String,
    /// Name and value of each header.
    pub headers: Vec<(String, String)>,
    /// The body, before placeholders are substituted.
    pub body: String,
    /// The expected response.
    pub expected: ExpectedResponse,
}

/// The response that the specification requires.
#[derive(Debug, PartialEq, Eq)]
pub struct ExpectedResponse {
    /// The status code.
    pub status: u16,
    /// The name of each checked header, and the pattern that its value must match. A pattern of `None` means that the
    /// header must be absent.
    pub headers: Vec<(String, Option<String>)>,
    /// The pattern for the complete body.
    pub body: String,
}

impl TestCase {
    /// Returns whether this case runs in `scenario`.
    pub fn runs_in(&self, scenario: Scenario) -> bool {
        match scenario {
            Scenario::SingleNode | Scenario::Follower => self.only.is_none_or(|only| only == scenario),
            Scenario::Leaderless | Scenario::LeaderWithoutQuorum => self.only == Some(Scenario::Leaderless),
        }
    }
}

impl Script {
    /// Parses a script. An error includes the line number.
    pub fn parse(text: &str) -> Result<Self> {
        let mut script = Self::default();
        let lines: Vec<(usize, &str)> = text
            .lines()
            .enumerate()
            .map(|(at, line)| (at + 1, line))
            .filter(|(_, line)| !is_comment(line))
            .collect();
        let first = lines
            .iter()
            .position(|(_, line)| line.starts_with("## "))
            .unwrap_or(lines.len());
        let (head, cases) = lines.split_at(first);
        for (at, line) in head {
            script.parse_preamble(line).with_context(|| format!("line {at}"))?;
        }
        for case in cases.chunk_by(|_, (_, next)| !next.starts_with("## ")) {
            script.cases.push(TestCase::parse(case)?);
        }
        ensure!(!script.cases.is_empty(), "script has no test cases");
        Ok(script)
    }

    fn parse_preamble(&mut self, line: &str) -> Result<()> {
        if line.is_empty() {
            return Ok(());
        }
        let Some(flags) = line.strip_prefix("flags ") else {
            bail!("expected a comment, flags or a test case: {line}")
        };
        self.flags = flags.split_whitespace().map(str::to_owned).collect();
        Ok(())
    }
}

impl TestCase {
    fn parse(lines: &[(usize, &str)]) -> Result<Self> {
        let (line, head) = lines[0];
        Self::parse_body(line, head, &lines[1..]).with_context(|| format!("test case at line {line}"))
    }

    fn parse_body(line: usize, head: &str, lines: &[(usize, &str)]) -> Result<Self> {
        let title = head[3..].trim();
        ensure!(!title.is_empty(), "a case needs a title");
        let mut case = Self {
            line,
            title: title.to_owned(),
            only: None,
            waits_for_apply: false,
            exchanges: Vec::new(),
        };
        let mut rest = lines;
        while let Some(((_, text), after)) = rest.split_first() {
            if text.starts_with("> ") {
                break;
            }
            case.parse_directive(text)?;
            rest = after;
        }
        for exchange in split_exchanges(rest) {
            case.exchanges.push(Exchange::parse(&exchange)?);
        }
        ensure!(!case.exchanges.is_empty(), "a case needs at least one request");
        Ok(case)
    }

    fn parse_directive(&mut self, text: &str) -> Result<()> {
        match text {
            "" => {}
            "@one" => self.only = Some(Scenario::SingleNode),
            "@follower" => self.only = Some(Scenario::Follower),
            "@leaderless" => self.only = Some(Scenario::Leaderless),
            "@applied" => self.waits_for_apply = true,
            other => bail!("expected a directive or a request: {other}"),
        }
        Ok(())
    }
}

impl Exchange {
    fn parse(lines: &[&str]) -> Result<Self> {
        let response_start = lines
            .iter()
            .position(|line| line.starts_with("< "))
            .context("a request has no expected response")?;
        let (request_lines, response_lines) = lines.split_at(response_start);
        let (head, body) = split_head_and_body(request_lines, "> ");
        let (method, target) = head[0].split_once(' ').context("a request line must be METHOD PATH")?;
        ensure!(
            target.starts_with('/') || target == "*",
            "a path must begin with `/`: {target}"
        );
        let headers = head[1..].iter().map(|line| parse_header(line)).collect::<Result<_>>()?;
        Ok(Self {
            method: method.to_owned(),
            target: target.to_owned(),
            headers,
            body,
            expected: ExpectedResponse::parse(response_lines)?,
        })
    }
}

impl ExpectedResponse {
    fn parse(lines: &[&str]) -> Result<Self> {
        let (head, body) = split_head_and_body(lines, "< ");
        let status = head[0]
            .parse()
            .with_context(|| format!("invalid status: {}", head[0]))?;
        let headers = head[1..]
            .iter()
            .map(|line| parse_expected_header(line))
            .collect::<Result<_>>()?;
        Ok(Self { status, headers, body })
    }
}

/// Returns whether `line` is a comment: a bare `#`, or a line that starts with `# `. Other lines that start with `#`
/// may be part of a body.
fn is_comment(line: &str) -> bool {
    line == "#" || line.starts_with("# ")
}

/// Splits a case's lines into exchanges. An exchange starts at a `> ` line that does not follow another `> ` line.
fn split_exchanges<'a>(lines: &[(usize, &'a str)]) -> Vec<Vec<&'a str>> {
    let mut found: Vec<Vec<&str>> = Vec::new();
    let mut before = "";
    for (_, line) in lines {
        let begins = line.starts_with("> ") && !before.starts_with("> ");
        match found.last_mut() {
            Some(last) if !begins => last.push(line),
            _ => found.push(vec![line]),
        }
        before = line;
    }
    found
}

/// Splits `lines` into two parts. The first contains the leading lines that start with the prefix `mark`, with that
/// prefix removed. The second is the body: the remaining lines joined with newlines, without trailing blank lines.
fn split_head_and_body<'a>(lines: &[&'a str], mark: &str) -> (Vec<&'a str>, String) {
    let marked = lines.iter().take_while(|line| line.starts_with(mark)).count();
    let head = lines[..marked]
        .iter()
        .map(|line| line[mark.len()..].trim_end())
        .collect();
    let body = lines[marked..].join("\n");
    (head, body.trim_end_matches('\n').to_owned())
}

fn parse_header(line: &str) -> Result<(String, String)> {
    let (name, value) = line
        .split_once(':')
        .with_context(|| format!("invalid header: {line}"))?;
    Ok((name.to_owned(), value.trim().to_owned()))
}

fn parse_expected_header(line: &str) -> Result<(String, Option<String>)> {
    if let Some(name) = line.strip_prefix('!') {
        return Ok((name.to_owned(), None));
    }
    let (name, value) = parse_header(line)?;
    Ok((name, Some(value)))
}
