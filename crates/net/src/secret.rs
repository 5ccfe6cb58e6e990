//! Mutual challenge-response authentication: both ends of a connection prove that they know a shared secret, without
//! sending it.
//!
//! ```text
//!  dialer ──────────────────────────────── hello ──► listener
//!         ◄── hello, key (32 bytes) ────────────────
//!         ── key, two proofs (32 bytes each) ──────►   closes if neither is valid, except on the admission channel
//!         ◄── proof ────────────────────────────────
//!  proof = HMAC-SHA256(secret, side ‖ channel ‖ listener's key ‖ dialer's key)
//! ```
//!
//! A node has up to two secrets: the secret that was generated when its cluster was formed, and the secret in
//! `-cluster-secret-file`. A proof of either is accepted, so the file can be rolled out one node at a time. Random
//! bytes are sent in place of the proof for a missing secret.
//!
//! The keys are ephemeral X25519 public keys. Nodes that do not share a secret yet use the admission channel, where a
//! new member receives the cluster secret. Its frames are encrypted with keys derived from the X25519 key agreement,
//! which protects against passive eavesdropping. To protect against an active man-in-the-middle attack, configure
//! `-cluster-secret-file` on both nodes or use TLS.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use common::text::Encoding;
use parking_lot::RwLock;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac::{self, HMAC_SHA256};
use ring::rand::{SecureRandom, SystemRandom};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tracing::{debug, warn};

use crate::channel::{ADMISSION_QUEUED_FRAMES_MAX, Channel, Duplex};
use crate::frame::{ConnectionError, Hello};

#[cfg(test)]
mod tests;

/// Size of a generated secret, a public key and a proof.
pub const SECRET_BYTES: usize = 32;

/// Minimum length of a secret. A shorter secret could be brute-forced from a captured proof.
const SECRET_BYTES_MIN: usize = 16;

/// Maximum number of secrets per node: the generated secret and the secret in `-cluster-secret-file`.
const SECRETS_MAX: usize = 2;

/// A generated secret, a public key or a proof, all of which have the same size.
type Block = [u8; SECRET_BYTES];

/// The value that the listener sends instead of its proof when it has reached its connection limit.
const TOO_MANY_CONNECTIONS_MARKER: Block = [0; SECRET_BYTES];

/// A secret shared by the nodes of a cluster; cheap to clone.
#[derive(Clone)]
pub struct ClusterSecret(Arc<[u8]>);

/// The `-cluster-secret-file` is unreadable or does not contain a valid secret.
#[derive(Debug, thiserror::Error)]
#[error("-cluster-secret-file {path}: {what}")]
pub struct SecretFileError {
    path: String,
    what: String,
}

/// A node's secrets, used by all of its connections. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct NodeSecrets(Arc<SharedSecrets>);

#[derive(Debug, Default)]
struct SharedSecrets {
    /// The secret in `-cluster-secret-file`.
    file: Option<ClusterSecret>,
    /// The secret that was generated when the cluster was formed.
    generated: RwLock<Option<ClusterSecret>>,
}

/// One end of a connection. The sender's side is part of the data that each proof signs, so an attacker cannot
/// authenticate by echoing a node's own proof (a reflection attack).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Dialer = 1,
    Listener = 2,
}

impl ClusterSecret {
    /// Reads a secret from a file, trimming surrounding whitespace. Performs blocking I/O.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read or the secret is too short. The [`SecretFileError`] never includes the file's
    /// content.
    pub fn read(path: &Path) -> Result<Self, SecretFileError> {
        let invalid = |what: String| SecretFileError {
            path: path.display().to_string(),
            what,
        };
        let text = std::fs::read(path).map_err(|error| invalid(error.to_string()))?;
        // The secret is not decoded, because nodes of different releases would then disagree about it.
        if Encoding::for_bom(&text).is_some() {
            warn!(path = %path.display(), "-cluster-secret-file starts with a byte order mark, which is part of the secret");
        }
        Self::new(text.trim_ascii()).ok_or_else(|| {
            invalid(format!(
                "secret must have at least {SECRET_BYTES_MIN} characters; generate one with \
                 `head -c 32 /dev/urandom | base64`"
            ))
        })
    }

    /// Creates a secret from `bytes`, or returns `None` if `bytes` is shorter than `SECRET_BYTES_MIN`.
    pub fn new(bytes: &[u8]) -> Option<Self> {
        (bytes.len() >= SECRET_BYTES_MIN).then(|| Self(bytes.into()))
    }

