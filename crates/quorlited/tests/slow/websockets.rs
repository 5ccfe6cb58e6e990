//! Tests the keepalive of WebSockets, which takes real time.

use futures_util::StreamExt;
use launcher::TestServer;
use tokio_tungstenite::tungstenite::Message;

use crate::support::server::temp_data_dir;
use crate::support::streams::open_authenticated_stream;

#[tokio::test]
async fn idle_socket_receives_pings_before_a_gateway_would_close_it() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let mut socket = open_authenticated_stream(&server, None).await;
    let next = tokio::time::timeout(std::time::Duration::from_secs(30), socket.next()).await;
    assert!(matches!(next, Ok(Some(Ok(Message::Ping(_))))), "{next:?}");
}
