//! Checks that dependencies between crates point one way.
//!
//! The rules also apply to dev-dependencies: a test that needs a higher-level crate belongs in that crate. There are
//! two exceptions. The tests of `store` and `quorlited` may use the simulator, and any test may use `launcher`,
//! `fake-bucket`, `fixtures`, `http-wire`, `patched-sqlite`, `test-size`, `test-wait` and the external crates in
//! `RESTRICTED_DEPENDENCIES` other than openraft.

use super::finding::Finding;
use super::tree::{File, TEST_TOOLS, Tree};

/// Each crate, by directory name, and the workspace crates that it may depend on in addition to `common`,
/// `memory` and `metrics`.
const LAYERS: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("sql-syntax", &[]),
    ("auth", &[]),
    ("common", &[]),
    ("memory", &[]),
    ("metrics", &[]),
    ("mutation", &[]),
    ("patched-sqlite", &[]),
    ("sqlite", &["protocol", "sql-syntax", "mutation", "patched-sqlite"]),
    ("raft-log", &["protocol", "mutation"]),
    ("net", &[]),
    ("http-guard", &[]),
    ("telemetry", &["net"]),
    ("apply", &["sqlite", "protocol", "mutation"]),
    (
        "store",
        &[
            "apply",
            "raft-log",
            "sqlite",
            "protocol",
            "sql-syntax",
            "net",
            "mutation",
        ],
    ),
    (
        "service",
        &["auth", "store", "apply", "sqlite", "protocol", "sql-syntax", "net"],
    ),
    ("cluster", &["service", "store", "protocol", "net"]),
    (
        "backup",
        &["service", "store", "sqlite", "protocol", "sql-syntax", "mutation"],
    ),
    ("discovery", &["cluster", "net"]),
    (
        "http-api",
        &[
            "http-guard",
            "telemetry",
            "backup",
            "cluster",
            "service",
            "store",
            "apply",
            "protocol",
            "sql-syntax",
            "net",
        ],
    ),
    ("cdc", &["http-api", "service", "store", "net"]),
    (
        "quorlited",
        &[
            "http-api",
            "telemetry",
            "cdc",
            "backup",
            "discovery",
            "cluster",
            "service",
            "auth",
            "store",
            "net",
        ],
    ),
    ("client", &[]),
    ("quorlite", &["client", "http-guard", "protocol", "sql-syntax"]),
    ("fixtures", &[]),
    ("test-size", &[]),
    ("test-wait", &[]),
    ("http-wire", &[]),
    ("fake-bucket", &["http-wire"]),
    ("launcher", &["http-wire", "test-wait"]),
    ("loadgen", &["patched-sqlite"]),
    ("checkers", &["protocol"]),
    ("chaos", &["protocol", "checkers", "launcher", "http-wire"]),
    (
        "simulator",
        &[
            "protocol",
            "checkers",
            "sqlite",
            "raft-log",
            "apply",
            "store",
            "net",
            "service",
            "cluster",
            "http-api",
            "mutation",
            "http-wire",
        ],
    ),
    (
        "fuzz-targets",
        &[
            "auth",
            "protocol",
            "sqlite",
            "store",
            "net",
            "service",
            "cluster",
            "http-api",
            "quorlited",
        ],
    ),
];

/// External crates that only the listed workspace crates may depend on.
const RESTRICTED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("openraft", &["store"]),
    ("prometheus-client", &["metrics"]),
    ("rusqlite", &["sqlite", "loadgen", "simulator", "fuzz-targets"]),
    (
        "anyhow",
        &["quorlited", "quorlite", "loadgen", "simulator", "chaos", "launcher"],
    ),
    ("hyper", &["http-api", "http-guard", "quorlite", "launcher"]),
];

/// An entry in one of a manifest's dependency tables.
struct Dependency<'a> {
    line: usize,
    name: &'a str,
    is_dev: bool,
}

/// Checks the dependencies of every crate in `crates` and `tests/tools`, and of xtask itself.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let packages = list_packages(tree);
    let mut findings = Vec::new();
    for (file, dir) in crate_manifests(tree) {
        let Some((_, allowed)) = LAYERS.iter().find(|(name, _)| *name == dir) else {
            findings.push(Finding::at(
                file,
                1,
                format!("crate `{dir}` is missing from LAYERS in xtask/src/tidy/layers.rs"),
            ));
            continue;
        };
        for dependency in parse_dependencies(&file.text) {
            if let Some(message) = check_dependency(dir, allowed, &packages, &dependency) {
                findings.push(Finding::at(file, dependency.line, message));
            }
        }
    }
    if let Some(file) = tree.files().iter().find(|file| file.path == "xtask/Cargo.toml") {
        for dependency in parse_dependencies(&file.text)
            .iter()
            .filter(|dependency| !["anyhow", "clap"].contains(&dependency.name))
        {
            findings.push(Finding::at(
                file,
                dependency.line,
                format!("xtask may depend only on anyhow and clap, not on `{}`", dependency.name),
            ));
        }
    }
    findings
}

