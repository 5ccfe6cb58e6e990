//! Streaming encryption of backups in the `age` format, so that the `age` tool can also decrypt them.
//!
//! ```text
//!  key file ──► public key ──► Encryptor ──► header, nonce, encrypted 64 KiB chunks ──► bucket
//!           └─► secret key ──► Decryptor ◄────────────────────────────────────────────────┘
//! ```
//!
//! Each file has a random file key. The header stores that key wrapped for the recipient's X25519 public key, so a node
//! can take backups without having the secret key.
//!
//! Invariants:
//! * Decryption returns only authenticated bytes, and truncation is an error.
//! * If a key is configured, unencrypted data is rejected, because anyone with write access to the bucket could have
//!   put it there.
//!
//! We do not use the `age` crate, because it would add 76 dependencies for other key types and localized messages, and
//! because the crate considers X25519 keys legacy. This implementation passes the official test vectors
//! (`fixtures/age`). Specification: <https://github.com/C2SP/C2SP/blob/main/age.md>.

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use bech32::{Bech32, Hrp};
use bytes::{Buf, Bytes, BytesMut};
use curve25519_dalek::MontgomeryPoint;
use futures_util::{StreamExt, stream};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use service::TruncatedBody;
use service::read::BodyStream;

use crate::config::ConfigResult;
use crate::storage::Download;
use crate::{Error, StorageError};

#[cfg(test)]
mod tests;

/// The Bech32 prefix of a secret key, before the `1` separator.
const SECRET_PREFIX: &str = "age-secret-key-";

/// The Bech32 prefix of a public key, before the `1` separator.
const PUBLIC_PREFIX: &str = "age";

/// The first bytes of an encrypted file.
const MAGIC: &[u8] = b"age-encryption.org/v1\n";

/// Maximum length of a header.
const HEADER_BYTES_MAX: usize = 64 * 1024;

/// The only type of header stanza that we read and write. A stanza holds the file key, wrapped for one recipient.
const STANZA_TYPE: &str = "X25519";

/// The HKDF info string for deriving a stanza's wrapping key.
const WRAPPING_KEY_LABEL: &[u8] = b"age-encryption.org/v1/X25519";

/// Length of every line in a stanza body except the last.
const STANZA_LINE_LENGTH: usize = 64;

/// Size of a wrapped file key.
const WRAPPED_KEY_BYTES: usize = size_of::<FileKey>() + TAG_BYTES;

/// Plaintext size of every chunk except the last.
const CHUNK_BYTES: usize = 64 * 1024;

/// Size of a chunk's authentication tag.
const TAG_BYTES: usize = 16;

/// Ciphertext size of every chunk except the last.
const SEALED_CHUNK_BYTES: usize = CHUNK_BYTES + TAG_BYTES;

/// Size of the nonce that precedes the first chunk and makes the payload key unique.
const NONCE_BYTES: usize = 16;

const CORRUPT_ERROR: StorageError = decryption_error("decryption failed because the object is corrupt or truncated");

const NO_KEY_ERROR: StorageError = decryption_error(
    "object is encrypted; set `key_file` in the configuration file to the path of the key that encrypted the object",
);

const NO_SECRET_KEY_ERROR: StorageError = decryption_error(
    "object is encrypted, but `key_file` contains only public keys; use a file that contains the secret key \
     (AGE-SECRET-KEY-1…)",
);

const WRONG_KEY_ERROR: StorageError = decryption_error("object was encrypted with a key that is not in `key_file`");

const NOT_ENCRYPTED_ERROR: StorageError = StorageError::Encryption {
    reason: "object is not encrypted, so its origin cannot be trusted; remove `key_file` from the configuration file to \
         read the object anyway",
    is_plaintext: true,
};

const fn decryption_error(reason: &'static str) -> StorageError {
    StorageError::Encryption {
        reason,
        is_plaintext: false,
    }
}

