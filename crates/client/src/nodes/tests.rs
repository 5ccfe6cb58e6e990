//! Tests node discovery, selection and failover.

use http_wire::{Request, Response};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;

use super::*;
use crate::settings::{ClientTlsOptions, Endpoints};

fn make_node_list(names: &[&str]) -> NodeList {
    NodeList::new(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
}

fn make_pool(hosts: &str) -> NodePool {
    let settings = ClientSettings {
        endpoints: Endpoints::parse(hosts).unwrap(),
        credentials: None,
        timeout: Duration::MAX,
        tls: ClientTlsOptions::default(),
    };
    let timeouts = ConnectionTimeouts {
        connect: Duration::from_secs(1),
        dead_peer: ConnectionTimeouts::DEAD_PEER_TOLERANT,
    };
    NodePool::new(settings, timeouts).unwrap()
}

/// Sets the pool's members to voters with the given IDs and URLs, and returns the pool's hosts.
fn set_voters(pool: &NodePool, voters: &[(&str, &str)]) -> Vec<String> {
    let member = |(id, url): &(&str, &str)| Member {
        id: (*id).to_owned(),
        api_addr: (*url).to_owned(),
        voter: true,
        ..Member::default()
    };
    pool.set_members(&voters.iter().map(member).collect::<Vec<_>>());
    pool.hosts()
}

#[test]
fn failover_selects_next_ready_node_and_does_not_switch_back() {
    let mut nodes = make_node_list(&["a", "b", "c"]);
    nodes.record_health("b", Health::Unready);
    nodes.record_health("a", Health::Unready);
    nodes.fail_over_from("a");
    assert_eq!(nodes.current_host(), "c");
    // A late failure on the previous node does not cause another failover.
    nodes.fail_over_from("a");
    assert_eq!(nodes.current_host(), "c");
    nodes.record_health("a", Health::Ready);
    assert_eq!(nodes.current_host(), "c");
    nodes.record_health("c", Health::Unresponsive);
    assert_eq!(nodes.current_host(), "c", "a may have frozen since its last check");
    nodes.record_health("a", Health::Ready);
    assert_eq!(nodes.current_host(), "a");
}

#[test]
fn responsive_nodes_are_tried_round_robin_if_none_is_ready() {
    let mut nodes = make_node_list(&["a", "b", "c", "d"]);
    for host in ["a", "b", "d"] {
        nodes.record_health(host, Health::Unready);
    }
    nodes.record_health("c", Health::Unresponsive);
    for expected in ["b", "d", "a", "b"] {
        nodes.switch_to_next();
        assert_eq!(nodes.current_host(), expected);
    }
}

#[test]
fn discovered_nodes_follow_configured_nodes_and_are_removed_when_they_leave() {
    let pool = make_pool("a:1,b:1");
    let voters = [
        ("2", "http://b:1"),
        ("3", "http://c:1"),
        ("4", "http://d:1"),
        ("5", "https://tls:1"),
    ];
    assert_eq!(set_voters(&pool, &voters), ["a:1", "b:1", "c:1", "d:1"]);
    pool.fail_over_from("a:1");
    pool.fail_over_from("b:1");
    let voters = [("5", "http://e:1"), ("3", "http://c:1")];
    assert_eq!(set_voters(&pool, &voters), ["a:1", "b:1", "e:1", "c:1"]);
    assert_eq!(pool.current_host(), "c:1");
    assert_eq!(set_voters(&pool, &voters[..1]), ["a:1", "b:1"]);
    assert_eq!(pool.current_host(), "a:1");
}

#[test]
fn unreachable_member_keeps_its_host() {
    let pool = make_pool("a:1");
    let first = ("1", "http://a:1");
    let unreachable = ("2", "");
    assert_eq!(set_voters(&pool, &[first, ("2", "http://b:1")]), ["a:1", "b:1"]);
    assert_eq!(set_voters(&pool, &[first, unreachable]), ["a:1", "b:1"]);
    assert_eq!(set_voters(&pool, &[first]), ["a:1"]);
    assert_eq!(
        set_voters(&pool, &[first, unreachable]),
        ["a:1"],
        "after leaving, the ID may belong to a different node"
    );
}

const VOTERS: [(&str, &str); 3] = [("1", "http://a:1"), ("2", "http://b:1"), ("3", "http://c:1")];

/// Records that `host` has reported that it is the leader. Returns the host for SQL.
fn elect(pool: &NodePool, host: &str) -> String {
    pool.nodes.send_modify(|nodes| nodes.record_leader(host));
    pool.leader_or_current_host()
}

#[test]
fn the_leader_is_followed_only_if_a_voter_is_configured() {
    for (configured, expected) in [("a:1", "b:1"), ("gateway:1", "gateway:1"), ("replica:1,c:1", "b:1")] {
        let pool = make_pool(configured);
        set_voters(&pool, &VOTERS);
        assert_eq!(elect(&pool, "b:1"), expected, "{configured}");
        assert!(configured.starts_with(&pool.current_host()));
    }
    assert_eq!(elect(&make_pool("a:1,b:1"), "b:1"), "b:1", "no membership is needed");
}

#[test]
fn only_the_advertised_url_counts_as_the_leaders() {
    let mut headers = HeaderMap::new();
    headers.insert(LEADER_HEADER, "http://A:1".parse().unwrap());
    for (url, host, expected) in [
        ("a:1", "a:1", true),
        ("gateway:1", "gateway:1", false),
        ("a:1/prefix", "a:1", false),
        ("https://a:1", "a:1", false),
    ] {
        assert_eq!(make_pool(url).is_from_leader_at(host, &headers), expected, "{url}");
    }
}

#[test]
fn requests_return_to_the_configured_node_when_the_leader_fails() {
    let failures: [fn(&mut NodeList) -> bool; 3] = [
        |nodes| nodes.record_health("b:1", Health::Unresponsive),
        |nodes| {
            nodes.stop_following("b:1");
            true
        },
        |nodes| {
            nodes.fail_over_from("b:1");
            true
        },
    ];
    for fail in failures {
        let pool = make_pool("a:1");
        set_voters(&pool, &VOTERS);
        assert_eq!(elect(&pool, "b:1"), "b:1");
        pool.nodes.send_if_modified(fail);
        assert_eq!(pool.leader_or_current_host(), "a:1");
    }
}

#[test]
fn an_election_does_not_move_requests_from_the_configured_node_permanently() {
    let pool = make_pool("a:1");
    set_voters(&pool, &VOTERS);
    assert_eq!(elect(&pool, "b:1"), "b:1");
    assert_eq!(
        elect(&pool, "c:1"),
        "c:1",
        "a frozen leader does not report that it was deposed"
    );
    for (host, health, expected) in [
        ("a:1", Health::Unready, "a:1"),
        ("c:1", Health::Ready, "c:1"),
        ("a:1", Health::Ready, "a:1"),
    ] {
        pool.nodes.send_if_modified(|nodes| nodes.record_health(host, health));
        assert_eq!(pool.current_host(), expected);
    }
}

/// Starts a server that responds to one request for each of `cluster_ids`. Returns its host.
async fn serve_cluster_ids(cluster_ids: &'static [Option<&str>]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        for cluster_id in cluster_ids {
            let (mut socket, _) = listener.accept().await.unwrap();
            Request::read_async(&mut socket).await.unwrap();
            let mut response = Response::new(200, "").with_header("Connection", "close");
            if let Some(cluster_id) = cluster_id {
                response = response.with_header(CLUSTER_ID_HEADER, cluster_id);
            }
            socket.write_all(&response.encode()).await.unwrap();
        }
    });
    host
}

