//! A minimal PostgreSQL client. Like `pgbench -M prepared`, it prepares each statement once, and executes it in one
//! round trip with parameters in text format.
//!
//! Source: the PostgreSQL manual, "Frontend/Backend Protocol".

use anyhow::{bail, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

/// Protocol version 3.0, followed by the connection parameters.
const STARTUP_MESSAGE: &[u8] = b"\0\x03\0\0user\0postgres\0\0";

/// A connection with at most one round trip in flight.
pub struct PostgresConnection {
    stream: BufReader<TcpStream>,
    /// The SQL of each prepared statement. A statement's name is its index.
    prepared: Vec<&'static str>,
    outgoing: Vec<u8>,
    incoming: Vec<u8>,
    /// The value that the last statement returned.
    value: String,
}

impl PostgresConnection {
    /// Logs in as the user `postgres`, which must not need a password.
    pub async fn start(stream: TcpStream) -> anyhow::Result<Self> {
        let mut connection = Self {
            stream: BufReader::new(stream),
            prepared: Vec::new(),
            outgoing: Vec::new(),
            incoming: Vec::new(),
            value: String::new(),
        };
        // The startup message is the only message without a type.
        connection.queue_message(b"", STARTUP_MESSAGE);
        connection.send_and_wait().await?;
        Ok(connection)
    }

    /// Executes a statement that returns at most one value. Returns the value, or an empty string if there is none.
    pub async fn execute(&mut self, sql: &'static str, parameters: &[&str]) -> anyhow::Result<&str> {
        self.queue_statement(sql, parameters);
        // Sync.
        self.queue_message(b"S", &[]);
        self.send_and_wait().await?;
        Ok(&self.value)
    }

    /// Adds a statement that returns no rows to the round trip of the next call to [`Self::execute`]. Outside a
    /// transaction, the statements of one round trip are atomic.
    pub fn queue_statement(&mut self, sql: &'static str, parameters: &[&str]) {
        let known = self.prepared.iter().position(|prepared| *prepared == sql);
        let name = known.unwrap_or(self.prepared.len());
        if known.is_none() {
            self.prepared.push(sql);
            // Parse: the name, the SQL, and no parameter types.
            self.queue_message(b"P", format!("{name}\0{sql}\0\0\0").as_bytes());
        }
        // Bind: the unnamed portal, the statement, no parameter formats, the parameters, and no result formats.
        let mut bind = format!("\0{name}\0\0\0").into_bytes();
        bind.extend_from_slice(&(parameters.len() as u16).to_be_bytes());
        for parameter in parameters {
            bind.extend_from_slice(&(parameter.len() as u32).to_be_bytes());
            bind.extend_from_slice(parameter.as_bytes());
        }
        bind.extend_from_slice(&[0; 2]);
        self.queue_message(b"B", &bind);
        // Execute the unnamed portal without a row limit.
        self.queue_message(b"E", &[0; 5]);
    }

    fn queue_message(&mut self, kind: &[u8], body: &[u8]) {
        self.outgoing.extend_from_slice(kind);
        self.outgoing.extend_from_slice(&(body.len() as u32 + 4).to_be_bytes());
        self.outgoing.extend_from_slice(body);
    }

    /// Sends the queued messages, and reads responses up to `ReadyForQuery`.
    async fn send_and_wait(&mut self) -> anyhow::Result<()> {
        self.stream.write_all(&self.outgoing).await?;
        self.outgoing.clear();
        self.value.clear();
        loop {
            let kind = self.stream.read_u8().await?;
            let length = self.stream.read_u32().await?;
            ensure!((4..1 << 20).contains(&length), "invalid PostgreSQL message");
            self.incoming.resize(length as usize - 4, 0);
            self.stream.read_exact(&mut self.incoming).await?;
            match kind {
                b'Z' => return Ok(()),
                b'R' => ensure!(self.incoming == [0; 4], "PostgreSQL requires authentication"),
                // DataRow: the value follows the column count and the value's length.
                b'D' => self
                    .value
                    .push_str(str::from_utf8(self.incoming.get(6..).unwrap_or_default())?),
                b'E' => bail!(
                    "PostgreSQL returned an error: {}",
                    String::from_utf8_lossy(&self.incoming).replace('\0', " ")
                ),
                _ => {}
            }
        }
    }
}
