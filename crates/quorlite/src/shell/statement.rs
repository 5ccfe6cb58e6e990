//! Sends statements, and prints their results and errors.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::rc::Rc;

use serde_json::Value;

use crate::client::{Client, Failure, Limit, Request, Upload};
use crate::output::table::{RED, colour};
use crate::output::{Mode, Render, Screen, file_renderer};
use crate::results::{self, Cell, Element, Sink};
use crate::shell::script::Location;
use crate::shell::{Session, Source};
use crate::sql::{self, FUNCTIONS, Fault, KEYWORDS, is_keyword};

/// Bytes of statements that go as one request. The server takes up to 128 MiB of JSON.
pub const REQUEST_BYTES_MAX: u64 = 100_000_000;

/// The outcome of a request.
#[derive(Debug)]
pub struct RequestOutcome {
    /// The first statement that failed, by its place, and its error.
    pub error: Option<(usize, String)>,
    /// The error undid statements which had written.
    pub is_undone: bool,
}

/// Statements that are sent as one request.
#[derive(Debug)]
pub struct StatementBatch<'t> {
    /// The texts, one result for each.
    pub texts: &'t [&'t str],
    /// Number of texts at the beginning whose results are not shown: the user did not enter them here.
    pub hidden: usize,
    /// The script positions of the texts after the hidden ones. Empty if all are at the current position.
    pub locations: &'t [Option<Location>],
    /// The longest wait. With [`Limit::None`] the server may take ten minutes, in place of 30 seconds.
    pub limit: Limit,
}

impl<'t> StatementBatch<'t> {
    /// Returns a batch of typed statements.
    pub fn new(texts: &'t [&'t str]) -> StatementBatch<'t> {
        StatementBatch {
            texts,
            hidden: 0,
            locations: &[],
            limit: Limit::Usual,
        }
    }
}

/// Runs `batch` at `path` and shows its results.
///
/// # Errors
///
/// [`Failure`] if there is no answer, or if the request failed as a whole.
pub fn run(session: &mut Session, path: &str, batch: &StatementBatch<'_>) -> Result<RequestOutcome, Failure> {
    let client = Rc::clone(&session.client);
    let texts = batch.texts;
    let path = path_with_parameters(session, path, batch);
    let request = Request::post(&path, body(texts))
        .within(batch.limit)
        .part_of(session.transaction.token());
    let answer = client.send(&request)?.ok()?;
    let source = session.source;
    let (screen, mode) = (session.screen(), session.settings.mode.clone());
    let (has_timer, has_changes) = (session.settings.timer, session.settings.changes);
    let mut printer = Printer {
        texts,
        out: session.results(),
        mode,
        screen,
        source,
        has_timer,
        has_changes,
        renderer: None,
        errors: Vec::new(),
        warnings: Vec::new(),
        hidden: batch.hidden,
        elements: 0,
        counts: Vec::new(),
        has_written: false,
    };
    let outcome = results::read(answer, &mut printer);
    printer
        .tell_counts()
        .and_then(|()| printer.out.flush())
        .map_err(Failure::Output)?;
    let errors = std::mem::take(&mut printer.errors);
    let warnings = std::mem::take(&mut printer.warnings);
    let is_undone = printer.has_written && !errors.is_empty();
    drop(printer);
    if !errors.is_empty() {
        session.fail();
    }
    for (at, error) in &errors {
        if let Some(location) = at.checked_sub(batch.hidden).and_then(|at| batch.locations.get(at)) {
            session.location.clone_from(location);
        }
        if screen.is_some() {
            show_error(session, texts.get(*at).copied().unwrap_or_default(), error)?;
        } else if source == Source::Script {
            session.say_error(&format!("Error: {error}"))?;
        }
    }
    for (at, warning) in &warnings {
        let is_repeated = texts.get(*at).is_some_and(|text| sql::switch(text).is_some());
        match source {
            // The warning is that the PRAGMA does not outlast its request, but in a script the shell repeats it.
            Source::Script if is_repeated && session.location.is_some() => {}
            _ if is_repeated => {
                session.say_error(&format!(
                    "Warning: {warning} (this shell repeats it for each BEGIN … COMMIT)"
                ))?;
            }
            _ => session.say_error(&format!("Warning: {warning}"))?,
        }
    }
    match outcome? {
        0 => Err(Failure::Request("the server answered no result".to_owned())),
        _ => Ok(RequestOutcome {
            error: errors.into_iter().next(),
            is_undone,
        }),
    }
}

