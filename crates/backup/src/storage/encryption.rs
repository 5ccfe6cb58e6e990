//! Streaming encryption of backups with the `age` crate, so that the `age` tool can also decrypt them.
//!
//! Encryption needs only a public key, so a node can take backups without having the secret key.
//!
//! Invariants:
//! * Decryption returns only authenticated bytes, and truncation is an error.
//! * If a key is configured, unencrypted data is rejected, because anyone with write access to the bucket could have
//!   put it there.

#![expect(
    deprecated,
    reason = "age prefers post-quantum keys, which versions of the `age` tool before 1.3 cannot use"
)]

use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, Cursor, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;

use age::secrecy::ExposeSecret;
use age::x25519::{Identity, Recipient};
use age::{DecryptError, Decryptor, Encryptor};
use bytes::Bytes;
use common::config_file::ConfigResult;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;

use crate::error::Error;
use crate::storage::object::{Chunks, Digest};

#[cfg(test)]
mod tests;

/// The first bytes of an encrypted file.
const MAGIC: &[u8] = b"age-encryption.org/v1\n";

/// Maximum length of a header. A header needs about 100 bytes for each recipient.
const HEADER_BYTES_MAX: usize = 16 * 1024;

const CORRUPT_MESSAGE: &str = "decryption failed because the object is corrupt or truncated";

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
    pub fn read_all(path: &Path) -> ConfigResult<Vec<Self>> {
        let name = path.display();
        let text = common::text::read_file(path).map_err(|error| format!("`key_file`: {name}: {error}"))?;
        let lines = text.lines().map(str::trim);
        let keys = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let keys: Option<Vec<Self>> = keys.map(Self::parse).collect();
        keys.filter(|keys| !keys.is_empty()).ok_or_else(|| {
            format!(
                "`key_file`: {name} must contain only secret keys (AGE-SECRET-KEY-1…) or public keys (age1…), one \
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
        ((Digest::of(self.public.to_string().as_bytes()).to_id() >> 32) as u32).max(1)
    }

    /// Returns whether this key can decrypt.
    pub fn has_secret(&self) -> bool {
        self.secret.is_some()
    }

    /// Encrypts a stream with this public key, so that only the matching secret key can decrypt it. If `body` fails,
    /// the final chunk is not written, so the output cannot be mistaken for a complete file.
    pub fn encrypt<'c>(&self, body: Chunks<'c>) -> io::Result<Chunks<'c>> {
        let output = SharedBuffer::default();
        let encryptor = Encryptor::with_recipients([&self.public as &dyn age::Recipient].into_iter());
        let writer = encryptor.map_err(io::Error::other)?.wrap_output(output.clone())?;
        let chunks = stream::try_unfold(Some((body, writer, output)), |state| async move {
            let Some((mut body, mut writer, output)) = state else {
                return Ok(None);
            };
            let Some(chunk) = body.try_next().await? else {
                return Ok(Some((writer.finish()?.take_all(), None)));
            };
            writer.write_all(&chunk)?;
            Ok(Some((output.take_all(), Some((body, writer, output)))))
        });
        Ok(chunks.boxed())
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
        let now = common::utc::format(common::utc::now(), 0);
        let secret = secret.expose_secret();
        writeln!(file, "# created: {now}\n# public key: {public}\n{secret}")?;
        file.sync_all()?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        File::open(dir.unwrap_or(Path::new(".")))?.sync_all()
    };
    write().map_err(Error::file(format!("write {}", path.display())))?;
    Ok(public)
}

/// Decrypts `input` with one of `keys`. If `keys` is empty, `input` must be unencrypted and is passed through.
///
/// # Errors
///
/// Fails with [`io::ErrorKind::InvalidData`] and a hint if the keys do not match the input.
pub(crate) fn decrypt<'r>(keys: &[EncryptionKey], mut input: impl Read + 'r) -> io::Result<Box<dyn Read + 'r>> {
    let start = read_start(&mut input, if keys.is_empty() { MAGIC.len() } else { HEADER_BYTES_MAX })?;
    let is_encrypted = start.starts_with(MAGIC);
    // The header is not authenticated until it has been parsed, so limit how much data the parser can see.
    let mut lines = start.split_inclusive(|byte| *byte == b'\n');
    let has_header_end = lines.any(|line| line.starts_with(b"--- ") && line.ends_with(b"\n"));
    let input = Cursor::new(start).chain(input);
    let secrets = Vec::from_iter(keys.iter().filter_map(|key| key.secret.as_ref()));
    let problem = match (is_encrypted, keys.is_empty()) {
        (false, true) => return Ok(Box::new(input)),
        (false, false) => {
            "object is not encrypted, so its origin cannot be trusted; remove `key_file` from the configuration file \
             to read the object anyway"
        }
        (true, true) => {
            "object is encrypted; set `key_file` in the configuration file to the path of the key that encrypted the \
             object"
        }
        (true, false) if secrets.is_empty() => {
            "object is encrypted, but `key_file` contains only public keys; use a file that contains the secret key \
             (AGE-SECRET-KEY-1…)"
        }
        (true, false) if !has_header_end => CORRUPT_MESSAGE,
        (true, false) => {
            let identities = secrets.into_iter().map(|secret| secret as &dyn age::Identity);
            match Decryptor::new_buffered(BufReader::new(input)).and_then(|it| it.decrypt(identities)) {
                Ok(reader) => return Ok(Box::new(reader)),
                Err(DecryptError::NoMatchingKeys) => "object was encrypted with a key that is not in `key_file`",
                Err(_) => CORRUPT_MESSAGE,
            }
        }
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, problem))
}

/// Reads the first `length` bytes of `input`, or fewer if it ends.
pub(crate) fn read_start(input: impl Read, length: usize) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    input.take(length as u64).read_to_end(&mut start)?;
    Ok(start)
}

/// Collects the output of age's writer, which does not give access to the buffer that it owns.
#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl SharedBuffer {
    fn take_all(&self) -> Bytes {
        std::mem::take(&mut *self.0.lock()).into()
    }
}

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
