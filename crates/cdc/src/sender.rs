//! Batches row changes into JSON documents and delivers them in order while this node is the leader.
//!
//! A document contains *change groups*. Each group holds the row changes of one log entry, or part of them if the entry
//! is large.
//!
//! Only one document is in flight at a time. It is retried until it is delivered, or is dropped once it reaches the
//! attempt limit. The high watermark, which is the log index of the last delivered entry, advances when a document has
//! been delivered or dropped, and also past entries that contain no changes to deliver.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_api::cdc_status::{CdcSink, CdcStatus};
use http_api::json::changes::{CellFormat, ChangeView, PartCounter, write_gap};
use http_api::json::writer::{JsonWriter, Pretty};
use memory::Exhausted;
use metrics::{Counter, Registry};
use reqwest::StatusCode;
use reqwest::header::CONTENT_TYPE;
use service::changes::{CapturedTables, ChangeItem, ChangeReader, enable_change_capture};
use store::Node;
use store::member::Leadership;
use store::problems::{Finding, ProblemKind, Watchdog};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::config::{CdcEndpoint, Config};

/// How often to check whether this node is the leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Minimum interval between writes of the high watermark to disk.
const PERSIST_INTERVAL: Duration = Duration::from_secs(1);

/// Time to wait for the cluster to enable change capture before requesting it again.
const ENABLE_CAPTURE_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay before retrying after the captured changes could not be read.
const READ_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Target size of a document. A document is sent once it reaches this size, even if it has fewer change groups than the
/// `max_batch_size` setting allows.
const DOCUMENT_BYTES_TARGET: usize = 4 * 1024 * 1024;

/// Delivers a node's captured changes to the configured endpoint.
pub struct CdcSender {
    config: Config,
    view: ChangeView,
    tables: CapturedTables,
    /// The entries up to this index precede the webhook, so it is no loss if its tables were not captured then.
    starts_after: u64,
    node: Node,
    status: Arc<CdcStatus>,
    /// The time at which the high watermark was last written to disk, and the log index that was written.
    persisted: (Instant, u64),
    /// Numbers the parts of an entry whose changes are split across several change groups.
    parts: PartCounter,
    delivery_watchdog: Watchdog,
    /// Watches the steps before a delivery: enabling change capture, and reading the changes.
    capture_watchdog: Watchdog,
    metrics: SenderMetrics,
}

struct SenderMetrics {
    delivered: Counter,
    dropped: Counter,
    delivered_bytes: Counter,
    retries: Counter,
    failed_attempts: Counter,
    sent_bytes: Counter,
}

impl SenderMetrics {
    fn register(registry: &Registry) -> Self {
        let documents = registry.counter_family(
            "quorlite_cdc_documents_total",
            "Total number of CDC documents that were delivered, or dropped because every attempt failed.",
        );
        Self {
            delivered: documents.with_labels(&[("outcome", "delivered")]),
            dropped: documents.with_labels(&[("outcome", "dropped")]),
            delivered_bytes: registry.counter(
                "quorlite_cdc_delivered_bytes_total",
                "Total number of bytes delivered to the CDC endpoint.",
            ),
            retries: registry.counter("quorlite_cdc_retries_total", "Total number of CDC delivery retries."),
            failed_attempts: registry.counter(
                "quorlite_cdc_failed_attempts_total",
                "Total number of failed attempts to deliver a CDC document.",
            ),
            sent_bytes: registry.counter(
                "quorlite_cdc_sent_bytes_total",
                "Total number of bytes in all attempts to deliver a CDC document.",
            ),
        }
    }
}

/// A batch of changes that is delivered in one request.
struct Document {
    json: JsonWriter,
    /// Number of change groups in the document.
    groups: usize,
    /// All changes up to and including this log index are in this document or in earlier documents. The high watermark
    /// advances to this index once the document is delivered.
    complete_through: u64,
    /// When the document must be sent even if it is not full.
    due: Instant,
}

/// The outcome of delivering a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DeliveryOutcome {
    Delivered,
    /// The document was discarded because every allowed delivery attempt failed.
    Dropped,
    /// This node lost leadership or is shutting down.
    Interrupted,
}

