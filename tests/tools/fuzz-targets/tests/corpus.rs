//! Replays the saved corpus and the seeds of every fuzz target.
//!
//! All targets run in a single test because memory use is measured for the whole process, so tests that ran in parallel
//! would distort each other's measurements.

use std::cell::Cell;
use std::fs;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fuzz_targets::{Meter, TARGETS, Target};
use peak_alloc::PeakAlloc;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Bytes subtracted from each measurement to allow for concurrent allocations by the test harness.
const HARNESS_ALLOWANCE_BYTES: usize = 64 * 1024;

#[derive(Default)]
struct HeapMeter {
    baseline: Cell<usize>,
}

impl Meter for HeapMeter {
    fn start(&self) {
        ALLOCATOR.reset_peak_usage();
        self.baseline.set(ALLOCATOR.current_usage() + HARNESS_ALLOWANCE_BYTES);
    }

    fn peak(&self) -> usize {
        ALLOCATOR.peak_usage().saturating_sub(self.baseline.get())
    }
}

#[test]
fn all_targets_pass_on_their_corpus_and_seeds() {
    for target in TARGETS {
        let inputs = load_corpus(&target);
        assert!(
            inputs.len() > 100,
            "the corpus of {target:?} has only {} inputs",
            inputs.len()
        );
        for input in inputs.into_iter().chain((target.seeds)()) {
            // The harness shows this output only if the target panics.
            eprintln!("{target:?} {}", input.escape_ascii());
            (target.run)(&input, &HeapMeter::default());
        }
    }
}

/// Loads a corpus file, which has one base64-encoded input per line.
fn load_corpus(target: &Target) -> Vec<Vec<u8>> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../fuzz/corpus")
        .join(target.name);
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    text.lines()
        .map(|line| STANDARD.decode(line).unwrap_or_else(|error| panic!("{line}: {error}")))
        .collect()
}
