//! Runs libFuzzer on the target in `tests/tools/fuzz-targets` that the `TARGET` environment variable names. Use
//! `tests/robustness/test_fuzz.py` to start it.
#![no_main]

use std::cell::Cell;
use std::path::Path;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;
use peak_alloc::PeakAlloc;
use fuzz_targets::{Meter, TARGETS, Target};

mod seeds;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("TARGET").unwrap_or_default();
    let named = TARGETS.into_iter().find(|target| target.name == name);
    named.unwrap_or_else(|| panic!("TARGET must be one of {TARGETS:?}, not \"{name}\""))
});

/// Measures peak heap usage with the counting allocator. Used from a single thread.
#[derive(Default)]
struct Heap {
    baseline_bytes: Cell<usize>,
}

impl Meter for Heap {
    fn start(&self) {
        MEMORY.reset_peak_usage();
        self.baseline_bytes.set(MEMORY.current_usage());
    }

    fn peak(&self) -> usize {
        MEMORY.peak_usage().saturating_sub(self.baseline_bytes.get())
    }
}

/// If `SEEDS=DIR` is set, writes the seed inputs and dictionaries to that directory and exits.
fn write_seeds_if_requested() {
    let Some(dir) = std::env::var_os("SEEDS") else {
        return;
    };
    match seeds::write_all(Path::new(&dir)) {
        Ok(()) => std::process::exit(0),
        Err(error) => panic!("could not write the seeds to {}: {error}", Path::new(&dir).display()),
    }
}

fuzz_target!(init: write_seeds_if_requested(), |input: &[u8]| (TARGET.run)(input, &Heap::default()));
