//! Streaming encryption of backups with the `age` crate, so that the `age` tool can also decrypt them.
//!
//! Encryption needs only a public key, so a node can take backups without having the secret key. The crate's
//! synchronous reader and writer are connected to asynchronous streams through a [`Pipe`], one chunk at a time, which
//! keeps memory use independent of the size of the backup.
//!
//! Invariants:
//! * Decryption returns only authenticated bytes, and truncation is an error.
//! * If a key is configured, unencrypted data is rejected, because anyone with write access to the bucket could have
//!   put it there.

#![expect(
    deprecated,
    reason = "age prefers post-quantum keys, which versions of the `age` tool before 1.3 cannot use"
)]

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

use age::secrecy::ExposeSecret;
use age::x25519::{Identity, Recipient};
use age::{DecryptError, Decryptor, Encryptor};
use bytes::{Buf, Bytes, BytesMut};
use common::config_file::ConfigResult;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::{Mutex, MutexGuard};
use service::BodyStream;
use service::TruncatedBody;

use crate::error::{Error, StorageError};
use crate::storage::object::{Download, Hasher};

#[cfg(test)]
mod tests;

/// The first bytes of an encrypted file.
const MAGIC: &[u8] = b"age-encryption.org/v1\n";

/// Maximum length of a header. A header needs about 100 bytes for each recipient.
const HEADER_BYTES_MAX: usize = 16 * 1024;

const CORRUPT_ERROR: StorageError =
    StorageError::Encryption("decryption failed because the object is corrupt or truncated");

const NO_KEY_ERROR: StorageError = StorageError::Encryption(
    "object is encrypted; set `key_file` in the configuration file to the path of the key that encrypted the object",
);

const NO_SECRET_KEY_ERROR: StorageError = StorageError::Encryption(
    "object is encrypted, but `key_file` contains only public keys; use a file that contains the secret key \
     (AGE-SECRET-KEY-1…)",
);

const WRONG_KEY_ERROR: StorageError =
    StorageError::Encryption("object was encrypted with a key that is not in `key_file`");

const NOT_ENCRYPTED_ERROR: StorageError = StorageError::Encryption(
    "object is not encrypted, so its origin cannot be trusted; remove `key_file` from the configuration file to read \
     the object anyway",
);

/// An X25519 key from a file in the format of `age-keygen`.
#[derive(Clone)]
pub(crate) struct EncryptionKey {
    public: Recipient,
    /// `None` if the key file has only the public key.
    secret: Option<Identity>,
}

impl EncryptionKey {
    /// Reads a file that contains one or more keys. The first key is used to encrypt new backups. Errors never quote
    /// the file's contents.
    pub fn read_all(path: &str) -> ConfigResult<Vec<Self>> {
        let text = std::fs::read_to_string(path).map_err(|error| format!("`key_file`: {path}: {error}"))?;
        let lines = text.lines().map(str::trim);
        let keys = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let keys: Option<Vec<Self>> = keys.map(Self::parse).collect();
        keys.filter(|keys| !keys.is_empty()).ok_or_else(|| {
            format!(
                "`key_file`: {path} must contain only secret keys (AGE-SECRET-KEY-1…) or public keys (age1…), one \
                 per line; generate a key with `quorlited backup key FILE`"
            )
        })
    }

    fn parse(line: &str) -> Option<Self> {
        let secret = line.parse::<Identity>().ok();
        let public = secret.as_ref().map(Identity::to_public).or_else(|| line.parse().ok())?;
        Some(Self { public, secret })
    }

    /// Returns the key's ID, which object names contain. It is never 0, and does not reveal the public key.
    pub fn id(&self) -> u32 {
        ((Hasher::hash(self.public.to_string().as_bytes()).to_id() >> 32) as u32).max(1)
    }

    /// Returns whether this key can decrypt.
    pub fn has_secret(&self) -> bool {
        self.secret.is_some()
    }

    /// Encrypts a stream with this public key, so that only the matching secret key can decrypt it. If `body` fails,
    /// the final chunk is not written, so the output cannot be mistaken for a complete file.
    pub fn encrypt(&self, body: BodyStream) -> BodyStream {
        let failed = |error: io::Error| TruncatedBody(format!("could not encrypt the backup: {error}"));
        let ciphertext = Pipe::default();
        let encryptor = Encryptor::with_recipients([&self.public as &dyn age::Recipient].into_iter());
        let writer = encryptor
            .map_err(io::Error::other)
            .and_then(|encryptor| encryptor.wrap_output(ciphertext.clone()));
        let writer = match writer {
            Ok(writer) => writer,
            Err(error) => return Box::pin(stream::iter([Err(failed(error))])),
        };
        let chunks = stream::try_unfold(Some((body, writer, ciphertext)), move |state| async move {
            let Some((mut body, mut writer, ciphertext)) = state else {
                return Ok(None);
            };
            let Some(chunk) = body.try_next().await? else {
                writer.finish().map_err(failed)?;
                return Ok(Some((ciphertext.take_all(), None)));
            };
            writer.write_all(&chunk).map_err(failed)?;
            Ok(Some((ciphertext.take_all(), Some((body, writer, ciphertext)))))
        });
        Box::pin(chunks.try_filter(|chunk| std::future::ready(!chunk.is_empty())))
    }
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EncryptionKey")
    }
}

