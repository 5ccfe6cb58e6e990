//! Loads built-in extensions and shared libraries into connections.
//!
//! Extensions affect the results of writes, so all replicas must use the same set (invariant D3). A node's command-line
//! flags determine which extensions are *available* on that node. The cluster settings determine which are *enabled*,
//! and every connection loads only the enabled extensions. For example, a new extension takes effect only after every
//! member has been restarted with it.
//!
//! ```text
//!  flags ──► available ──leader compares all nodes──► log entry ──► settings ──► enabled ──► connections
//! ```

use std::collections::BTreeMap;
use std::env::consts;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{fs, io};

use parking_lot::{Mutex, RwLock};
use protocol::entry;
use protocol::rows::CellRef;
use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use tracing::{info, warn};
use xxhash_rust::xxh3::xxh3_128;

use crate::clock;
use crate::connection::regexp::install_regexp;
use crate::error::Error;
use crate::ffi::scalar::ScalarFunction;
use crate::ffi::{connection, scalar};

pub(crate) mod loading;
#[cfg(test)]
mod tests;

/// Fills a buffer with random bytes. The writer derives them from the log entry's seed, and other connections use a
/// local generator.
pub(crate) type FillRandom = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// An extension that is present on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalExtension {
    /// An extension that is compiled in.
    BuiltIn(BuiltIn),
    /// A shared library.
    Library(Library),
}

/// The available and enabled extensions of a database. Shared by all components that open connections to it.
#[derive(Clone, Debug, Default)]
pub struct Extensions(Arc<ExtensionsState>);

#[derive(Debug, Default)]
struct ExtensionsState {
    available: Vec<LocalExtension>,
    /// Libraries that were cached in the data directory before the node last restarted. Some of them may still be
    /// enabled.
    cached: Mutex<Vec<Library>>,
    enabled: RwLock<EnabledExtensions>,
    /// Incremented whenever `enabled` changes.
    revision: AtomicU64,
}

/// The extensions that connections load.
#[derive(Clone, Debug, Default)]
struct EnabledExtensions {
    /// The enabled extensions as the cluster settings identify them: by name and, for a library, by its hash on each
    /// platform.
    descriptors: Vec<entry::ExtensionId>,
    /// The local extensions that match `descriptors`.
    found: Vec<LocalExtension>,
    /// The names of enabled extensions that this node does not have.
    missing: Vec<String>,
}

impl LocalExtension {
    /// Returns the descriptor that identifies this extension in the cluster settings.
    pub fn descriptor(&self) -> entry::ExtensionId {
        match self {
            Self::BuiltIn(built_in) => entry::ExtensionId {
                name: built_in.name().to_owned(),
                hashes: BTreeMap::new(),
            },
            Self::Library(library) => entry::ExtensionId {
                name: library.name.clone(),
                hashes: BTreeMap::from([(platform(), library.hash.clone())]),
            },
        }
    }
}

impl Extensions {
    /// Creates the extension set for a node started with `available`. These extensions are enabled until the database's
    /// settings specify others.
    pub fn new(mut available: Vec<LocalExtension>) -> Self {
        available.sort_by_key(LocalExtension::descriptor);
        available.dedup();
        let enabled = EnabledExtensions {
            descriptors: available.iter().map(LocalExtension::descriptor).collect(),
            found: available.clone(),
            missing: Vec::new(),
        };
        Self(Arc::new(ExtensionsState {
            enabled: RwLock::new(enabled),
            cached: Mutex::default(),
            available,
            revision: AtomicU64::new(0),
        }))
    }

    /// Like [`Self::new`], but also finds the libraries that earlier runs cached in `dir`.
    ///
    /// # Errors
    ///
    /// [`Error::Io`] if the cached libraries cannot be read. [`Error::UnrecognizedFile`] if SQLite cannot load one of
    /// the `available` extensions. Failing early matters, because enabling a broken extension would stop every node.
    pub fn open(available: Vec<LocalExtension>, dir: &Path) -> Result<Self, Error> {
        let extensions = Self::new(available);
        // Test the extensions on a connection that uses Quorlite's VFS. Registering the VFS also installs the allocator
        // that tracks SQLite's memory usage, which is possible only before the process opens its first connection.
        let mut test_connection = clock::open_plain_database()?;
        extensions.install(&mut test_connection)?;
        *extensions.0.cached.lock() = Library::list_cached(dir)?;
        Ok(extensions)
    }

    /// Returns the extensions that this node was started with, sorted by name.
    pub fn available(&self) -> Vec<entry::ExtensionId> {
        self.0.available.iter().map(LocalExtension::descriptor).collect()
    }

