//! The script of a table restore: SQL statements with binary parameters.
//!
//! A SQL dump is neither exact nor compact enough. A BLOB of 4 MiB becomes 8 MiB of SQL, of which SQLite makes several
//! copies, and UTF-8 cannot represent every string in a UTF-16 database.
//!
//! ```text
//!  script     string: the database's text encoding, e.g. "UTF-16le";  statement…
//!  statement  string: SQL, or empty to repeat the previous SQL;  u32: number of values;  value…
//!  value      0 (NULL)  |  1, i64  |  2, f64  |  3, string (BLOB)
//!  string     u32: length;  bytes
//! ```
//!
//! Numbers are little-endian. Text is sent as a BLOB in the database's encoding, which the SQL casts to TEXT.

use std::io;
use std::io::{BufRead as _, BufReader, Read, Write};

use protocol::request::{Parameter, Statement, Value};
use protocol::rows::CellRef;

use crate::error::Error;
use crate::limits::accounting::MemoryCharge;

const NULL_TAG: u8 = 0;
const INTEGER_TAG: u8 = 1;
const REAL_TAG: u8 = 2;
const BLOB_TAG: u8 = 3;

/// Encodes a script.
pub(crate) struct RestoreScriptWriter<'o> {
    output: &'o mut dyn Write,
    previous_sql: String,
}

impl<'o> RestoreScriptWriter<'o> {
    /// Starts a script for a database whose `PRAGMA encoding` is `encoding`.
    pub(crate) fn begin(output: &'o mut dyn Write, encoding: &str) -> io::Result<Self> {
        let mut writer = Self {
            output,
            previous_sql: String::new(),
        };
        writer.write_string(encoding.as_bytes())?;
        Ok(writer)
    }

    /// Appends a statement. A text value is bound as a BLOB with the same bytes.
    pub(crate) fn write_statement(&mut self, sql: &str, values: &[CellRef<'_>]) -> io::Result<()> {
        if sql == self.previous_sql {
            self.write_string(b"")?;
        } else {
            self.write_string(sql.as_bytes())?;
            sql.clone_into(&mut self.previous_sql);
        }
        self.write_length(values.len())?;
        values.iter().try_for_each(|value| self.write_value(*value))
    }

    fn write_value(&mut self, value: CellRef<'_>) -> io::Result<()> {
        match value {
            CellRef::Null => self.output.write_all(&[NULL_TAG]),
            CellRef::Integer(number) => {
                self.output.write_all(&[INTEGER_TAG])?;
                self.output.write_all(&number.to_le_bytes())
            }
            CellRef::Real(number) => {
                self.output.write_all(&[REAL_TAG])?;
                self.output.write_all(&number.to_le_bytes())
            }
            CellRef::Text(bytes) | CellRef::Blob(bytes) => {
                self.output.write_all(&[BLOB_TAG])?;
                self.write_string(bytes)
            }
        }
    }

    fn write_string(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_length(bytes.len())?;
        self.output.write_all(bytes)
    }

    fn write_length(&mut self, length: usize) -> io::Result<()> {
        let length = u32::try_from(length).map_err(io::Error::other)?;
        self.output.write_all(&length.to_le_bytes())
    }
}

/// Why a script could not be read.
pub(crate) enum RestoreScriptError {
    /// The script is truncated or corrupt, which it then is on every replica.
    Malformed,
    /// This node could not read the script, or does not have enough memory for a statement.
    Local(Error),
}

impl From<io::Error> for RestoreScriptError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Malformed,
            _ => Self::Local(Error::io("read the script of a table restore")(error)),
        }
    }
}

/// Decodes a script. Each value is in memory only once.
pub(crate) struct RestoreScriptReader<'r> {
    source: BufReader<&'r mut dyn Read>,
    previous_sql: String,
    /// Covers the most recent statement.
    memory: MemoryCharge,
}

impl<'r> RestoreScriptReader<'r> {
    /// Starts reading a script. Also returns the script's text encoding.
    pub(crate) fn begin(source: &'r mut dyn Read) -> Result<(Self, String), RestoreScriptError> {
        let mut reader = Self {
            source: BufReader::new(source),
            previous_sql: String::new(),
            memory: MemoryCharge::default(),
        };
        let encoding = reader.read_text()?;
        Ok((reader, encoding))
    }

    /// Returns the next statement, or `None` at the end. The previous statement must have been dropped.
    pub(crate) fn next_statement(&mut self) -> Result<Option<Statement>, RestoreScriptError> {
        self.memory = MemoryCharge::default();
        if self.source.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let sql = self.read_text()?;
        if !sql.is_empty() {
            self.previous_sql = sql;
        }
        let mut statement = Statement::new(self.previous_sql.as_str());
        for _ in 0..u32::from_le_bytes(self.read_array()?) {
            statement.parameters.push(Parameter::positional(self.read_value()?));
        }
        Ok(Some(statement))
    }

    fn read_value(&mut self) -> Result<Option<Value>, RestoreScriptError> {
        Ok(match self.read_array()? {
            [NULL_TAG] => None,
            [INTEGER_TAG] => Some(Value::Integer(i64::from_le_bytes(self.read_array()?))),
            [REAL_TAG] => Some(Value::Real(f64::from_le_bytes(self.read_array()?))),
            [BLOB_TAG] => Some(Value::Blob(self.read_string()?.into())),
            _ => return Err(RestoreScriptError::Malformed),
        })
    }

    fn read_text(&mut self) -> Result<String, RestoreScriptError> {
        String::from_utf8(self.read_string()?).map_err(|_| RestoreScriptError::Malformed)
    }

    fn read_string(&mut self) -> Result<Vec<u8>, RestoreScriptError> {
        let length = u32::from_le_bytes(self.read_array()?) as usize;
        self.memory.grow(length).map_err(RestoreScriptError::Local)?;
        let mut bytes = vec![0; length];
        self.source.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn read_array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.source.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}