/// Appends the parameters that the session's settings and `batch` ask for.
fn path_with_parameters(session: &Session, path: &str, batch: &StatementBatch<'_>) -> String {
    let mut path = format!("{path}?{}", session.parameters());
    if batch.texts.len() > 1 {
        // As Quorlite has it by default, and rqlite when asked.
        path.push_str("&transaction");
    }
    if batch.limit == Limit::None {
        path.push_str("&timeout=10m");
    }
    if session.settings.timer {
        path.push_str("&timings");
    }
    if session.settings.blobarray || session.settings.mode.tells_blobs_apart() {
        path.push_str("&blob_array");
    }
    path
}

/// Returns the rows of a query of the shell's own, as text; those of a transaction, if its token is given. With [`Limit::Brief`] the
/// node answers from its own database.
///
/// # Errors
///
/// [`Failure`] if there is no answer, or if the statement failed.
pub fn rows(
    client: &Client,
    query: &str,
    limit: Limit,
    transaction: Option<&str>,
) -> Result<Vec<Vec<String>>, Failure> {
    let path = if limit == Limit::Brief {
        "db/query?level=none"
    } else {
        "db/query"
    };
    let request = Request::post(path, body(&[query])).within(limit).part_of(transaction);
    let mut rows = Rows::default();
    results::read(client.send(&request)?.ok()?, &mut rows)?;
    match rows.error {
        Some(error) => Err(Failure::Request(error)),
        None => Ok(rows.rows),
    }
}

/// Returns the body of a request with these statements.
pub fn body(texts: &[&str]) -> Upload {
    Upload::json(Value::from(texts).to_string())
}

/// Prints the results of a request as they come.
struct Printer<'s> {
    texts: &'s [&'s str],
    out: Box<dyn Write + 's>,
    mode: Mode,
    screen: Option<Screen>,
    source: Source,
    has_timer: bool,
    has_changes: bool,
    renderer: Option<Box<dyn Render>>,
    /// Errors, each with the place of its element. On a screen they are printed after all results, since the place of a
    /// mistake takes a request. So are those of `-e`, which go to stderr.
    errors: Vec<(usize, String)>,
    /// Warnings, each with the place of its element.
    warnings: Vec<(usize, String)>,
    /// Elements at the beginning that are not shown.
    hidden: usize,
    elements: usize,
    /// Counts of writes, held back until a table or the end, since a later statement may undo the writes.
    counts: Vec<u8>,
    has_written: bool,
}

impl Printer<'_> {
    fn tell_counts(&mut self) -> io::Result<()> {
        self.out.write_all(&std::mem::take(&mut self.counts))
    }
}

impl Sink for Printer<'_> {
    fn head(&mut self, element: &Element) -> io::Result<()> {
        self.tell_counts()?;
        let renderer = match (&self.mode, self.source) {
            // Such output becomes a file, which `.import` must read. Scripts that pipe know rqlite's form.
            (Mode::Csv | Mode::Tsv, Source::Script | Source::Keys) => file_renderer(&self.mode),
            (mode, _) => mode.renderer(self.screen),
        };
        let renderer = self.renderer.insert(renderer);
        renderer.head(element, &mut self.out)
    }

    fn row(&mut self, cells: &[Cell<'_>]) -> io::Result<()> {
        match &mut self.renderer {
            Some(renderer) => renderer.row(cells, &mut self.out),
            None => Ok(()),
        }
    }

    fn end(&mut self, element: Element) -> io::Result<()> {
        self.elements += 1;
        if let Some(mut renderer) = self.renderer.take() {
            renderer.end(&mut self.out)?;
        }
        if let Some(error) = element.error {
            if self.screen.is_none() && self.source != Source::Script {
                writeln!(self.out, "Error: {error}")?;
            }
            self.errors.push((self.elements - 1, error));
            self.counts.clear();
            return Ok(());
        }
        if self.elements <= self.hidden {
            return Ok(());
        }
        let place = self.elements - 1;
        self.warnings.extend(element.warning.map(|warning| (place, warning)));
        let time = element.time.filter(|_| self.has_timer);
        if element.is_table {
            return match time {
                Some(time) => writeln!(self.out, "Run Time: {time:.6} seconds"),
                None => Ok(()),
            };
        }
        let text = self.texts.get(self.elements - 1).copied().unwrap_or_default();
        if (self.texts.len() > 1 || self.source == Source::Keys) && sql::control(text).is_some() {
            return Ok(());
        }
        let count = match element.rows_affected {
            0 => 0,
            _ if !sql::changes_rows(text) => 0,
            count => count,
        };
        // Scripts know rqlite's "0 row affected".
        let is_plural = count > 1 || (count == 0 && self.source == Source::Keys);
        let plural = if is_plural { "s" } else { "" };
        let time = time.map(|time| format!(" ({time:.6} sec)")).unwrap_or_default();
        self.has_written = true;
        writeln!(self.counts, "{count} row{plural} affected{time}")?;
        if self.has_changes {
            writeln!(self.counts, "last insert ID: {}", element.last_insert_id)?;
        }
        Ok(())
    }
}

