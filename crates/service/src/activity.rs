//! Collects statement statistics, running queries, recent events and current problems from all members of the cluster.
//!
//! Each node knows only its own activity. A follower forwards most statements to the leader, for example, so its own
//! statistics would hide the application's load. The node that receives a client's request therefore queries every
//! member, and combines the responses. A member that does not respond is named in the result instead of failing it,
//! because this information matters most during an outage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use sqlite::statistics::StatementStatistics;
use store::Node;
use store::events;
use store::member::Peer;

use crate::caller::{Caller, audit};
use crate::error::{Error, FailureKind};
use crate::ingress::Ingress;
use crate::peers::{PeerError, Peers};
use crate::problems::{self, Problem, ProblemKind, ReportedProblem};
use crate::read::Reads;

pub use crate::peers::{ActivityRequest, NodeActivity, QueryKind, QuerySummary, ReadCount};
pub use sqlite::statistics::{StatementCounters, StatementSummary, StatisticsSnapshot};
pub use store::events::ReportedEvent;

/// Maximum number of members to query at a time. Each response can take about a megabyte (invariant D12).
const CONCURRENT_REQUESTS_MAX: usize = 8;

/// Maximum number of queries in a [`NodeActivity`], and maximum length of their SQL. Together, they limit its size.
const REPORTED_QUERIES_MAX: usize = 200;
const REPORTED_SQL_BYTES_MAX: usize = 4096;

/// Whether a member has responded to an [`ActivityRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberResponse {
    /// The member's name.
    pub name: String,
    /// Why the member's activity is missing, or `None` if it is included.
    pub error: Option<String>,
}

/// The combined activity of several nodes.
#[derive(Clone, Debug)]
pub struct ClusterActivity {
    /// The sum of the statement statistics.
    pub statistics: StatisticsSnapshot,
    /// The events, oldest first.
    pub events: Vec<ReportedEvent>,
    /// The reads and writes in progress, each with the name of its node, in the order of [`QuerySummary::rank`].
    pub queries: Vec<(String, QuerySummary)>,
    /// The number of reads and writes in progress, including any that `queries` omits.
    pub query_count: u64,
    /// Whether a member found and canceled [`ActivityRequest::cancels_query`].
    pub has_canceled_query: bool,
    /// The problems, most urgent first. A member that has not responded is listed as unreachable.
    pub problems: Vec<ReportedProblem>,
    /// The history of the number of reads, by the name of the member.
    pub read_counts: BTreeMap<String, Vec<ReadCount>>,
    /// The members that were queried, sorted by name.
    pub members: Vec<MemberResponse>,
}

impl ClusterActivity {
    /// Returns the `activity` of the node `name` alone.
    pub fn from_node(name: &str, activity: NodeActivity) -> Self {
        let name = name.to_owned();
        Self {
            statistics: activity.statistics.unwrap_or_default(),
            events: events::merge(activity.events.into_iter().map(|it| (name.clone(), it)).collect()),
            problems: problems::merge(activity.problems.into_iter().map(|it| (name.clone(), it)).collect()),
            queries: activity.queries.into_iter().map(|it| (name.clone(), it)).collect(),
            query_count: activity.query_count,
            has_canceled_query: activity.has_canceled_query,
            read_counts: BTreeMap::from([(name.clone(), activity.read_counts)]),
            members: vec![MemberResponse { name, error: None }],
        }
    }
}

/// Reports the activity of this node or of the whole cluster, and cancels queries.
pub struct ActivityMonitor {
    node: Node,
    peers: Arc<dyn Peers>,
    reads: Arc<Reads>,
    ingress: Ingress,
}

impl ActivityMonitor {
    pub(crate) fn new(node: Node, peers: Arc<dyn Peers>, reads: Arc<Reads>, ingress: Ingress) -> Self {
        Self {
            node,
            peers,
            reads,
            ingress,
        }
    }

    /// Cancels the read or write with this ID. Returns false if it has finished or can no longer be canceled.
    pub fn cancel_query(&self, id: u64) -> bool {
        self.reads.queries.cancel(id) || self.node.proposal_queue().cancel_write(id)
    }

    /// Returns the reads and writes that are in progress on this node, oldest first.
    pub fn list_queries(&self) -> Vec<QuerySummary> {
        let to_ns = |age: Duration| u64::try_from(age.as_nanos()).unwrap_or(u64::MAX);
        let reads = self.reads.queries.all().into_iter().map(|read| QuerySummary {
            id: read.id,
            kind: QueryKind::Read.into(),
            sql: read.sql(),
            age_ns: to_ns(read.started_at.elapsed()),
            client: read.client.map(|client| client.to_string()),
        });
        let writes = self.node.proposal_queue().active_writes().into_iter().map(|write| {
            let kind = match (write.is_read_only, write.is_running) {
                (true, _) => QueryKind::Read,
                (false, true) => QueryKind::Write,
                (false, false) => QueryKind::WaitingWrite,
            };
            QuerySummary {
                id: write.id,
                kind: kind.into(),
                sql: write.sql,
                age_ns: to_ns(write.age),
                client: write.client.map(|client| client.to_string()),
            }
        });
        let mut queries: Vec<QuerySummary> = reads.chain(writes).collect();
        queries.sort_by_key(|query| query.id);
        queries
    }

