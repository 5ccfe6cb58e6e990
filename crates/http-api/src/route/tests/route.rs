//! Tests routing, the checks that precede a handler, and that every route is documented.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use service::{Permission, Permissions, VERSION};

use crate::endpoint::ApiRoute;
use crate::route::{ROUTES, dispatch};
use crate::tests::TestServer;

const OK: u16 = 200;

#[test]
fn dispatch_future_is_at_most_1024_bytes() {
    fn return_type_bytes<A, B, C, D, E, Output>(_: impl Fn(A, B, C, D, E) -> Output) -> usize {
        size_of::<Output>()
    }

    // The future that `dispatch` returns is copied at least once per request. If this assertion fails, box the rarely
    // used data to make the future smaller.
    let future_bytes = return_type_bytes(dispatch);
    assert!(future_bytes <= 1024, "the request future is {future_bytes} bytes");
}

#[tokio::test]
async fn every_response_has_version_and_cors_headers() {
    let server = TestServer::start_leader().await;
    for (method, target, status) in [
        (Method::OPTIONS, "/nowhere?a=%ZZ", OK),
        (Method::GET, "/nowhere", 404),
        (Method::GET, "/nowhere?timeout=x", 400),
        (Method::GET, "/db/execute", 405),
        (Method::GET, "/status", OK),
    ] {
        let response = server.send(method, target, &[], "").await;
        assert_eq!(response.status, status, "{target}");
        assert_eq!(response.header("x-rqlite-version"), Some(VERSION));
        assert_eq!(
            response.header("access-control-allow-methods"),
            Some("OPTIONS, GET, POST, DELETE")
        );
        assert_eq!(response.header("access-control-allow-headers"), Some("Content-Type"));
        assert_eq!(response.header("www-authenticate"), None);
        assert_eq!(response.header("access-control-allow-origin"), None);
    }
}

#[tokio::test]
async fn routes_match_by_prefix_or_exactly() {
    let server = TestServer::start_leader().await;
    for (method, target, status) in [
        (Method::GET, "/", 302),
        (Method::DELETE, "/", 302),
        (Method::GET, "/console", 301),
        (Method::GET, "/console/", OK),
        (Method::POST, "/console/", 405),
        (Method::GET, "/db/queryXYZ?q=SELECT+1", OK),
        (Method::GET, "/status/", OK),
        (Method::GET, "/statusquo", OK),
        (Method::GET, "/leader/", 404),
        (Method::POST, "/snapshot/", 404),
        (Method::GET, "/readyz/", OK),
        (Method::HEAD, "/status", 405),
        (Method::HEAD, "/console/", OK),
        (Method::PUT, "/db/execute", 405),
        (Method::DELETE, "/db/query", 405),
        (Method::GET, "/db/request", 405),
        (Method::POST, "/remove", 405),
        (Method::POST, "/nodes", 405),
        (Method::DELETE, "/leader", 405),
        (Method::POST, "/readyz", 405),
        (Method::GET, "/snapshot", 405),
        (Method::POST, "/quorlite/hash", 405),
        (Method::GET, "/join", 404),
        (Method::GET, "/notify", 404),
        (Method::GET, "/delete", 404),
        (Method::GET, "/db", 404),
    ] {
        let response = server.send(method.clone(), target, &[], "").await;
        assert_eq!(response.status, status, "{method} {target}");
        if response.status == 404 && !target.starts_with("/console/") {
            assert!(
                response.body.starts_with(&format!("unknown path {target};")),
                "{}",
                response.body
            );
        }
    }
    assert_eq!(server.get("/").await.header("location"), Some("/console/"));
    assert_eq!(server.get("/console").await.header("location"), Some("/console/"));
}

#[tokio::test]
async fn wrong_method_response_lists_allowed_methods() {
    let server = TestServer::with_unopened_store();
    let response = server.get("/db/execute").await;
    assert_eq!(response.status, 405);
    assert_eq!(response.header("allow"), Some("POST"));
    assert_eq!(response.body, "GET is not allowed for /db/execute: use POST\n");
    let response = server.post("/remove", "").await;
    assert_eq!(response.body, "POST is not allowed for /remove: use DELETE\n");
}

