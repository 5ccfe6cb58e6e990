//! Rejects import cycles between the modules of a crate.
//!
//! The rule applies at every level of the module tree. An import counts as a dependency between the two sibling modules
//! that contain its ends: if `ffi::file` imports `write::engine`, then `ffi` depends on `write`, and nothing in `write`
//! may import anything from `ffi`. The items in a parent module's own file count as one more sibling, so a parent can
//! use its child or the child can use its parent, but not both.
//!
//! Imports are found by scanning for paths that start with `crate`, `super`, `self` or the name of a child module.
//! Method calls do not count, because they need no import, and neither does `pub(in path)`. Tests may import any
//! module.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::finding::Finding;
use super::tree::{File, Tree};

/// The only crate that may contain import cycles. The simulator's `World` starts the machines, the clients and the
/// faults, and each of those inspects the whole world in order to know what the cluster is allowed to do.
const EXEMPT_DIR: &str = "tests/tools/simulator/src/";

/// The names in a path, starting at the crate root, e.g. `["write", "engine"]`.
type ModulePath<'t> = Vec<&'t str>;

/// A dependency between two sibling modules, and the location of an import that causes it.
struct Import<'t> {
    from: ModulePath<'t>,
    to: ModulePath<'t>,
    file: &'t File,
    line: usize,
}

/// Reports each import that closes a cycle, together with the other imports in that cycle.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for imports in list_source_dirs(tree)
        .into_iter()
        .flat_map(|dir| imports_by_parent(tree, dir).into_values())
    {
        let mut acyclic = Vec::new();
        for import in &imports {
            match find_import_chain(&acyclic, &import.to, &import.from) {
                Some(chain) => findings.push(describe_cycle(import, &chain)),
                None => acyclic.push(import),
            }
        }
    }
    findings
}

/// Returns the source directory of every checked crate, e.g. `crates/store/src/`.
fn list_source_dirs(tree: &Tree) -> BTreeSet<&str> {
    const SOURCE_DIR: &str = "/src/";
    tree.rust_files()
        .filter_map(|file| Some(&file.path[..file.path.find(SOURCE_DIR)? + SOURCE_DIR.len()]))
        .filter(|dir| *dir != EXEMPT_DIR)
        .collect()
}

/// Returns one import for each dependency between siblings in the crate in `dir`, grouped by the siblings' parent.
fn imports_by_parent<'t>(tree: &'t Tree, dir: &str) -> BTreeMap<ModulePath<'t>, Vec<Import<'t>>> {
    let sources = tree.rust_files().filter(|file| !file.is_test());
    let files: Vec<_> = sources
        .filter_map(|file| Some((file, module_path(file.path.strip_prefix(dir)?))))
        .collect();
    let modules: BTreeSet<_> = files.iter().map(|(_, module)| module.clone()).collect();
    let mut by_parent = BTreeMap::<_, Vec<Import<'_>>>::new();
    for (file, module) in &files {
        for (line, path) in list_paths(&file.code) {
            let Some(target) = resolve(&modules, module, &path).filter(|target| target != module) else {
                continue;
            };
            let depth = module.iter().zip(&target).take_while(|(a, b)| a == b).count();
            let sibling = |path: &[&'t str]| path[..path.len().min(depth + 1)].to_vec();
            let from = sibling(module);
            let to = sibling(&target);
            let imports = by_parent.entry(module[..depth].to_vec()).or_default();
            if !imports.iter().any(|known| known.from == from && known.to == to) {
                imports.push(Import { from, to, file, line });
            }
        }
    }
    by_parent
}

/// Returns the module of a file, whose path is relative to `src/`.
fn module_path(file: &str) -> ModulePath<'_> {
    let names = file.trim_end_matches(".rs").split('/');
    match file {
        "lib.rs" | "main.rs" => Vec::new(),
        _ => names.collect(),
    }
}

/// Returns the module that `path` refers to when it appears in the module `current`. Returns `current` for a path into
/// another crate, and `None` if `super` goes above the crate root.
fn resolve<'t>(modules: &BTreeSet<ModulePath<'t>>, current: &[&'t str], path: &[&'t str]) -> Option<ModulePath<'t>> {
    let mut target = current.to_vec();
    for name in path {
        match *name {
            "crate" => target.clear(),
            "super" => drop(target.pop()?),
            "self" => {}
            _ if modules.contains(&[target.as_slice(), &[*name]].concat()) => target.push(name),
            _ => break,
        }
    }
    Some(target)
}

/// Returns each path of at least two names in `code`, with its line number. `a::{b, c::d}` yields `a::b` and `a::c::d`.
fn list_paths(code: &str) -> Vec<(usize, ModulePath<'_>)> {
    let is_in_name = |c: char| c.is_alphanumeric() || c == '_' || c == '*';
    let mut paths = Vec::new();
    // A stack with the path prefix of each enclosing `::{` group, e.g. `a` while scanning the inside of `a::{b, c}`.
    let mut prefixes: Vec<ModulePath<'_>> = Vec::new();
    for (index, line) in code.lines().enumerate() {
        let mut rest = line;
        while let Some(start) = rest.find(|c| is_in_name(c) || c == '}') {
            let end = rest[start..].find(|c| !is_in_name(c) && c != ':');
            let (text, after) = rest[start..].split_at(end.unwrap_or(rest.len() - start));
            if text.is_empty() {
                prefixes.pop();
                rest = &after[1..];
                continue;
            }
            let mut path = prefixes.last().cloned().unwrap_or_default();
            let is_group_alias = rest[..start].trim().is_empty() && text == "as";
            let is_visibility = line[..line.len() - rest.len() + start].ends_with("pub(in ");
            path.extend(text.trim_start_matches('*').split("::").filter(|name| !name.is_empty()));
            if text.ends_with("::") && after.starts_with('{') {
                prefixes.push(path);
            } else if path.len() > 1 && !is_group_alias && !is_visibility {
                paths.push((index + 1, path));
            }
            // In `a::{b as c}`, skip the alias `c`, which is not part of a path.
            rest = if is_group_alias {
                after.trim_start().trim_start_matches(is_in_name)
            } else {
                after
            };
        }
    }
    paths
}

/// Returns the shortest chain of `imports` that leads from the module `start` to the module `end`.
fn find_import_chain<'i, 't>(
    imports: &[&'i Import<'t>],
    start: &[&'t str],
    end: &[&'t str],
) -> Option<Vec<&'i Import<'t>>> {
    let mut visited = BTreeSet::new();
    let mut queue = VecDeque::from([(start, Vec::new())]);
    while let Some((module, chain)) = queue.pop_front() {
        if module == end {
            return Some(chain);
        }
        for import in imports {
            if import.from == module && visited.insert(&import.to) {
                queue.push_back((&import.to, [chain.as_slice(), &[*import]].concat()));
            }
        }
    }
    None
}

fn describe_cycle(closing: &Import<'_>, chain: &[&Import<'_>]) -> Finding {
    let name = |module: &[&str]| [&["crate"], module].concat().join("::");
    let steps: Vec<String> = chain
        .iter()
        .map(|step| format!("which imports `{}` at {}:{}", name(&step.to), step.file.path, step.line))
        .collect();
    let message = format!(
        "import cycle: `{}` imports `{}`, {}; move the shared items to a module that both can import",
        name(&closing.from),
        name(&closing.to),
        steps.join(", ")
    );
    Finding::at(closing.file, closing.line, message)
}
