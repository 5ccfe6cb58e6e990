//! Collects the SQLite extensions named by `-extensions` and `-extensions-path`, and extracts their shared libraries
//! into the data directory.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Seek};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use flate2::read::MultiGzDecoder;
use store::config::EXTENSIONS_DIR;
use store::{Library, LocalExtension};
use zip::ZipArchive;

use crate::config::Config;

/// Maximum total size of all libraries after extraction. The largest known extension, ICU with its data, is about 40
/// MB.
const LIBRARIES_TOTAL_BYTES_MAX: u64 = 1 << 30;

const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// The hint that is appended to the error message if an archive contains a directory or another entry that is not a
/// regular file.
const FLAT_ARCHIVE_HINT: &str = "all libraries must be at the top level of the archive";

/// Copies shared libraries into `dir`, and keeps track of them by file name.
struct LibraryCollector<'a> {
    dir: &'a Path,
    libraries: BTreeMap<String, Library>,
    /// How many more bytes may be extracted before [`LIBRARIES_TOTAL_BYTES_MAX`] is exceeded.
    remaining_bytes: u64,
}

/// Returns all extensions that are available on this node: the built-in extensions from `-extensions`, and the
/// libraries from `-extensions-path`, which are first copied into the data directory. See [`extract_libraries`] for the
/// errors.
pub fn collect_available_extensions(config: &Config) -> anyhow::Result<Vec<LocalExtension>> {
    let libraries = extract_libraries(&config.extension_paths, &config.store.dir.join(EXTENSIONS_DIR))?;
    Ok(config.store.extensions.iter().cloned().chain(libraries).collect())
}

/// Copies the shared libraries found in `paths` into `dir`, and returns them as extensions. If two files have the same
/// name, the later file replaces the earlier one.
///
/// # Errors
///
/// Fails if a path cannot be read, an archive contains a directory, or the total size exceeds
/// [`LIBRARIES_TOTAL_BYTES_MAX`].
pub fn extract_libraries(paths: &[PathBuf], dir: &Path) -> anyhow::Result<Vec<LocalExtension>> {
    let mut collector = LibraryCollector {
        dir,
        libraries: BTreeMap::new(),
        remaining_bytes: LIBRARIES_TOTAL_BYTES_MAX,
    };
    for path in paths {
        collector
            .add_path(path)
            .with_context(|| format!("could not load extension path {}", path.display()))?;
    }
    Ok(collector.libraries.into_values().map(LocalExtension::Library).collect())
}

impl LibraryCollector<'_> {
    /// Adds a directory, a .zip or .tar.gz archive, or a single library. Archives are recognized by their first bytes,
    /// not by the file name.
    fn add_path(&mut self, path: &Path) -> anyhow::Result<()> {
        if path.is_dir() {
            return self.add_dir(path);
        }
        let mut file = File::open(path)?;
        let mut magic = Vec::new();
        file.by_ref().take(ZIP_MAGIC.len() as u64).read_to_end(&mut magic)?;
        file.rewind()?;
        if magic == ZIP_MAGIC {
            self.add_zip(file)
        } else if magic.starts_with(GZIP_MAGIC) {
            self.add_tar(file)
        } else {
            self.add_file(path)
        }
    }

    /// Adds the files in a directory, skipping hidden files and subdirectories.
    fn add_dir(&mut self, dir: &Path) -> anyhow::Result<()> {
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            let is_hidden = path
                .file_name()
                .is_some_and(|name| name.to_string_lossy().starts_with('.'));
            if path.is_file() && !is_hidden {
                self.add_file(&path)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path) -> anyhow::Result<()> {
        let name = path
            .file_name()
            .context("extension library path has no file name")?
            .to_string_lossy();
        self.add_library(&name, &mut File::open(path)?)
    }

    fn add_zip(&mut self, file: File) -> anyhow::Result<()> {
        let mut archive = ZipArchive::new(file)?;
        for index in 0..archive.len() {
            let mut member = archive.by_index(index)?;
            let name = member.name()?.to_string();
            self.add_library(&name, &mut member)?;
        }
        Ok(())
    }

    fn add_tar(&mut self, file: File) -> anyhow::Result<()> {
        let mut archive = tar::Archive::new(MultiGzDecoder::new(file));
        for member in archive.entries()? {
            let mut member = member?;
            let path = String::from_utf8_lossy(&member.path_bytes()).into_owned();
            // `tar -C DIR .` stores the directory itself, and puts it before each name.
            let name = path.strip_prefix("./").unwrap_or(&path);
            if matches!(name, "" | ".") {
                continue;
            }
            ensure!(
                member.header().entry_type().is_file(),
                "archive entry {name} is not a regular file; {FLAT_ARCHIVE_HINT}"
            );
            self.add_library(name, &mut member)?;
        }
        Ok(())
    }

    fn add_library(&mut self, name: &str, content: &mut dyn Read) -> anyhow::Result<()> {
        // Archive entry names are untrusted. Rejecting separators and `..` also prevents path traversal.
        if name.is_empty() || name == ".." || name.contains(['/', '\\']) {
            bail!("archive entry {name} is inside a directory; {FLAT_ARCHIVE_HINT}");
        }
        let mut bytes = Vec::new();
        // Read one byte past the limit to detect oversized input without extracting all of it.
        content.take(self.remaining_bytes + 1).read_to_end(&mut bytes)?;
        let remaining_bytes = self.remaining_bytes.checked_sub(bytes.len() as u64);
        self.remaining_bytes = remaining_bytes
            .with_context(|| format!("total size of extension libraries exceeds {LIBRARIES_TOTAL_BYTES_MAX} bytes"))?;
        let library = Library::store(self.dir, name, &bytes)?;
        self.libraries.insert(name.to_owned(), library);
        Ok(())
    }
}

/// Formats the `-extensions` and `-extensions-path` flags that make `extensions` available on a node. Each flag is
/// preceded by a space, e.g. ` -extensions=vec`. `paths` are the locations that the libraries were loaded from.
pub fn format_extension_flags(extensions: &[LocalExtension], paths: &[PathBuf]) -> String {
    let (libraries, built_in): (Vec<_>, Vec<_>) = extensions
        .iter()
        .partition(|extension| matches!(extension, LocalExtension::Library(_)));
    let flag = |name: &str, values: Vec<String>| {
        if values.is_empty() {
            String::new()
        } else {
            format!(" -{name}={}", values.join(","))
        }
    };
    let names = built_in.iter().map(|extension| extension.descriptor().name);
    let mut flags = flag("extensions", names.collect());
    if !libraries.is_empty() {
        let paths = paths.iter().map(|path| path.display().to_string());
        flags += &flag("extensions-path", paths.collect());
    }
    flags
}