impl Document {
    /// Appends the changes in `item` to the document. Returns an error, and leaves the document and `parts` unchanged,
    /// if the changes would exceed the memory limit.
    fn add_changes(&mut self, item: &ChangeItem, view: &ChangeView, parts: &mut PartCounter) -> Result<(), Exhausted> {
        match item {
            ChangeItem::Group(group) => {
                let mut next_parts = *parts;
                let is_written = self
                    .json
                    .try_write(|json| view.write_group(json, group, &mut next_parts))?;
                self.groups += usize::from(is_written);
                *parts = next_parts;
            }
            ChangeItem::Gap { from, to } => {
                write_gap(&mut self.json, *from, *to);
                self.groups += 1;
            }
        }
        Ok(())
    }
}

/// Reports that the changes of the entries `from` to `to` will not be delivered.
fn report_gap(node: &Node, from: u64, to: u64) {
    warn!(
        from,
        to,
        "row changes in this range of log indexes are not available on this node; reporting a gap to the CDC endpoint"
    );
    let description = format!("CDC has reported a gap for log entries {from} to {to}");
    let finding = Finding::new(ProblemKind::ChangesLost, description);
    node.monitor().problems().report_incident(finding);
}

impl CdcSender {
    /// Creates the sender for the changes of `node`.
    pub fn new(config: Config, node: Node, status: Arc<CdcStatus>) -> Self {
        let filter = config.table_filter.clone();
        let view = ChangeView {
            tables: Box::new(move |table| filter.as_ref().is_none_or(|filter| filter.is_match(table))),
            is_filtered: true,
            includes_schema: false,
            row_ids_only: config.row_ids_only,
            format: CellFormat::Base64Blobs,
        };
        node.change_capture()
            .log()
            .retain_until_delivered(config.watermark_interval);
        status.set_sink(CdcSink {
            endpoint: config.endpoint.origin(),
            service_id: config.service_id.clone(),
            last_error: None,
        });
        let origin = config.endpoint.origin();
        let add_watchdog = |task| {
            node.monitor()
                .problems()
                .add_watchdog(ProblemKind::CdcDeliveryFailing, task)
        };
        Self {
            delivery_watchdog: add_watchdog(format!("delivering row changes to {origin}")),
            capture_watchdog: add_watchdog(format!("capturing row changes for {origin}")),
            metrics: SenderMetrics::register(node.metrics()),
            persisted: (Instant::now(), node.change_capture().log().delivered()),
            tables: config.needed_tables(),
            starts_after: 0,
            config,
            view,
            node,
            status,
            parts: PartCounter::default(),
        }
    }

    /// Runs until the sending half of `stop` is dropped.
    pub async fn run(mut self, mut stop: watch::Receiver<()>) {
        info!(endpoint = self.config.endpoint.origin(), "started change data capture");
        while stop.has_changed().is_ok() {
            self.persist_watermark(false);
            if self.node.is_leader(Leadership::Active) {
                let enabling = enable_change_capture(&self.node, &self.tables, ENABLE_CAPTURE_TIMEOUT);
                if self.capture_watchdog.watch(enabling).await.is_ok() {
                    self.run_as_leader(&mut stop).await;
                }
            } else {
                // A changed filter is then in effect before this node becomes the leader.
                self.node.change_capture().request(&self.tables);
                self.capture_watchdog.clear();
                self.delivery_watchdog.clear();
            }
            tokio::select! {
                () = tokio::time::sleep(LEADER_CHECK_INTERVAL) => {}
                _ = stop.changed() => {}
            }
        }
        self.persist_watermark(true);
    }