/// An X25519 key from a file in the format of `age-keygen`.
#[derive(Clone)]
pub(crate) struct EncryptionKey {
    /// Used for encryption.
    public: MontgomeryPoint,
    /// Used for decryption. `None` if the key file has only the public key.
    secret: Option<[u8; 32]>,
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
        let (prefix, key) = bech32::decode(line).ok()?;
        let key: [u8; 32] = key.try_into().ok()?;
        match prefix.as_str() {
            prefix if prefix.eq_ignore_ascii_case(SECRET_PREFIX) => Some(Self::from_secret(key)),
            PUBLIC_PREFIX => Some(Self {
                public: MontgomeryPoint(key),
                secret: None,
            }),
            _ => None,
        }
    }

    fn from_secret(secret: [u8; 32]) -> Self {
        Self {
            public: MontgomeryPoint::mul_base_clamped(secret),
            secret: Some(secret),
        }
    }

    fn public(&self) -> MontgomeryPoint {
        self.public
    }

    /// Returns whether this key can decrypt.
    pub fn has_secret(&self) -> bool {
        self.secret.is_some()
    }

    /// Computes the Diffie-Hellman secret with `share`, the ephemeral public key from a file's header. Returns `None`
    /// if there is no secret key.
    fn compute_shared_secret(&self, share: &MontgomeryPoint) -> Option<MontgomeryPoint> {
        Some(share.mul_clamped(self.secret?))
    }

    /// Encrypts a stream with this public key, so that only the matching secret key can decrypt it.
    pub fn encrypt(&self, body: BodyStream) -> BodyStream {
        let (header, payload) = match create_header(self) {
            Ok(sealed) => sealed,
            Err(error) => return Box::pin(stream::iter([Err(error)])),
        };
        let encryptor = Encryptor {
            body,
            payload,
            buffer: BytesMut::new(),
        };
        let chunks = stream::unfold(Some(encryptor), |encryptor| async move {
            let mut encryptor = encryptor?;
            loop {
                match encryptor.body.next().await {
                    Some(Ok(chunk)) => encryptor.buffer.extend_from_slice(&chunk),
                    Some(Err(error)) => return Some((Err(error), None)),
                    None => {
                        let last = encryptor.payload.encrypt_chunk(&encryptor.buffer, true);
                        return Some((Ok(last.into()), None));
                    }
                }
                // The `age` format marks the last chunk with a flag, and allows that chunk to be empty only if the
                // whole body is empty. We therefore keep up to one full chunk buffered until we know whether more data
                // follows.
                let mut sealed = Vec::new();
                while encryptor.buffer.len() > CHUNK_BYTES {
                    let plaintext = encryptor.buffer.split_to(CHUNK_BYTES);
                    sealed.extend(encryptor.payload.encrypt_chunk(&plaintext, false));
                }
                if !sealed.is_empty() {
                    return Some((Ok(sealed.into()), Some(encryptor)));
                }
            }
        });
        Box::pin(stream::iter([Ok(Bytes::from(header))]).chain(chunks))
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
    let what = format!("write {}", path.display());
    let written = generate_key().and_then(|key| {
        let public = encode_key(PUBLIC_PREFIX, &EncryptionKey::from_secret(key).public.0)?;
        let secret = encode_key(SECRET_PREFIX, &key)?.to_uppercase();
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        let now = chrono::Utc::now().format("%Y-%m-%dT%H:%M:%SZ");
        write!(file, "# created: {now}\n# public key: {public}\n{secret}\n")?;
        file.sync_all()?;
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        File::open(dir.unwrap_or(Path::new(".")))?.sync_all()?;
        Ok(public)
    });
    written.map_err(Error::file(what))
}

fn generate_key() -> io::Result<[u8; 32]> {
    let mut key = [0; 32];
    let filled = SystemRandom::new().fill(&mut key);
    filled.map_err(|_| io::Error::other("could not generate random bytes"))?;
    Ok(key)
}

fn encode_key(prefix: &str, key: &[u8; 32]) -> io::Result<String> {
    let prefix = Hrp::parse(prefix).map_err(io::Error::other)?;
    bech32::encode::<Bech32>(prefix, key).map_err(io::Error::other)
}

struct Encryptor {
    body: BodyStream,
    payload: PayloadCipher,
    buffer: BytesMut,
}

/// Decrypts a download with one of `keys`. If `keys` is empty, the download must be unencrypted and is passed through.
pub(crate) fn decrypt(keys: Vec<EncryptionKey>, body: Download) -> Download {
    let decryptor = Decryptor {
        body,
        keys,
        state: DecryptorState::Header,
        buffer: BytesMut::new(),
    };
    Box::pin(stream::unfold(Some(decryptor), |decryptor| async move {
        let mut decryptor = decryptor?;
        loop {
            let chunk = match decryptor.body.next().await.transpose() {
                Ok(chunk) => chunk,
                Err(error) => return Some((Err(error), None)),
            };
            let is_end = chunk.is_none();
            decryptor.buffer.extend_from_slice(&chunk.unwrap_or_default());
            match decryptor.take_plaintext(is_end) {
                Err(error) => return Some((Err(error), None)),
                Ok(bytes) if is_end => return (!bytes.is_empty()).then_some((Ok(bytes), None)),
                Ok(bytes) if !bytes.is_empty() => return Some((Ok(bytes), Some(decryptor))),
                Ok(_) => {}
            }
        }
    }))
}

