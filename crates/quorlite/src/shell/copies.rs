//! Commands that copy data between the cluster and files: `.backup`, `.dump`, `.restore`, `.boot`, `.read` and
//! `.export`.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Write as _};
use std::path::Path;

use serde_json::Value;

use crate::client::upload::{Counter, Progress, Unit, Upload};
use crate::client::{Answer, Failure, Limit, Request};
use crate::output::{Mode, Render, file_renderer};
use crate::results::{self, Cell, Element, Sink};
use crate::shell::commands::{file, replace, required, word};
use crate::shell::script::{self, LineReader};
use crate::shell::statement::body;
use crate::shell::{Session, Source, transaction};
use crate::sql;

/// First bytes of a SQLite file.
const MAGIC: &[u8] = b"SQLite format 3\0";

/// Writes a copy of the database to a file.
pub fn backup(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let path = file(argument, "an output file for the backup")?;
    download(session, "db/backup", &path)?;
    session.say("backup file written successfully")
}

/// Writes the database, or some tables, to a file as SQL.
pub fn dump(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let argument = required(argument, "an output file for the SQL text")?;
    let (file, tables) = word(argument);
    let mut path = "db/backup?fmt=sql".to_owned();
    if !tables.is_empty() {
        let tables = form_urlencoded::byte_serialize(tables.as_bytes()).collect::<String>();
        path.push_str(&format!("&tables={tables}"));
    }
    download(session, &path, &file)?;
    session.say("SQL text file written successfully")
}

fn download(session: &Session, path: &str, file: &str) -> Result<(), Failure> {
    let answer = session.client.send(&Request::get(path).within(Limit::None))?.ok()?;
    let counter = Counter::new(answer.length(), Unit::Bytes);
    let _progress = Progress::show(&counter);
    replace(Path::new(file), |part| copy(answer, part, &counter))
}

fn copy(mut answer: Answer<'_>, path: &Path, counter: &Counter) -> Result<(), Failure> {
    let mut file = File::create(path).map_err(Failure::file(path))?;
    let mut piece = vec![0; 256 * 1024];
    loop {
        let count = answer.read(&mut piece)?;
        if count == 0 {
            return Ok(());
        }
        file.write_all(&piece[..count]).map_err(Failure::file(path))?;
        counter.add(count as u64);
    }
}

/// Loads a SQLite database or SQL text into the cluster.
pub fn restore(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let path = file(argument, "an input file to restore from")?;
    let path = Path::new(&path);
    let (is_sqlite, length) = inspect(path)?;
    // A dump switches foreign keys off on the connection that runs it. The tail restores the setting of the server.
    let status = session.client.send(&Request::get("status?key=store"))?.ok()?.json()?;
    let has_foreign_keys = status["db_conf"]["fk_constraints"] == true;
    let (kind, tail) = match (is_sqlite, has_foreign_keys) {
        (true, _) => ("application/octet-stream", ""),
        (false, true) => ("text/plain", "\n;PRAGMA foreign_keys=ON;"),
        (false, false) => ("text/plain", "\n;PRAGMA foreign_keys=OFF;"),
    };
    let counter = Counter::new(Some(length), Unit::Bytes);
    let progress = Progress::show(&counter);
    let request = Request::post("db/load", Upload::file(path, kind, tail, &counter)).within(Limit::None);
    let outcome = load(session, &request);
    drop(progress);
    match outcome? {
        Ok(result) if result.is_null() => {}
        Ok(result) => {
            let number = |name: &str| result[name].as_i64().unwrap_or(0);
            session.say(&format!("last inserted ID: {}", number("last_insert_id")))?;
            session.say(&format!("rows affected: {}", number("rows_affected")))?;
        }
        Err(error) => {
            session.fail();
            return session.say_error(&format!("Error: {error}"));
        }
    }
    session.say("Database restored successfully.")
}

/// Sends a request to `/db/load`. Returns the result of the last statement of a text, or null for a SQLite file, or
/// else the error of the statement that failed.
///
/// # Errors
///
/// [`Failure`] if the request failed as a whole, or has no answer.
pub fn load(session: &Session, request: &Request<'_>) -> Result<Result<Value, String>, Failure> {
    let answer = session.client.send(request)?.ok()?.json()?;
    session.schema.forget();
    if let Some(error) = answer["error"].as_str() {
        return Err(Failure::Request(error.to_owned()));
    }
    let result = &answer["results"][0];
    Ok(match result["error"].as_str() {
        Some(error) => Err(error.to_owned()),
        None => Ok(result.clone()),
    })
}

