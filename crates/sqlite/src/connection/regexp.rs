//! The `REGEXP` operator.
//!
//! A pattern that exceeds the size limit makes a write fail, so all nodes must accept the same patterns (invariant D3).
//! However, the `regex` crate limits the memory of the automaton, whose states are twice as large on 64 bits. For example,
//! `\w{90}` fits only on 32 bits. A 32-bit node therefore computes whether a pattern would fit on 64 bits.
//!
//! SQLite keeps every pattern of a statement until the statement ends, so the patterns and their search caches count
//! toward the node's memory budget (invariant D12). Only the engine of `regex` reports their size. A write compiles
//! a pattern again for each row if it does not fit, so that the write also succeeds on a replica with less memory.

use std::borrow::Cow;

use memory::{Reservation, Share};
use parking_lot::Mutex;
use protocol::rows::CellRef;
use regex_automata::Input;
use regex_automata::meta::{Cache, Regex};
use regex_automata::nfa::thompson::{Compiler, Config, WhichCaptures};
use regex_automata::util::syntax;
use rusqlite::Connection;
use rusqlite::types::Value;

use crate::error::Error;
use crate::ffi::scalar::{self, Call, CallError, ScalarFunction};
use crate::limits::accounting::{self, CacheCharge, CacheOutcome};

#[cfg(test)]
mod tests;

/// Maximum size of a compiled `REGEXP` pattern. For example, `\w{100}` exceeds it. The smallest node must be able to keep
/// such a pattern during a write, or it would compile the pattern for each row.
const REGEXP_COMPILED_BYTES_MAX: usize = 4 << 20;

/// A read compiles a pattern up to this size without a reservation. Only a few reads run at the same time.
const REGEXP_SMALL_BYTES_MAX: usize = 1 << 20;

/// Compiling needs this multiple of the size limit, for the builder and the automata of both directions.
const COMPILE_MEMORY_FACTOR: usize = 3;

/// Maximum length of a `REGEXP` pattern. The parser runs before the compiled size is known, and it needs about 4 KB for
/// each byte of a Unicode class such as `\w`.
const REGEXP_PATTERN_BYTES_MAX: usize = 2048;

/// An upper bound for the fixed-size parts of a pattern and its search cache, which the engine does not report.
const REGEXP_OVERHEAD_BYTES: usize = 8192;

/// The size of a state in the automaton builder of `regex-automata`, without its transitions.
const STATE_BYTES: usize = 4 * size_of::<usize>();
const STATE_BYTES_ON_64_BITS: usize = 32;

/// Registers `regexp(pattern, text)`, which implements `text REGEXP pattern`, and the case-insensitive `regexpi`. Both
/// run in time linear in the length of the text.
pub(crate) fn install_regexp(connection: &Connection) -> Result<(), Error> {
    static REGEXP: ScalarFunction = |call| regexp_matches(call, false);
    static REGEXPI: ScalarFunction = |call| regexp_matches(call, true);
    scalar::register(connection, c"regexp", 2, &REGEXP)
        .and_then(|()| scalar::register(connection, c"regexpi", 2, &REGEXPI))
        .map_err(Error::sqlite("register regexp()"))
}

fn regexp_matches(call: &Call<'_>, ignores_case: bool) -> Result<Value, CallError> {
    if call.arguments.iter().any(|argument| matches!(argument, CellRef::Null)) {
        return Ok(Value::Null);
    }
    let slot = call.cached(|| Mutex::new(None));
    let mut slot = slot.lock();
    let mut matcher = match slot.take() {
        Some(matcher) => matcher,
        None => {
            let regex = compile_regexp(&value_to_text(call.arguments[0]), ignores_case)?;
            Box::new(Matcher {
                cache: regex.create_cache(),
                regex,
                memory: CacheCharge::new(),
            })
        }
    };
    let text = value_to_text(call.arguments[1]);
    let input = Input::new(&*text).earliest(true);
    let is_match = matcher.regex.search_half_with(&mut matcher.cache, &input).is_some();
    // The search fills the cache, so the size is known only now.
    match matcher.reserve_memory() {
        CacheOutcome::Granted => *slot = Some(matcher),
        CacheOutcome::NoRoom => {}
        CacheOutcome::Denied => return Err(CallError::OutOfMemory),
    }
    Ok(is_match.into())
}

/// A compiled pattern and its search cache.
struct Matcher {
    regex: Regex,
    cache: Cache,
    memory: CacheCharge,
}

impl Matcher {
    /// Counts the matcher's memory. Empties the search cache if there is no room for it, which costs far less than
    /// compiling the pattern again.
    fn reserve_memory(&mut self) -> CacheOutcome {
        let outcome = self.memory.grow_to(self.estimate_bytes());
        if !matches!(outcome, CacheOutcome::NoRoom) {
            return outcome;
        }
        self.cache = self.regex.create_cache();
        self.memory.grow_to(self.estimate_bytes())
    }

    fn estimate_bytes(&self) -> usize {
        // The cache does not report its spare capacity.
        REGEXP_OVERHEAD_BYTES + self.regex.memory_usage() + 2 * self.cache.memory_usage()
    }
}