struct Decryptor {
    body: Download,
    keys: Vec<EncryptionKey>,
    state: DecryptorState,
    /// Bytes that have been received but not yet returned.
    buffer: BytesMut,
}

enum DecryptorState {
    /// The format is not known yet, or the header is incomplete.
    Header,
    /// The file is unencrypted and no key is configured.
    Plain,
    Encrypted(Box<PayloadCipher>),
}

impl Decryptor {
    /// Returns as much plaintext as the buffered input allows. `is_end` is true once the input is complete.
    fn take_plaintext(&mut self, is_end: bool) -> Result<Bytes, StorageError> {
        if matches!(self.state, DecryptorState::Header) && (self.buffer.len() >= MAGIC.len() || is_end) {
            match self.buffer.starts_with(MAGIC) {
                true => self.read_header(is_end)?,
                false if self.keys.is_empty() => self.state = DecryptorState::Plain,
                false => return Err(NOT_ENCRYPTED_ERROR),
            }
        }
        match &mut self.state {
            DecryptorState::Header => Ok(Bytes::new()),
            DecryptorState::Plain => Ok(self.buffer.split().freeze()),
            DecryptorState::Encrypted(payload) => {
                let mut plaintext = Vec::new();
                // Keep a full chunk buffered, because it may be the last chunk, which is decrypted with a different
                // nonce.
                while self.buffer.len() > SEALED_CHUNK_BYTES {
                    let chunk = self.buffer.split_to(SEALED_CHUNK_BYTES);
                    plaintext.extend(payload.decrypt_chunk(&chunk, false).ok_or(CORRUPT_ERROR)?);
                }
                if is_end {
                    plaintext.extend(payload.decrypt_chunk(&self.buffer.split(), true).ok_or(CORRUPT_ERROR)?);
                }
                Ok(plaintext.into())
            }
        }
    }

    /// Parses the header if it has been received completely.
    fn read_header(&mut self, is_end: bool) -> Result<(), StorageError> {
        let Some(length) = header_length(&self.buffer).filter(|length| self.buffer.len() >= length + NONCE_BYTES)
        else {
            return match is_end || self.buffer.len() > HEADER_BYTES_MAX {
                true => Err(CORRUPT_ERROR),
                false => Ok(()),
            };
        };
        if self.keys.is_empty() {
            return Err(NO_KEY_ERROR);
        }
        if !self.keys.iter().any(EncryptionKey::has_secret) {
            return Err(NO_SECRET_KEY_ERROR);
        }
        let header = self.buffer.split_to(length);
        let payload = match unwrap_and_verify_header(&self.keys, &header) {
            UnwrappedKey::Key(file_key) => PayloadCipher::new(&file_key, &self.buffer[..NONCE_BYTES]),
            UnwrappedKey::NoMatch => return Err(WRONG_KEY_ERROR),
            UnwrappedKey::Corrupt => return Err(CORRUPT_ERROR),
        };
        self.buffer.advance(NONCE_BYTES);
        self.state = DecryptorState::Encrypted(Box::new(payload));
        Ok(())
    }
}

/// The header of an encrypted file, which contains the file key wrapped for each recipient.
///
/// ```text
///  age-encryption.org/v1
///  -> X25519 SHARE           the ephemeral public key for this file
///  WRAPPED_KEY               the encrypted file key
///  --- MAC                   covers everything before the space
/// ```
///
/// A header has one or more stanzas (`->`). A stanza's body is base64 in lines of 64 characters, and ends with a
/// shorter line. The specification requires rejecting any other form.
struct Header<'h> {
    stanzas: Vec<Stanza<'h>>,
    /// The part of the header that the MAC authenticates.
    signed: &'h str,
    mac: Vec<u8>,
}

/// The file key, wrapped for one recipient. The first argument is the recipient type.
struct Stanza<'h> {
    arguments: Vec<&'h str>,
    body: Vec<u8>,
}

/// The result of unwrapping the file key in a header.
enum UnwrappedKey {
    Key(FileKey),
    /// The file was encrypted for other recipients.
    NoMatch,
    Corrupt,
}

