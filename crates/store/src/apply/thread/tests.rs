//! Tests that sockets are served while watched work blocks.

use std::io::{Read, Write};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::Watchdog;

const PATIENCE: Duration = Duration::from_secs(20);

/// Serves connections: the first byte on each says whether to block until another one has been answered.
async fn serve(listener: TcpListener, watchdog: Arc<Watchdog>) {
    let (answered, to_be_answered) = mpsc::channel::<()>();
    let to_be_answered = Arc::new(parking_lot::Mutex::new(to_be_answered));
    while let Ok((mut socket, _)) = listener.accept().await {
        let (watchdog, answered, to_be_answered) = (watchdog.clone(), answered.clone(), to_be_answered.clone());
        tokio::spawn(async move {
            while let Ok(b'b' | b'a') = socket.read_u8().await.inspect(|byte| {
                if *byte == b'b' {
                    let _turn = watchdog.begin().unwrap();
                    to_be_answered.lock().recv_timeout(PATIENCE).unwrap();
                } else {
                    answered.send(()).unwrap();
                }
            }) {
                socket.write_u8(b'!').await.unwrap();
            }
        });
    }
}

#[test]
fn sockets_are_served_while_a_piece_blocks() {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .unwrap();
    let address = runtime.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let watchdog = Arc::new(Watchdog::start().unwrap().unwrap());
        tokio::spawn(serve(listener, watchdog));
        address
    });
    let ask = move |byte: u8| {
        let mut socket = std::net::TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        move || {
            socket.write_all(&[byte]).unwrap();
            let mut answer = [0];
            socket.read_exact(&mut answer).unwrap();
        }
    };
    let (mut block, mut answer) = (ask(b'b'), ask(b'a'));
    for _ in 0..20 {
        // Both ways round: the runtime may have either thread wait for the sockets.
        thread::scope(|scope| {
            scope.spawn(&mut block);
            scope.spawn(&mut answer);
        });
    }
}

#[test]
fn one_piece_at_a_time() {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .build()
        .unwrap();
    let watchdog = runtime.block_on(async { Watchdog::start().unwrap().unwrap() });
    let first = watchdog.begin();
    assert!(first.is_some() && watchdog.begin().is_none());
    drop(first);
    assert!(watchdog.begin().is_some());
    let alone = tokio::runtime::Builder::new_current_thread().build().unwrap();
    assert!(
        alone.block_on(async { Watchdog::start().unwrap().is_none() }),
        "nobody else would serve"
    );
}
