//! Shows and changes the cluster: its nodes and its leader, the readiness of this node, operator commands, settings, and
//! the permissions of the client.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use command::entry::SettingsChange;
use command::request::{Statement, WriteReply};
use command::rows::{CellRef, Columns, End, RowSink};
use futures_util::future::join_all;
use hyper::header::CONTENT_TYPE;
use hyper::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use service::node::Member;
use service::operation::{self, Operation, Skip, StepDown, Verify};
use service::route::PeerError;
use service::{Error, FailureKind, Permission, Service, duration};

use crate::endpoint::{GET, GET_POST, POST, PROBE, READYZ, sql};
use crate::json::writer::{self, Pretty, Writer};
use crate::request::ApiRequest;
use crate::response::{self, ApiResponse};
use crate::route::Match::{Exactly, Prefix};
use crate::route::{Route, json_route, plain_route};

#[cfg(test)]
mod tests;

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    json_route("/nodes", Prefix, GET, Permission::Status, |request| Box::pin(nodes(request))),
    json_route("/leader", Exactly, GET_POST, Permission::LeaderOps, |request| Box::pin(leader(request))),
    plain_route("/remove", Prefix, &[Method::DELETE], Permission::Remove, |request| Box::pin(remove(request))),
    plain_route(READYZ, Prefix, PROBE, Permission::Ready, |request| Box::pin(readyz(request))),
    plain_route("/snapshot", Exactly, POST, Permission::Snapshot, |request| Box::pin(snapshot(request))),
    json_route("/reap", Exactly, POST, Permission::Snapshot, |request| Box::pin(reap(request))),
    json_route("/quorlite/queries", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, |request| Box::pin(queries(request))),
    json_route("/quorlite/hash", Exactly, GET, Permission::Status, |request| Box::pin(hash(request))),
    json_route("/quorlite/skip", Exactly, POST, Permission::Load, |request| Box::pin(skip(request))),
    json_route("/quorlite/retry", Exactly, POST, Permission::Load, |request| Box::pin(retry(request))),
    json_route("/quorlite/verify", Exactly, POST, Permission::Snapshot, |request| Box::pin(verify(request))),
    json_route("/quorlite/reseed", Exactly, POST, Permission::Load, |request| Box::pin(reseed(request))),
    json_route("/quorlite/settings", Exactly, GET_POST, Permission::Load, |request| Box::pin(settings(request))),
    json_route("/quorlite/me", Exactly, GET, Permission::Ui, |request| Box::pin(me(request))),
];

/// The error of a node that does not answer in time.
const TIMED_OUT: &str = "timeout waiting for node to respond";

/// A member, with its description or the reason why it gave none.
struct Node {
    member: Member,
    found: Result<Found, String>,
}

struct Found {
    api_url: String,
    version: String,
    is_leader: bool,
    quarantine: String,
    applied_index: u64,
    elapsed: Duration,
}

/// Lists the members of the cluster, each with its own description.
async fn nodes(request: &mut ApiRequest) -> ApiResponse {
    let Ok(status) = request.service().status() else {
        return ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, "store nodes: store not open");
    };
    let mut members = status.members;
    members.retain(|member| member.voter || request.params.flag("nonvoters"));
    members.sort_by(|a, b| a.peer.name.cmp(&b.peer.name));
    let nodes = ask_all(request.service(), members, request.params.timeout()).await;
    let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
    json.begin_object();
    if request.params.text("ver").as_deref() == Some("2") {
        json.key("nodes");
        json.begin_array();
        nodes.iter().for_each(|node| node.write(&mut json));
        json.end_array();
    } else {
        for node in &nodes {
            json.key(&node.member.peer.name);
            node.write(&mut json);
        }
    }
    json.end_object();
    ApiResponse::json(json.out)
}