/// Generates a file key. Returns the header followed by the nonce, and the [`PayloadCipher`] for the file's chunks.
fn create_header(key: &EncryptionKey) -> Result<(Vec<u8>, PayloadCipher), TruncatedBody> {
    let (mut file_key, mut ephemeral, mut nonce) = (FileKey::default(), [0; 32], [0; NONCE_BYTES]);
    let random = SystemRandom::new();
    let filled = random
        .fill(&mut file_key)
        .and_then(|()| random.fill(&mut ephemeral))
        .and_then(|()| random.fill(&mut nonce));
    filled.map_err(|_| TruncatedBody("could not generate random bytes for encryption".to_owned()))?;
    let (share, public) = (MontgomeryPoint::mul_base_clamped(ephemeral), key.public());
    let wrapping = derive_wrapping_key(&public.mul_clamped(ephemeral), &share, &public);
    let mut sealed = file_key.to_vec();
    let result = create_cipher(&wrapping).seal_in_place_append_tag(zero_nonce(), Aad::empty(), &mut sealed);
    result.map_err(|_| TruncatedBody("could not encrypt the backup's per-file key".to_owned()))?;
    let mut header = MAGIC.to_vec();
    let (share, sealed) = (BASE64.encode(share.as_bytes()), BASE64.encode(sealed));
    header.extend_from_slice(format!("-> {STANZA_TYPE} {share}\n{sealed}\n---").as_bytes());
    let mac = hmac::sign(&derive_mac_key(&file_key), &header);
    header.extend_from_slice(format!(" {}\n", BASE64.encode(mac)).as_bytes());
    header.extend_from_slice(&nonce);
    Ok((header, PayloadCipher::new(&file_key, &nonce)))
}

/// Returns the length of the header at the start of `bytes`, or `None` if the header is incomplete.
fn header_length(bytes: &[u8]) -> Option<usize> {
    let end = b"\n---";
    let mac_start = bytes.windows(end.len()).position(|window| window == end)? + end.len();
    let rest = bytes[mac_start..].iter().position(|byte| *byte == b'\n')?;
    Some(mac_start + rest + 1)
}

/// Unwraps the file key with one of `keys`, and verifies the header's MAC.
fn unwrap_and_verify_header(keys: &[EncryptionKey], header: &[u8]) -> UnwrappedKey {
    let Some(header) = std::str::from_utf8(header).ok().and_then(Header::parse) else {
        return UnwrappedKey::Corrupt;
    };
    for stanza in header
        .stanzas
        .iter()
        .filter(|stanza| stanza.arguments[0] == STANZA_TYPE)
    {
        let Some(share) = stanza.parse_ephemeral_key() else {
            return UnwrappedKey::Corrupt;
        };
        for key in keys {
            let Some(shared) = key.compute_shared_secret(&share) else {
                continue;
            };
            if shared.0 == [0; 32] {
                // An all-zero shared secret means that the ephemeral public key (`share`) is a low-order point, which
                // no legitimate sender generates.
                return UnwrappedKey::Corrupt;
            }
            let wrapping = derive_wrapping_key(&shared, &share, &key.public());
            if let Some(file_key) = stanza.unwrap_file_key(&wrapping) {
                return match hmac::verify(&derive_mac_key(&file_key), header.signed.as_bytes(), &header.mac) {
                    Ok(()) => UnwrappedKey::Key(file_key),
                    Err(_) => UnwrappedKey::Corrupt,
                };
            }
        }
    }
    UnwrappedKey::NoMatch
}

impl<'h> Header<'h> {
    fn parse(text: &'h str) -> Option<Self> {
        let mut lines = text.strip_suffix('\n')?.split('\n');
        // Skip the magic line, which the caller has already checked.
        lines.next()?;
        let mut stanzas = Vec::new();
        loop {
            let line = lines.next()?;
            if let Some(mac) = line.strip_prefix("--- ") {
                let header = Self {
                    stanzas,
                    signed: text.get(..text.len() - " \n".len() - mac.len())?,
                    mac: BASE64.decode(mac).ok()?,
                };
                return (lines.next().is_none() && !header.stanzas.is_empty()).then_some(header);
            }
            stanzas.push(Stanza::parse(line.strip_prefix("-> ")?, &mut lines)?);
        }
    }
}

impl<'h> Stanza<'h> {
    /// Parses a stanza from its argument line, and consumes its body from `lines`.
    fn parse(arguments: &'h str, lines: &mut impl Iterator<Item = &'h str>) -> Option<Self> {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let is_argument = |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        if !arguments.iter().all(is_argument) {
            return None;
        }
        let mut body = String::new();
        loop {
            let line = lines.next()?;
            body.push_str(line);
            match line.len() {
                STANZA_LINE_LENGTH => {}
                0..STANZA_LINE_LENGTH => break,
                _ => return None,
            }
        }
        let body = BASE64.decode(body).ok()?;
        Some(Self { arguments, body })
    }