/// Replaces the database of a lone node by a SQLite file.
pub fn boot(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let path = file(argument, "an input file to boot from")?;
    let path = Path::new(&path);
    let (is_sqlite, length) = inspect(path)?;
    if !is_sqlite {
        return Err(Failure::Usage(format!("{} is not a valid SQLite file", path.display())));
    }
    session.client.send(&Request::get("status"))?.ok()?;
    let counter = Counter::new(Some(length), Unit::Bytes);
    let progress = Progress::show(&counter);
    let upload = Upload::file(path, "application/octet-stream", "", &counter);
    let outcome = session
        .client
        .send(&Request::post("boot", upload).within(Limit::None))?
        .ok();
    drop(progress);
    session.schema.forget();
    match outcome {
        Ok(_) => session.say("Node booted successfully."),
        Err(Failure::Status { status, body }) => {
            let reason = format!("boot failed, status code: {}: {body}", status.as_u16());
            Err(Failure::Request(reason))
        }
        Err(failure) => Err(failure),
    }
}

/// Returns whether the file at `path` is a SQLite database, and its length.
fn inspect(path: &Path) -> Result<(bool, u64), Failure> {
    let file = File::open(path).map_err(Failure::file(path))?;
    let length = file.metadata().map_err(Failure::file(path))?.len();
    let mut head = Vec::new();
    file.take(MAGIC.len() as u64)
        .read_to_end(&mut head)
        .map_err(Failure::file(path))?;
    Ok((head == MAGIC, length))
}

/// Runs a script file.
pub fn read(session: &mut Session, argument: &str) -> Result<(), Failure> {
    if session.is_reading {
        return Err(Failure::Usage(
            ".read cannot stand in a file that another .read runs".to_owned(),
        ));
    }
    let path = file(argument, "an input file to read from")?;
    let lines = LineReader::new(File::open(&path).map_err(Failure::file(&path))?, &path);
    session.is_reading = true;
    let outcome = script::run(session, lines);
    session.is_reading = false;
    if session.source == Source::Keys {
        transaction::end(session);
    }
    outcome
}

/// Writes the rows of a table or a query to a file.
pub fn export(session: &mut Session, argument: &str) -> Result<(), Failure> {
    let argument = required(argument, "a file, and a table or a query")?;
    let (path, what) = word(argument);
    let path = path.as_str();
    let what = required(what.trim().trim_end_matches(';'), "a table or a query to export")?;
    let is_table = !what.contains(char::is_whitespace);
    let query = if is_table {
        format!("SELECT * FROM {}", sql::name(what))
    } else {
        what.to_owned()
    };
    let mode = export_mode(path, if is_table { what } else { "tab" })?;
    let mut address = format!("db/query?{}", session.parameters());
    if mode.tells_blobs_apart() {
        address.push_str("&blob_array");
    }
    let request = Request::post(&address, body(&[&query]))
        .within(Limit::None)
        .part_of(session.transaction.token());
    let answer = session.client.send(&request)?.ok()?;
    let counter = Counter::new(None, Unit::Rows);
    let progress = Progress::show(&counter);
    let rows = replace(Path::new(path), |part| {
        let mut writer = ExportWriter {
            out: BufWriter::new(File::create(part).map_err(Failure::file(part))?),
            renderer: file_renderer(&mode),
            counter: &counter,
            rows: 0,
            error: None,
        };
        results::read(answer, &mut writer)?;
        writer.out.flush().map_err(Failure::file(part))?;
        match writer.error {
            Some(error) => Err(Failure::Request(error)),
            None => Ok(writer.rows),
        }
    })?;
    drop(progress);
    session.say(&format!("{rows} rows written to {path}"))
}

/// Returns the mode for the extension of the file.
fn export_mode(path: &str, table: &str) -> Result<Mode, Failure> {
    let extension = Path::new(path)
        .extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    Ok(match extension.as_str() {
        "csv" => Mode::Csv,
        "tsv" => Mode::Tsv,
        "json" => Mode::Json,
        "jsonl" | "ndjson" => Mode::Jsonl,
        "sql" => Mode::Insert(table.to_owned()),
        "md" => Mode::Markdown,
        _ => {
            return Err(Failure::Usage(format!(
                "{path}: the name must end in .csv, .tsv, .json, .jsonl, .md or .sql"
            )));
        }
    })
}

/// Writes the rows of an export to its file.
struct ExportWriter<'a> {
    out: BufWriter<File>,
    renderer: Box<dyn Render>,
    counter: &'a Counter,
    rows: u64,
    error: Option<String>,
}

impl Sink for ExportWriter<'_> {
    fn head(&mut self, element: &Element) -> io::Result<()> {
        self.renderer.head(element, &mut self.out)
    }

    fn row(&mut self, cells: &[Cell<'_>]) -> io::Result<()> {
        self.rows += 1;
        self.counter.add(1);
        self.renderer.row(cells, &mut self.out)
    }

    fn end(&mut self, element: Element) -> io::Result<()> {
        self.error = element.error;
        if element.is_table {
            self.renderer.end(&mut self.out)
        } else {
            Ok(())
        }
    }
}