/// Returns a violation message if the crate in `dir` may not use `dependency`.
fn check_dependency(
    dir: &str,
    allowed: &[&str],
    packages: &[(&str, &str)],
    dependency: &Dependency<'_>,
) -> Option<String> {
    let name = dependency.name;
    if let Some((_, target)) = packages.iter().find(|(package, _)| *package == name) {
        let is_simulator_test = *target == "simulator" && ["store", "quorlited"].contains(&dir);
        let is_allowed_for_tests = dependency.is_dev
            && (is_simulator_test
                || [
                    "launcher",
                    "fake-bucket",
                    "fixtures",
                    "http-wire",
                    "patched-sqlite",
                    "test-size",
                    "test-wait",
                ]
                .contains(target));
        let is_forbidden =
            !is_allowed_for_tests && !["common", "memory", "metrics"].contains(target) && !allowed.contains(target);
        return is_forbidden.then(|| format!("crate `{dir}` must not depend on crate `{target}`"));
    }
    let (_, allowed_dirs) = RESTRICTED_DEPENDENCIES.iter().find(|(external, _)| *external == name)?;
    let is_allowed_for_tests = dependency.is_dev && name != "openraft";
    let allowed = is_allowed_for_tests || allowed_dirs.contains(&dir);
    (!allowed).then(|| {
        format!(
            "crate `{dir}` must not depend on `{name}`, which is restricted to {}",
            allowed_dirs.join(", ")
        )
    })
}

/// Returns the manifest and directory name of each crate in `crates` and `tests/tools`.
fn crate_manifests(tree: &Tree) -> impl Iterator<Item = (&File, &str)> {
    tree.files().iter().filter_map(|file| {
        let path = file
            .path
            .strip_prefix("crates/")
            .or(file.path.strip_prefix(TEST_TOOLS))?;
        let dir = path.strip_suffix("/Cargo.toml")?;
        (!dir.contains('/')).then_some((file, dir))
    })
}

/// Returns the name and directory of each package. For example, `quorlite-chaos` is in `chaos`.
fn list_packages(tree: &Tree) -> Vec<(&str, &str)> {
    let name_of = |text| {
        let mut values = manifest_entries(text).filter(|(_, section, _)| *section == "package");
        values.find_map(|(_, _, line)| line.strip_prefix("name")?.trim_start().strip_prefix('=').map(unquote))
    };
    crate_manifests(tree)
        .filter_map(|(file, dir)| Some((name_of(&file.text)?, dir)))
        .collect()
}

fn parse_dependencies(text: &str) -> Vec<Dependency<'_>> {
    let mut found = Vec::new();
    for (line, section, entry) in manifest_entries(text) {
        let table = section.rsplit('.').next().unwrap_or(section);
        // In the `[dependencies.NAME]` form, the crate name is in the table header rather than in the key.
        let owner = section.strip_suffix(table).unwrap_or("").trim_end_matches('.');
        let (kind, name) = if is_dependency_table(table) {
            let Some((key, _)) = entry.split_once('=') else {
                continue;
            };
            (table, key.split('.').next().unwrap_or(key).trim())
        } else if is_dependency_table(owner.rsplit('.').next().unwrap_or(owner)) {
            (owner, table)
        } else {
            continue;
        };
        found.push(Dependency {
            line,
            name: unquote(name),
            is_dev: kind.ends_with("dev-dependencies"),
        });
    }
    found
}

fn is_dependency_table(name: &str) -> bool {
    ["dependencies", "dev-dependencies", "build-dependencies"].contains(&name)
}

/// Returns each `key = value` line of a manifest as (line number, table header, text).
fn manifest_entries(text: &str) -> impl Iterator<Item = (usize, &str, &str)> {
    let mut section = "";
    text.lines().enumerate().filter_map(move |(index, line)| {
        let line = line.trim();
        if let Some(header) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            section = header;
            return None;
        }
        let is_entry = !line.is_empty() && !line.starts_with('#') && line.contains('=');
        is_entry.then_some((index + 1, section, line))
    })
}

fn unquote(value: &str) -> &str {
    value.trim().trim_matches('"')
}
