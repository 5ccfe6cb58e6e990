//! Finds the sources of SQLite and sqlite-vec among the crates that Cargo has downloaded, patches them and compiles
//! them. It does not use the network.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::{env, fs};

use serde_json::Value;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// SQLite's compile options; see <https://sqlite.org/compile.html>.
const SQLITE_OPTIONS: &[&str] = &[
    // Without this option, every sync of the WAL also commits the file system's journal.
    "HAVE_FDATASYNC=1",
    "HAVE_ISNAN",
    "HAVE_LOCALTIME_R",
    "HAVE_USLEEP=1",
    "SQLITE_DEFAULT_FOREIGN_KEYS=0",
    "SQLITE_DEFAULT_MEMSTATUS=0",
    "SQLITE_DEFAULT_WAL_SYNCHRONOUS=1",
    // Quorlite's VFS syncs directories itself, because SQLite ignores a failure.
    "SQLITE_DISABLE_DIRSYNC",
    "SQLITE_ENABLE_COLUMN_METADATA",
    "SQLITE_ENABLE_DBPAGE_VTAB",
    "SQLITE_ENABLE_DBSTAT_VTAB",
    "SQLITE_ENABLE_FTS3",
    "SQLITE_ENABLE_FTS3_PARENTHESIS",
    "SQLITE_ENABLE_FTS5",
    "SQLITE_ENABLE_GEOPOLY",
    "SQLITE_ENABLE_MATH_FUNCTIONS",
    "SQLITE_ENABLE_PERCENTILE",
    "SQLITE_ENABLE_PREUPDATE_HOOK",
    "SQLITE_ENABLE_RTREE",
    "SQLITE_ENABLE_SESSION",
    "SQLITE_ENABLE_STAT4",
    "SQLITE_SOUNDEX",
    // Every connection loads all samples of all indexes. With the default of 24, ANALYZE takes most of a small node's
    // memory for connections, and 8 samples give almost the same plans. The number affects the results of writes (D3).
    "SQLITE_STAT4_SAMPLES=8",
    "SQLITE_THREADSAFE=2",
    "SQLITE_USE_URI",
];

/// Makes every CPU compute the same results as x86-64 (invariant D3). By default, compilers use fused multiply-add on
/// ARM64, and `char` is unsigned on ARM64 Linux. `tests/platforms/test_arm.py` compares the architectures.
const DETERMINISM_FLAGS: &[&str] = &["-fno-fast-math", "-ffp-contract=off", "-fsigned-char"];

fn main() -> ExitCode {
    println!("cargo::rerun-if-changed=patches");
    match build() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("cargo::error={error}");
            ExitCode::FAILURE
        }
    }
}

fn build() -> Result<()> {
    let out_dir = PathBuf::from(env::var("OUT_DIR")?);
    let metadata = read_cargo_metadata(&out_dir)?;
    let sqlite_dir = find_package_dir(&metadata, "libsqlite3-sys")?.join("sqlite3");
    let vec_dir = find_package_dir(&metadata, "sqlite-vec")?;

    // sqlite-vec includes its own copy of SQLite's headers, which must not be used.
    for (dir, header) in [
        (&sqlite_dir, "sqlite3.h"),
        (&sqlite_dir, "sqlite3ext.h"),
        (&vec_dir, "sqlite-vec.h"),
    ] {
        fs::write(out_dir.join(header), read_file(&dir.join(header))?)?;
    }
    let mut sources = BTreeMap::from([
        ("sqlite3.c", read_file(&sqlite_dir.join("sqlite3.c"))?),
        ("sqlite-vec.c", read_file(&vec_dir.join("sqlite-vec.c"))?),
    ]);
    let mut patches = Vec::new();
    // The backports come last, so that no other patch depends on them and each can be deleted.
    for dir in ["sqlite", "sqlite-vec", "backports"] {
        patches.extend(apply_patches(dir, &mut sources)?);
    }
    for (name, source) in sources {
        fs::write(out_dir.join(name), source)?;
    }
    println!("cargo::rustc-env=PATCHES={}", patches.join(" "));

    // `list-patches.patch` inserts this macro into the array of compile options.
    let patch_list: String = patches
        .iter()
        .map(|name| format!("\"QUORLITE_PATCH={name}\","))
        .collect();
    let patch_option = format!("QUORLITE_PATCHES={patch_list}");
    let sqlite_options = [SQLITE_OPTIONS, &[&patch_option]].concat();

    cc::Build::new()
        .object(compile(&out_dir.join("sqlite3.c"), &sqlite_options)?)
        .object(compile(&out_dir.join("sqlite-vec.c"), &["SQLITE_CORE"])?)
        // rusqlite does not depend on this crate, so the linker may see the library before the references to it.
        .link_lib_modifier("+whole-archive")
        .try_compile("patched_sqlite")?;
    Ok(())
}