/// Asks one node for its description.
async fn ask(service: &Service, member: Member, timeout: Duration) -> Node {
    let began = Instant::now();
    let answered = tokio::time::timeout(timeout, service.describe_peer(&member.peer.address, timeout)).await;
    let found = match answered {
        Ok(Ok(description)) => Ok(Found {
            api_url: description.api_url,
            version: description.version,
            is_leader: description.is_leader,
            quarantine: description.quarantine,
            applied_index: description.applied_index,
            elapsed: began.elapsed(),
        }),
        Ok(Err(PeerError::Unanswered { cause, .. })) if cause.kind() == ErrorKind::TimedOut => {
            Err(TIMED_OUT.to_owned())
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(TIMED_OUT.to_owned()),
    };
    Node { member, found }
}

/// Asks all nodes at once. Keeps their order.
async fn ask_all(service: &Service, members: Vec<Member>, timeout: Duration) -> Vec<Node> {
    let asked: Vec<_> = members
        .into_iter()
        .map(|member| ask(service, member, timeout))
        .collect();
    join_all(asked).await
}

impl Node {
    fn write(&self, json: &mut Writer) {
        let found = self.found.as_ref().ok();
        json.begin_object();
        json.key("id");
        json.string(&self.member.peer.name);
        if let Some(found) = found {
            json.key("api_addr");
            json.string(&found.api_url);
        }
        json.key("addr");
        json.string(&self.member.peer.address);
        json.key("version");
        json.string(found.map_or("", |found| &found.version));
        json.key("voter");
        json.boolean(self.member.voter && !self.member.catching_up);
        json.key("reachable");
        json.boolean(found.is_some());
        json.key("leader");
        json.boolean(found.is_some_and(|found| found.is_leader));
        if let Some(found) = found.filter(|found| !found.quarantine.is_empty()) {
            json.key("quarantine");
            json.string(&found.quarantine);
        }
        if self.member.catching_up {
            json.key("catching_up");
            json.boolean(true);
        }
        if let Some(found) = found.filter(|found| found.applied_index > 0) {
            json.key("applied_index");
            json.integer(found.applied_index);
        }
        match &self.found {
            Ok(found) => {
                json.key("time");
                json.value(|out| writer::push(out, writer::seconds(found.elapsed)));
                json.key("time_s");
                json.string(duration::text(found.elapsed));
            }
            Err(error) => {
                json.key("error");
                json.string(error);
            }
        }
        json.end_object();
    }
}

/// Shows the leader, or asks it to hand over.
async fn leader(request: &mut ApiRequest) -> ApiResponse {
    if request.method == Method::POST {
        return step_down(request).await;
    }
    let status = request.service().status();
    let Some((leader, members)) = status.ok().and_then(|status| Some((status.leader?, status.members))) else {
        return response::retry_later(Error::from(FailureKind::NoLeader));
    };
    let known = members.into_iter().find(|member| member.peer.id == leader.id);
    let member = known.unwrap_or(Member {
        peer: leader,
        voter: true,
        catching_up: false,
    });
    let node = ask(request.service(), member, request.params.timeout()).await;
    let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
    node.write(&mut json);
    ApiResponse::json(json.out)
}

/// The body of a step-down.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    #[serde(default)]
    id: String,
}

async fn step_down(request: &mut ApiRequest) -> ApiResponse {
    let name = match target(request).await {
        Ok(name) => name,
        Err(response) => return response,
    };
    let wait = request.params.flag("wait");
    let asked = Operation::StepDown(StepDown { name, wait });
    match request.service().on_leader(&request.caller, asked).await {
        Ok(served) => sql::served_by(request, ApiResponse::empty(StatusCode::OK), served.by.as_deref()),
        Err(error) if error.kind() == FailureKind::NotOpen => {
            ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, "stepdown: store not open")
        }
        // Without a leader there is nothing to hand over.
        Err(error) if error.kind() == FailureKind::NoLeader && !wait => ApiResponse::empty(StatusCode::OK),
        Err(error) => response::operation(request, "stepdown: ", &error),
    }
}

/// Reads from the body which node to hand over to; empty for whichever is ready.
async fn target(request: &mut ApiRequest) -> Result<String, ApiResponse> {
    let is_json = request.header(CONTENT_TYPE) == Some("application/json");
    let body = request.read_short_body().await?;
    // `curl -d` says that an object is a form.
    if body.is_empty() || !is_json && !body.trim_ascii_start().starts_with(b"{") {
        return Ok(String::new());
    }
    match serde_json::from_slice::<Option<Target>>(&body) {
        Ok(target) => Ok(target.unwrap_or_default().id),
        Err(error) => Err(ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            format!("invalid JSON: {error}"),
        )),
    }
}

/// Takes a node out of the cluster.
async fn remove(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_short_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let Some(name) = removed_name(&body) else {
        return ApiResponse::empty(StatusCode::BAD_REQUEST);
    };
    let unknown = unknown_node(request.service(), &name);
    let force = request.params.flag("force");
    let remove = Operation::Remove(operation::Remove { name, force });
    match request.service().on_leader(&request.caller, remove).await {
        Ok(served) => {
            let response = unknown.map_or(ApiResponse::empty(StatusCode::OK), |text| {
                ApiResponse::text(StatusCode::OK, text)
            });
            sql::served_by(request, response, served.by.as_deref())
        }
        Err(error) => response::operation(request, "", &error),
    }
}

