//! Tests what the holder of a stolen token can do to a cluster, and that revoking the token ends its requests.

mod connections;
mod limits;
mod revocation;

use hyper::Method;
use launcher::{TestResponse, TestServer};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_wait::{TEST_TIMEOUT, Wait};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A query that runs until it is canceled.
const ENDLESS_QUERY: &str = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c";

/// Returns the entry of a user whose token is its name.
fn make_user(name: &str, perms: &[&str], tables: Option<&[&str]>) -> Value {
    json!({"username": name, "token_hash": auth::users::hash_token(name), "perms": perms, "tables": tables})
}

/// A server with its own users file, and the table `orders` with one row.
struct Server {
    node: TestServer,
    dir: TempDir,
    users: Vec<Value>,
}

impl Server {
    async fn spawn(flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let users = vec![
            json!({"username": "*", "perms": ["status", "ready", "leader-ops"]}),
            json!({"username": "node", "password": "s3cret", "perms": ["join"]}),
            make_user("app", &["all"], None),
            make_user("writer", &["query", "execute", "load"], None),
            make_user("thief", &["query"], Some(&["orders"])),
            make_user("device", &["query"], Some(&["orders"])),
        ];
        let path = dir.path().join("users.json");
        std::fs::write(&path, json!(users).to_string()).unwrap();
        let own = ["-auth", path.to_str().unwrap(), "-join-as", "node"];
        let node = TestServer::start(&dir.path().join("data"), &[&own, flags].concat()).await;
        Self { node, dir, users }
    }

    async fn start(flags: &[&str]) -> Self {
        let server = Self::spawn(flags).await;
        server
            .execute("CREATE TABLE orders(v); INSERT INTO orders VALUES(1)")
            .await;
        server
    }

    async fn start_follower(&self, flags: &[&str]) -> Self {
        Self::spawn(&[&["-join", self.node.raft.as_str()], flags].concat()).await
    }

    /// Replaces the entry of `name`, or removes it.
    fn change_user(&mut self, name: &str, entry: Option<Value>) {
        self.users.retain(|user| user["username"] != name);
        self.users.extend(entry);
        let temporary = self.dir.path().join("users.new");
        std::fs::write(&temporary, json!(self.users).to_string()).unwrap();
        std::fs::rename(temporary, self.dir.path().join("users.json")).unwrap();
    }

    /// Removes a user, and waits until the node rejects its new requests.
    async fn revoke(&mut self, name: &str) {
        self.change_user(name, None);
        let wait = Wait::start();
        while self.post(name, "/db/sql", &json!([""])).await.status != 401 {
            wait.pause("the reload of the users file").await;
        }
    }

    async fn post(&self, user: &str, target: &str, body: &Value) -> TestResponse {
        let bearer = format!("Bearer {user}");
        let headers = [("authorization", bearer.as_str())];
        self.node.send(Method::POST, target, &headers, &body.to_string()).await
    }

    async fn execute(&self, sql: &str) {
        let response = self.post("app", "/db/execute", &json!([sql])).await;
        assert!(
            response.status == 200 && !response.body.contains("error"),
            "{}",
            response.body
        );
    }

    async fn enable_capture(&self) {
        let response = self.post("app", "/quorlite/settings", &json!({"changes": true})).await;
        assert_eq!(response.status, 200, "{}", response.body);
    }

    async fn count_orders(&self, user: &str) -> Value {
        let response = self
            .post(user, "/db/query", &json!(["SELECT count(*) FROM orders"]))
            .await;
        response.json()["results"][0]["values"][0][0].clone()
    }

    /// Sends the head of a request whose body has `length` bytes.
    async fn send_head(&self, user: &str, target: &str, length: usize) -> OpenRequest {
        let head = format!(
            "POST {target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {user}\r\nConnection: close\r\n\
             Content-Length: {length}\r\n\r\n"
        );
        let mut request = OpenRequest(TcpStream::connect(&self.node.http).await.unwrap());
        request.write(&head).await;
        request
    }

    /// Sends a request without waiting for its response.
    async fn send(&self, user: &str, target: &str, body: &Value) -> OpenRequest {
        let body = body.to_string();
        let mut request = self.send_head(user, target, body.len()).await;
        request.write(&body).await;
        request
    }

    /// Waits until this node lists exactly `count` statements, and returns them.
    async fn wait_for_queries(&self, count: usize) -> Vec<Value> {
        let list = |response: &TestResponse| response.json()["queries"].as_array().unwrap().clone();
        let has_count = |response: &TestResponse| list(response).len() == count;
        list(&self.node.wait_for("/quorlite/queries", has_count).await)
    }
}

struct OpenRequest(TcpStream);

impl OpenRequest {
    async fn write(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
    }

    /// Reads the response until it contains `text`.
    async fn read_until(&mut self, text: &str) {
        let mut received = Vec::new();
        while !String::from_utf8_lossy(&received).contains(text) {
            let count = tokio::time::timeout(TEST_TIMEOUT, self.0.read_buf(&mut received)).await;
            assert!(
                matches!(count, Ok(Ok(1..))),
                "no {text} in {}",
                String::from_utf8_lossy(&received)
            );
        }
    }
}

fn make_pipeline(statements: &[&str]) -> Value {
    let requests = statements
        .iter()
        .map(|sql| json!({"type": "execute", "stmt": {"sql": sql}}));
    json!({"requests": Vec::from_iter(requests)})
}
