//! Tests node discovery. The same command line must work for a node's first start, for restarts and for adding nodes.

mod name_server;
pub mod stores;

use std::path::PathBuf;

use crate::auto_backup::write_backup_config;
use crate::support::server::{temp_data_dir, write_users_file};
use fake_bucket::TestBucket;
use launcher::{Addresses, TestServer, free_port};
use name_server::NameServer;
use stores::FakeKvStore;

/// The directory, addresses and arguments of a node, so that it can be restarted.
struct Machine {
    _temp_dir: tempfile::TempDir,
    dir: PathBuf,
    addresses: Addresses,
    args: Vec<String>,
}

impl Machine {
    fn new(name: &str, addresses: Addresses, args: &[&str]) -> Self {
        let (temp_dir, dir) = temp_data_dir();
        let args = [&["-node-id", name], args].concat();
        Self {
            _temp_dir: temp_dir,
            dir,
            addresses,
            args: args.into_iter().map(str::to_owned).collect(),
        }
    }

    fn start(&self) -> TestServer {
        let args: Vec<&str> = self.args.iter().map(String::as_str).collect();
        TestServer::spawn(&self.dir, &self.addresses, &args)
    }
}

/// Waits until all nodes are ready and members of the same cluster, and returns the cluster ID.
async fn wait_for_cluster(nodes: &[TestServer]) -> String {
    let mut ids = Vec::new();
    for node in nodes {
        node.wait_ready().await;
        node.wait_for("/status?key=store.nodes", |response| {
            response
                .json()
                .as_array()
                .is_some_and(|known| known.len() == nodes.len())
        })
        .await;
        ids.push(node.get("/status?key=store.cluster_id").await.body);
    }
    ids.dedup();
    assert_eq!(ids.len(), 1, "one cluster");
    ids.remove(0)
}