    /// Generates a secret for a new cluster.
    ///
    /// # Errors
    ///
    /// Fails if the system's random number generator fails.
    pub fn generate() -> io::Result<Self> {
        Ok(Self(Arc::new(random_block()?)))
    }

    /// Returns the raw secret, for storing it or sending it to a joining node.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Derives a key for `purpose` with HMAC-SHA256. The secret is never used as a key except through this function.
    pub fn derive_key(&self, purpose: &str) -> Block {
        let key = hmac::Key::new(HMAC_SHA256, &self.0);
        let mut derived = Block::default();
        derived.copy_from_slice(hmac::sign(&key, purpose.as_bytes()).as_ref());
        derived
    }

    fn proof_key(&self) -> hmac::Key {
        hmac::Key::new(HMAC_SHA256, &self.derive_key("prove membership"))
    }
}

impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the cluster's secret")
    }
}

impl NodeSecrets {
    /// Creates a node's secrets. `file` is the secret from `-cluster-secret-file`, if configured.
    pub fn new(file: Option<ClusterSecret>) -> Self {
        let generated = RwLock::default();
        Self(Arc::new(SharedSecrets { file, generated }))
    }

    /// Sets the generated cluster secret.
    pub fn set_generated(&self, secret: ClusterSecret) {
        *self.0.generated.write() = Some(secret);
    }

    /// Returns the secret that was generated when the cluster was formed, if this node has it. Use this secret to
    /// derive keys for other purposes, because it is always the same on all members, unlike the secret in
    /// `-cluster-secret-file`.
    pub fn generated(&self) -> Option<ClusterSecret> {
        self.0.generated.read().clone()
    }

    /// Returns whether the node has a `-cluster-secret-file`.
    pub fn has_file(&self) -> bool {
        self.0.file.is_some()
    }

    /// Returns whether two nodes have a secret in common and would therefore authenticate each other.
    pub fn shares_secret_with(&self, other: &Self) -> bool {
        let remote = other.all_secrets();
        let is_known = |local: &ClusterSecret| remote.iter().flatten().any(|remote| remote.0 == local.0);
        self.all_secrets().iter().flatten().any(is_known)
    }

    fn all_secrets(&self) -> [Option<ClusterSecret>; SECRETS_MAX] {
        [self.0.file.clone(), self.generated()]
    }

    /// Decides whether a connection may stay open. An unauthenticated peer may use only the admission channel, and only
    /// if neither node has a `-cluster-secret-file`.
    fn check_access(&self, channel: Channel, is_authenticated: bool, remote: Hello) -> Result<(), ConnectionError> {
        match (self.has_file(), remote.has_secret_file) {
            _ if is_authenticated => Ok(()),
            _ if channel != Channel::Admission => Err(ConnectionError::Unauthenticated),
            (false, false) => Ok(()),
            (true, true) => Err(ConnectionError::SecretMismatch),
            (true, false) | (false, true) => Err(ConnectionError::MissingSecretFile),
        }
    }
}

/// The handshake data that each side signs with HMAC to prove that it has the secret.
struct Transcript {
    channel: Channel,
    listener: Block,
    dialer: Block,
}

impl Transcript {
    fn message_to_sign(&self, side: Side) -> Vec<u8> {
        [&[side as u8, self.channel as u8][..], &self.listener, &self.dialer].concat()
    }

    fn compute_proof(&self, side: Side, secret: &ClusterSecret) -> Block {
        let mut proof = Block::default();
        proof.copy_from_slice(hmac::sign(&secret.proof_key(), &self.message_to_sign(side)).as_ref());
        proof
    }

    fn verify_proof(&self, side: Side, secret: &ClusterSecret, proof: &Block) -> bool {
        hmac::verify(&secret.proof_key(), &self.message_to_sign(side), proof).is_ok()
    }
}

