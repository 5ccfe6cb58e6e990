//! Reads the source's change feed.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::client::{ClientError, OutgoingRequest, StatusCode, StreamedResponse};
use crate::sync::cluster::{Cluster, Retryable};

/// A node sends a heartbeat every 15 seconds.
const SILENCE_MAX: Duration = Duration::from_secs(45);

/// The end of one of the source's writes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Position {
    pub id: String,
    pub index: u64,
}

impl Position {
    pub fn parse(id: &str) -> Result<Self> {
        let index = id.rsplit('-').next().and_then(|index| index.parse().ok());
        Ok(Self {
            id: id.to_owned(),
            index: index.with_context(|| format!("invalid position {id:?}"))?,
        })
    }
}

/// A message of the feed.
#[derive(Deserialize)]
pub struct Message<'m> {
    /// Missing if more parts of the same write follow.
    pub id: Option<&'m str>,
    #[serde(default)]
    pub index: u64,
    /// When the write was made, in milliseconds since the Unix epoch.
    pub commit_timestamp: Option<u64>,
    #[serde(default, borrow)]
    pub events: Vec<Event<'m>>,
    /// A node of release 0.3.0 sends `schema` instead.
    #[serde(alias = "schema")]
    pub reset: Option<u64>,
    pub gap: Option<Gap>,
    error: Option<String>,
}

/// The log indexes whose changes the source no longer has.
#[derive(Deserialize)]
pub struct Gap {
    pub from: u64,
    pub to: u64,
}

/// The change of one row.
#[derive(Deserialize)]
pub struct Event<'m> {
    pub table: String,
    #[serde(borrow)]
    pub before: Option<BTreeMap<String, &'m RawValue>>,
    #[serde(borrow)]
    pub after: Option<BTreeMap<String, &'m RawValue>>,
}

pub struct Feed<'c> {
    source: &'c Cluster,
    reader: BufReader<StreamedResponse<'c>>,
    /// The current message, or the part of it that has arrived.
    line: Vec<u8>,
    /// The position after which the messages begin.
    pub start: Position,
}

impl<'c> Feed<'c> {
    /// Opens the feed after `from`, which is an ID or a log index, or else at its end. `tables` is empty for all.
    pub fn open(source: &'c Cluster, tables: &str, from: Option<&str>) -> Result<Self> {
        let opened = Self::resume(source, tables, from)?;
        opened.ok_or_else(|| Retryable::Outdated("the source has been restored or replaced".to_owned()).into())
    }

    /// Like [`Self::open`], but returns `None` if `from` does not belong to the source's history.
    pub fn resume(source: &'c Cluster, tables: &str, from: Option<&str>) -> Result<Option<Self>> {
        let mut path = form_urlencoded::Serializer::new(String::new());
        path.extend_pairs(from.map(|from| ("from", from)));
        path.append_pair("tables", tables);
        let path = format!("db/changes?exact&stored_values&{}", path.finish());
        let is_conflict =
            |error: &_| matches!(error, ClientError::Status { status, .. } if *status == StatusCode::CONFLICT);
        let response = match source.fetch(&OutgoingRequest::get(&path)) {
            Err(error) if error.downcast_ref().is_some_and(is_conflict) => return Ok(None),
            response => response?,
        };
        let mut feed = Self {
            source,
            reader: BufReader::new(response),
            line: Vec::new(),
            start: Position::default(),
        };
        let first = feed.read_message(None)?.and_then(|message| message.id);
        feed.start = Position::parse(first.unwrap_or_default())?;
        Ok(Some(feed))
    }

    /// Returns the next message, or `None` if it takes longer than `wait`.
    pub fn read_message(&mut self, wait: Option<Duration>) -> Result<Option<Message<'_>>> {
        if self.line.ends_with(b"\n") {
            self.line.clear();
        }
        self.reader.get_mut().set_timeout(wait.unwrap_or(SILENCE_MAX));
        match self.reader.read_until(b'\n', &mut self.line).map_err(ClientError::from) {
            Ok(_) if self.line.ends_with(b"\n") => {}
            Ok(_) => return Err(self.source.unavailable("the change feed has ended")),
            Err(ClientError::Timeout(_)) if wait.is_some() => return Ok(None),
            Err(error) => return Err(self.source.unavailable(&error.to_string())),
        }
        let message: Message<'_> = serde_json::from_slice(&self.line).context("invalid message in the change feed")?;
        match &message.error {
            Some(error) => Err(self.source.unavailable(error)),
            None => Ok(Some(message)),
        }
    }
}
