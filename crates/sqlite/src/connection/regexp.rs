//! The `REGEXP` operator.
//!
//! A pattern that exceeds the size limit makes a write fail, so all nodes must accept the same patterns (invariant D3).
//! However, the `regex` crate limits the memory of the automaton, whose states are twice as large on 64 bits. For example,
//! `\w{30}` fits only on 32 bits. A 32-bit node therefore computes whether a pattern would fit on 64 bits.

use std::borrow::Cow;

use protocol::rows::CellRef;
use regex::{Regex, RegexBuilder};
use regex_automata::nfa::thompson::{Compiler, Config, WhichCaptures};
use regex_automata::util::syntax;
use rusqlite::Connection;
use rusqlite::types::Value;

use crate::error::Error;
use crate::ffi::scalar::{self, Call, ScalarFunction};

#[cfg(test)]
mod tests;

/// Maximum size of a compiled `REGEXP` pattern. For example, `\w{1000}` exceeds it.
const REGEXP_COMPILED_BYTES_MAX: usize = 1 << 20;

/// Maximum length of a `REGEXP` pattern. The parser runs before the compiled size is known, and it needs about 4 KB for
/// each byte of a Unicode class such as `\w`.
const REGEXP_PATTERN_BYTES_MAX: usize = 2048;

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

fn regexp_matches(call: &Call<'_>, ignores_case: bool) -> Result<Value, String> {
    if call.arguments.iter().any(|argument| matches!(argument, CellRef::Null)) {
        return Ok(Value::Null);
    }
    let pattern = call.cached(|| compile_regexp(&value_to_text(call.arguments[0]), ignores_case))?;
    Ok(pattern.is_match(&value_to_text(call.arguments[1])).into())
}

fn compile_regexp(pattern: &str, ignores_case: bool) -> Result<Regex, String> {
    if pattern.len() > REGEXP_PATTERN_BYTES_MAX {
        return Err(format!(
            "REGEXP pattern is longer than {REGEXP_PATTERN_BYTES_MAX} bytes; split it into several patterns"
        ));
    }
    let mut builder = RegexBuilder::new(pattern);
    builder.case_insensitive(ignores_case);
    // A pattern within this limit fits on 64 bits, even if it consists only of states.
    let safe_bytes = REGEXP_COMPILED_BYTES_MAX / STATE_BYTES_ON_64_BITS * STATE_BYTES;
    let compiled = match builder.size_limit(safe_bytes).build() {
        Err(regex::Error::CompiledTooBig(_)) if safe_bytes < REGEXP_COMPILED_BYTES_MAX => {
            if fits_on_64_bits(pattern, ignores_case, REGEXP_COMPILED_BYTES_MAX) {
                builder.size_limit(REGEXP_COMPILED_BYTES_MAX).build()
            } else {
                Err(regex::Error::CompiledTooBig(REGEXP_COMPILED_BYTES_MAX))
            }
        }
        compiled => compiled,
    };
    compiled.map_err(|error| format!("invalid REGEXP pattern: {error}"))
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