#[tokio::test]
async fn readyz_accepts_get_head_and_options() {
    let server = TestServer::start_leader().await;
    let preflight = [("access-control-request-method", "GET")];
    for method in [Method::GET, Method::HEAD, Method::OPTIONS] {
        assert_eq!(
            server.send(method.clone(), "/readyz", &[], "").await.status,
            OK,
            "{method}"
        );
    }
    server.api.announce_stop();
    for method in [Method::GET, Method::HEAD, Method::OPTIONS] {
        assert_eq!(
            server.send(method.clone(), "/readyz", &[], "").await.status,
            503,
            "{method}"
        );
    }
    assert_eq!(server.send(Method::OPTIONS, "/readyz", &preflight, "").await.status, OK);
    assert_eq!(server.get("/readyz?noleader").await.status, OK);
}

#[tokio::test]
async fn malformed_requests_get_a_one_line_text_error() {
    let server = TestServer::start_leader().await;
    for (target, body, text) in [
        ("/db/execute?timeout=5", "[\"x\"]", "timeout is not a valid duration\n"),
        (
            "/db/execute",
            "",
            "invalid JSON body: expected a JSON array of statements",
        ),
        (
            "/db/execute",
            "{",
            "invalid request: expected a JSON array of statements",
        ),
        (
            "/db/execute",
            "[\"INSERT INTO t VALUES(?)\", 7]",
            "invalid request: expected a JSON array of statements",
        ),
        (
            "/db/execute",
            "[]",
            "no statements: expected a JSON array of statements",
        ),
        (
            "/db/query?level=linearisable",
            "[\"x\"]",
            "unknown level \"linearisable\"; valid levels are none",
        ),
        (
            "/db/query",
            "[[\"s\",[300]]]",
            "unsupported type 300: list the parameters directly after",
        ),
        ("/db/request", "[[\"s\",1e999]]", "invalid number 1e999\n"),
    ] {
        let response = server.post(target, body).await;
        assert_eq!(response.status, 400, "{body}");
        assert!(response.body.starts_with(text), "{}", response.body);
        assert_eq!(response.body.lines().count(), 1, "{}", response.body);
        assert_eq!(response.header("content-type"), Some("text/plain; charset=utf-8"));
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
        assert_eq!(response.header("x-rqlite-served-by"), None);
    }
}

#[tokio::test]
async fn cors_origin_is_sent_when_configured() {
    let origin = "https://example.org";
    let server = TestServer::start_leader_with(|api, _| api.allow_origin = Some(origin.to_owned())).await;
    let response = server.get("/nowhere").await;
    assert_eq!(response.header("access-control-allow-origin"), Some(origin));
}

/// Returns the path and method of each operation in openapi.yaml. The file is formatted so that it can be parsed line
/// by line.
fn documented_operations() -> Vec<(&'static str, Method)> {
    let mut path = "";
    let mut operations = Vec::new();
    for line in include_str!("../../openapi.yaml").lines() {
        let key = line.trim_end().trim_end_matches(':');
        match key.strip_prefix("    ") {
            None if key.starts_with("  /") => path = key.trim_start(),
            None if !key.starts_with(' ') => path = "",
            Some("get" | "post" | "delete" | "put" | "patch" | "head") if !path.is_empty() => {
                let method = Method::from_bytes(key.trim_start().to_uppercase().as_bytes()).unwrap();
                operations.push((path, method));
            }
            Some(_) | None => {}
        }
    }
    operations
}

#[test]
fn openapi_document_matches_the_routes() {
    let operations = documented_operations();
    for route in ROUTES.iter().copied().flatten() {
        let methods = [Method::GET, Method::POST, Method::DELETE];
        // A route that accepts any method is documented as GET.
        let candidates = if route.methods.is_empty() {
            &methods[..1]
        } else {
            &methods[..]
        };
        for method in candidates.iter().filter(|method| !route.rejects_method(method)) {
            assert!(
                operations.contains(&(route.path, method.clone())),
                "openapi.yaml is missing {method} {}",
                route.path
            );
        }
    }
    for (path, method) in operations {
        let route = ApiRoute::find(path, &method).filter(|route| route.path == path && !route.rejects_method(&method));
        assert!(
            route.is_some(),
            "openapi.yaml documents {method} {path}, which has no route"
        );
    }
}

