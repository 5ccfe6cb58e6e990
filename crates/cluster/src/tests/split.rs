//! Tests that single-node clusters find each other through discovery before they serve.

use std::io;
use std::sync::{Arc, Mutex};

use net::BoxFuture;
use tokio::net::TcpListener;

use super::{TestNode, with_timeout};
use crate::registry::{LeaderRecord, Registry, make_leader_record};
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
        Box::pin(async { Ok(self.0.lock().unwrap().last().cloned()) })
    }

    fn create<'a>(&'a self, _: &'a LeaderRecord) -> BoxFuture<'a, io::Result<bool>> {
        Box::pin(async { Ok(false) })
    }

    fn write<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<()>> {
        self.0.lock().unwrap().push(record.clone());
        Box::pin(async { Ok(()) })
    }
}

async fn check(node: &TestNode, plan: &FormationPlan) -> Result<(), Error> {
    with_timeout(split::check_at_startup(plan, &node.node, &node.client, &node.service)).await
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
    let record = make_leader_record(&serving.node, &serving.service);
    let key = KeyHistory::new(record.clone());
    let plan = FormationPlan::DiscoverLeader(key.clone());
    assert_finds(check(&stray, &plan).await, &serving);
    assert_eq!(key.read().await.unwrap(), Some(record));
}