#[tokio::test]
async fn a_discovered_node_is_admitted_until_it_fails() {
    let configured = serve_cluster_ids(&[Some("ours")]).await;
    let discovered = serve_cluster_ids(&[None, Some("ours"), Some("theirs")]).await;
    let pool = make_pool(&configured);
    set_voters(&pool, &[("1", ""), ("2", &format!("http://{discovered}"))]);
    // Only a configured node determines the expected cluster.
    for host in [&configured, &discovered] {
        pool.identify_cluster(host, HEALTH_CHECK_TIMEOUT_MAX).await.unwrap();
    }
    pool.admit(&configured).await.unwrap();
    assert!(matches!(
        pool.admit(&discovered).await,
        Err(AdmissionError::Unidentified)
    ));
    pool.admit(&discovered).await.unwrap();
    pool.admit(&discovered).await.unwrap();
    pool.fail_over_from(&discovered);
    assert!(matches!(
        pool.admit(&discovered).await,
        Err(AdmissionError::OtherCluster)
    ));
}

#[tokio::test]
async fn a_new_cluster_id_ends_earlier_admissions() {
    let configured = serve_cluster_ids(&[Some("old"), Some("new")]).await;
    let discovered = serve_cluster_ids(&[Some("old"), Some("old")]).await;
    let pool = make_pool(&configured);
    set_voters(&pool, &[("1", ""), ("2", &format!("http://{discovered}"))]);
    for is_admitted in [true, false] {
        pool.identify_cluster(&configured, HEALTH_CHECK_TIMEOUT_MAX)
            .await
            .unwrap();
        assert_eq!(pool.admit(&discovered).await.is_ok(), is_admitted);
    }
}

