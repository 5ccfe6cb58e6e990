//! Tests that the runtime keeps serving sockets while an inline job blocks.

use std::io::{Read, Write};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::Watchdog;

const TIMEOUT: Duration = Duration::from_secs(20);

/// Serves one-byte requests. Request `b` blocks its worker until a request `a` has been handled on another connection.
async fn serve_blocking_requests(listener: TcpListener, watchdog: Arc<Watchdog>) {
    let (unblock, unblocked) = mpsc::channel::<()>();
    let unblocked = Arc::new(parking_lot::Mutex::new(unblocked));
    while let Ok((mut socket, _)) = listener.accept().await {
        let (watchdog, unblock, unblocked) = (watchdog.clone(), unblock.clone(), unblocked.clone());
        tokio::spawn(async move {
            while let Ok(b'b' | b'a') = socket.read_u8().await.inspect(|byte| {
                if *byte == b'b' {
                    let _guard = watchdog.begin_inline_job().unwrap();
                    unblocked.lock().recv_timeout(TIMEOUT).unwrap();
                } else {
                    unblock.send(()).unwrap();
                }
            }) {
                socket.write_u8(b'!').await.unwrap();
            }
        });
    }
}

#[test]
fn sockets_are_served_while_an_inline_job_blocks() {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .unwrap();
    let address = runtime.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let watchdog = Arc::new(Watchdog::start().unwrap().unwrap());
        tokio::spawn(serve_blocking_requests(listener, watchdog));
        address
    });
    let client = move |byte: u8| {
        let mut socket = std::net::TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        move || {
            socket.write_all(&[byte]).unwrap();
            let mut response = [0];
            socket.read_exact(&mut response).unwrap();
        }
    };
    let (mut block, mut response) = (client(b'b'), client(b'a'));
    for _ in 0..20 {
        // Repeat many times, because the blocked worker may or may not be the one that polls the sockets.
        thread::scope(|scope| {
            scope.spawn(&mut block);
            scope.spawn(&mut response);
        });
    }
}

#[test]
fn only_one_inline_job_runs_at_a_time() {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .build()
        .unwrap();
    let watchdog = runtime.block_on(async { Watchdog::start().unwrap().unwrap() });
    let first = watchdog.begin_inline_job();
    assert!(first.is_some() && watchdog.begin_inline_job().is_none());
    drop(first);
    assert!(watchdog.begin_inline_job().is_some());
    let single_threaded = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert!(
        single_threaded.block_on(async { Watchdog::start().unwrap().is_none() }),
        "a single-threaded runtime has no other worker to wake"
    );
}
