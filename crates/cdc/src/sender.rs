//! Sends documents in order, each until it is delivered, as long as this node leads.

use std::io::{self, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use http::json::changes::{Parts, View, write_gap};
use http::json::writer::{Pretty, Writer};
use reqwest::StatusCode;
use reqwest::header::CONTENT_TYPE;
use service::changes::{CdcSink, ChangeReader, Kept};
use service::{HeldMemory, Service};
use store::Node;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::config::{Config, Endpoint};

/// Interval at which a node looks whether it leads.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Interval at which the last delivered entry is written to a file.
const STORE_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum time for the cluster to begin to capture changes, before it is asked again.
const CAPTURE_TIME_MAX: Duration = Duration::from_secs(10);

/// Pause before changes are read again that could not be read.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// Bytes from which a document is sent, however few writes it has.
const DOCUMENT_BYTES: usize = 4 * 1024 * 1024;

/// Sends the changes that a node keeps.
pub struct Sender {
    config: Config,
    view: View,
    node: Node,
    service: Service,
    /// When the last delivered entry was written to a file, and that entry.
    stored: (Instant, u64),
    /// The place within the entry that was added last.
    parts: Parts,
}

/// Changes that are to be sent together.
struct Document {
    json: Writer,
    /// Groups in the document.
    groups: usize,
    /// The last entry of which everything is in this document or an earlier one.
    complete_through: u64,
    /// When the document must be sent.
    due: Instant,
}

/// The end of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    Delivered,
    /// Given up after the last attempt.
    Dropped,
    /// This node no longer leads, or stops.
    Interrupted,
}

impl Sender {
    /// Creates the sender for the changes of `node`.
    pub fn new(config: Config, node: Node, service: Service) -> Self {
        let filter = config.table_filter.clone();
        let view = View {
            tables: Box::new(move |table| filter.as_ref().is_none_or(|filter| filter.is_match(table))),
            has_schema: false,
            row_ids_only: config.row_ids_only,
        };
        node.changes().await_delivery(config.mark_interval);
        service.cdc().set_sink(CdcSink {
            endpoint: config.endpoint.name(),
            service_id: config.service_id.clone(),
            last_error: None,
        });
        Self {
            stored: (Instant::now(), node.changes().delivered()),
            config,
            view,
            node,
            service,
            parts: Parts::default(),
        }
    }