/// The permission that each route requires. For the routes that rqlite also has, the permission matches rqlite's.
/// `protected_routes_reject_anonymous_clients` fails until a new route is added here.
#[rustfmt::skip]
const PERMISSIONS: &[(&str, Permission)] = &[
    // A transaction that may write also requires `execute`, which the service checks.
    ("/db/transaction", Permission::Query),
    ("/db/transaction/commit", Permission::Query),
    ("/db/transaction/rollback", Permission::Query),
    ("/db/execute", Permission::Execute),
    ("/db/query", Permission::Query),
    ("/db/request", Permission::Request),
    ("/db/sql", Permission::Query),
    ("/v2/pipeline", Permission::Query),
    ("/v3/pipeline", Permission::Query),
    ("/v3/cursor", Permission::Query),
    ("/v1/execute", Permission::Query),
    ("/v1/batch", Permission::Query),
    ("/version", Permission::Public),
    ("/v2", Permission::Public),
    ("/v3", Permission::Public),
    ("/health", Permission::Public),
    ("/", Permission::Query),
    ("/db/changes", Permission::Query),
    ("/db/subscribe", Permission::Query),
    ("/db/ticket", Permission::Query),
    ("/db/watch", Permission::Query),
    ("/", Permission::Public),
    ("/console", Permission::Public),
    ("/console", Permission::Public),
    ("/db/backup", Permission::Backup),
    ("/dump", Permission::Backup),
    ("/db/load", Permission::Load),
    ("/boot", Permission::Load),
    ("/quorlite/backups", Permission::Backup),
    ("/quorlite/backups", Permission::Snapshot),
    ("/quorlite/backups/verify", Permission::Backup),
    ("/quorlite/backups/retire", Permission::Load),
    ("/quorlite/archive", Permission::Backup),
    ("/quorlite/restore/backup", Permission::Backup),
    // A restore also requires `backup`, which the service checks.
    ("/quorlite/restore/backup", Permission::Load),
    ("/quorlite/restore/tables", Permission::Backup),
    ("/quorlite/restore/tables", Permission::Load),
    ("/quorlite/undo", Permission::Backup),
    ("/quorlite/undo", Permission::Load),
    ("/readyz", Permission::Ready),
    ("/remove", Permission::Remove),
    ("/promote", Permission::Promote),
    ("/demote", Permission::Demote),
    ("/nodes", Permission::Status),
    ("/leader", Permission::LeaderOps),
    ("/snapshot", Permission::Snapshot),
    ("/reap", Permission::Snapshot),
    ("/quorlite/hash", Permission::Status),
    ("/quorlite/verify", Permission::Snapshot),
    ("/quorlite/resync", Permission::Load),
    ("/quorlite/me", Permission::Ui),
    ("/quorlite/settings", Permission::Load),
    ("/db/optimize", Permission::Optimize),
    ("/status", Permission::Status),
    ("/metrics", Permission::Status),
    ("/metrics/samples", Permission::Status),
    ("/metrics/metadata", Permission::Status),
    ("/debug/vars", Permission::Status),
    ("/debug/pprof", Permission::Status),
    ("/licenses", Permission::Status),
    ("/openapi.yaml", Permission::Status),
    ("/quorlite/queries", Permission::LeaderOps),
    ("/quorlite/statements", Permission::LeaderOps),
    ("/quorlite/events", Permission::Status),
    ("/quorlite/problems", Permission::Status),
    ("/quorlite/reads", Permission::Status),
];