    /// Carries out `request` on this node.
    pub fn report(&self, request: ActivityRequest) -> NodeActivity {
        let mut activity = NodeActivity::default();
        if request.resets_statistics {
            self.node.reader().statement_statistics().reset();
        }
        if let Some(id) = request.cancels_query {
            activity.has_canceled_query = self.cancel_query(id);
        }
        if request.wants_queries {
            let mut queries = self.list_queries();
            activity.query_count = queries.len() as u64;
            queries.sort_by_key(QuerySummary::rank);
            queries.truncate(REPORTED_QUERIES_MAX);
            for QuerySummary { sql, .. } in &mut queries {
                sql.truncate(sql.floor_char_boundary(REPORTED_SQL_BYTES_MAX));
            }
            activity.queries = queries;
        }
        if request.wants_statistics {
            activity.statistics = Some(self.node.reader().statement_statistics().snapshot());
        }
        if request.wants_events {
            activity.events = self.node.events().list();
        }
        if request.wants_problems {
            activity.problems = self.node.monitor().list_problems();
        }
        if request.wants_read_counts
            && let Some(list_read_counts) = self.ingress.read_history.get()
        {
            activity.read_counts = list_read_counts();
        }
        activity
    }

    /// Carries out `request` on the member named `only`, or on all members, and combines their responses. Waits for at
    /// most the caller's timeout for each member.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if no member is named `only`.
    pub async fn collect(
        &self,
        caller: &Caller,
        request: ActivityRequest,
        only: Option<&str>,
    ) -> Result<ClusterActivity, Error> {
        let me = self.node.peer();
        // Include this node even if it has not joined yet or was removed.
        let others = self.node.membership().members().into_iter().map(|member| member.peer);
        let mut peers: Vec<Peer> = others.filter(|peer| peer.id != me.id).chain([me.clone()]).collect();
        peers.retain(|peer| only.is_none_or(|name| peer.name == name));
        if let Some(name) = only
            && peers.is_empty()
        {
            let message = format!("node {name} is not a member of the cluster; `quorlite status` lists the members");
            return Err(Error::new(FailureKind::Rejected, message));
        }
        let fetch = |peer| self.fetch_activity(peer, request, caller.timeout);
        let requests: Vec<_> = peers.into_iter().map(fetch).collect();
        let mut responses = stream::iter(requests).buffer_unordered(CONCURRENT_REQUESTS_MAX);
        let statistics = StatementStatistics::default();
        let mut reports = Vec::new();
        let mut problems = Vec::new();
        let mut members = Vec::new();
        let mut queries = Vec::new();
        let mut read_counts = BTreeMap::new();
        let mut query_count = 0;
        let mut has_canceled_query = false;
        while let Some((name, response)) = responses.next().await {
            let error = response.as_ref().err().map(PeerError::to_string);
            if request.wants_problems
                && let Err(error) = &response
            {
                let now_us = self.node.monitor().problems().now_us();
                let mut problem = Problem::new(ProblemKind::NodeUnreachable, &name, now_us, &error.to_string());
                if error.is_timeout() {
                    problem.description += "; if the network is only slow, raise -raft-heartbeat-timeout";
                }
                // This report comes first, because the members' own reports do not include the error.
                problems.insert(0, (me.name.clone(), problem));
            }
            let activity = response.unwrap_or_default();
            problems.extend(activity.problems.into_iter().map(|problem| (name.clone(), problem)));
            statistics.merge(&activity.statistics.unwrap_or_default());
            reports.extend(activity.events.into_iter().map(|event| (name.clone(), event)));
            queries.extend(activity.queries.into_iter().map(|query| (name.clone(), query)));
            query_count = activity.query_count.saturating_add(query_count);
            has_canceled_query |= activity.has_canceled_query;
            read_counts.insert(name.clone(), activity.read_counts);
            members.push(MemberResponse { name, error });
        }
        queries.sort_by_key(|(_, query)| query.rank());
        members.sort_by(|a, b| a.name.cmp(&b.name));
        if request.resets_statistics {
            audit(&self.ingress.access, caller, "reset the statement statistics", &Ok(()));
        }
        Ok(ClusterActivity {
            statistics: statistics.snapshot(),
            events: events::merge(reports),
            queries,
            query_count,
            has_canceled_query,
            problems: problems::merge(problems),
            read_counts,
            members,
        })
    }

    /// Returns the name of `peer`, and its response to `request`.
    async fn fetch_activity(
        &self,
        peer: Peer,
        request: ActivityRequest,
        timeout: Duration,
    ) -> (String, Result<NodeActivity, PeerError>) {
        let response = if peer.id == self.node.peer().id {
            Ok(self.report(request))
        } else {
            self.peers.fetch_activity(&peer.address, request, timeout).await
        };
        (peer.name, response)
    }
}
