//! The read baseline, which runs one cached point SELECT inline on the HTTP thread.
//!
//! It does not parse JSON. The key is the last number in the request body.

use std::path::Path;

use bytes::Bytes;
use rusqlite::Connection;

use super::{Handler, serve};
use crate::baselines::sqlite;

#[cfg(test)]
mod tests;

struct ReadHandler {
    db: Connection,
}

impl Handler for ReadHandler {
    async fn handle(&self, _path: &str, body: Bytes) -> anyhow::Result<Bytes> {
        let mut select = self.db.prepare_cached("SELECT v FROM bench_read WHERE k=?")?;
        let mut rows = select.query([parse_last_number(&body)])?;
        let mut response = Vec::with_capacity(128);
        response.extend_from_slice(br#"{"results":[{"columns":["v"],"types":["text"]"#);
        if let Some(row) = rows.next()? {
            response.extend_from_slice(br#","values":[[""#);
            response.extend_from_slice(row.get_ref(0)?.as_bytes()?);
            response.extend_from_slice(br#""]]"#);
        }
        response.extend_from_slice(b"}]}");
        Ok(response.into())
    }
}

/// Creates and fills a database in `dir` and serves requests until the process exits.
pub fn run(dir: &Path) -> anyhow::Result<()> {
    serve(|| {
        let db = sqlite::create_read_database(&dir.join("read.db"))?;
        Ok(ReadHandler { db })
    })
}

fn parse_last_number(body: &[u8]) -> i64 {
    let Some(end) = body.iter().rposition(u8::is_ascii_digit) else {
        return 0;
    };
    let start = body[..end]
        .iter()
        .rposition(|byte| !byte.is_ascii_digit())
        .map_or(0, |at| at + 1);
    body[start..=end]
        .iter()
        .fold(0, |number, digit| number * 10 + i64::from(digit - b'0'))
}