/// Returns a notice for a client that removes a node which is not a member. The status is 200 all the same, since tools
/// take that for success; but people mistype.
fn unknown_node(service: &Service, name: &str) -> Option<String> {
    let members = service.status().ok()?.members;
    let mut names: Vec<&str> = members.iter().map(|member| member.peer.name.as_str()).collect();
    if names.contains(&name) {
        return None;
    }
    names.sort_unstable();
    Some(format!(
        "no node has the id \"{name}\", so nothing was removed; there are: {}\n",
        names.join(", ")
    ))
}

/// Parses `{"id":"…"}`; `None` if there are other members.
fn removed_name(body: &[u8]) -> Option<String> {
    let mut members: HashMap<String, String> = serde_json::from_slice(body).ok()?;
    let name = members.remove("id")?;
    members.is_empty().then_some(name)
}

/// Interval between two checks of the committed index while `sync` waits.
const SYNC_PAUSE: Duration = Duration::from_millis(5);

/// Answers whether this node can serve clients, with a line for each check.
async fn readyz(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.num_readyz);
    let mut lines = vec!["[+]node ok".to_owned()];
    if request.params.flag("noleader") {
        return said(StatusCode::OK, &lines);
    }
    if request.state.is_stopping() {
        lines.push("[+]node is stopping".to_owned());
        return said(StatusCode::SERVICE_UNAVAILABLE, &lines);
    }
    match check(request, &mut lines).await {
        Ok(()) => said(StatusCode::OK, &lines),
        Err(line) => {
            lines.push(line);
            let waiting = request.service().search().waiting();
            lines.extend(waiting.map(|reason| format!("[+]waiting for a cluster: {reason}")));
            said(StatusCode::SERVICE_UNAVAILABLE, &lines)
        }
    }
}

/// Adds a line for each thing that is well.
///
/// # Errors
///
/// The line for the first that is not.
async fn check(request: &ApiRequest, lines: &mut Vec<String>) -> Result<(), String> {
    let (service, timeout) = (request.service(), request.params.timeout());
    let leader = service.leader().ok_or("[+]leader does not exist")?;
    let described = service.describe_peer(&leader.address, timeout).await;
    let leader = described.map_err(|error| format!("[+]leader not contactable: {error}"))?;
    lines.push("[+]leader ok".to_owned());
    let status = service.status().map_err(|error| format!("[+]{error}"))?;
    if let Some(reason) = status.soundness.quarantine {
        return Err(format!("[+]store in quarantine: {reason}"));
    }
    if let Some(reason) = status.waiting {
        return Err(format!("[+]store waits: {reason}"));
    }
    // Until a restore was tried, this is an empty database that is about to be replaced.
    if !status.ready || service.is_restoring() {
        return Err("[+]store not ready".to_owned());
    }
    lines.push("[+]store ok".to_owned());
    if request.params.flag("sync") {
        sync(service, leader.commit_index, timeout).await?;
        lines.push("[+]sync ok".to_owned());
    }
    probe(service.clone(), timeout)
        .await
        .map_err(|error| format!("[+]db not ok: ({error})"))?;
    lines.push("[+]db ok".to_owned());
    Ok(())
}

/// Waits until this node has committed the entry at `index`.
async fn sync(service: &Service, index: u64, timeout: Duration) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    while service.status().is_ok_and(|status| status.committed < index) {
        if tokio::time::Instant::now() >= deadline {
            return Err(format!("[+]sync timeout waiting for index {index}"));
        }
        tokio::time::sleep(SYNC_PAUSE).await;
    }
    Ok(())
}

/// Checks that the database can be read.
async fn probe(service: Service, timeout: Duration) -> Result<(), String> {
    let read = tokio::task::spawn_blocking(move || {
        let mut failure = ReadFailure(None);
        service
            .look_up(&[Statement::new("SELECT 1")], Some(timeout), &mut failure)
            .map_err(|error| error.to_string())?;
        failure.0.map_or(Ok(()), Err)
    });
    read.await.unwrap_or_else(|error| Err(error.to_string()))
}

/// The error of a read, if it failed.
struct ReadFailure(Option<String>);

impl RowSink for ReadFailure {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _cells: &[CellRef<'_>]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: End, _elapsed: Duration) -> ControlFlow<()> {
        self.0 = match end {
            End::Complete => None,
            End::Failed(error) => Some(error),
        };
        ControlFlow::Continue(())
    }
}

fn said(status: StatusCode, lines: &[String]) -> ApiResponse {
    ApiResponse::text(status, lines.join("\n"))
}

/// The answer of `/reap`: snapshots are not files here, so there are none to remove.
const NOTHING_REAPED: &str = "{\"snapshots_reaped\":0,\"wals_checkpointed\":0}\n";

