//! Tests that the current release can read what the simulated next release sends.

use cluster::message::{DescribeRequest, PeerRequest, PeerRequestKind};
use prost::Message as _;

use super::*;

#[test]
fn next_release_request_decodes_without_its_unknown_field() {
    let sent = PeerRequest::encode_frame(7, PeerRequestKind::Describe(DescribeRequest {}));
    let received = as_next_release_frame(&sent);
    assert_eq!(received.len(), sent.len() + UNKNOWN_FIELD.len());
    assert_eq!(
        PeerRequest::decode(received).unwrap(),
        PeerRequest::decode(sent).unwrap()
    );
}

#[test]
fn adjacent_releases_negotiate_a_common_version() {
    negotiate_version([Release::Current, Release::Next], Channel::Append).unwrap();
}