/// Collects rows as text.
#[derive(Default)]
struct Rows {
    rows: Vec<Vec<String>>,
    error: Option<String>,
}

impl Sink for Rows {
    fn head(&mut self, _element: &Element) -> io::Result<()> {
        Ok(())
    }

    fn row(&mut self, cells: &[Cell<'_>]) -> io::Result<()> {
        self.rows
            .push(cells.iter().map(|cell| cell.text("").into_owned()).collect());
        Ok(())
    }

    fn end(&mut self, element: Element) -> io::Result<()> {
        self.error = self.error.take().or(element.error);
        Ok(())
    }
}

/// Places of the same token that are compared at most.
const PLACES_MAX: usize = 20;

/// Prints the error of `statement`: its place, and the name that was probably meant.
///
/// # Errors
///
/// Stdout is closed.
fn show_error(session: &Session, statement: &str, error: &str) -> Result<(), Failure> {
    let mut text = format!("{} {error}", colour("Error:", RED));
    if let Some(fault) = sql::fault(error) {
        if let Some(place) = locate(session, statement, fault) {
            let _ = write!(text, "\n{}", sql::marked(statement, place));
        }
        if let Some(meant) = meant(session, statement, fault) {
            let _ = write!(text, "\n  Did you mean {meant}?");
        }
    }
    session.say_error(&text)
}

/// Finds the place of an error. If several places have the same token, the server's parser decides: the text up to the
/// right one fails, and all shorter ones are only incomplete.
fn locate(session: &Session, statement: &str, fault: Fault<'_>) -> Option<(usize, usize)> {
    let places = sql::places(statement, fault);
    if places.len() < 2 || !matches!(fault, Fault::Syntax(_)) {
        return places.first().copied();
    }
    let prefixes = places.iter().take(PLACES_MAX).map(|(_, end)| &statement[..*end]);
    let prefixes: Vec<&str> = prefixes.collect();
    let request = Request::post("db/sql", body(&prefixes)).within(Limit::Brief);
    let answer = session.client.send(&request).ok()?.ok().ok()?.json().ok()?;
    let fails = |result: &Value| {
        result["error"]
            .as_str()
            .is_some_and(|error| error != "incomplete input")
    };
    let first = answer["results"].as_array()?.iter().position(fails)?;
    places.get(first).copied()
}

/// Finds the name that was probably meant.
fn meant(session: &Session, statement: &str, fault: Fault<'_>) -> Option<String> {
    let names = session.schema.names();
    let found = match fault {
        Fault::Table(name) => sql::nearest(name, names.tables()),
        Fault::Column(name) => sql::nearest(name, names.columns_in(statement)),
        Fault::Function(name) => sql::nearest(name, FUNCTIONS.iter().copied()),
        Fault::Syntax(word) if !is_keyword(word) => sql::nearest(word, KEYWORDS.iter().copied()),
        Fault::Syntax(_) | Fault::End => None,
    };
    found.map(str::to_owned)
}
