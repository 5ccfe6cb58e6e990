//! Tests when a connection is closed after a revocation or at its user's limit, in virtual time.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http_guard::connection::Rejection;
use serde_json::json;
use service::{AccessControl, Credentials, Permission, Ticket};
use tokio::time::{sleep, timeout};

use super::{ConnectionLogins, OpenRequest, PortLogins, Stage, wait_for_stage};

/// The documented time within which a revocation closes a connection.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(5);

struct TestPort {
    logins: Arc<PortLogins>,
    dir: tempfile::TempDir,
}

fn write_users(dir: &tempfile::TempDir, names: &[&str]) {
    let make_user = |name| json!({"username": name, "password": name, "perms": ["query"], "tables": ["t"]});
    let users = Vec::from_iter(names.iter().map(make_user));
    std::fs::write(dir.path().join("users.json"), json!(users).to_string()).unwrap();
}

impl TestPort {
    fn open() -> Self {
        let dir = tempfile::tempdir().unwrap();
        write_users(&dir, &["thief", "other"]);
        let access = AccessControl::from_file(&dir.path().join("users.json"), "").unwrap();
        let logins = PortLogins::new(Arc::new(access.with_ticket_key(|| Some([7; 32]))), 4);
        tokio::spawn(Arc::clone(&logins).close_revoked_connections());
        Self { logins, dir }
    }

    fn connect(&self) -> Arc<ConnectionLogins> {
        self.logins.track_connection(Arc::default()).unwrap()
    }

    async fn open_request(&self, connection: &Arc<ConnectionLogins>, user: &str) -> OpenRequest {
        self.try_open_request(connection, user).await.unwrap()
    }

    async fn try_open_request(&self, connection: &Arc<ConnectionLogins>, user: &str) -> Result<OpenRequest, Rejection> {
        let credentials = Some(Credentials::user(user, user));
        let identity = self.logins.access.authorize(credentials, Permission::Query, None).await;
        connection.open_request(&identity.unwrap(), Permission::Query)
    }

    /// Revokes the user `thief`, and waits much longer than closing a connection takes.
    async fn revoke_and_wait(&self) {
        write_users(&self.dir, &["other"]);
        sleep(10 * CLOSE_TIME_MAX).await;
    }
}

fn read_stage(connection: &ConnectionLogins) -> Stage {
    *connection.stage.borrow()
}

async fn assert_closes(connection: &ConnectionLogins) {
    let closed = wait_for_stage(Some(connection), Stage::Closed);
    timeout(CLOSE_TIME_MAX, closed).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn idle_and_stalled_connections_close_in_time() {
    let port = TestPort::open();
    let [idle, stalled] = [port.connect(), port.connect()];
    drop(port.open_request(&idle, "thief").await);
    let _stalled_request = port.open_request(&stalled, "thief").await;
    sleep(Duration::from_millis(1600)).await;
    write_users(&port.dir, &["other"]);
    tokio::join!(assert_closes(&idle), assert_closes(&stalled));
}

#[tokio::test(start_paused = true)]
async fn connection_waits_for_a_possible_write() {
    let port = TestPort::open();
    let connection = port.connect();
    let request = port.open_request(&connection, "thief").await;
    let write = request.begin_possible_write();
    port.revoke_and_wait().await;
    assert_eq!(read_stage(&connection), Stage::Draining);
    drop(write);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(read_stage(&connection), Stage::Draining, "the response needs time");
    assert_closes(&connection).await;
}

#[tokio::test(start_paused = true)]
async fn shared_connection_waits_for_the_requests_of_other_users() {
    let port = TestPort::open();
    let [shared, passed_on] = [port.connect(), port.connect()];
    let _stalled_request = port.open_request(&shared, "thief").await;
    let other_request = port.open_request(&shared, "other").await;
    drop(port.open_request(&passed_on, "thief").await);
    drop(port.open_request(&passed_on, "other").await);
    port.revoke_and_wait().await;
    assert_eq!(read_stage(&passed_on), Stage::Open);
    assert_eq!(read_stage(&shared), Stage::Draining);
    drop(other_request);
    assert_closes(&shared).await;
}

#[tokio::test(start_paused = true)]
async fn user_at_its_limit_can_replace_only_an_idle_connection() {
    let port = TestPort::open();
    let connections = [(); 3].map(|()| port.connect());
    let [first_busy, _second_busy, _third_busy] = connections.each_ref().map(|connection| connection.state.mark_busy());
    let [first, second, third] = &connections;
    drop(port.open_request(first, "thief").await);
    // A user's requests on one connection count once, even between the requests of another user.
    let _requests = [
        port.open_request(second, "thief").await,
        port.open_request(second, "other").await,
        port.open_request(second, "thief").await,
    ];
    let rejected = port.try_open_request(third, "thief").await;
    assert_eq!(rejected.err(), Some(Rejection::TooManyUserConnections));
    port.open_request(third, "other").await;

    drop(first_busy);
    port.open_request(third, "thief").await;
    assert!(first.state.mark_busy().is_aborted());
}

#[tokio::test(start_paused = true)]
async fn stalled_connection_closes_if_its_user_loses_a_table() {
    let port = TestPort::open();
    let connection = port.connect();
    let _stalled_request = port.open_request(&connection, "thief").await;
    let users = json!([{"username": "thief", "password": "thief", "perms": ["query"], "tables": ["other"]}]);
    std::fs::write(port.dir.path().join("users.json"), users.to_string()).unwrap();
    assert_closes(&connection).await;
}

#[tokio::test(start_paused = true)]
async fn stalled_connection_closes_if_its_ticket_expires() {
    let port = TestPort::open();
    let access = &port.logins.access;
    let credentials = Some(Credentials::user("thief", "thief"));
    let user = access.authorize(credentials, Permission::Query, None).await.unwrap();
    let issued_at = SystemTime::now();
    let lifetime = Duration::from_secs(2);
    let ticket = Ticket {
        text: access.issue_ticket(&user, "feed", issued_at + lifetime).unwrap(),
        scope: "feed".to_owned(),
    };
    let identity = access.authorize_ticket(&ticket, issued_at).unwrap();
    let connection = port.connect();
    let _stalled_request = connection.open_request(&identity, Permission::Query).unwrap();
    sleep(Duration::from_secs(1)).await;
    // A ticket expires by the wall clock.
    std::thread::sleep(lifetime);
    assert_closes(&connection).await;
}