    /// Returns the extensions that connections load, sorted by name.
    pub fn enabled(&self) -> Vec<entry::ExtensionId> {
        self.0.enabled.read().descriptors.clone()
    }

    /// Returns the enabled extensions that this node has, including their library paths, e.g. to start another node
    /// with the same set.
    pub fn loaded(&self) -> Vec<LocalExtension> {
        self.0.enabled.read().found.clone()
    }

    /// Returns every extension that is present on this node: the available extensions, and the libraries cached by
    /// earlier runs.
    pub fn present_extensions(&self) -> Vec<LocalExtension> {
        let cached = self.0.cached.lock().clone().into_iter().map(LocalExtension::Library);
        let available = self.0.available.iter().cloned();
        available.chain(cached).collect()
    }

    /// Deletes the libraries cached by earlier runs that this node was not started with and that the cluster has not
    /// enabled. Call this only when no log entry that needs those libraries remains to be applied.
    pub fn remove_unused(&self) {
        let enabled = self.loaded();
        self.0.cached.lock().retain(|library| {
            let is_same = |other: &LocalExtension| *other == LocalExtension::Library(library.clone());
            let is_used = enabled.iter().chain(&self.0.available).any(is_same);
            if !is_used {
                library.remove();
            }
            is_used
        });
    }

    /// Checks that this node has every enabled extension. A node that is missing one must not apply writes.
    ///
    /// # Errors
    ///
    /// [`Error::MissingExtensions`] with the missing names.
    pub fn check_none_missing(&self) -> Result<(), Error> {
        let enabled = self.0.enabled.read();
        if enabled.missing.is_empty() {
            return Ok(());
        }
        Err(Error::MissingExtensions {
            missing: enabled.missing.join(", "),
        })
    }

    /// Enables exactly the extensions in `wanted`, for connections opened from now on.
    pub(crate) fn set_enabled(&self, wanted: &[entry::ExtensionId]) {
        let mut enabled = self.0.enabled.write();
        if enabled.descriptors == wanted {
            return;
        }
        let mut next = EnabledExtensions {
            descriptors: wanted.to_vec(),
            ..EnabledExtensions::default()
        };
        for wanted in wanted {
            match self.find_local(wanted) {
                Some(extension) => next.found.push(extension),
                None => next.missing.push(display_name(wanted)),
            }
        }
        *enabled = next;
        self.0.revision.fetch_add(1, Ordering::Release);
    }

    /// Returns a counter that changes whenever the enabled extensions change.
    pub(crate) fn revision(&self) -> u64 {
        self.0.revision.load(Ordering::Acquire)
    }

    /// Loads `REGEXP` and the enabled extensions into a connection whose statements are never replicated. `REGEXP` is
    /// registered first, so that a library can replace it.
    pub(crate) fn install(&self, connection: &mut Connection) -> Result<(), Error> {
        install_regexp(connection)?;
        self.load_libraries(connection)?;
        self.register_built_in(connection, &(Arc::new(connection::fill_random) as FillRandom))
    }

    /// Like [`Self::install`], but for a connection that applies log entries. Also disables the nondeterministic
    /// scalar functions that shared libraries add (invariant D3). `random` supplies the bytes for `uuid()`, which are
    /// derived from the log entry's seed.
    pub(crate) fn install_for_writes(&self, connection: &mut Connection, random: &FillRandom) -> Result<(), Error> {
        install_regexp(connection)?;
        self.load_libraries(connection)?;
        loading::disable_nondeterministic_functions(connection);
        self.register_built_in(connection, random)
    }

    /// Logs the names of the enabled extensions, if there are any.
    pub(crate) fn log_loaded(&self) {
        let names: Vec<String> = self
            .loaded()
            .iter()
            .map(|extension| extension.descriptor().name)
            .collect();
        if !names.is_empty() {
            info!(extensions = names.join(", "), "loaded SQLite extensions");
        }
    }

    fn load_libraries(&self, connection: &mut Connection) -> Result<(), Error> {
        let mut paths = Vec::new();
        for extension in self.loaded() {
            if let LocalExtension::Library(library) = extension {
                paths.push(library.path);
            }
        }
        loading::load_libraries(connection, &paths)
    }

    /// Registers the built-in extensions. Call this after loading the libraries, so that built-in functions take
    /// precedence.
    fn register_built_in(&self, connection: &Connection, random: &FillRandom) -> Result<(), Error> {
        self.loaded().iter().try_for_each(|extension| match extension {
            LocalExtension::BuiltIn(BuiltIn::Uuid) => install_uuid(connection, random),
            LocalExtension::BuiltIn(BuiltIn::Vec) => connection::install_sqlite_vec(connection),
            LocalExtension::Library(_) => Ok(()),
        })
    }

