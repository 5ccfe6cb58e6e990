//! Tests authentication between nodes with and without a shared secret.

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{
    ClusterSecret, FrameKeys, NodeSecrets, PendingProof, SECRET_BYTES, Side, Transcript, authenticate_as_dialer,
};
use crate::channel::{Channel, Duplex};
use crate::connection;
use crate::frame::{ConnectionError, Hello};

const SECRET: &[u8] = b"correct horse battery";
const OTHER_SECRET: &[u8] = b"correct horse batterx";

/// Creates a node's secrets from the secret in its `-cluster-secret-file` and its generated cluster secret.
fn make_secrets(file: Option<&[u8]>, generated: Option<&[u8]>) -> NodeSecrets {
    let secrets = NodeSecrets::new(file.map(|file| ClusterSecret::new(file).unwrap()));
    if let Some(generated) = generated {
        secrets.set_generated(ClusterSecret::new(generated).unwrap());
    }
    secrets
}

fn make_hello(secrets: &NodeSecrets, channel: Channel) -> Hello {
    Hello {
        has_secret_file: secrets.has_file(),
        ..Hello::new(channel)
    }
}

type HandshakeResult = Result<Option<FrameKeys>, ConnectionError>;

/// Authenticates two nodes to each other. Returns the dialer's result and the listener's result.
async fn run_handshake(dialer: &NodeSecrets, listener: &NodeSecrets, channel: Channel) -> [HandshakeResult; 2] {
    let (mut near, mut far) = tokio::io::duplex(1024);
    let dialing = async {
        let result = authenticate_as_dialer(dialer, channel, make_hello(listener, channel), &mut near).await;
        drop(near);
        result
    };
    let listening = async {
        let result = async {
            let proof = PendingProof::receive(listener, channel, make_hello(dialer, channel), &mut far).await?;
            proof.respond(&mut far).await
        };
        let result = result.await;
        drop(far);
        result
    };
    let (dialed, accepted) = tokio::join!(dialing, listening);
    [dialed, accepted]
}

#[tokio::test]
async fn file_secret_or_generated_secret_authenticates() {
    let both = make_secrets(Some(OTHER_SECRET), Some(SECRET));
    for other in [
        make_secrets(None, Some(SECRET)),
        make_secrets(Some(OTHER_SECRET), None),
        make_secrets(Some(SECRET), None),
        both.clone(),
    ] {
        for [dialer, listener] in [[&both, &other], [&other, &both]] {
            assert!(dialer.shares_secret_with(listener));
            let result = run_handshake(dialer, listener, Channel::Control).await;
            assert!(matches!(result, [Ok(None), Ok(None)]));
        }
    }
}

#[tokio::test]
async fn unauthenticated_peers_can_only_use_admission_channel() {
    let member = make_secrets(None, Some(SECRET));
    let newcomer = make_secrets(None, None);
    for other in [&newcomer, &make_secrets(None, Some(OTHER_SECRET))] {
        for [dialer, listener] in [[&member, other], [other, &member]] {
            assert!(!dialer.shares_secret_with(listener));
            for channel in [Channel::Control, Channel::Append, Channel::Bulk, Channel::Service] {
                let result = run_handshake(dialer, listener, channel).await;
                assert!(
                    matches!(
                        result,
                        [
                            Err(ConnectionError::Unauthenticated),
                            Err(ConnectionError::Unauthenticated)
                        ]
                    ),
                    "{channel:?}"
                );
            }
            let result = run_handshake(dialer, listener, Channel::Admission).await;
            assert!(matches!(result, [Ok(Some(_)), Ok(Some(_))]));
        }
    }
}

#[tokio::test]
async fn admission_requires_matching_secret_files_if_either_node_has_one() {
    let with_file = make_secrets(Some(SECRET), Some(b"drawn by the cluster"));
    let other = make_secrets(Some(OTHER_SECRET), None);
    let open = make_secrets(None, None);
    for [dialer, listener] in [[&with_file, &other], [&other, &with_file]] {
        let result = run_handshake(dialer, listener, Channel::Admission).await;
        assert!(matches!(
            result,
            [
                Err(ConnectionError::SecretMismatch),
                Err(ConnectionError::SecretMismatch)
            ]
        ));
    }
    for [dialer, listener] in [[&with_file, &open], [&open, &with_file]] {
        let result = run_handshake(dialer, listener, Channel::Admission).await;
        assert!(matches!(
            result,
            [
                Err(ConnectionError::MissingSecretFile),
                Err(ConnectionError::MissingSecretFile)
            ]
        ));
    }
    let invited = make_secrets(Some(SECRET), None);
    let result = run_handshake(&invited, &with_file, Channel::Admission).await;
    assert!(matches!(result, [Ok(Some(_)), Ok(Some(_))]));
}

#[tokio::test]
async fn reflected_proof_is_rejected() {
    // A listener that does not know the secret echoes the dialer's own proof back to the dialer.
    let secrets = make_secrets(None, Some(SECRET));
    let (mut near, mut far) = tokio::io::duplex(1024);
    let mirror = async {
        let mut key = [7; 32];
        let mut proofs = [0; 64];
        far.write_all(&key).await.unwrap();
        far.read_exact(&mut key).await.unwrap();
        far.read_exact(&mut proofs).await.unwrap();
        far.write_all(&proofs[32..]).await.unwrap();
    };
    let channel = Channel::Control;
    let (dialed, ()) = tokio::join!(
        authenticate_as_dialer(&secrets, channel, Hello::new(channel), &mut near),
        mirror
    );
    assert!(matches!(dialed, Err(ConnectionError::Unauthenticated)));
}

