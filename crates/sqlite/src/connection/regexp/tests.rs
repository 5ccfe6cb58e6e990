//! Tests that every platform and every release accepts the same patterns, and that their memory is counted.

use regex::RegexBuilder;
use regex_automata::Input;
use rusqlite::{Connection, Row};

use super::{WhichCaptures, build_regex, compile_regexp, fits_on_64_bits, install_regexp};
use crate::limits::accounting::MemoryScope;

#[test]
fn frozen_format_of_compiled_pattern_sizes() {
    // The sizes were measured with the `regex` crate of 0.1.0 on x86-64.
    let sizes = [
        (r"\w{2}", false, 99944),
        (r"a{1000}", false, 32208),
        (r"(k[a-z0-9]+|s.?){9}", true, 17820),
        (r"^(\d|foo|[b-c])*?\b$", false, 5560),
        (r"\p{Greek}+", true, 2532),
    ];
    for (pattern, ignores_case, bytes) in sizes {
        for bytes_max in [bytes - 1, bytes] {
            let should_fit = bytes_max == bytes;
            assert_eq!(
                fits_on_64_bits(pattern, ignores_case, bytes_max),
                should_fit,
                "{pattern}"
            );
            if cfg!(target_pointer_width = "64") {
                let mut builder = RegexBuilder::new(pattern);
                let compiled = builder.case_insensitive(ignores_case).size_limit(bytes_max).build();
                assert_eq!(compiled.is_ok(), should_fit, "{pattern}");
                let built = build_regex(pattern, ignores_case, bytes_max, WhichCaptures::All);
                assert_eq!(built.err(), compiled.err(), "{pattern}");
            }
        }
    }
}

#[test]
fn frozen_format_of_the_size_limit() {
    let connection = Connection::open_in_memory().unwrap();
    install_regexp(&connection).unwrap();
    let is_match = |pattern: &str| connection.query_row("SELECT 'José' REGEXP ?1", [pattern], |row| row.get(0));
    // A read reaches the limit in steps, and a write at once.
    for begin_scope in [MemoryScope::for_read, || MemoryScope::for_write(i64::MAX, u64::MAX)] {
        let _scope = begin_scope();
        for pattern in [r"^\w{3,30}$", r"^.{1,1024}$", r"^\w{3,83}$"] {
            assert_eq!(is_match(pattern), Ok(true), "{pattern}");
        }
        let error = is_match(r"^\w{3,84}$").unwrap_err().to_string();
        assert!(
            error.contains("size limit of 4 MiB") && error.contains("length()"),
            "{error}"
        );
    }
}

/// Matches `text` against `count` variants of `pattern` in one statement. Returns the memory in use after the last match.
fn measure_statement(scope: &MemoryScope, text: &str, pattern: &str, count: usize) -> usize {
    let connection = Connection::open_in_memory().unwrap();
    install_regexp(&connection).unwrap();
    let calls = Vec::from_iter((0..count).map(|number| format!("(?1 REGEXP '{pattern}|x{number}')")));
    let mut statement = connection.prepare(&format!("SELECT {}", calls.join("+"))).unwrap();
    let before = scope.used();
    let measure = |row: &Row<'_>| Ok((row.get::<_, i64>(0)?, scope.used() - before));
    let (matches, bytes) = statement.query_row([format!("{text}x0")], measure).unwrap();
    assert_eq!(matches, 1);
    assert!(scope.used() - before < 100_000, "the patterns are still charged");
    bytes.try_into().unwrap()
}

#[test]
fn patterns_and_search_caches_are_counted() {
    let scope = MemoryScope::for_read();
    assert!(measure_statement(&scope, "", "a{20000}", 2) > 1 << 20);

    // This pattern is small, but each new sequence of 16 digits adds a state to its cache.
    let digits = String::from_iter((0..1000).map(|number| format!("{number:b}")));
    assert!(measure_statement(&scope, "", "1[01]{15}y", 2) < 100_000);
    assert!(measure_statement(&scope, &digits, "1[01]{15}y", 2) > 1 << 20);
}

#[test]
fn patterns_do_not_count_toward_the_limit_of_a_write() {
    let scope = MemoryScope::for_write(2 << 20, u64::MAX);
    let bytes = measure_statement(&scope, "", "a{20000}", 10);
    assert!(bytes < 100_000, "{bytes}");
}

#[test]
fn capture_groups_do_not_enlarge_the_search_cache() {
    // A word boundary in text that is not ASCII needs the engine that tracks groups.
    let regex = compile_regexp(&format!(r"\bé{}|a{{5000}}", "(x?)".repeat(200)), false)
        .ok()
        .unwrap();
    let mut cache = regex.create_cache();
    assert!(regex.search_half_with(&mut cache, &Input::new("ä é")).is_some());
    assert!(cache.memory_usage() < 1 << 20, "{}", cache.memory_usage());
}