    fn find_local(&self, wanted: &entry::ExtensionId) -> Option<LocalExtension> {
        if wanted.hashes.is_empty() {
            return BuiltIn::from_name(&wanted.name).map(LocalExtension::BuiltIn);
        }
        let hash = wanted.hashes.get(&platform());
        let is_wanted = |extension: &&LocalExtension| match extension {
            LocalExtension::BuiltIn(_) => false,
            // If the cluster settings have no hash for this node's platform yet, any local library with the right name
            // is accepted.
            LocalExtension::Library(library) => {
                library.name == wanted.name && hash.is_none_or(|hash| *hash == library.hash)
            }
        };
        self.present_extensions().iter().find(is_wanted).cloned()
    }
}

/// Returns an extension's name for use in messages. If the extension is a library with a hash for this node's platform,
/// the hash follows in parentheses.
pub fn display_name(extension: &entry::ExtensionId) -> String {
    match extension.hashes.get(&platform()) {
        Some(hash) => format!("{} ({hash})", extension.name),
        None => extension.name.clone(),
    }
}

/// An extension that is compiled in, and loaded only if the cluster enables it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BuiltIn {
    /// `uuid()`, `uuid_str()` and `uuid_blob()`.
    Uuid,
    /// sqlite-vec's `vec0` tables and vector functions.
    Vec,
}

/// Extensions that are always loaded and so do not need to be enabled. [`BuiltIn::parse`] accepts their names and
/// ignores them.
const ALWAYS_LOADED_EXTENSIONS: [&str; 2] = ["percentile", "regexp"];

impl BuiltIn {
    /// All built-in extensions, sorted by name.
    pub const ALL: &[Self] = &[Self::Uuid, Self::Vec];

    /// Returns the name that identifies this extension in command-line flags and in the cluster settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uuid => "uuid",
            Self::Vec => "vec",
        }
    }

    /// Looks up a built-in extension by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|built_in| built_in.name() == name)
    }

    /// Parses a user-supplied list of extension names.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if a name is unknown.
    pub fn parse(names: &[String]) -> Result<Vec<Self>, String> {
        let optional = names
            .iter()
            .map(|name| name.trim())
            .filter(|name| !ALWAYS_LOADED_EXTENSIONS.contains(name));
        let parse_name = |name| {
            let all: Vec<_> = Self::ALL.iter().map(|built_in| built_in.name()).collect();
            Self::from_name(name).ok_or_else(|| {
                format!(
                    "unknown built-in extension \"{name}\"; choose from {}, {}, or load a library with \
                     -extensions-path",
                    ALWAYS_LOADED_EXTENSIONS.join(", "),
                    all.join(", ")
                )
            })
        };
        optional.map(parse_name).collect()
    }
}

/// Temporary file name under which a library is written before it is renamed to its final name.
const UNFINISHED_FILE_NAME: &str = ".unfinished";

/// A SQLite extension in a shared library.
///
/// A node caches each library in its data directory under the hash of its content. If the node is restarted with
/// different libraries, it therefore still has the versions that the cluster currently uses.
///
/// ```text
///  DATA_DIR/extensions/5f0c…/rot13.so
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Library {
    /// File name including the suffix, such as `rot13.so`.
    pub name: String,
    /// Path of the library.
    pub path: PathBuf,
    /// Hexadecimal hash of the file's content.
    pub hash: String,
}

impl Library {
    /// Reads and hashes the library at `path`.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let bytes = fs::read(path).map_err(Error::io(format!("read extension {}", path.display())))?;
        let name = path.file_name().unwrap_or(path.as_os_str());
        Ok(Self {
            name: name.to_string_lossy().into_owned(),
            path: path.to_owned(),
            hash: hash_library(&bytes),
        })
    }

    /// Durably caches `bytes` as the library `name` in `dir`.
    pub fn store(dir: &Path, name: &str, bytes: &[u8]) -> Result<Self, Error> {
        let hash = hash_library(bytes);
        let hash_dir = dir.join(&hash);
        let path = hash_dir.join(name);
        let is_cached = Self::read(&path).is_ok_and(|existing| existing.hash == hash);
        if !is_cached {
            write_library(dir, &hash_dir, &path, bytes).map_err(Error::io(format!("write {}", path.display())))?;
        }
        Ok(Self {
            name: name.to_owned(),
            path,
            hash,
        })
    }

    /// Lists the libraries that [`Self::store`] has cached in `dir`.
    fn list_cached(dir: &Path) -> Result<Vec<Self>, Error> {
        let list = |dir: &Path| match fs::read_dir(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => {
                entries.and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>())
            }
        };
        let failed = || Error::io(format!("list {}", dir.display()));
        let mut cached_libraries = Vec::new();
        for hash_dir in list(dir).map_err(failed())? {
            for path in list(&hash_dir).map_err(failed())? {
                let library = Self::read(&path)?;
                if hash_dir.file_name().is_some_and(|name| *name == *library.hash) {
                    cached_libraries.push(library);
                } else if library.name != UNFINISHED_FILE_NAME {
                    warn!(path = %path.display(), "ignoring corrupt extension library");
                }
            }
        }
        Ok(cached_libraries)
    }

    /// Deletes the library from the cache.
    fn remove(&self) {
        let removed = fs::remove_file(&self.path);
        // Remove the hash directory too. This fails harmlessly if the directory still contains an identical library
        // under another name.
        let _ = self.path.parent().map(fs::remove_dir);
        if let Err(error) = removed {
            warn!(path = %self.path.display(), %error, "could not remove unused extension library");
        }
    }
}

