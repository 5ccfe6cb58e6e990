//! Golden tests. Each file in `tests/dialogues/` contains lines that are piped into the shell (invoked as `rqlite`),
//! and the expected output for each line.
//!
//! ```text
//! # What this file covers.
//! > SELECT 1 AS a        a line of input
//! +---+                  its expected output
//! Run Time: … seconds    `…` matches any text; on a line of its own, it matches any number of lines
//! ```
//!
//! `{port}` and `{dir}` expand to the node's port and directory. Set `UPDATE=1` to rewrite output that does not
//! match.

use std::path::Path;

use launcher::Node;

use crate::node::run_with_stdin;

/// Wildcard for output that varies between runs.
const WILDCARD: &str = "…";

struct Exchange {
    comment: String,
    input: String,
    output: Vec<String>,
}

fn parse_golden_file(text: &str) -> Vec<Exchange> {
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

/// Returns whether `text` matches `pattern`, which may contain wildcards.
fn matches_line(pattern: &str, text: &str) -> bool {
    let parts: Vec<&str> = pattern.split(WILDCARD).collect();
    let [first, middle @ .., last] = parts.as_slice() else {
        return pattern == text;
    };
    let Some(mut rest) = text.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    middle.iter().all(|part| match rest.split_once(part) {
        Some((_, after)) => {
            rest = after;
            true
        }
        None => false,
    })
}

fn matches_lines(patterns: &[String], lines: &[String]) -> bool {
    match patterns.split_first() {
        None => lines.is_empty(),
        Some((any, rest)) if any == WILDCARD => (0..=lines.len()).any(|at| matches_lines(rest, &lines[at..])),
        Some((pattern, rest)) => lines
            .split_first()
            .is_some_and(|(line, after)| matches_line(pattern, line) && matches_lines(rest, after)),
    }
}

/// Runs a golden file in one shell session. If the output does not match, returns an error that contains the actual
/// output, or rewrites the file if the environment variable `UPDATE` is set.
fn check_golden_file(node: &Node, path: &Path) -> Result<(), String> {
    let text = std::fs::read_to_string(path).unwrap();
    let script = parse_golden_file(&text);
    let port = node.port.to_string();
    let dir = node.path("");
    let expand = |text: &str| text.replace("{port}", &port).replace("{dir}", &dir);
    let input: String = script.iter().map(|line| expand(&line.input) + "\n").collect();
    let output = run_with_stdin(&mut node.rqlite_shell_command(&[]), &input);
    assert_eq!(output.status.code(), Some(0), "piped input exits with 0");
    let printed = String::from_utf8(output.stdout).unwrap();
    let prompt = format!("127.0.0.1:{port}> ");
    let mut parts: Vec<&str> = printed.split(&prompt).collect();
    let greeting = parts.remove(0);
    assert!(
        greeting.starts_with(
            "Welcome to the rqlite CLI.\nEnter \".help\" for usage hints.\nConnected to http://127.0.0.1:"
        )
    );
    assert_eq!(parts.pop(), Some("bye~\n"), "the shell exits at the end of the input");
    let mut parts = parts.into_iter();
    let mut new = String::new();
    let mut mismatches = String::new();
    for line in &script {
        let printed = parts
            .next()
            .unwrap_or_default()
            .replace(&dir, "{dir}")
            .replace(&port, "{port}");
        let printed: Vec<String> = printed.lines().map(str::to_owned).collect();
        let is_match = matches_lines(&line.output, &printed);
        if !is_match {
            mismatches.push_str(&format!("> {}\n{}\n", line.input, printed.join("\n")));
        }
        let kept = if is_match { &line.output } else { &printed };
        new.push_str(&format!("{}> {}\n", line.comment, line.input));
        kept.iter().for_each(|line| new.push_str(&format!("{line}\n")));
    }
    if !mismatches.is_empty() && std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, new).unwrap();
        return Ok(());
    }
    if mismatches.is_empty() {
        Ok(())
    } else {
        Err(format!("{}:\n{mismatches}", path.display()))
    }
}

#[test]
fn shell_output_matches_the_golden_files() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/dialogues");
    let mut paths: Vec<_> = std::fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    assert!(!paths.is_empty());
    let mismatches: Vec<String> = paths
        .iter()
        .filter_map(|path| check_golden_file(&Node::start(), path).err())
        .collect();
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn wildcard_patterns_match() {
    assert!(
        matches_line("a…c", "abc") && matches_line("…", "") && matches_line("a", "a") && matches_line("a…b…", "a1b2")
    );
    assert!(!matches_line("a…c", "ab") && !matches_line("a", "ab") && !matches_line("aa…aa", "aaa"));
}
