//! Runs the commands in the documentation exactly as they are printed.
//!
//! Each page runs as one shell session with its own directory and its own network and PID namespaces, so its ports are
//! always free and no processes outlive it. HTML comments in the page, which readers do not see, control the session:
//!
//! | Markdown | Meaning |
//! | --- | --- |
//! | `<!-- run`, lines, `-->` | hidden setup commands, such as `node 1` from `session.sh` |
//! | `<!-- where s/N/7/ -->` above commands | a sed(1) script for the commands; shell variables in it are expanded |
//! | a block without a language, directly below commands | expected output; ignores line breaks, `…` matches anything |
//! | `sh,ignore`, below `<!-- not run: … -->` | commands that cannot run in a test, and the reason |
//!
//! A page whose commands are for the cluster of the production guide starts that cluster with `pages/production.sh`.

mod deploy;
mod source;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use source::parse_blocks;

/// Timeout for one page, in seconds. It only ends a hang: the longest page takes minutes on a busy machine.
const TIMEOUT_SECS: &str = "480";

/// Shell code that runs before the commands of every page.
const SESSION_PRELUDE: &str = include_str!("pages/session.sh");

macro_rules! pages {
    ($($name:ident $path:literal)*) => {
        /// The pages that have a test.
        const PAGES: &[&str] = &[$($path),*];

        $(#[test]
        fn $name() {
            run_page_commands($path);
        })*
    };
}

pages! {
    readme "README.md"
    consistency "docs/concepts/consistency.md"
    connection_strings "docs/connecting/connection-strings.md"
    http "docs/connecting/http.md"
    tutorial "docs/getting-started/tutorial.md"
    change_data_capture "docs/guides/change-data-capture.md"
    client_failover "docs/guides/client-failover.md"
    devices "docs/guides/devices.md"
    extensions "docs/guides/extensions.md"
    migrating "docs/guides/migrating.md"
    schema_migrations "docs/guides/schema-migrations.md"
    shell "docs/guides/shell.md"
    testing "docs/guides/testing.md"
    transactions "docs/guides/transactions.md"
    types "docs/guides/types.md"
    protocol "docs/internals/protocol.md"
    access_control "docs/operations/access-control.md"
    backup_and_restore "docs/operations/backup-and-restore.md"
    clustering "docs/operations/clustering.md"
    credentials "docs/operations/credentials.md"
    disaster_recovery "docs/operations/disaster-recovery.md"
    monitoring "docs/operations/monitoring.md"
    multi_region "docs/operations/multi-region.md"
    rare_failures "docs/operations/rare-failures.md"
    read_replicas "docs/operations/read-replicas.md"
    security "docs/operations/security.md"
    tls "docs/operations/tls.md"
    troubleshooting "docs/operations/troubleshooting.md"
    undo "docs/operations/undo.md"
    upgrades "docs/operations/upgrades.md"
    http_api "docs/reference/http-api.md"
}

fn repository_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Runs the commands of the documentation page `page`. Panics if a block of commands fails or prints unexpected output.
fn run_page_commands(page: &str) {
    let blocks = parse_blocks(&fs::read_to_string(repository_root().join(page)).unwrap()).unwrap();
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(page.replace('/', "-"));
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(dir.join("home")).unwrap();
    if blocks.iter().any(|block| block.commands.contains("npx vitest")) {
        install_vitest();
    }
    if blocks.iter().any(|block| block.commands.starts_with("drizzle ")) {
        install_drizzle();
    }
    let mut commands = blocks.iter().flat_map(|block| block.commands.lines());
    if let Some(package) = commands.find_map(|line| line.strip_prefix("npm pack ")) {
        download_npm_package(package, &dir);
    }
    let mut script = SESSION_PRELUDE.to_owned();
    for (number, block) in blocks.iter().enumerate() {
        script += &format!("exec >$PAGE/{number}.txt\n{}", block.script());
    }
    let output = run_shell_session(&dir, &script);
    let printed = |number: usize| fs::read_to_string(dir.join(format!("{number}.txt"))).ok();
    let last = (0..blocks.len()).rev().find(|number| printed(*number).is_some());
    assert!(
        output.status.success(),
        "{page}: {}\n{}\n{}{}",
        output.status,
        last.map_or("(before the first block)", |number| &blocks[number].commands),
        last.and_then(printed).unwrap_or_default(),
        String::from_utf8_lossy(&output.stderr),
    );
    for (number, block) in blocks.iter().enumerate() {
        let printed = printed(number).unwrap();
        let expected = block.expected_output.as_deref().unwrap_or_default();
        assert!(
            block.matches_output(&printed),
            "{page}:\n{}\nprinted  {printed}\nnot      {expected}",
            block.commands
        );
    }
    fs::remove_dir_all(&dir).unwrap();
}

/// Installs Vitest next to the pages' directories, because a page's session has no network access.
fn install_vitest() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("vitest");
    let mut npm = Command::new("npm");
    npm.args(["install", "--prefer-offline", "--no-audit", "--no-fund", "--prefix"]);
    let output = npm.arg(dir).args(["vitest@5.1.2", "vite@8"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Installs the version of Drizzle that the client library tests use, for the `drizzle` function in `session.sh`.
fn install_drizzle() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("drizzle");
    fs::create_dir_all(&dir).unwrap();
    for name in ["package.json", "package-lock.json"] {
        fs::copy(
            repository_root().join("tests/ecosystem/clients/drizzle").join(name),
            dir.join(name),
        )
        .unwrap();
    }
    let mut npm = Command::new("npm");
    npm.args(["ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"]);
    let output = npm.current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Downloads a package into the page's directory `dir`, for the `npm` function in `corruption.sh`.
fn download_npm_package(package: &str, dir: &Path) {
    let mut npm = Command::new("npm");
    let output = npm
        .args(["pack", "--prefer-offline", package])
        .current_dir(dir)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Runs a script in new Linux namespaces. When the shell exits, the kernel kills every process that the script started.
fn run_shell_session(dir: &Path, script: &str) -> std::process::Output {
    let shell = launcher::find_program("quorlite");
    let programs = shell.parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    Command::new("timeout")
        .args([
            "--signal=KILL",
            TIMEOUT_SECS,
            "unshare",
            "--user",
            "--map-root-user",
            "--net",
            "--mount",
            "--pid",
        ])
        .args(["--fork", "--kill-child", "--mount-proc", "bash", "-c", script])
        .current_dir(dir.join("home"))
        .env("PATH", path)
        .env("HOME", dir.join("home"))
        .env("PAGE", dir)
        // Lets the C compiler find SQLite's headers.
        .env("CPATH", patched_sqlite::INCLUDE_DIR)
        .env("ROOT", repository_root())
        .output()
        .unwrap()
}

#[test]
fn every_page_with_commands_has_a_test() {
    let sections = fs::read_dir(repository_root().join("docs")).unwrap();
    let sections = sections.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
    for entry in sections.flat_map(|section| fs::read_dir(section).unwrap()) {
        let path = entry.unwrap().path();
        let page = path.strip_prefix(repository_root()).unwrap().to_str().unwrap();
        if page.ends_with(".md") && !PAGES.contains(&page) {
            let blocks = parse_blocks(&fs::read_to_string(&path).unwrap()).unwrap();
            assert!(blocks.is_empty(), "{page} has commands: add it to the list above");
        }
    }
}