/// Starts three nodes concurrently, restarts one, restarts all three, and then adds a fourth. `grow` is called before
/// the fourth node starts, to make that node discoverable (e.g. by adding a DNS record).
async fn run_cluster_lifecycle(machines: [Machine; 4], grow: impl FnOnce()) {
    let [first, second, third, fourth] = &machines;
    let mut nodes = Vec::from([first, second, third].map(Machine::start));
    let id = wait_for_cluster(&nodes).await;
    let written = nodes[0]
        .post_text("/db/execute", r#"["CREATE TABLE t (a)","INSERT INTO t VALUES(7)"]"#)
        .await;
    assert!(written.contains("last_insert_id"), "{written}");

    nodes.remove(1).stop().await;
    nodes.insert(1, second.start());
    assert_eq!(wait_for_cluster(&nodes).await, id);

    drop(nodes);
    let mut nodes = Vec::from([third, first, second].map(Machine::start));
    assert_eq!(wait_for_cluster(&nodes).await, id);

    grow();
    nodes.push(fourth.start());
    assert_eq!(wait_for_cluster(&nodes).await, id);
    let read = nodes[3]
        .post_text("/db/query?level=linearizable", r#"["SELECT a FROM t"]"#)
        .await;
    assert!(read.contains(r#""values":[[7]]"#), "{read}");
}

/// Returns the addresses of four nodes whose Raft addresses have different loopback IP addresses but the same port, as
/// if the nodes ran on separate machines.
fn addresses_with_same_raft_port() -> [Addresses; 4] {
    loop {
        let port = free_port();
        let others: Vec<_> = (2..=4)
            .filter_map(|host| std::net::TcpListener::bind(("127.0.0.".to_owned() + &host.to_string(), port)).ok())
            .collect();
        if others.len() == 3 {
            return [1, 2, 3, 4].map(|host| Addresses {
                raft: format!("127.0.0.{host}:{port}"),
                ..Addresses::free()
            });
        }
    }
}

#[tokio::test]
async fn cluster_forms_and_grows_with_dns() {
    let names = NameServer::start().await;
    names.set_a_records("nodes.test", &["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
    let config = format!(r#"{{"name":"nodes.test","server":"{}"}}"#, names.address);
    let args = ["-disco-mode=dns", "-disco-config", &config, "-bootstrap-expect=3"];
    let mut number = 0;
    let machines = addresses_with_same_raft_port().map(|addresses| {
        number += 1;
        Machine::new(&format!("n{number}"), addresses, &args)
    });
    let all = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"];
    run_cluster_lifecycle(machines, || names.set_a_records("nodes.test", &all)).await;
}

#[tokio::test]
async fn cluster_forms_and_grows_with_dns_srv() {
    let names = NameServer::start().await;
    names.set_a_records("here.test", &["127.0.0.1"]);
    let addresses = [(); 4].map(|()| Addresses::free());
    let ports: Vec<u16> = addresses
        .iter()
        .map(|addresses| addresses.raft.rsplit(':').next().unwrap().parse().unwrap())
        .collect();
    names.set_srv_records("_raft._tcp.nodes.test", "here.test", &ports[..3]);
    let config = format!(
        r#"{{"name":"nodes.test","service":"raft","server":"{}"}}"#,
        names.address
    );
    // Enable authentication, as the Helm chart does.
    let temp_dir = tempfile::tempdir().unwrap();
    let users = write_users_file(&temp_dir);
    let args = ["-disco-mode=dns-srv", "-disco-config", &config, "-bootstrap-expect=3"];
    let args = [&users.each_ref().map(String::as_str)[..], &args].concat();
    let mut number = 0;
    let machines = addresses.map(|addresses| {
        number += 1;
        Machine::new(&format!("n{number}"), addresses, &args)
    });
    run_cluster_lifecycle(machines, || {
        names.set_srv_records("_raft._tcp.nodes.test", "here.test", &ports)
    })
    .await;
}

#[tokio::test]
async fn cluster_forms_and_grows_with_consul() {
    let store = FakeKvStore::start().await;
    // Test environment variable expansion with a variable that is always set.
    let config = format!(r#"{{"address":"{}","token":"$PATH"}}"#, store.address);
    let temp_dir = tempfile::tempdir().unwrap();
    let users = write_users_file(&temp_dir);
    let args = ["-disco-mode=consul-kv", "-disco-key=test", "-disco-config", &config];
    let args = [&users.each_ref().map(String::as_str)[..], &args].concat();
    run_cluster_lifecycle(make_four_machines(&args), || ()).await;
    let (key, value) = store.only_entry();
    assert_eq!(key, "test/leader");
    assert!(value["addr"].is_string() && value["api_addr"].is_string(), "{value}");
}

#[tokio::test]
async fn cluster_forms_and_grows_with_etcd() {
    let store = FakeKvStore::start().await;
    // Nothing listens on the first etcd endpoint, so the nodes must fall back to the second.
    let config = format!(
        r#"{{"endpoints":["{}","{}"],"username":"quorlite","password":"secret"}}"#,
        Addresses::free().http,
        store.address
    );
    let args = ["-disco-mode=etcd-kv", "-disco-key=test", "-disco-config", &config];
    run_cluster_lifecycle(make_four_machines(&args), || ()).await;
    let (key, value) = store.only_entry();
    assert_eq!(key, "/test/leader");
    assert!(value["addr"].is_string() && value["api_addr"].is_string(), "{value}");
}

/// etcd keeps every revision by default. Source: <https://etcd.io/docs/v3.5/op-guide/maintenance/>.
#[tokio::test]
async fn leader_does_not_rewrite_an_unchanged_key() {
    let store = FakeKvStore::start().await;
    let config = format!(r#"{{"endpoints":["{}"]}}"#, store.address);
    let machine = Machine::new(
        "n1",
        Addresses::free(),
        &["-disco-mode=etcd-kv", "-disco-config", &config],
    );
    let node = machine.start();
    test_wait::wait_until("the leader's key", || store.count_requests("/v3/kv/put") == 1).await;
    node.stop().await;
    // A leader checks the key as soon as it is elected.
    let reads = store.count_requests("/v3/kv/range");
    let node = machine.start();
    node.wait_ready().await;
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    assert!(store.count_requests("/v3/kv/range") > reads);
    assert_eq!(store.count_requests("/v3/kv/put"), 1);
}

fn make_four_machines(args: &[&str]) -> [Machine; 4] {
    ["n1", "n2", "n3", "n4"].map(|name| Machine::new(name, Addresses::free(), args))
}

/// A leader that restarts with an empty data directory finds its own stale address in etcd. The node must ignore that
/// address and rejoin the existing cluster, without downloading the `-auto-restore` backup.
#[tokio::test]
async fn wiped_leader_rejoins_its_cluster() {
    let store = FakeKvStore::start().await;
    let config = format!(r#"{{"endpoints":["{}"]}}"#, store.address);
    let args = ["-disco-mode=etcd-kv", "-disco-config", &config];
    let mut machines = make_four_machines(&args);
    let mut nodes: Vec<TestServer> = machines[..3].iter().map(Machine::start).collect();
    let id = wait_for_cluster(&nodes).await;
    let leader = nodes[0]
        .wait_for("/leader", |response| response.status == 200)
        .await
        .json();
    let position = machines[..3]
        .iter()
        .position(|machine| leader["id"] == machine.args[1])
        .unwrap();
    drop(nodes.remove(position));
    std::fs::remove_dir_all(&machines[position].dir).unwrap();
    // The bucket is empty, so a download at startup would be fatal.
    let bucket = TestBucket::start().await;
    let config_dir = tempfile::tempdir().unwrap();
    let restore = write_backup_config(&config_dir, &bucket, "");
    machines[position]
        .args
        .push(format!("-auto-restore={}", restore.display()));
    nodes.insert(position, machines[position].start());
    assert_eq!(wait_for_cluster(&nodes).await, id);
}

#[tokio::test]
async fn node_warns_when_dns_points_to_another_cluster() {
    let names = NameServer::start().await;
    names.set_a_records("nodes.test", &["127.0.0.1", "127.0.0.2"]);
    let [first, second, ..] = addresses_with_same_raft_port();
    let other = second.raft.clone();
    let foreign = Machine::new("other", second, &[]);
    let foreign = foreign.start();
    foreign.wait_ready().await;
    let mut machine = Machine::new("n1", first, &[]);
    let node = machine.start();
    node.wait_ready().await;
    let replica = Machine::new("n2", Addresses::free(), &["-raft-non-voter", "-join", &node.raft]);
    replica.start().wait_ready().await;
    node.stop().await;
    let config = format!(r#"{{"name":"nodes.test","server":"{}"}}"#, names.address);
    let args = ["-disco-mode=dns", "-disco-config", &config, "-bootstrap-expect=2"];
    machine.args.extend(args.map(str::to_owned));
    // The node is not the only member of its cluster, so it keeps running.
    let node = machine.start();
    node.wait_ready().await;
    let expected = format!("ignoring addresses that belong to other clusters: {other} (cluster ");
    node.wait_for_log(&expected).await;
    // Poll the status instead of reading it once, because each DNS lookup clears the warning before setting it again.
    node.wait_for("/status?key=disco", |response| response.body.contains(&expected))
        .await;
}

#[tokio::test]
async fn single_nodes_that_share_a_discovery_key_do_not_all_serve() {
    let store = FakeKvStore::start().await;
    let config = format!(r#"{{"endpoints":["{}"]}}"#, store.address);
    let args = ["-disco-mode=etcd-kv", "-disco-config", &config];
    let mut machines = ["n1", "n2"].map(|name| Machine::new(name, Addresses::free(), &[]));
    for machine in &mut machines {
        // Each node first forms its own cluster.
        let node = machine.start();
        node.wait_ready().await;
        node.stop().await;
        machine.args.extend(args.map(str::to_owned));
    }
    let [mut first, mut second] = machines.each_ref().map(Machine::start);
    let status = tokio::select! {
        status = first.wait_for_exit() => status,
        status = second.wait_for_exit() => status,
    };
    let logs = first.log() + &second.log();
    assert_eq!(status.code(), Some(1), "{logs}");
    assert!(logs.contains("this node already has its own data"), "{logs}");
}

#[tokio::test]
async fn clusters_that_share_a_discovery_key_log_a_warning() {
    let store = FakeKvStore::start().await;
    let config = format!(r#"{{"endpoints":["{}"]}}"#, store.address);
    let args = ["-disco-mode=etcd-kv", "-disco-config", &config];
    // Each node first forms its own cluster, with a read replica.
    let nodes = ["n1", "n2"].map(async |name| {
        let mut machine = Machine::new(name, Addresses::free(), &[]);
        let node = machine.start();
        node.wait_ready().await;
        let replica = Machine::new("replica", Addresses::free(), &["-raft-non-voter", "-join", &node.raft]);
        replica.start().wait_ready().await;
        node.stop().await;
        machine.args.extend(args.map(str::to_owned));
        let node = machine.start();
        node.wait_ready().await;
        (machine, node)
    });
    let [(_first, first), (_second, second)] = {
        let [first, second] = nodes;
        [first.await, second.await]
    };
    let warning = "another cluster uses the same discovery key";
    tokio::join!(second.wait_for_log(warning), first.wait_for_log(warning));
}

#[tokio::test]
async fn bootstrapping_node_reports_which_nodes_are_missing() {
    let names = NameServer::start().await;
    names.set_a_records("nodes.test", &["127.0.0.1", "127.0.0.2"]);
    let [addresses, ..] = addresses_with_same_raft_port();
    let other = addresses.raft.replace("127.0.0.1", "127.0.0.2");
    let config = format!(r#"{{"name":"nodes.test","server":"{}"}}"#, names.address);
    let args = ["-disco-mode=dns", "-disco-config", &config, "-bootstrap-expect=2"];
    let node = Machine::new("n1", addresses, &args).start();
    let expected = format!("1 of 2 nodes announced themselves (n1); no response from {other}");
    let ready = node
        .wait_for("/readyz", |response| response.body.contains("waiting"))
        .await;
    assert_eq!(
        (ready.status, ready.body),
        (
            503,
            format!("[+]node ok\n[+]leader does not exist\n[+]waiting for a cluster: {expected}")
        )
    );
    assert_eq!(node.get("/status?key=cluster.waiting").await.json(), expected);
    node.wait_for_log(&expected).await;
    let disco = node.get("/status?key=disco").await.json();
    assert_eq!((&disco["mode"], &disco["name"]), (&"dns".into(), &"nodes.test".into()));
    assert_eq!(disco["last_addresses"].as_array().map(Vec::len), Some(2));
    assert!(disco["last_contact"].is_string());
}