#[tokio::test]
async fn protected_routes_reject_anonymous_clients() {
    let routes: Vec<_> = ROUTES
        .iter()
        .copied()
        .flatten()
        .map(|route| (route.path, route.permission))
        .collect();
    assert_eq!(
        routes, PERMISSIONS,
        "add the new route and its permission to PERMISSIONS"
    );

    let server = TestServer::with_users(r#"[{"username":"ada","password":"s3cret","perms":["all"]}]"#);
    let methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "PROPFIND"];
    let mut rejections = 0;
    for (path, permission) in PERMISSIONS {
        for method in methods.map(|method| Method::from_bytes(method.as_bytes()).unwrap()) {
            let target = *path;
            if ApiRoute::find(target, &method).map(|route| route.permission) != Some(*permission) {
                // A different route handles this method and path.
                continue;
            }
            let response = server.send(method.clone(), target, &[], "").await;
            let is_rejected = response.status == 401;
            assert_eq!(
                is_rejected,
                *permission != Permission::Public,
                "{method} {target}: {}",
                response.status
            );
            assert_eq!(response.header("www-authenticate"), Some("Basic realm=\"rqlite\""));
            if is_rejected {
                rejections += 1;
                assert_eq!(response.body, "", "{method} {target}");
            }
        }
        let preflight = &[("access-control-request-method", "POST")];
        assert_eq!(server.send(Method::OPTIONS, path, preflight, "").await.status, OK);
        assert_ne!(server.send(Method::OPTIONS, path, &[], "").await.status, 401);
    }
    let auth_failures = server
        .api
        .ingress
        .metrics
        .value("quorlite_http_authorizations_total", &[("outcome", "denied")]);
    assert_eq!(auth_failures, Some(rejections));
}

#[tokio::test]
async fn permission_grants_only_its_own_routes() {
    const PERMISSION_NAMES: [&str; 10] = [
        "execute",
        "query",
        "load",
        "backup",
        "snapshot",
        "status",
        "ready",
        "remove",
        "leader-ops",
        "ui",
    ];
    let users = PERMISSION_NAMES.map(|name| format!(r#"{{"username":"{name}","password":"x","perms":["{name}"]}}"#));
    let server = TestServer::with_users(&format!("[{}]", users.join(",")));
    for name in PERMISSION_NAMES {
        let authorization = format!("Basic {}", STANDARD.encode(format!("{name}:x")));
        for (path, permission) in PERMISSIONS {
            let target = *path;
            // No protected endpoint supports this method, so the status depends only on the permission.
            let method = Method::from_bytes(b"PROPFIND").unwrap();
            if ApiRoute::find(target, &method).map(|route| route.permission) != Some(*permission) {
                continue;
            }
            let response = server
                .send(method, target, &[("authorization", &authorization)], "")
                .await;
            let is_allowed = match permission {
                Permission::Public => true,
                // This route requires both `query` and `execute`, and each test user has only one permission.
                Permission::Request => false,
                permission => Permissions::from_name(name).unwrap().allows(*permission),
            };
            assert_eq!(response.status != 401, is_allowed, "{name}: {path}");
            let missing = match (permission, name) {
                (Permission::Request, "query") => "execute",
                (Permission::Request, _) => "query",
                (permission, _) => permission.name(),
            };
            let error = format!("permission denied: this request requires the \"{missing}\" permission\n");
            assert_eq!(response.body != error, is_allowed, "{name}: {path}");
        }
    }
}

#[tokio::test]
async fn me_endpoint_lists_the_clients_permissions() {
    let users =
        r#"[{"username":"ada","password":"x","perms":["query","backup"]},{"username":"*","perms":["ui","ready"]}]"#;
    let server = TestServer::with_users(users);
    let ada = format!("Basic {}", STANDARD.encode("ada:x"));
    for (authorization, permissions, user) in [
        ("", r#"["ready","ui"]"#, "null"),
        (&ada, r#"["query","backup","ready","ui"]"#, "\"ada\""),
    ] {
        let response = server
            .send(Method::GET, "/quorlite/me", &[("authorization", authorization)], "")
            .await;
        assert_eq!(
            response.body,
            format!("{{\"permissions\":{permissions},\"user\":{user}}}")
        );
    }
}

#[tokio::test]
async fn console_requests_get_no_www_authenticate_header() {
    let server = TestServer::with_users(r#"[{"username":"ada","password":"x","perms":["query"]}]"#);
    let ada = format!("Basic {}", STANDARD.encode("ada:x"));
    let basic_challenge = Some("Basic realm=\"rqlite\"");
    let console = ("x-quorlite-console", "1");
    let authorization = ("authorization", ada.as_str());
    for (headers, challenge) in [
        (&[console, authorization][..], None),
        (&[console][..], None),
        (&[authorization][..], basic_challenge),
    ] {
        let response = server.send(Method::GET, "/status", headers, "").await;
        assert_eq!((response.status, response.header("www-authenticate")), (401, challenge));
    }
}
