//! Tests that single-node clusters find each other through discovery before they serve.

use std::io;
use std::sync::Arc;

use net::BoxFuture;
use parking_lot::Mutex;
use service::testing::TEST_TIMEOUT;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::{TestNode, with_timeout};
use crate::registry::{LeaderRecord, Registry, make_leader_record};
use crate::search::TargetSource;
use crate::tests::API_URL;
use crate::{Error, FormationPlan, split};

/// A leader key that keeps all of its values, oldest first.
struct KeyHistory(Mutex<Vec<LeaderRecord>>);

impl KeyHistory {
    fn new(record: LeaderRecord) -> Arc<Self> {
        Arc::new(Self(Mutex::new(vec![record])))
    }
}

impl Registry for KeyHistory {
    fn location(&self) -> String {
        "key in memory".to_owned()
    }

    fn read(&self) -> BoxFuture<'_, io::Result<Option<LeaderRecord>>> {
        Box::pin(async { Ok(self.0.lock().last().cloned()) })
    }

    fn create<'a>(&'a self, _: &'a LeaderRecord) -> BoxFuture<'a, io::Result<bool>> {
        Box::pin(async { Ok(false) })
    }

    fn write<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<()>> {
        self.0.lock().push(record.clone());
        Box::pin(async { Ok(()) })
    }
}

async fn check(node: &TestNode, plan: &FormationPlan) -> Result<(), Error> {
    with_timeout(split::check_other_clusters(plan, 2, &node.node, &node.client, API_URL)).await
}

fn assert_finds(checked: Result<(), Error>, other: &TestNode) {
    let is_found = matches!(&checked, Err(Error::SingleNodeCluster { target, .. }) if target == other.address());
    assert!(is_found, "{checked:?}");
}

#[tokio::test]
async fn node_is_found_while_it_probes_a_dead_address_in_the_key() {
    let early = TestNode::start_leader("n1").await;
    let late = TestNode::start_leader("n2").await;
    let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let plan = FormationPlan::DiscoverLeader(KeyHistory::new(LeaderRecord {
        addr: frozen.local_addr().unwrap().to_string(),
        ..LeaderRecord::default()
    }));
    let check_late = async {
        let _probe = frozen.accept().await.unwrap();
        check(&late, &plan).await
    };
    tokio::select! {
        checked = check(&early, &plan) => panic!("the first check ended early: {checked:?}"),
        checked = check_late => assert_finds(checked, &early),
    }
}

#[tokio::test]
async fn node_gives_the_key_back_to_the_other_cluster() {
    let serving = TestNode::start_leader("n1").await;
    let stray = TestNode::start_leader("n2").await;
    let record = make_leader_record(&serving.node, API_URL);
    let key = KeyHistory::new(record.clone());
    let plan = FormationPlan::DiscoverLeader(key.clone());
    assert_finds(check(&stray, &plan).await, &serving);
    assert_eq!(key.read().await.unwrap(), Some(record));
}

/// Returns the given responses in order, and then fails.
struct ScriptedDns(Mutex<std::vec::IntoIter<io::Result<Vec<String>>>>);

impl TargetSource for ScriptedDns {
    fn location(&self) -> String {
        "a test".to_owned()
    }

    fn resolve_addresses(&self) -> BoxFuture<'_, io::Result<Vec<String>>> {
        let response = self.0.lock().next();
        Box::pin(async { response.unwrap_or(Err(io::ErrorKind::NotFound.into())) })
    }
}

fn make_dns_plan(responses: Vec<io::Result<Vec<String>>>) -> FormationPlan {
    FormationPlan::Bootstrap {
        targets: Arc::new(ScriptedDns(Mutex::new(responses.into_iter()))),
        timeout: TEST_TIMEOUT,
    }
}

#[tokio::test]
async fn lookup_is_repeated_until_dns_lists_the_expected_nodes() {
    let node = TestNode::start_leader("n1").await;
    let other = TestNode::start_leader("n2").await;
    let plan = make_dns_plan(vec![
        Err(io::ErrorKind::NotFound.into()),
        Ok(vec![node.address().to_owned()]),
        Ok(vec![node.address().to_owned(), other.address().to_owned()]),
    ]);
    assert_finds(check(&node, &plan).await, &other);
}

#[tokio::test]
async fn node_serves_if_the_lookup_keeps_failing() {
    let node = TestNode::start_leader("n1").await;
    tokio::time::pause();
    let started_at = Instant::now();
    check(&node, &make_dns_plan(Vec::new())).await.unwrap();
    let timeout = node.node.membership().progress_timeout();
    assert!((timeout..2 * timeout).contains(&started_at.elapsed()));
}