const SKIP_NO_INDEX: &str = "missing index: the log index of the entry to pass over, which /status tells as \
                             store.raft.applying_index";
const RETRY_NO_INDEX: &str = "missing index: the log index of the entry to try again, which /readyz names";
const RETRYING: &str = "this node applies the entry now: if that ends its process again, the next start holds it, and the node tries \
                        once a day from then on";
const SKIPPED: &str = "the entry has had no effect, and whoever still waits for it is told so; whoever gave up waiting, or \
                       asked with a key, was told that its outcome is unknown. A node that had run it before it heard of \
                       this goes into quarantine and is re-seeded";
const VERIFYING: &str = "each node hashes and checks its database as it is after this entry of the log, while writes go on; \
                         what it finds is under store.divergence in its /status, and nodes compare it: one that differs \
                         from a majority goes into quarantine and is re-seeded";
const RESEEDING: &str = "this node is in quarantine, and serves nothing until it has another node's database: see \
                         store.divergence in its /status";

/// Makes the applied index durable and drops the log below it, on this node.
async fn snapshot(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.user_snapshots);
    match request.service().snapshot(request.params.trailing_logs()).await {
        Ok(true) => ApiResponse::empty(StatusCode::OK),
        Ok(false) => ApiResponse::empty(StatusCode::NO_CONTENT),
        Err(error) => response::operation(request, "", &error),
    }
}

async fn reap(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.user_reaps);
    match request.service().check_open() {
        Ok(()) => ApiResponse::json(NOTHING_REAPED.as_bytes().to_vec()),
        Err(error) => response::operation(request, "", &error),
    }
}

/// Answers the content hash of this node's database, with the index to which it belongs.
async fn hash(request: &mut ApiRequest) -> ApiResponse {
    let content = match request.service().content_hash().await {
        Ok(content) => content,
        Err(error) => return response::operation(request, "", &error),
    };
    let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
    json.begin_object();
    json.key("index");
    json.integer(content.index);
    json.key("hash");
    json.string(format!("{:016x}", content.hash));
    json.end_object();
    ApiResponse::json(json.out)
}

/// Skips an entry that holds up all others.
async fn skip(request: &mut ApiRequest) -> ApiResponse {
    let Some(index) = request.params.index() else {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, SKIP_NO_INDEX);
    };
    let force = request.params.flag("force");
    let skip = Operation::Skip(Skip { index, force });
    on_leader(
        request,
        skip,
        |reply| json!({ "skipped": index, "by": reply.index, "meaning": SKIPPED }),
    )
    .await
}

/// Makes this node apply an entry that it holds. Never forwarded.
async fn retry(request: &mut ApiRequest) -> ApiResponse {
    let Some(index) = request.params.index() else {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, RETRY_NO_INDEX);
    };
    match request.service().retry(&request.caller, index) {
        Ok(()) => told(&json!({ "retried": index, "meaning": RETRYING })),
        Err(error) => response::operation(request, "", &error),
    }
}

/// Makes all nodes hash and check their databases at one index, and compare them.
async fn verify(request: &mut ApiRequest) -> ApiResponse {
    let verify = Operation::Verify(Verify {});
    on_leader(
        request,
        verify,
        |reply| json!({ "index": reply.index, "meaning": VERIFYING }),
    )
    .await
}

/// Has the leader run `operation`. `tell` renders its reply.
async fn on_leader(request: &ApiRequest, operation: Operation, tell: impl FnOnce(WriteReply) -> Value) -> ApiResponse {
    match request.service().on_leader(&request.caller, operation).await {
        Ok(served) => {
            let by = served.by.as_deref().unwrap_or(&request.state.options.advertised);
            told(&tell(served.answer)).served_by(by)
        }
        Err(error) => response::operation(request, "", &error),
    }
}

/// Builds an answer of compact JSON.
fn told(value: &Value) -> ApiResponse {
    ApiResponse::json(value.to_string().into_bytes())
}

/// Replaces this node's database, which the operator knows to be wrong, by the leader's. Never forwarded.
async fn reseed(request: &mut ApiRequest) -> ApiResponse {
    match request.service().reseed(&request.caller) {
        Ok(()) => told(&json!({ "meaning": RESEEDING })),
        Err(error) => response::operation(request, "", &error),
    }
}

