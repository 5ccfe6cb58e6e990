//! Tests the messages on the service and admission channels, and this crate's state files, against their fixtures in
//! `tests/fixtures`.

use prost::Message as _;
use service::Credentials;
use service::message::write_pause::PauseProgress;
use service::session::SessionState;
use service::transaction::TransactionReply;

use crate::bootstrap::{RESERVATION_FILE_FORMAT, ReservationRecord};
use crate::founding::{FOUNDING_FILE_FORMAT, FoundingRecord};
use crate::message::{PeerRequest, PeerResponse};
use crate::secret::{SECRET_FILE_FORMAT, SecretRecord};

#[test]
fn frozen_format_of_requests() {
    fixtures::check_message::<PeerRequest>("peer-request");
}

#[test]
fn frozen_format_of_responses() {
    fixtures::check_message::<PeerResponse>("peer-response");
    fixtures::check_message::<TransactionReply>("transaction-reply");
    fixtures::check_message::<PauseProgress>("pause-progress");
}

/// A client carries the state of its session from one node to another.
#[test]
fn frozen_format_of_sessions() {
    fixtures::check_message::<SessionState>("session");
}

/// `Debug` hides the fields of these messages, so `check_message` cannot describe them.
#[test]
fn frozen_format_of_secrets() {
    let credentials = Credentials {
        username: "username".to_owned(),
        password: "password".to_owned(),
        token: "token".to_owned(),
    };
    let secret = SecretRecord {
        bytes: b"secret".to_vec(),
    };
    let encodings = [
        ("Credentials", credentials.encode_to_vec()),
        ("SecretRecord", secret.encode_to_vec()),
    ];
    fixtures::check_encodings("secrets", encodings);
}

#[test]
fn frozen_format_of_state_files() {
    fixtures::check_message::<FoundingRecord>("file-founding");
    fixtures::check_message::<ReservationRecord>("file-reservation");

    let dir = tempfile::tempdir().unwrap();
    let formats = [
        ("founding", FOUNDING_FILE_FORMAT),
        ("reservation", RESERVATION_FILE_FORMAT),
        ("secret", SECRET_FILE_FORMAT),
    ];
    let empty_files = formats.map(|(name, format)| {
        let path = dir.path().join(name);
        format.write_unsynced(&path, &()).unwrap();
        (name, std::fs::read(path).unwrap())
    });
    fixtures::check_encodings("state-files-of-cluster", empty_files);
}
