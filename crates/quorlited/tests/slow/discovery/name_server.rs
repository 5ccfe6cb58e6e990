//! A minimal DNS server over UDP, which serves the A and SRV records for the discovery tests.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tokio::task::JoinHandle;

const RECORD_TYPE_A: u16 = 1;
const RECORD_TYPE_SRV: u16 = 33;

/// Record data, keyed by name and record type.
type Records = BTreeMap<(String, u16), Vec<Vec<u8>>>;

pub struct NameServer {
    pub address: String,
    records: Arc<Mutex<Records>>,
    serving: JoinHandle<()>,
}

impl NameServer {
    pub async fn start() -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let records = Arc::<Mutex<Records>>::default();
        let known = Arc::clone(&records);
        let serving = tokio::spawn(async move {
            let mut query = [0; 512];
            loop {
                let (length, from) = socket.recv_from(&mut query).await.unwrap();
                let response = build_response(&query[..length], &known.lock());
                socket.send_to(&response, from).await.unwrap();
            }
        });
        Self {
            address,
            records,
            serving,
        }
    }

    pub fn set_a_records(&self, name: &str, addresses: &[&str]) {
        let data = |address: &&str| address.parse::<Ipv4Addr>().unwrap().octets().to_vec();
        self.set_records(name, RECORD_TYPE_A, addresses.iter().map(data).collect());
    }

    /// Sets the SRV records of `name`: one record that points to `host` for each port in `ports`, and one record that
    /// points to a host name that does not resolve.
    pub fn set_srv_records(&self, name: &str, host: &str, ports: &[u16]) {
        let data = |(host, port): (&str, u16)| {
            let priority = [0, 10];
            let weight = [0, 5];
            [&priority[..], &weight, &port.to_be_bytes(), &encode_name(host)].concat()
        };
        let targets = ports.iter().map(|port| (host, *port)).chain([("gone.test", 4002)]);
        self.set_records(name, RECORD_TYPE_SRV, targets.map(data).collect());
    }

    fn set_records(&self, name: &str, kind: u16, data: Vec<Vec<u8>>) {
        self.records.lock().insert((name.to_owned(), kind), data);
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

fn encode_name(name: &str) -> Vec<u8> {
    let labels = name
        .split('.')
        .flat_map(|label| [&[label.len() as u8], label.as_bytes()].concat());
    labels.chain([0]).collect()
}

/// Builds the response to the DNS query `query`. It consists of a header, a copy of the question, and the matching
/// records. Each record specifies its name as a compression pointer to the name in the question (RFC 1035, section 4).
fn build_response(query: &[u8], records: &Records) -> Vec<u8> {
    const HEADER_BYTES: usize = 12;
    let mut labels = Vec::new();
    let mut at = HEADER_BYTES;
    while query[at] != 0 {
        let end = at + 1 + usize::from(query[at]);
        labels.push(String::from_utf8(query[at + 1..end].to_vec()).unwrap().to_lowercase());
        at = end;
    }
    let name = labels.join(".");
    let kind = u16::from_be_bytes([query[at + 1], query[at + 2]]);
    let question = &query[HEADER_BYTES..at + 5];
    let is_known = records.keys().any(|(known, _)| *known == name);
    let found = records.get(&(name, kind)).map(Vec::as_slice).unwrap_or_default();
    // Flags: response, recursion desired, recursion available, and NOERROR or NXDOMAIN.
    let flags = [0x81, if is_known { 0x80 } else { 0x83 }];
    let counts = [0, 1, 0, found.len() as u8, 0, 0, 0, 0];
    let mut response = [&query[..2], &flags, &counts, question].concat();
    for data in found {
        let class = [0, 1];
        let ttl = [0; 4];
        let length = (data.len() as u16).to_be_bytes();
        response.extend(
            [
                &[0xc0, HEADER_BYTES as u8][..],
                &kind.to_be_bytes(),
                &class,
                &ttl,
                &length,
                data,
            ]
            .concat(),
        );
    }
    response
}
