//! Tests the oracle's RNG, and runs generated SQL through a standalone applier.

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use protocol::request::WriteRequest;

use crate::oracle::grammar::Grammar;
use crate::oracle::reference::{EntryResult, ReferenceDatabase};
use crate::oracle::rng::ReferenceRng;
use crate::oracle::shrink;
use crate::rng::SeededRng;

#[test]
fn reference_rng_matches_the_production_rng() {
    for seed in [0, 1, 42, u64::MAX, 0x0123_4567_89ab_cdef] {
        let mut production = ChaCha8Rng::seed_from_u64(seed);
        let mut reference = ReferenceRng::new(seed);
        for length in (0..90).chain([400]) {
            let mut bytes = vec![0; length];
            production.fill_bytes(&mut bytes);
            assert_eq!(reference.next_bytes(length), bytes, "seed {seed}, {length} bytes");
            let number = production.next_u64().cast_signed();
            let number = if number < 0 { -(number & i64::MAX) } else { number };
            assert_eq!(reference.next_integer(), number, "seed {seed}");
        }
    }
}

/// Generates the writes for `seed`, as if one client sent them in sequence.
fn generate_writes(seed: u64, count: u64) -> Vec<WriteRequest> {
    let mut grammar = Grammar::new(SeededRng::new(seed, "grammar"), seed.is_multiple_of(2));
    let mut reference = ReferenceDatabase::new(seed.is_multiple_of(2)).unwrap();
    let mut writes = Vec::new();
    for number in 0..count {
        let request = grammar.generate();
        let statements = if number == 0 {
            Grammar::setup_statements()
        } else {
            request.statements.clone()
        };
        let write = WriteRequest {
            statements,
            atomic: request.is_atomic,
            kind: request.kind.into(),
            clock_us: 1_790_000_000_000_000 + i64::try_from(number * 1_234_567).unwrap(),
            seed: seed * 1000 + number,
            ..WriteRequest::default()
        };
        if let EntryResult::Executed(reply) = reference.run(&write) {
            // Only a leader can execute a write that finds a stale index, so the applier's test ends here.
            let mut errors = reply.outcomes.iter().filter_map(|outcome| outcome.error());
            if errors.any(|error| error.primary_code() == rusqlite::ffi::SQLITE_CORRUPT) {
                break;
            }
            grammar.record_errors(&request, &super::client::reply_errors(&reply));
        }
        writes.push(write);
    }
    writes
}

#[test]
fn standalone_applier_matches_plain_sqlite() {
    for seed in 1..=12 {
        let writes = generate_writes(seed, 120);
        for batch in [1, 20] {
            let mismatch = shrink::find_mismatch(&writes, seed.is_multiple_of(2), batch);
            if mismatch.is_some() {
                panic!(
                    "seed {seed}: {}",
                    shrink::shrink_and_format_report(&writes, seed.is_multiple_of(2))
                );
            }
        }
    }
}