    /// Runs until the sender of `stop` is gone.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        info!(endpoint = self.config.endpoint.name(), "row changes are sent");
        while stop.has_changed().is_ok() {
            self.store_delivered(false);
            if self.node.leads() && self.service.capture_changes(CAPTURE_TIME_MAX).await.is_ok() {
                self.lead(&mut stop).await;
            }
            tokio::select! {
                () = tokio::time::sleep(LEADER_CHECK_INTERVAL) => {}
                _ = stop.changed() => {}
            }
        }
        self.store_delivered(true);
    }

    /// Sends changes for as long as this node leads.
    async fn lead(&mut self, stop: &mut watch::Receiver<()>) {
        let changes = self.node.changes().clone();
        if changes.delivered() == 0 {
            // The first start: what was written before is not missed.
            let applied = self.node.applied();
            changes.set_delivered(match changes.begins_after() {
                0 => applied,
                begin => begin,
            });
        }
        let mut reader = changes.read_after(changes.delivered());
        self.parts = Parts::default();
        while let Some(document) = self.next_document(&mut reader, stop).await {
            let delivery = match document.groups {
                0 => Delivery::Delivered,
                _ => {
                    // Each attempt sends a copy.
                    let mut memory = HeldMemory::default();
                    memory.set(2 * document.json.out.len());
                    self.deliver(document.json.out, stop).await
                }
            };
            match delivery {
                Delivery::Delivered => changes.set_delivered(document.complete_through),
                Delivery::Dropped => {}
                Delivery::Interrupted => return,
            }
        }
    }

    /// Collects changes until a document is full or due; `None` once this node no longer leads, captures no changes, or stops.
    async fn next_document(&mut self, reader: &mut ChangeReader, stop: &mut watch::Receiver<()>) -> Option<Document> {
        let mut document = self.begin_document(reader.position());
        let mut has_warned = false;
        loop {
            if !self.node.leads() || !self.node.captures_changes() || stop.has_changed().is_err() {
                return None;
            }
            // Nothing may follow for long on what was delivered last.
            self.store_delivered(false);
            let is_all = match self.fill(&mut document, reader) {
                Ok(is_all) => is_all,
                // The changes before the error are sent first.
                Err(_) if document.groups > 0 => false,
                Err(error) => {
                    if !std::mem::replace(&mut has_warned, true) {
                        warn!(%error, "row changes cannot be read, and wait");
                    }
                    self.service.cdc().set_error(Some(format!("read row changes: {error}")));
                    self.pause(READ_PAUSE, stop).await;
                    continue;
                }
            };
            let is_due = match document.groups {
                // Nothing of it is for the endpoint.
                0 => is_all && document.complete_through > self.node.changes().delivered(),
                _ => !is_all || Instant::now() >= document.due,
            };
            if is_due {
                document.json.end_array();
                document.json.end_object();
                return Some(document);
            }
            if is_all {
                let until = match document.groups {
                    0 => Instant::now() + LEADER_CHECK_INTERVAL,
                    _ => document.due.min(Instant::now() + LEADER_CHECK_INTERVAL),
                };
                tokio::select! {
                    () = reader.wait() => {}
                    () = tokio::time::sleep_until(until) => {}
                    _ = stop.changed() => return None,
                }
            }
        }
    }

    /// Adds changes until the document is full. Returns true if there are no more for now.
    fn fill(&mut self, document: &mut Document, reader: &mut ChangeReader) -> io::Result<bool> {
        while document.groups < self.config.batch_groups_max && document.json.out.len() < DOCUMENT_BYTES {
            let mut memory = HeldMemory::default();
            let Some(kept) = reader.read_next(&self.view, &mut memory)? else {
                document.complete_through = reader.position();
                return Ok(true);
            };
            if document.groups == 0 {
                document.due = Instant::now() + self.config.batch_delay_max;
            }
            self.add(document, &kept);
            document.complete_through = reader.position();
        }
        Ok(false)
    }

    fn begin_document(&self, complete_through: u64) -> Document {
        let mut json = Writer::new(Pretty::No);
        json.begin_object();
        if !self.config.service_id.is_empty() {
            json.key("service_id");
            json.string(&self.config.service_id);
        }
        json.key("node_id");
        json.string(&self.node.peer().name);
        json.key("payload");
        json.begin_array();
        Document {
            json,
            groups: 0,
            complete_through,
            due: Instant::now() + self.config.batch_delay_max,
        }
    }

    fn add(&mut self, document: &mut Document, kept: &Kept) {
        match kept {
            Kept::Group(group) => {
                let is_written = self.view.write_group(&mut document.json, group, &mut self.parts);
                document.groups += usize::from(is_written);
            }
            Kept::Gap { from, to } => {
                warn!(from, to, "row changes are missing, and cannot be sent");
                write_gap(&mut document.json, *from, *to);
                document.groups += 1;
            }
        }
    }

    /// Sends a document until it is delivered, as often as the configuration allows.
    async fn deliver(&self, document: Vec<u8>, stop: &mut watch::Receiver<()>) -> Delivery {
        let cdc = self.service.cdc();
        let (mut attempts, mut pause) = (0, self.config.backoff_min);
        loop {
            attempts += 1;
            let sent = self.send(&document).await;
            cdc.set_error(sent.as_ref().err().cloned());
            let Err(error) = sent else {
                if attempts > 1 {
                    info!(attempts, "row changes arrive again");
                }
                cdc.num_events_tx_ok.fetch_add(1, Relaxed);
                cdc.num_bytes_tx.fetch_add(document.len() as u64, Relaxed);
                return Delivery::Delivered;
            };
            if attempts == 1 {
                warn!(error, "row changes do not arrive, and are sent again");
            }
            if self.config.attempts_max.is_some_and(|most| attempts >= most) {
                warn!(error, attempts, "a document of row changes is given up");
                cdc.num_events_tx_failed.fetch_add(1, Relaxed);
                cdc.dropped_failed_to_send.fetch_add(1, Relaxed);
                return Delivery::Dropped;
            }
            if self.config.has_exponential_backoff {
                pause = (pause * 2).min(self.config.backoff_max);
            }
            if !self.pause(pause, stop).await {
                return Delivery::Interrupted;
            }
            cdc.retries.fetch_add(1, Relaxed);
        }
    }

    /// Waits before the next attempt. Returns false if this node no longer leads, or stops.
    async fn pause(&self, pause: Duration, stop: &mut watch::Receiver<()>) -> bool {
        let until = Instant::now() + pause;
        while self.node.leads() {
            let next = until.min(Instant::now() + LEADER_CHECK_INTERVAL);
            tokio::select! {
                () = tokio::time::sleep_until(next) => {}
                _ = stop.changed() => return false,
            }
            if Instant::now() >= until {
                return true;
            }
        }
        false
    }

    /// Sends a document once.
    async fn send(&self, document: &[u8]) -> Result<(), String> {
        let Endpoint::Web { client, url } = &self.config.endpoint else {
            let mut out = io::stdout().lock();
            let written = out.write_all(document).and_then(|()| out.write_all(b"\n"));
            return written.and_then(|()| out.flush()).map_err(|error| error.to_string());
        };
        let request = client.post(url.clone()).header(CONTENT_TYPE, "application/json");
        let answered = async {
            let response = request.body(document.to_vec()).send().await?;
            let status = response.status();
            // Read to its end, so that the connection can be used again.
            response.bytes().await.map(|_| status)
        };
        match answered.await {
            Ok(StatusCode::OK | StatusCode::ACCEPTED) => Ok(()),
            Ok(status) => Err(format!("the endpoint answers with status {status}")),
            Err(error) => Err(store::error::chain(&error.without_url())),
        }
    }

    /// Writes the last delivered entry to a file, unless that was done a moment ago.
    fn store_delivered(&mut self, is_last: bool) {
        let delivered = self.node.changes().delivered();
        if delivered == self.stored.1 || !(is_last || self.stored.0.elapsed() >= STORE_INTERVAL) {
            return;
        }
        if let Err(error) = self.node.changes().store_delivered() {
            warn!(%error, "the last delivered row change is not recorded: some are sent again after a restart");
        }
        self.stored = (Instant::now(), delivered);
    }
}