/// Returns the output of `cargo metadata` for this crate and its dependencies.
///
/// In the workspace, that command would need the dependencies of every member, which Cargo may not have downloaded. It
/// therefore runs on a temporary package that depends only on this crate.
fn read_cargo_metadata(out_dir: &Path) -> Result<Value> {
    let package_dir = out_dir.join("sources");
    let manifest_path = package_dir.join("Cargo.toml");
    let crate_dir = Value::from(env::var("CARGO_MANIFEST_DIR")?);
    let manifest = format!(
        "package = {{ name = \"sources\", edition = \"2024\" }}\n\
         lib = {{ path = \"lib.rs\" }}\n\
         dependencies = {{ patched-sqlite = {{ path = {crate_dir} }} }}\n\
         workspace = {{}}\n"
    );
    if package_dir.exists() {
        fs::remove_dir_all(&package_dir)?;
    }
    fs::create_dir(&package_dir)?;
    fs::write(&manifest_path, manifest)?;

    let output = Command::new(env::var("CARGO")?)
        .args(["metadata", "--offline", "--format-version=1"])
        .args(["--filter-platform", &env::var("HOST")?])
        .arg("--manifest-path")
        .arg(&manifest_path)
        .stderr(Stdio::inherit())
        .output()?;
    if !output.status.success() {
        return Err("could not find the sources of SQLite and sqlite-vec: `cargo metadata` failed".into());
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn find_package_dir(metadata: &Value, name: &str) -> Result<PathBuf> {
    let mut packages = metadata["packages"].as_array().into_iter().flatten();
    let package = packages.find(|package| package["name"] == name);
    let manifest_path = package.and_then(|package| package["manifest_path"].as_str());
    let dir = manifest_path.and_then(|path| Path::new(path).parent());
    Ok(dir.ok_or(format!("could not find the package {name}"))?.to_owned())
}

/// Applies the patches in `patches/DIR` in alphabetical order. `sources` maps each file's name to its content.
/// Returns the names of the patches, such as `sqlite/geopoly-nan`.
fn apply_patches(dir: &str, sources: &mut BTreeMap<&str, String>) -> Result<Vec<String>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(Path::new("patches").join(dir))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "patch") {
            paths.push(path);
        }
    }
    paths.sort();

    let mut names = Vec::new();
    for path in paths {
        let text = read_file(&path)?;
        let patch =
            diffy::Patch::from_str(&text).map_err(|error| format!("could not parse {}: {error}", path.display()))?;
        if patch.hunks().is_empty() {
            return Err(format!("{} contains no changes", path.display()).into());
        }
        let file_name = patch.modified().unwrap_or_default().trim_start_matches("b/");
        let Some(source) = sources.get_mut(file_name) else {
            return Err(format!("{} changes the unknown file {file_name:?}", path.display()).into());
        };
        *source = diffy::apply(source, &patch)
            .map_err(|error| format!("could not apply {} to {file_name}: {error}", path.display()))?;
        let name = path.file_stem().unwrap_or_default();
        names.push(format!("{dir}/{}", name.display()));
    }
    Ok(names)
}

/// Compiles `source` with the given macro definitions, and returns the path of the object file.
///
/// `CFLAGS` can add flags, e.g. for a sanitizer. The required flags come after them and therefore take precedence,
/// whereas `cc::Build::flag` would put them first.
fn compile(source: &Path, definitions: &[&str]) -> Result<PathBuf> {
    let object = source.with_extension("o");
    let compiler = cc::Build::new().warnings(false).try_get_compiler()?;
    let status = compiler
        .to_command()
        .args(definitions.iter().map(|definition| format!("-D{definition}")))
        .args(DETERMINISM_FLAGS)
        .arg("-c")
        .arg(source)
        .arg("-o")
        .arg(&object)
        .status()
        .map_err(|error| format!("could not run the C compiler {}: {error}", compiler.path().display()))?;
    if !status.success() {
        return Err(format!("could not compile {}: {status}", source.display()).into());
    }
    Ok(object)
}

fn read_file(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(|error| format!("could not read {}: {error}", path.display()).into())
}