#[tokio::test]
async fn late_response_to_a_health_check_extends_the_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let pool = make_pool(&format!("{host},ready:1"));
    let respond_when_overdue = async {
        let (mut socket, _) = listener.accept().await.unwrap();
        Request::read_async(&mut socket).await.unwrap();
        pool.wait_until_unresponsive(&host, Duration::MAX).await;
        socket.write_all(&Response::new(200, "").encode()).await.unwrap();
    };
    let both = async { tokio::join!(pool.check_health(host.clone()), respond_when_overdue) };
    let ((_, health), ()) = tokio::time::timeout(Duration::from_secs(60), both).await.unwrap();
    assert_eq!(health, Health::Ready);
    assert!(pool.health_check_timeout(&host) > 2 * HEALTH_CHECK_TIMEOUT_MIN);
    assert_eq!(pool.health_check_timeout("ready:1"), HEALTH_CHECK_TIMEOUT_MIN);
    assert!(pool.has_slow_host(&pool.url(&host, "db/query")));
}

#[tokio::test(start_paused = true)]
async fn connect_timeout_is_extended_for_a_node_that_exceeded_it() {
    // The TLS handshake is part of connecting, and these listeners never respond to it.
    let listeners = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [first, second] = listeners
        .each_ref()
        .map(|listener| listener.local_addr().unwrap().to_string());
    let pool = make_pool(&format!("https://{first},{second}"));
    for (host, expected_s) in [(&first, 1), (&first, 12), (&second, 1)] {
        let started = tokio::time::Instant::now();
        let request = pool.request(Method::GET, &pool.url(host, "status"));
        assert!(pool.send(request).await.unwrap_err().is_connect());
        assert_eq!(started.elapsed().as_secs(), expected_s);
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_node_has_a_limited_time_to_recover() {
    let pool = make_pool("a:1");
    let change_health = async {
        for health in [Health::Unresponsive, Health::Ready, Health::Unresponsive] {
            tokio::time::sleep(Duration::from_secs(20)).await;
            pool.nodes.send_if_modified(|nodes| nodes.record_health("a:1", health));
        }
    };
    let started = tokio::time::Instant::now();
    tokio::join!(
        pool.wait_until_unresponsive("a:1", Duration::from_secs(30)),
        change_health
    );
    assert_eq!(started.elapsed(), Duration::from_secs(90));
}