/// Atomically and durably writes a library to `path`, which is in `hash_dir`, a child of `dir`.
fn write_library(dir: &Path, hash_dir: &Path, path: &Path, bytes: &[u8]) -> io::Result<()> {
    fs::create_dir_all(hash_dir)?;
    let unfinished = hash_dir.join(UNFINISHED_FILE_NAME);
    let mut file = File::create(&unfinished)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&unfinished, path)?;
    File::open(hash_dir)?.sync_all()?;
    File::open(dir)?.sync_all()
}

/// Returns the content hash that identifies a library.
fn hash_library(bytes: &[u8]) -> String {
    format!("{:032x}", xxh3_128(bytes))
}

/// Returns this node's platform, such as `x86_64-linux`.
pub fn platform() -> String {
    format!("{}-{}", consts::ARCH, consts::OS)
}

/// Registers `uuid()`, which generates a version 4 UUID from `random`, and the conversions `uuid_str(x)` and
/// `uuid_blob(x)`.
fn install_uuid(connection: &Connection, random: &FillRandom) -> Result<(), Error> {
    static UUID_STR: ScalarFunction = |call| Ok(parse_uuid(call.arguments[0]).map(format_uuid).into());
    static UUID_BLOB: ScalarFunction = |call| Ok(parse_uuid(call.arguments[0]).map(Vec::from).into());
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    let random = Arc::clone(random);
    let registered = connection.create_scalar_function("uuid", 0, flags, move |_| {
        let mut bytes = [0; 16];
        random(&mut bytes);
        Ok(format_uuid(set_uuid_version_4(bytes)))
    });
    registered
        .and_then(|()| scalar::register(connection, c"uuid_str", 1, &UUID_STR))
        .and_then(|()| scalar::register(connection, c"uuid_blob", 1, &UUID_BLOB))
        .map_err(Error::sqlite("register uuid()"))
}

/// Sets the version and variant bits of a random UUID.
///
/// Source: RFC 9562, section 5.4.
fn set_uuid_version_4(mut bytes: [u8; 16]) -> [u8; 16] {
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    bytes
}

fn format_uuid(bytes: [u8; 16]) -> String {
    let mut text = String::with_capacity(36);
    for (at, byte) in bytes.iter().enumerate() {
        if matches!(at, 4 | 6 | 8 | 10) {
            text.push('-');
        }
        for digit in [byte >> 4, byte & 15] {
            text.push(char::from(b"0123456789abcdef"[usize::from(digit)]));
        }
    }
    text
}

/// Parses a 16-byte BLOB, or a string with optional hyphens and braces. Returns `None` for any other value.
fn parse_uuid(value: CellRef<'_>) -> Option<[u8; 16]> {
    let text = match value {
        CellRef::Blob(bytes) => return bytes.try_into().ok(),
        CellRef::Text(text) => text,
        CellRef::Null | CellRef::Integer(_) | CellRef::Real(_) => return None,
    };
    let text = text.strip_prefix(b"{").unwrap_or(text);
    let text = text.strip_suffix(b"}").unwrap_or(text);
    let digits: Vec<u8> = text
        .iter()
        .filter(|byte| **byte != b'-')
        .map(|byte| char::from(*byte).to_digit(16).map(|digit| digit as u8))
        .collect::<Option<_>>()?;
    let bytes: Vec<u8> = digits
        .chunks(2)
        .map(|pair| pair.iter().fold(0, |byte, digit| byte << 4 | digit))
        .collect();
    (digits.len() == 32).then_some(bytes)?.try_into().ok()
}