    /// Returns the ephemeral public key, or `None` if this is not a well-formed [`STANZA_TYPE`] stanza.
    fn parse_ephemeral_key(&self) -> Option<MontgomeryPoint> {
        let [_, share] = self.arguments[..] else { return None };
        let share = BASE64.decode(share).ok()?.try_into().ok()?;
        (self.body.len() == WRAPPED_KEY_BYTES).then_some(MontgomeryPoint(share))
    }

    /// Decrypts the file key in this stanza with the key `wrapping`. Returns `None` if a different key was used to wrap
    /// it.
    fn unwrap_file_key(&self, wrapping: &[u8; 32]) -> Option<FileKey> {
        let mut sealed = self.body.clone();
        let plaintext = create_cipher(wrapping).open_in_place(zero_nonce(), Aad::empty(), &mut sealed);
        FileKey::try_from(&*plaintext.ok()?).ok()
    }
}

fn derive_mac_key(file_key: &FileKey) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &derive_key(&[], file_key, b"header"))
}

fn derive_wrapping_key(shared: &MontgomeryPoint, share: &MontgomeryPoint, public: &MontgomeryPoint) -> [u8; 32] {
    derive_key(&[share.0, public.0].concat(), shared.as_bytes(), WRAPPING_KEY_LABEL)
}

/// Returns the all-zero nonce. It is safe only with a key that encrypts a single message.
fn zero_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

/// The random symmetric key of one file.
type FileKey = [u8; 16];

/// Encrypts or decrypts the chunks of a file in order. In the layout below, 16 is a size in bytes, and `+ 16` is the
/// chunk's authentication tag.
///
/// ```text
///  nonce (16) │ chunk (64 KiB + 16) │ chunk (64 KiB + 16) │ … │ last chunk (1 to 64 KiB, + 16)
/// ```
struct PayloadCipher {
    key: LessSafeKey,
    /// Number of chunks processed so far.
    chunks: u64,
}

impl PayloadCipher {
    fn new(file_key: &FileKey, nonce: &[u8]) -> Self {
        Self {
            key: create_cipher(&derive_key(nonce, file_key, b"payload")),
            chunks: 0,
        }
    }

    #[expect(clippy::expect_used, reason = "a chunk is far below the cipher's size limit")]
    fn encrypt_chunk(&mut self, chunk: &[u8], is_last: bool) -> Vec<u8> {
        let nonce = self.next_nonce(is_last);
        let mut sealed = Vec::with_capacity(chunk.len() + TAG_BYTES);
        sealed.extend_from_slice(chunk);
        let result = self.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut sealed);
        result.expect("a 64 KiB chunk is within the cipher's size limit");
        sealed
    }

    /// Decrypts a chunk. Returns `None` if it was modified, reordered or truncated.
    fn decrypt_chunk(&mut self, sealed: &[u8], is_last: bool) -> Option<Vec<u8>> {
        let is_first = self.chunks == 0;
        let nonce = self.next_nonce(is_last);
        let mut chunk = sealed.to_vec();
        let length = self.key.open_in_place(nonce, Aad::empty(), &mut chunk).ok()?.len();
        chunk.truncate(length);
        (length > 0 || is_first).then_some(chunk)
    }

    /// Returns the next chunk's unique nonce: an 11-byte counter followed by a last-chunk flag.
    fn next_nonce(&mut self, is_last: bool) -> Nonce {
        let mut nonce = [0; 12];
        nonce[3..11].copy_from_slice(&self.chunks.to_be_bytes());
        nonce[11] = u8::from(is_last);
        self.chunks += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}

/// Creates a ChaCha20-Poly1305 cipher. `key` must not be used for anything else.
#[expect(clippy::expect_used, reason = "the array type guarantees the key length")]
fn create_cipher(key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, key).expect("ChaCha20-Poly1305 keys are 32 bytes"))
}

/// Derives a key for `purpose` from `secret` with HKDF-SHA256.
#[expect(clippy::expect_used, reason = "HKDF-SHA256 can always produce 32 bytes")]
fn derive_key(salt: &[u8], secret: &[u8], purpose: &[u8]) -> [u8; 32] {
    let mut key = [0; 32];
    let extracted = Salt::new(HKDF_SHA256, salt).extract(secret);
    let filled = extracted
        .expand(&[purpose], HKDF_SHA256)
        .and_then(|key_material| key_material.fill(&mut key));
    filled.expect("HKDF-SHA256 can produce 32 bytes");
    key
}
