//! Tests that streams order, delay, stall and break like TCP connections.

use super::*;

fn make_network() -> Network {
    let addresses = (0..2).map(crate::machine::address).collect();
    Network::new(
        addresses,
        Trace::new(std::path::Path::new("/nowhere"), false),
        SeededRng::new(1, "network"),
    )
}

/// Creates one direction of a stream, without nodes.
fn open_stream(
    network: &Network,
) -> (
    Arc<Link>,
    mpsc::Sender<bytes::Bytes>,
    mpsc::Receiver<bytes::Bytes>,
    Arc<SimProcess>,
) {
    let process = Arc::new(SimProcess::new("n1.1".to_owned(), Arc::default()));
    let link = Arc::new(Link::new(0, 1, Channel::Append));
    network.state().links.push(Arc::downgrade(&link));
    let (tx, out) = mpsc::channel(QUEUED_FRAMES_MAX);
    let (into, rx) = mpsc::channel(QUEUED_FRAMES_MAX);
    let processes = [process.clone(), process.clone()];
    tokio::spawn(Flow::new(network.clone(), link.clone(), (0, 1), processes, Default::default()).run(out, into));
    (link, tx, rx, process)
}

async fn send_frames(tx: &mpsc::Sender<bytes::Bytes>, numbers: std::ops::Range<u8>) {
    for number in numbers {
        tx.send(vec![number].into()).await.unwrap();
    }
}

async fn receive_until_closed(rx: &mut mpsc::Receiver<bytes::Bytes>) -> Vec<u8> {
    let mut all = Vec::new();
    while let Some(frame) = rx.recv().await {
        all.extend_from_slice(&frame);
    }
    all
}

#[tokio::test(start_paused = true)]
async fn frames_arrive_in_order_before_the_close() {
    let network = make_network();
    let (_link, tx, mut rx, _process) = open_stream(&network);
    let start = tokio::time::Instant::now();
    send_frames(&tx, 0..150).await;
    drop(tx);
    assert_eq!(receive_until_closed(&mut rx).await, (0..150).collect::<Vec<u8>>());
    assert!(start.elapsed() >= Duration::from_millis(1));
    assert_eq!(network.counts(), (150, 0));
}

#[tokio::test(start_paused = true)]
async fn partition_stalls_a_stream_and_eventually_breaks_it() {
    let network = make_network();
    let (_link, tx, mut rx, _process) = open_stream(&network);
    network.update_route(0, 1, |route| route.is_partitioned = true);
    send_frames(&tx, 0..3).await;
    let start = tokio::time::Instant::now();
    assert_eq!(receive_until_closed(&mut rx).await, Vec::<u8>::new());
    assert!(start.elapsed() >= Duration::from_millis(300));
}

#[tokio::test(start_paused = true)]
async fn frames_in_flight_arrive_after_a_short_partition() {
    let network = make_network();
    let (_link, tx, mut rx, _process) = open_stream(&network);
    network.update_route(0, 1, |route| route.is_partitioned = true);
    send_frames(&tx, 0..3).await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    network.update_route(0, 1, |route| route.is_partitioned = false);
    drop(tx);
    assert_eq!(receive_until_closed(&mut rx).await, vec![0, 1, 2]);
}

#[tokio::test(start_paused = true)]
async fn power_loss_silences_streams_before_breaking_them() {
    let network = make_network();
    let (_link, tx, mut rx, process) = open_stream(&network);
    process.crash_now(CrashKind::PowerLoss);
    network.disconnect(0, CrashKind::PowerLoss);
    send_frames(&tx, 0..3).await;
    let start = tokio::time::Instant::now();
    assert_eq!(receive_until_closed(&mut rx).await, Vec::<u8>::new());
    assert!(start.elapsed() >= Duration::from_millis(50));
}

#[tokio::test(start_paused = true)]
async fn frames_still_arrive_after_their_sender_stops_receiving() {
    let network = make_network();
    let (link, tx, mut rx, process) = open_stream(&network);
    let (back_tx, back) = mpsc::channel(QUEUED_FRAMES_MAX);
    let (into, back_rx) = mpsc::channel(QUEUED_FRAMES_MAX);
    tokio::spawn(
        Flow::new(
            network.clone(),
            link,
            (1, 0),
            [process.clone(), process],
            Default::default(),
        )
        .run(back, into),
    );
    send_frames(&tx, 0..3).await;
    drop(back_rx);
    tokio::time::sleep(Duration::from_millis(1)).await;
    drop(tx);
    assert_eq!(receive_until_closed(&mut rx).await, vec![0, 1, 2]);
    drop(back_tx);
}