/// Performs the dialer's side of authentication: sends a proof for each secret and verifies the listener's proof.
/// `remote` is the listener's hello. Returns the keys if the connection's frames are encrypted.
///
/// # Errors
///
/// Returns [`ConnectionError::Unauthenticated`], [`ConnectionError::SecretMismatch`] or
/// [`ConnectionError::MissingSecretFile`] if authentication fails.
pub(crate) async fn authenticate_as_dialer<S>(
    secrets: &NodeSecrets,
    channel: Channel,
    remote: Hello,
    socket: &mut S,
) -> Result<Option<FrameKeys>, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut listener = Block::default();
    socket.read_exact(&mut listener).await?;
    let (private, dialer) = generate_key_pair()?;
    let transcript = Transcript {
        channel,
        listener,
        dialer,
    };
    let known = secrets.all_secrets();
    let mut message = dialer.to_vec();
    for secret in &known {
        let proof = secret
            .as_ref()
            .map(|secret| transcript.compute_proof(Side::Dialer, secret));
        message.extend(proof.map_or_else(random_block, Ok)?);
    }
    socket.write_all(&message).await?;
    let mut proof = Block::default();
    // A listener that rejects the proofs closes the connection, which makes this read fail. Do not return the read
    // error yet, so that `check_access` can report the more specific cause.
    let has_response = socket.read_exact(&mut proof).await.is_ok();
    if has_response && proof == TOO_MANY_CONNECTIONS_MARKER {
        return Err(ConnectionError::TooManyConnections);
    }
    let is_valid = |secret: &ClusterSecret| transcript.verify_proof(Side::Listener, secret, &proof);
    let is_valid = has_response && known.iter().flatten().any(is_valid);
    secrets.check_access(channel, is_valid, remote)?;
    if !has_response {
        return Err(io::Error::from(io::ErrorKind::ConnectionReset).into());
    }
    FrameKeys::from_key_agreement(Side::Dialer, private, &transcript)
}

/// The listener's state after it has received the dialer's proofs and before it sends its own.
pub(crate) struct PendingProof {
    private: EphemeralPrivateKey,
    transcript: Transcript,
    shared_secret: Option<ClusterSecret>,
}

impl PendingProof {
    /// Sends the listener's public key, then receives and verifies the dialer's proofs. `remote` is the dialer's hello
    /// message.
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`authenticate_as_dialer`] if authentication fails.
    pub async fn receive<S>(
        secrets: &NodeSecrets,
        channel: Channel,
        remote: Hello,
        socket: &mut S,
    ) -> Result<Self, ConnectionError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let (private, listener) = generate_key_pair()?;
        socket.write_all(&listener).await?;
        let mut dialer = Block::default();
        socket.read_exact(&mut dialer).await?;
        let mut proofs = [Block::default(); SECRETS_MAX];
        for proof in &mut proofs {
            socket.read_exact(proof).await?;
        }
        let transcript = Transcript {
            channel,
            listener,
            dialer,
        };
        let is_valid = |secret: &ClusterSecret| {
            let is_proof = |proof| transcript.verify_proof(Side::Dialer, secret, proof);
            proofs.iter().any(is_proof)
        };
        let shared = secrets.all_secrets().into_iter().flatten().find(is_valid);
        secrets.check_access(channel, shared.is_some(), remote)?;
        Ok(Self {
            private,
            transcript,
            shared_secret: shared,
        })
    }

    /// Returns whether the dialer is authenticated.
    pub fn is_authenticated(&self) -> bool {
        self.shared_secret.is_some()
    }

    /// Notifies the dialer that the connection limit has been reached. Returns the error that the caller should report
    /// when it closes the connection.
    pub async fn reject<S: AsyncWrite + Unpin>(self, socket: &mut S) -> ConnectionError {
        match socket.write_all(&TOO_MANY_CONNECTIONS_MARKER).await {
            Ok(()) => ConnectionError::TooManyConnections,
            Err(error) => error.into(),
        }
    }

    /// Sends the listener's proof for the secret that both nodes share, or random bytes if they share none. Returns the
    /// keys if the connection's frames are encrypted.
    pub async fn respond<S: AsyncWrite + Unpin>(self, socket: &mut S) -> Result<Option<FrameKeys>, ConnectionError> {
        let proof = self
            .shared_secret
            .map(|secret| self.transcript.compute_proof(Side::Listener, &secret));
        socket.write_all(&proof.map_or_else(random_block, Ok)?).await?;
        FrameKeys::from_key_agreement(Side::Listener, self.private, &self.transcript)
    }
}

/// The keys of an encrypted connection, one for each direction.
pub(crate) struct FrameKeys {
    seal_key: LessSafeKey,
    open_key: LessSafeKey,
}