fn compile_regexp(pattern: &str, ignores_case: bool) -> Result<Regex, CallError> {
    if pattern.len() > REGEXP_PATTERN_BYTES_MAX {
        return Err(CallError::Message(format!(
            "REGEXP pattern is longer than {REGEXP_PATTERN_BYTES_MAX} bytes; split it into several patterns"
        )));
    }
    // Only compiling reveals the size, so a read raises its limit in steps, and reserves the memory for each step. A write
    // needs no reservation, because only one write runs at a time, and it must succeed on every node.
    let mut bytes_max = if accounting::is_read() {
        REGEXP_SMALL_BYTES_MAX
    } else {
        REGEXP_COMPILED_BYTES_MAX
    };
    let mut reservation = Reservation::new(Share::Results);
    loop {
        match compile_within(pattern, ignores_case, bytes_max) {
            Ok(regex) => return Ok(regex),
            Err(regex::Error::CompiledTooBig(_)) if bytes_max < REGEXP_COMPILED_BYTES_MAX => bytes_max *= 2,
            Err(regex::Error::CompiledTooBig(_)) => {
                return Err(CallError::Message(format!(
                    "invalid REGEXP pattern: the compiled pattern exceeds the size limit of {} MiB; replace a large \
                     repetition count with a check of length(), or \\w with the ASCII class [[:word:]]",
                    REGEXP_COMPILED_BYTES_MAX >> 20
                )));
            }
            Err(error) => return Err(CallError::Message(format!("invalid REGEXP pattern: {error}"))),
        }
        if let Err(denial) = reservation.try_resize(COMPILE_MEMORY_FACTOR * (bytes_max - REGEXP_SMALL_BYTES_MAX)) {
            accounting::record_result_denial(denial);
            return Err(CallError::OutOfMemory);
        }
    }
}

/// Compiles `pattern` if it takes at most `bytes_max` on 64 bits.
fn compile_within(pattern: &str, ignores_case: bool, bytes_max: usize) -> Result<Regex, regex::Error> {
    let build = |bytes_max, captures| build_regex(pattern, ignores_case, bytes_max, captures);
    // A pattern within this limit fits on 64 bits, even if it consists only of states.
    let safe_bytes = bytes_max / STATE_BYTES_ON_64_BITS * STATE_BYTES;
    let regex = match build(safe_bytes, WhichCaptures::All) {
        Err(regex::Error::CompiledTooBig(_))
            if safe_bytes < bytes_max && fits_on_64_bits(pattern, ignores_case, bytes_max) =>
        {
            build(bytes_max, WhichCaptures::All)?
        }
        compiled => compiled?,
    };
    // Capture groups count toward the size limit, but a search does not need them. Its cache would hold the position of
    // every group in every state, which can take hundreds of megabytes.
    if regex.memory_usage().saturating_mul(regex.captures_len() - 1) <= REGEXP_SMALL_BYTES_MAX {
        return Ok(regex);
    }
    drop(regex);
    build(bytes_max, WhichCaptures::Implicit)
}

/// Compiles `pattern` with the same settings and errors as `regex::RegexBuilder`.
fn build_regex(
    pattern: &str,
    ignores_case: bool,
    bytes_max: usize,
    captures: WhichCaptures,
) -> Result<Regex, regex::Error> {
    let mut builder = Regex::builder();
    builder.syntax(syntax::Config::new().case_insensitive(ignores_case));
    builder.configure(Regex::config().nfa_size_limit(Some(bytes_max)).which_captures(captures));
    builder
        .build(pattern)
        .map_err(|error| match (error.size_limit(), error.syntax_error()) {
            (Some(bytes_max), _) => regex::Error::CompiledTooBig(bytes_max),
            (None, Some(syntax_error)) => regex::Error::Syntax(syntax_error.to_string()),
            (None, None) => regex::Error::Syntax(error.to_string()),
        })
}

/// Returns whether each of the two automata that `regex` builds for `pattern` takes at most `bytes_max` on 64 bits.
fn fits_on_64_bits(pattern: &str, ignores_case: bool, bytes_max: usize) -> bool {
    let reverse = Config::new().reverse(true).which_captures(WhichCaptures::None);
    [reverse, Config::new()].into_iter().all(|config| {
        let mut compiler = Compiler::new();
        compiler.syntax(syntax::Config::new().case_insensitive(ignores_case));
        compiler.configure(config.nfa_size_limit(Some(bytes_max)));
        if compiler.build(pattern).is_err() {
            return false;
        }
        // Transitions have the same size on all platforms, so they determine how many states fit on 64 bits.
        let transition_bytes = read_transition_bytes(&compiler);
        let states_max = (bytes_max - transition_bytes) / STATE_BYTES_ON_64_BITS;
        compiler.configure(Config::new().nfa_size_limit(Some(transition_bytes + states_max * STATE_BYTES)));
        compiler.build(pattern).is_ok()
    })
}

/// Returns the size of the transitions that `compiler` has built last. Only its `Debug` output exposes that number, so a
/// test pins the exact sizes against updates of the crate.
#[expect(clippy::expect_used, reason = "the field does not depend on the pattern")]
fn read_transition_bytes(compiler: &Compiler) -> usize {
    let text = format!("{compiler:?}");
    let field = text
        .split_once("memory_states: ")
        .and_then(|(_, rest)| rest.split_once(','));
    let bytes = field.and_then(|(digits, _)| digits.parse().ok());
    bytes.expect("the locked version of regex-automata prints the field memory_states")
}

/// Converts a value to text. Floating-point numbers with an exponent are formatted differently than in SQLite.
fn value_to_text(value: CellRef<'_>) -> Cow<'_, str> {
    match value {
        CellRef::Null => "".into(),
        CellRef::Integer(number) => number.to_string().into(),
        CellRef::Real(number) => format!("{number:?}").into(),
        CellRef::Text(bytes) | CellRef::Blob(bytes) => String::from_utf8_lossy(bytes),
    }
}