    /// Delivers changes for as long as this node is the leader.
    async fn run_as_leader(&mut self, stop: &mut watch::Receiver<()>) {
        let changes = self.node.change_capture().log().clone();
        if changes.delivered() == 0
            && let Some(first) = changes.first_position()
        {
            // Nothing has been delivered yet. Skip the entries that were applied before change capture began, instead
            // of reporting them as a gap.
            changes.set_delivered(first);
            self.starts_after = changes.last_index();
        }
        let mut reader = changes.read_after(changes.delivered());
        self.parts = PartCounter::default();
        while let Some(mut document) = self.next_document(&mut reader, stop).await {
            let delivery = match document.groups {
                0 => DeliveryOutcome::Delivered,
                _ => self.deliver(document.json.out.take(), stop).await,
            };
            match delivery {
                DeliveryOutcome::Delivered | DeliveryOutcome::Dropped => {
                    changes.set_delivered(document.complete_through)
                }
                DeliveryOutcome::Interrupted => return,
            }
        }
    }

    /// Collects changes into a document until the document is full or its deadline (`Document::due`) passes. Returns
    /// `None` if this node loses leadership, change capture is disabled, or the node is shutting down.
    async fn next_document(&mut self, reader: &mut ChangeReader, stop: &mut watch::Receiver<()>) -> Option<Document> {
        let mut document = self.begin_document(reader.position());
        let mut has_warned = false;
        loop {
            if !self.node.is_leader(Leadership::Active)
                || !self.node.change_capture().includes(&self.tables)
                || stop.has_changed().is_err()
            {
                return None;
            }
            // Persist the watermark here too, because the next change may not arrive for a long time.
            self.persist_watermark(false);
            let is_caught_up = match self.fill_document(&mut document, reader) {
                Ok(is_caught_up) => {
                    self.capture_watchdog.clear();
                    is_caught_up
                }
                // First deliver the changes that were read before the error.
                Err(_) if document.groups > 0 => false,
                Err(error) => {
                    self.capture_watchdog.record_failure(&error);
                    if !std::mem::replace(&mut has_warned, true) {
                        warn!(%error, "could not read row changes; retrying");
                    }
                    self.status
                        .set_error(Some(format!("could not read row changes: {error}")));
                    self.wait_before_retry(READ_RETRY_DELAY, stop).await;
                    continue;
                }
            };
            let is_due = match document.groups {
                // There are no changes to send. Return the empty document if the reader has moved past the watermark,
                // so that the caller advances the watermark.
                0 => is_caught_up && document.complete_through > self.node.change_capture().log().delivered(),
                _ => !is_caught_up || Instant::now() >= document.due,
            };
            if is_due {
                document.json.end_array();
                document.json.end_object();
                return Some(document);
            }
            if is_caught_up {
                let until = match document.groups {
                    0 => Instant::now() + LEADER_CHECK_INTERVAL,
                    _ => document.due.min(Instant::now() + LEADER_CHECK_INTERVAL),
                };
                tokio::select! {
                    () = reader.wait_for_changes() => {}
                    () = tokio::time::sleep_until(until) => {}
                    _ = stop.changed() => return None,
                }
            }
        }
    }