/// Lists the reads that run on this node, or ends one.
async fn queries(request: &mut ApiRequest) -> ApiResponse {
    if request.method == Method::DELETE {
        return end_query(request);
    }
    let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
    json.begin_object();
    json.key("queries");
    json.begin_array();
    for query in request.service().reads().queries.all() {
        json.begin_object();
        json.key("id");
        json.integer(query.id);
        json.key("sql");
        json.string(query.text());
        json.key("age");
        json.value(|out| writer::push(out, writer::seconds(query.began.elapsed())));
        json.key("client");
        match query.client {
            Some(client) => json.string(client.to_string()),
            None => json.null(),
        }
        json.end_object();
    }
    json.end_array();
    json.end_object();
    ApiResponse::json(json.out)
}

fn end_query(request: &ApiRequest) -> ApiResponse {
    let Some(id) = request.params.text("id").and_then(|id| id.parse().ok()) else {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, "id is not a valid integer");
    };
    if request.service().reads().queries.end(id) {
        ApiResponse::empty(StatusCode::OK)
    } else {
        ApiResponse::failure(StatusCode::NOT_FOUND, format!("no query {id} runs here"))
    }
}

const OF_FOREIGN_KEYS: &str =
    "it holds on every node for all writes behind this entry of the log; rows that are there are not checked";
const OF_BACKUPS: &str = "whoever leads follows it from the next interval on";
const OF_CHANGES: &str =
    "it holds on every node for all writes behind this entry of the log; -cdc-config and /db/changes turn it on";

/// The settings that a request names.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    foreign_keys: Option<bool>,
    auto_backups: Option<bool>,
    changes: Option<bool>,
}

/// Shows the settings of the cluster, or changes them.
async fn settings(request: &mut ApiRequest) -> ApiResponse {
    if request.method == Method::POST {
        return change(request).await;
    }
    let service = request.service();
    match service.cluster_settings().await {
        Ok(settings) => told(&json!({
            "foreign_keys": settings.foreign_keys,
            "auto_backups": !settings.auto_backups_off,
            "changes": settings.captures_changes,
        })),
        Err(error) => response::operation(request, "", &error),
    }
}

async fn change(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_short_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let wanted: Wanted = match serde_json::from_slice(&body) {
        Ok(wanted) => wanted,
        Err(error) => return misread(&error.to_string()),
    };
    let meaning = match (wanted.foreign_keys, wanted.auto_backups, wanted.changes) {
        (Some(_), _, _) => OF_FOREIGN_KEYS,
        (None, Some(_), _) => OF_BACKUPS,
        (None, None, Some(_)) => OF_CHANGES,
        (None, None, None) => return misread("it names no setting"),
    };
    let change = Operation::Change(SettingsChange {
        foreign_keys: wanted.foreign_keys,
        auto_backups: wanted.auto_backups,
        captures_changes: wanted.changes,
        extensions: None,
    });
    on_leader(request, change, |reply| {
        let mut changed = json!({ "index": reply.index, "meaning": meaning });
        let settings = [
            ("foreign_keys", wanted.foreign_keys),
            ("auto_backups", wanted.auto_backups),
            ("changes", wanted.changes),
        ];
        for (name, value) in settings.into_iter().filter(|(_, value)| value.is_some()) {
            changed[name] = json!(value);
        }
        changed
    })
    .await
}

fn misread(why: &str) -> ApiResponse {
    let text = format!("send a setting as {{\"foreign_keys\": true}} or {{\"auto_backups\": true}}: {why}");
    ApiResponse::failure(StatusCode::BAD_REQUEST, text)
}

/// The permissions by the names that users files have.
const NAMED: [(&str, Permission); 10] = [
    ("execute", Permission::Execute),
    ("query", Permission::Query),
    ("load", Permission::Load),
    ("backup", Permission::Backup),
    ("snapshot", Permission::Snapshot),
    ("status", Permission::Status),
    ("ready", Permission::Ready),
    ("remove", Permission::Remove),
    ("leader-ops", Permission::LeaderOps),
    ("ui", Permission::Ui),
];

/// Answers who the client is and what it may do, so that a page need not try.
async fn me(request: &mut ApiRequest) -> ApiResponse {
    let (access, client) = (request.service().access(), request.caller.client);
    // Permissions of all users are granted without a check of the password, so each permission is tried.
    let asked = NAMED.map(|(name, permission)| {
        let admission = access.admit(request.caller.identity.credentials().cloned(), permission, client);
        async move { admission.await.ok().map(|identity| (name, identity)) }
    });
    let admitted: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    let permissions: Vec<&str> = admitted.iter().map(|(name, _)| *name).collect();
    let user = admitted.iter().find_map(|(_, identity)| identity.name());
    let tree = json!({"permissions": permissions, "user": user});
    ApiResponse::tree(&tree, request.params.flag("pretty"))
}
