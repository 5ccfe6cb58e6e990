//! Fuzzes the TLS acceptor with arbitrary bytes and arbitrary client certificates. Without a trusted key, the handshake
//! must always fail.

use std::pin::pin;
use std::sync::LazyLock;
use std::task::{Context, Poll, Waker};

use net::tls::{Acceptor, TlsOptions};
use tokio::io::{join, sink};

use crate::meter::{Meter, with_memory_limit};

/// An acceptor that requires client certificates.
static ACCEPTOR: LazyLock<Acceptor> = LazyLock::new(|| match create_acceptor() {
    Ok(acceptor) => acceptor,
    Err(error) => panic!("could not create TLS acceptor: {error}"),
});

/// A ClientHello for TLS 1.2. That version sends certificates unencrypted, so the fuzzer can mutate them directly.
const CLIENT_HELLO: &[u8] = b"\x16\x03\x01\x00\x4e\x01\x00\x00\x4a\x03\x03\
    0123456789abcdef0123456789abcdef\x00\
    \x00\x02\xc0\x2b\x01\x00\x00\x1f\
    \x00\x0a\x00\x04\x00\x02\x00\x17\
    \x00\x0b\x00\x02\x01\x00\
    \x00\x0d\x00\x04\x00\x02\x04\x03\
    \x00\x17\x00\x00\xff\x01\x00\x01\x00";

/// Dictionary tokens for TLS records and certificates.
pub const DICTIONARY: &[&str] = &[
    "\\x16\\x03\\x01",
    "\\x16\\x03\\x03",
    "\\x17\\x03\\x03",
    "\\x15\\x03\\x03\\x00\\x02",
    "\\x14\\x03\\x03\\x00\\x01\\x01",
    "\\x00\\x2b\\x00\\x03\\x02\\x03\\x04",
    "\\x00\\x10\\x00\\x05\\x00\\x03\\x02h2",
    "\\x30\\x82",
    "\\x31\\x0b\\x30\\x09",
    "\\x06\\x03\\x55\\x04\\x03",
    "\\x06\\x03\\x55\\x1d\\x11",
    "\\xa0\\x03\\x02\\x01\\x02",
];

fn create_acceptor() -> Result<Acceptor, Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let file = |name: &str| dir.path().join(name);
    quorlited::commands::cert::generate_certificates(dir.path(), &["node".to_owned()])?;
    let options = TlsOptions {
        cert: file("node.pem"),
        key: file("node.key"),
        ca: Some(file("ca.pem")),
        verifies_clients: true,
        common_name: Some("node".to_owned()),
    };
    Ok(options.create_acceptor(&["h2", "http/1.1"])?)
}

/// Feeds `data` to the TLS acceptor. If the first byte is 0, the remaining bytes are sent unchanged. Otherwise they are
/// sent as the client certificate in an otherwise valid handshake.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let Some((selector, data)) = data.split_first() else {
        return;
    };
    let sent = if *selector == 0 {
        data.to_vec()
    } else {
        make_handshake_with_certificate(data)
    };
    let acceptor = &*ACCEPTOR;
    with_memory_limit(meter, sent.len(), || {
        let accepted = pin!(acceptor.accept(join(sent.as_slice(), sink())));
        match accepted.poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Err(_)) => {}
            Poll::Ready(Ok(_)) => panic!("accepted a client without a trusted key"),
            Poll::Pending => panic!("acceptor is still waiting after the end of the input"),
        }
    });
}

/// Builds a handshake up to and including the client's certificate.
fn make_handshake_with_certificate(certificate: &[u8]) -> Vec<u8> {
    let list = add_length_prefix(&add_length_prefix(certificate));
    let message = [&[11], &list[..]].concat();
    let records = message.chunks(16 * 1024).flat_map(|chunk| {
        let length = (chunk.len() as u16).to_be_bytes();
        [b"\x16\x03\x03", &length[..], chunk].concat()
    });
    CLIENT_HELLO.iter().copied().chain(records).collect()
}

/// Prefixes `bytes` with a 24-bit length.
fn add_length_prefix(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes()[1..], bytes].concat()
}

/// Returns the seeds: raw client messages, some of which are not TLS, and certificates that no CA has signed.
pub fn seeds() -> Vec<Vec<u8>> {
    let name = b"\x30\x0f\x31\x0d\x30\x0b\x06\x03\x55\x04\x03\x0c\x04node";
    let algorithm = b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02";
    let validity = b"\x30\x1e\x17\x0d250101000000Z\x17\x0d400101000000Z";
    let point = [&b"\x03\x42\x00\x04"[..], &[7; 64]].concat();
    let key_algorithm = b"\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
    let key = encode_der_sequence(&[key_algorithm, &point]);
    let body = encode_der_sequence(&[
        b"\xa0\x03\x02\x01\x02\x02\x01\x05",
        algorithm,
        name,
        validity,
        name,
        &key,
    ]);
    let signature = b"\x03\x09\x00\x30\x06\x02\x01\x01\x02\x01\x01";
    let certificate = encode_der_sequence(&[&body, algorithm, signature]);
    let raw_messages = [
        CLIENT_HELLO,
        b"GET / HTTP/1.1\r\n\r\n",
        b"\x15\x03\x03\x00\x02\x02\x28",
        b"\x16\x03\x01\xff\xff\x01\x00\xff\xff",
    ];
    let mut seeds: Vec<Vec<u8>> = raw_messages.iter().map(|bytes| [&[0], *bytes].concat()).collect();
    seeds.extend([certificate, name.to_vec(), Vec::new()].map(|bytes| [&[1], &bytes[..]].concat()));
    seeds
}

/// Encodes a DER sequence of up to 65,535 bytes.
fn encode_der_sequence(parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = (content.len() as u16).to_be_bytes();
    [b"\x30\x82", &length[..], &content].concat()
}