impl FrameKeys {
    /// Derives the keys from the X25519 key agreement. Returns `None` on every channel except the admission channel,
    /// because only that channel's frames are encrypted.
    fn from_key_agreement(
        side: Side,
        private: EphemeralPrivateKey,
        transcript: &Transcript,
    ) -> Result<Option<Self>, ConnectionError> {
        if transcript.channel != Channel::Admission {
            return Ok(None);
        }
        let peer = match side {
            Side::Dialer => transcript.listener,
            Side::Listener => transcript.dialer,
        };
        let derive = |shared: &[u8]| Self::derive(side, shared, transcript);
        let agreed = agree_ephemeral(private, &UnparsedPublicKey::new(&X25519, peer), derive);
        agreed.flatten().map(Some).map_err(|_| ConnectionError::SecretMismatch)
    }

    /// Derives the keys of `side` from `shared`, the result of the key agreement.
    fn derive(side: Side, shared: &[u8], transcript: &Transcript) -> Result<Self, ring::error::Unspecified> {
        let salt = Salt::new(HKDF_SHA256, &[transcript.listener, transcript.dialer].concat());
        let extracted = salt.extract(shared);
        let key = |sender: Side| {
            let sender = [sender as u8];
            let info = [&sender[..]];
            let expanded = extracted.expand(&info, &CHACHA20_POLY1305);
            expanded.map(|key| LessSafeKey::new(UnboundKey::from(key)))
        };
        let dialer = key(Side::Dialer)?;
        let listener = key(Side::Listener)?;
        let (seal_key, open_key) = match side {
            Side::Dialer => (dialer, listener),
            Side::Listener => (listener, dialer),
        };
        Ok(Self { seal_key, open_key })
    }

    /// Wraps `duplex` to encrypt outgoing frames and decrypt incoming frames. A tampered frame closes the stream.
    pub fn wrap(self, duplex: Duplex) -> Duplex {
        let Duplex {
            tx: out,
            rx: mut incoming,
            delivery,
        } = duplex;
        let (tx, mut outgoing) = mpsc::channel::<Bytes>(ADMISSION_QUEUED_FRAMES_MAX);
        let (decrypted, rx) = mpsc::channel(ADMISSION_QUEUED_FRAMES_MAX);
        let Self { seal_key, open_key } = self;
        tokio::spawn(async move {
            let mut sequence = 0;
            while let Some(frame) = next_frame(&mut outgoing, &out).await {
                #[cfg(debug_assertions)]
                let frame = {
                    let mut frame = frame;
                    crate::channel::add_unknown_field(std::slice::from_mut(&mut frame));
                    frame
                };
                let mut bytes = frame.to_vec();
                let sealed = seal_key.seal_in_place_append_tag(frame_nonce(sequence), Aad::empty(), &mut bytes);
                if sealed.is_err() || out.send(bytes.into()).await.is_err() {
                    return;
                }
                sequence += 1;
            }
        });
        tokio::spawn(async move {
            let mut sequence = 0;
            while let Some(frame) = next_frame(&mut incoming, &decrypted).await {
                let mut bytes = frame.to_vec();
                let Ok(plain) = open_key.open_in_place(frame_nonce(sequence), Aad::empty(), &mut bytes) else {
                    debug!("could not decrypt frame");
                    return;
                };
                if decrypted.send(Bytes::copy_from_slice(plain)).await.is_err() {
                    return;
                }
                sequence += 1;
            }
        });
        Duplex { tx, rx, delivery }
    }
}

/// Receives a frame from `from`, or returns `None` once `from` or `to` is closed.
async fn next_frame(from: &mut mpsc::Receiver<Bytes>, to: &mpsc::Sender<Bytes>) -> Option<Bytes> {
    tokio::select! {
        frame = from.recv() => frame,
        () = to.closed() => None,
    }
}

/// Returns the nonce for a frame's sequence number. Each direction has its own key, so a nonce is never reused with the
/// same key.
fn frame_nonce(sequence: u64) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[..8].copy_from_slice(&sequence.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

fn generate_key_pair() -> Result<(EphemeralPrivateKey, Block), ConnectionError> {
    let private = EphemeralPrivateKey::generate(&X25519, &SystemRandom::new()).map_err(|_| rng_error())?;
    let public = private.compute_public_key().map_err(|_| rng_error())?;
    let mut bytes = Block::default();
    bytes.copy_from_slice(public.as_ref());
    Ok((private, bytes))
}

fn random_block() -> io::Result<Block> {
    let mut block = Block::default();
    SystemRandom::new().fill(&mut block).map_err(|_| rng_error())?;
    Ok(block)
}

fn rng_error() -> io::Error {
    io::Error::other("system random number generator is unavailable")
}
