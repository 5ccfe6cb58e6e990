//! Runs the commands of the documentation as they are printed.
//!
//! A page is one session of a shell, in a folder, a network and a set of processes of its own: its addresses are free, and nothing
//! of it stays. What the session needs beyond the page stands in the page's source, where readers do not see it:
//!
//! | source | means |
//! | --- | --- |
//! | `<!-- run`, lines, `-->` | commands that the page needs and does not show, such as `node 1` of `session.sh` |
//! | `<!-- where s/N/7/ -->` above commands | what sed(1) changes in them, after the shell has put its variables into it |
//! | `<!-- run the commands of this table -->` above a table | what begins with `curl` between ticks |
//! | a block without a language, right below commands | what they print, line breaks aside; `…` stands for anything |
//! | `sh,ignore`, below `<!-- not run: … -->` | commands that cannot run here, and why |

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

#[path = "../api/headers.rs"]
mod headers;
mod source;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use source::parts;

/// Longest time that a page may take, in seconds.
const PATIENCE: &str = "120";

/// The script that each session begins with.
const SESSION: &str = include_str!("session.sh");

macro_rules! pages {
    ($($name:ident $path:literal)*) => {
        /// The pages that have a test.
        const PAGES: &[&str] = &[$($path),*];

        $(#[test]
        fn $name() {
            run($path);
        })*
    };
}

pages! {
    readme "README.md"
    consistency "docs/concepts/consistency.md"
    connection_strings "docs/connecting/connection-strings.md"
    http "docs/connecting/http.md"
    quick_start "docs/getting-started/quick-start.md"
    tutorial "docs/getting-started/tutorial.md"
    change_data_capture "docs/guides/change-data-capture.md"
    client_failover "docs/guides/client-failover.md"
    extensions "docs/guides/extensions.md"
    migrating "docs/guides/migrating.md"
    run_application "docs/guides/run.md"
    schema_migrations "docs/guides/schema-migrations.md"
    shell "docs/guides/shell.md"
    testing "docs/guides/testing.md"
    transactions "docs/guides/transactions.md"
    access_control "docs/operations/access-control.md"
    backup_and_restore "docs/operations/backup-and-restore.md"
    clustering "docs/operations/clustering.md"
    disaster_recovery "docs/operations/disaster-recovery.md"
    monitoring "docs/operations/monitoring.md"
    point_in_time_recovery "docs/operations/point-in-time-recovery.md"
    read_replicas "docs/operations/read-replicas.md"
    security "docs/operations/security.md"
    tls "docs/operations/tls.md"
    troubleshooting "docs/operations/troubleshooting.md"
    upgrades "docs/operations/upgrades.md"
    http_api "docs/reference/http-api.md"
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Runs a page, and fails at the first block that fails or prints something else.
fn run(page: &str) {
    let parts = parts(&fs::read_to_string(root().join(page)).unwrap()).unwrap();
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(page.replace('/', "-"));
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(folder.join("home")).unwrap();
    let mut script = SESSION.to_owned();
    for (number, part) in parts.iter().enumerate() {
        script += &format!("exec >$PAGE/{number}.txt\n{}", part.script());
    }
    let output = session(&folder, &script);
    let printed = |number: usize| fs::read_to_string(folder.join(format!("{number}.txt"))).ok();
    let last = (0..parts.len()).rev().find(|number| printed(*number).is_some());
    assert!(
        output.status.success(),
        "{page}: {}\n{}\n{}{}",
        output.status,
        last.map_or("(before the first block)", |number| &parts[number].commands),
        last.and_then(printed).unwrap_or_default(),
        String::from_utf8_lossy(&output.stderr),
    );
    for (number, part) in parts.iter().enumerate() {
        let printed = printed(number).unwrap();
        let prints = part.prints.as_deref().unwrap_or_default();
        assert!(
            part.has_printed(&printed),
            "{page}:\n{}\nprinted  {printed}\nnot      {prints}",
            part.commands
        );
    }
    fs::remove_dir_all(&folder).unwrap();
}

/// Runs a shell by itself: when it ends, the kernel ends what it has started.
fn session(folder: &Path, script: &str) -> std::process::Output {
    let programs = Path::new(env!("CARGO_BIN_EXE_quorlited")).parent().unwrap();
    let shell = programs.join("quorlite");
    assert!(
        shell.exists(),
        "{} is missing: cargo build -p quorlite",
        shell.display()
    );
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    Command::new("timeout")
        .args([
            "--signal=KILL",
            PATIENCE,
            "unshare",
            "--user",
            "--map-root-user",
            "--net",
            "--mount",
            "--pid",
        ])
        .args(["--fork", "--kill-child", "--mount-proc", "bash", "-c", script])
        .current_dir(folder.join("home"))
        .env("PATH", path)
        .env("HOME", folder.join("home"))
        .env("PAGE", folder)
        // A C compiler looks for headers there.
        .env("CPATH", headers::headers())
        .env("ROOT", root())
        .output()
        .unwrap()
}

#[test]
fn every_page_with_commands_has_a_test() {
    let sections = fs::read_dir(root().join("docs")).unwrap();
    let sections = sections.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
    for entry in sections.flat_map(|section| fs::read_dir(section).unwrap()) {
        let path = entry.unwrap().path();
        let page = path.strip_prefix(root()).unwrap().to_str().unwrap();
        if page.ends_with(".md") && !PAGES.contains(&page) {
            let parts = parts(&fs::read_to_string(&path).unwrap()).unwrap();
            assert!(parts.is_empty(), "{page} has commands: add it to the list above");
        }
    }
}