    /// Adds changes to `document` until it is full or no more changes are available. Returns true if no more changes
    /// are available.
    fn fill_document(&mut self, document: &mut Document, reader: &mut ChangeReader) -> io::Result<bool> {
        while document.groups < self.config.batch_groups_max && document.json.out.len() < DOCUMENT_BYTES_TARGET {
            if document.groups == 0 {
                document.due = Instant::now() + self.config.batch_delay_max;
            }
            let add = |item, _: &mut _| {
                document.add_changes(&item, &self.view, &mut self.parts)?;
                match item {
                    ChangeItem::Gap { from, to } => report_gap(&self.node, from, to),
                    // The entry's other changes have been added, so this gap loses nothing that was stored.
                    ChangeItem::Group(group)
                        if group.index > self.starts_after && self.view.find_omitted_table(&group).is_some() =>
                    {
                        report_gap(&self.node, group.index, group.index);
                        write_gap(&mut document.json, group.index, group.index);
                        document.groups += 1;
                    }
                    ChangeItem::Group(_) => {}
                }
                Ok(())
            };
            let is_caught_up = reader.encode_next(&self.view, add)?.is_none();
            document.complete_through = reader.position();
            if is_caught_up {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn begin_document(&self, complete_through: u64) -> Document {
        let mut json = JsonWriter::new(Pretty::No);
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

    /// Sends a document, and retries failed attempts according to the configured retry policy.
    async fn deliver(&self, document: Bytes, stop: &mut watch::Receiver<()>) -> DeliveryOutcome {
        let cdc = &self.status;
        let mut attempts = 0;
        let mut backoff = self.config.backoff;
        loop {
            attempts += 1;
            let sent = self.delivery_watchdog.watch(self.send_once(&document)).await;
            cdc.set_error(sent.as_ref().err().cloned());
            self.metrics.sent_bytes.inc_by(document.len() as u64);
            self.metrics.failed_attempts.inc_by(u64::from(sent.is_err()));
            let Err(error) = sent else {
                if attempts > 1 {
                    info!(attempts, "delivered row changes after retrying");
                }
                self.metrics.delivered.inc();
                self.metrics.delivered_bytes.inc_by(document.len() as u64);
                return DeliveryOutcome::Delivered;
            };
            if attempts == 1 {
                warn!(error, "could not deliver row changes; retrying");
            }
            if self.config.retries_max.is_some_and(|limit| attempts > limit) {
                warn!(
                    error,
                    attempts,
                    "dropping row changes because every delivery attempt failed; to retry for longer, increase \
                         transmit_max_retries in -cdc-config"
                );
                self.metrics.dropped.inc();
                self.report_dropped_document(&error);
                return DeliveryOutcome::Dropped;
            }
            if !self.wait_before_retry(backoff.next_delay(), stop).await {
                return DeliveryOutcome::Interrupted;
            }
            self.metrics.retries.inc();
        }
    }

    /// Replaces the failing delivery with an incident. The loss must stay listed if the next delivery succeeds, and must
    /// expire if there is no next delivery.
    fn report_dropped_document(&self, error: &str) {
        self.delivery_watchdog.clear();
        let origin = self.config.endpoint.origin();
        let description = format!("row changes for {origin} were dropped after the last attempt failed: {error}");
        let finding = Finding::new(ProblemKind::CdcChangesDropped, description);
        self.node.monitor().problems().report_incident(finding);
    }

    /// Sleeps before a retry. Returns false if this node loses leadership or is shutting down.
    async fn wait_before_retry(&self, delay: Duration, stop: &mut watch::Receiver<()>) -> bool {
        let Some(term) = self.node.leader_term(Leadership::Active) else {
            return false;
        };
        tokio::time::timeout(delay, term.run(stop.changed())).await.is_err()
    }

    /// Makes a single attempt to deliver a document to the endpoint.
    async fn send_once(&self, document: &Bytes) -> Result<(), String> {
        let CdcEndpoint::Webhook { client, url } = &self.config.endpoint else {
            let mut out = io::stdout().lock();
            let written = out.write_all(document).and_then(|()| out.write_all(b"\n"));
            return written.and_then(|()| out.flush()).map_err(|error| error.to_string());
        };
        let request = client.post(url.clone()).header(CONTENT_TYPE, "application/json");
        let exchange = async {
            let mut response = request.body(document.clone()).send().await?;
            // Read and discard the whole body, so that the connection can be reused.
            while response.chunk().await?.is_some() {}
            reqwest::Result::Ok(response.status())
        };
        match exchange.await {
            Ok(StatusCode::OK | StatusCode::ACCEPTED) => Ok(()),
            Ok(status) => Err(format!("endpoint returned status {status}")),
            Err(error) => Err(store::error::error_chain(&error.without_url())),
        }
    }

    /// Persists the high watermark if it has changed. Unless `force` is true, it is written at most once per
    /// [`PERSIST_INTERVAL`].
    fn persist_watermark(&mut self, force: bool) {
        let delivered = self.node.change_capture().log().delivered();
        if delivered == self.persisted.1 || !(force || self.persisted.0.elapsed() >= PERSIST_INTERVAL) {
            return;
        }
        if let Err(error) = self.node.change_capture().log().save_delivered_index() {
            warn!(%error, "could not persist CDC high watermark; some changes will be delivered again after a restart");
        }
        self.persisted = (Instant::now(), delivered);
    }
}
