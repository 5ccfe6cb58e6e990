//! The golden dialogues of `tests/dialogues/`: lines that are piped into the shell as `rqlite`, and what it prints for each.
//!
//! ```text
//! # What this file covers.
//! > SELECT 1 AS a        a line of input
//! +---+                  what comes back for it
//! Run Time: … seconds    `…` stands for any text of a line, a line of `…` alone for any lines
//! ```
//!
//! `{port}` and `{folder}` stand for the node's. `UPDATE=1` rewrites what does not match.

use std::path::Path;

use crate::node::{Node, pipe};

/// Stands for whatever differs from run to run.
const ANY: &str = "…";

struct Exchange {
    comment: String,
    input: String,
    output: Vec<String>,
}

fn parse(text: &str) -> Vec<Exchange> {
    let mut lines: Vec<Exchange> = Vec::new();
    let mut comment = String::new();
    for line in text.lines() {
        if let Some(input) = line.strip_prefix("> ") {
            lines.push(Exchange {
                comment: std::mem::take(&mut comment),
                input: input.to_owned(),
                output: Vec::new(),
            });
        } else if line.starts_with('#') {
            comment.push_str(line);
            comment.push('\n');
        } else if let Some(last) = lines.last_mut() {
            last.output.push(line.to_owned());
        }
    }
    lines
}

/// Whether `text` is what `pattern` says: its pieces, in order, with anything between them.
fn fits(pattern: &str, text: &str) -> bool {
    let pieces: Vec<&str> = pattern.split(ANY).collect();
    let [first, middle @ .., last] = pieces.as_slice() else {
        return pattern == text;
    };
    let Some(mut rest) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    middle.iter().all(|piece| match rest.split_once(piece) {
        Some((_, after)) => {
            rest = after;
            true
        }
        None => false,
    })
}

fn matches(patterns: &[String], lines: &[String]) -> bool {
    match patterns.split_first() {
        None => lines.is_empty(),
        Some((any, rest)) if any == ANY => (0..=lines.len()).any(|at| matches(rest, &lines[at..])),
        Some((pattern, rest)) => lines
            .split_first()
            .is_some_and(|(line, after)| fits(pattern, line) && matches(rest, after)),
    }
}

/// Runs a file in one shell and answers what it should say.
fn check(node: &Node, path: &Path) -> Result<(), String> {
    let text = std::fs::read_to_string(path).unwrap();
    let script = parse(&text);
    let (port, folder) = (node.port.to_string(), node.path(""));
    let real = |text: &str| text.replace("{port}", &port).replace("{folder}", &folder);
    let input: String = script.iter().map(|line| real(&line.input) + "\n").collect();
    let output = pipe(&mut node.rqlite_shell(&[]), &input);
    assert_eq!(output.status.code(), Some(0), "piped input ends with 0");
    let said = String::from_utf8(output.stdout).unwrap();
    let prompt = format!("127.0.0.1:{port}> ");
    let mut parts: Vec<&str> = said.split(&prompt).collect();
    let greeting = parts.remove(0);
    assert!(
        greeting.starts_with(
            "Welcome to the rqlite CLI.\nEnter \".help\" for usage hints.\nConnected to http://127.0.0.1:"
        )
    );
    assert_eq!(parts.pop(), Some("bye~\n"), "the end of the input ends the shell");
    let mut parts = parts.into_iter();
    let (mut new, mut wrong) = (String::new(), String::new());
    for line in &script {
        let said = parts
            .next()
            .unwrap_or_default()
            .replace(&folder, "{folder}")
            .replace(&port, "{port}");
        let said: Vec<String> = said.lines().map(str::to_owned).collect();
        let fits = matches(&line.output, &said);
        if !fits {
            wrong.push_str(&format!("> {}\n{}\n", line.input, said.join("\n")));
        }
        let kept = if fits { &line.output } else { &said };
        new.push_str(&format!("{}> {}\n", line.comment, line.input));
        kept.iter().for_each(|line| new.push_str(&format!("{line}\n")));
    }
    if !wrong.is_empty() && std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, new).unwrap();
        return Ok(());
    }
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(format!("{}:\n{wrong}", path.display()))
    }
}

#[test]
fn the_shell_says_what_scripts_expect() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/dialogues");
    let mut paths: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    assert!(!paths.is_empty());
    let wrong: Vec<String> = paths
        .iter()
        .filter_map(|path| check(&Node::start(), path).err())
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn patterns_match_what_they_should() {
    assert!(fits("a…c", "abc") && fits("…", "") && fits("a", "a") && fits("a…b…", "a1b2"));
    assert!(!fits("a…c", "ab") && !fits("a", "ab") && !fits("aa…aa", "aaa"));
}