#[tokio::test]
async fn admission_frames_are_encrypted_and_authenticated() {
    let newcomer = make_secrets(None, None);
    let [Ok(Some(near)), Ok(Some(far))] = run_handshake(&newcomer, &newcomer, Channel::Admission).await else {
        panic!("handshake failed")
    };
    // Relay frames between the two ends, inspecting each frame and tampering with the third.
    let (near_end, mut near_wire) = make_duplex_pair();
    let (far_end, far_wire) = make_duplex_pair();
    let dialer = near.wrap(near_end);
    let mut listener = far.wrap(far_end);
    for n in 0..3_u8 {
        dialer.tx.send(Bytes::from_static(b"the secret")).await.unwrap();
        let mut ciphertext = near_wire.rx.recv().await.unwrap().to_vec();
        assert!(!ciphertext.windows(6).any(|part| part == b"secret"));
        ciphertext[0] ^= u8::from(n == 2);
        far_wire.tx.send(ciphertext.into()).await.unwrap();
        let received = listener.rx.recv().await;
        assert_eq!(received.as_deref(), (n < 2).then_some(&b"the secret"[..]));
    }
    drop(dialer);
    assert_eq!(near_wire.rx.recv().await, None);
}

/// Creates both ends of an in-memory stream.
fn make_duplex_pair() -> (Duplex, Duplex) {
    let (near, queues) = connection::create_duplex(Channel::Admission);
    (near, queues.into_duplex())
}

#[test]
fn derived_keys_depend_on_secret_and_purpose() {
    let secret = ClusterSecret::new(SECRET).unwrap();
    assert_eq!(
        secret.derive_key("a"),
        ClusterSecret::new(SECRET).unwrap().derive_key("a")
    );
    assert_ne!(secret.derive_key("a"), secret.derive_key("b"));
    assert_ne!(
        secret.derive_key("a"),
        ClusterSecret::new(OTHER_SECRET).unwrap().derive_key("a")
    );
}

#[test]
fn secret_file_requires_minimum_length() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("secret");
    assert!(ClusterSecret::read(&path).is_err());
    std::fs::write(&path, "  too short  \n").unwrap();
    let error = ClusterSecret::read(&path).unwrap_err().to_string();
    assert!(
        error.contains("16 characters") && !error.contains("too short"),
        "{error}"
    );
    std::fs::write(&path, "this is long enough\n").unwrap();
    assert_eq!(
        format!("{:?}", ClusterSecret::read(&path).unwrap()),
        "the cluster's secret"
    );
}

#[tokio::test]
async fn frozen_format_of_proofs_and_encrypted_frames() {
    let transcript = Transcript {
        channel: Channel::Admission,
        listener: [1; SECRET_BYTES],
        dialer: [2; SECRET_BYTES],
    };
    let mut encodings = Vec::new();
    for side in [Side::Dialer, Side::Listener] {
        let proof = transcript.compute_proof(side, &ClusterSecret::new(SECRET).unwrap());
        encodings.push((format!("{side:?}: proof"), proof.to_vec()));

        let (tx, mut sent) = tokio::sync::mpsc::channel(1);
        let (_incoming, rx) = tokio::sync::mpsc::channel(1);
        let keys = FrameKeys::derive(side, &[3; SECRET_BYTES], &transcript).unwrap();
        let encrypted = keys.wrap(Duplex::new(tx, rx));
        for number in 0..2 {
            encrypted.tx.send(Bytes::from_static(b"payload")).await.unwrap();
            encodings.push((format!("{side:?}: frame {number}"), sent.recv().await.unwrap().to_vec()));
        }
    }
    fixtures::check_encodings("authentication", encodings);
}

/// The keys are random, so this test plays the dialer by hand to check the order and the size of the messages.
#[tokio::test]
async fn frozen_format_of_the_key_exchange() {
    let channel = Channel::Control;
    let secret = ClusterSecret::new(SECRET).unwrap();
    let secrets = make_secrets(None, Some(SECRET));
    let (mut near, mut far) = tokio::io::duplex(1024);
    let listening = async move {
        let proof = PendingProof::receive(&secrets, channel, Hello::new(channel), &mut far).await;
        proof.unwrap().respond(&mut far).await.unwrap();
    };
    let dialing = async move {
        let mut transcript = Transcript {
            channel,
            listener: [0; 32],
            dialer: [2; 32],
        };
        near.read_exact(&mut transcript.listener).await.unwrap();
        let proof = transcript.compute_proof(Side::Dialer, &secret);
        near.write_all(&[transcript.dialer, [0; 32], proof].concat())
            .await
            .unwrap();
        near.shutdown().await.unwrap();
        let mut response = Vec::new();
        near.read_to_end(&mut response).await.unwrap();
        assert_eq!(response, transcript.compute_proof(Side::Listener, &secret));
    };
    tokio::join!(listening, dialing);
}
