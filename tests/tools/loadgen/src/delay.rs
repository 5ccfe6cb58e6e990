//! A TCP proxy that simulates network latency without limiting throughput.
//!
//! Each direction of a connection has a thread that timestamps incoming data, and a thread that forwards the data when
//! its delay has elapsed. The proxy uses threads because Tokio's timers round up to whole milliseconds, which would
//! turn a delay of 2 ms into as much as 3 ms.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

const CHUNK_BYTES: usize = 64 * 1024;
/// A full queue blocks the sender, like a full socket buffer.
const QUEUED_CHUNKS_MAX: usize = 4096;

/// Listens on a free loopback port, prints `listening ADDRESS`, and forwards connections to `target` until the process
/// exits. A round trip through the proxy takes twice `delay`.
pub fn run(target: SocketAddr, delay: Duration) -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    writeln!(io::stdout(), "listening {}", listener.local_addr()?)?;
    loop {
        let (client, _) = listener.accept()?;
        // The target may not have started yet. Closing the connection makes the client retry.
        if let Ok(server) = TcpStream::connect(target) {
            spawn_forwarder(client.try_clone()?, server.try_clone()?, delay)?;
            spawn_forwarder(server, client, delay)?;
        }
    }
}

fn spawn_forwarder(mut source: TcpStream, mut destination: TcpStream, delay: Duration) -> io::Result<()> {
    destination.set_nodelay(true)?;
    let (queue, queued) = mpsc::sync_channel::<(Instant, Vec<u8>)>(QUEUED_CHUNKS_MAX);
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(count @ 1..) = source.read(&mut buffer) {
            if queue.send((Instant::now() + delay, buffer[..count].to_vec())).is_err() {
                break;
            }
        }
    });
    thread::spawn(move || {
        for (due_at, chunk) in queued {
            thread::sleep(due_at.saturating_duration_since(Instant::now()));
            destination.write_all(&chunk)?;
        }
        destination.shutdown(Shutdown::Write)
    });
    Ok(())
}