/// Generates a key and writes it to a new file that only its owner can read. Returns the public key in `age` format.
///
/// # Errors
///
/// Returns [`Error::File`] if the file already exists or cannot be written.
pub fn create_key_file(path: &Path) -> Result<String, Error> {
    let key = Identity::generate();
    let public = key.to_public().to_string();
    let secret = key.to_string();
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        let now = chrono::Utc::now().format("%Y-%m-%dT%H:%M:%SZ");
        write!(
            file,
            "# created: {now}\n# public key: {public}\n{}\n",
            secret.expose_secret()
        )?;
        file.sync_all()?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        File::open(dir.unwrap_or(Path::new(".")))?.sync_all()
    };
    write().map_err(Error::file(format!("write {}", path.display())))?;
    Ok(public)
}

/// Decrypts a download with one of `keys`. If `keys` is empty, the download must be unencrypted and is passed through.
pub(crate) fn decrypt(keys: Vec<EncryptionKey>, body: Download) -> Download {
    Box::pin(stream::once(read_header(keys, body)).try_flatten())
}

/// Checks the encryption header at the start of `body` against `keys`, and returns the stream of plaintext.
async fn read_header(keys: Vec<EncryptionKey>, body: Download) -> Result<Download, StorageError> {
    let mut body = body.fuse();
    let mut start = BytesMut::new();
    let wanted_bytes = if keys.is_empty() { MAGIC.len() } else { HEADER_BYTES_MAX };
    while start.len() < wanted_bytes
        && let Some(chunk) = body.try_next().await?
    {
        start.extend_from_slice(&chunk);
    }
    match (start.starts_with(MAGIC), keys.is_empty()) {
        (false, true) => {
            let start = (!start.is_empty()).then(|| Ok(start.freeze()));
            return Ok(Box::pin(stream::iter(start).chain(body)));
        }
        (false, false) => return Err(NOT_ENCRYPTED_ERROR),
        (true, true) => return Err(NO_KEY_ERROR),
        (true, false) if !keys.iter().any(EncryptionKey::has_secret) => return Err(NO_SECRET_KEY_ERROR),
        (true, false) => {}
    }
    // The header is not authenticated until it has been parsed, so limit how much data the parser can see.
    let ciphertext = Pipe::default();
    ciphertext.push(&start.split_to(start.len().min(HEADER_BYTES_MAX)));
    let identities = keys
        .iter()
        .filter_map(|key| Some(key.secret.as_ref()? as &dyn age::Identity));
    let reader = Decryptor::new_buffered(io::BufReader::new(ciphertext.clone()));
    let mut reader = match reader.and_then(|decryptor| decryptor.decrypt(identities)) {
        Ok(reader) => reader,
        Err(DecryptError::NoMatchingKeys) => return Err(WRONG_KEY_ERROR),
        Err(_) => return Err(CORRUPT_ERROR),
    };
    ciphertext.push(&start);
    // `None` marks the end of the download, at which point the reader verifies that the file is complete.
    let input = body.map_ok(Some).chain(stream::iter([Ok(None)]));
    let chunks = input.map(move |chunk| {
        match chunk? {
            Some(chunk) => ciphertext.push(&chunk),
            None => ciphertext.lock().is_closed = true,
        }
        let mut plaintext = Vec::new();
        match reader.read_to_end(&mut plaintext) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(CORRUPT_ERROR),
            _ => Ok(Bytes::from(plaintext)),
        }
    });
    Ok(Box::pin(
        chunks.try_filter(|chunk| std::future::ready(!chunk.is_empty())),
    ))
}

/// An in-memory byte queue that all of its clones share. Reading from an empty queue fails with
/// [`io::ErrorKind::WouldBlock`] until the queue is closed. age's reader keeps its position after that error.
#[derive(Clone, Default)]
struct Pipe(Arc<Mutex<PipeState>>);

#[derive(Default)]
struct PipeState {
    bytes: BytesMut,
    is_closed: bool,
}

impl Pipe {
    fn lock(&self) -> MutexGuard<'_, PipeState> {
        self.0.lock()
    }

    fn push(&self, bytes: &[u8]) {
        self.lock().bytes.extend_from_slice(bytes);
    }

    fn take_all(&self) -> Bytes {
        self.lock().bytes.split().freeze()
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut state = self.lock();
        if state.bytes.is_empty() && !state.is_closed {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        (&mut state.bytes).reader().read(buffer)
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
