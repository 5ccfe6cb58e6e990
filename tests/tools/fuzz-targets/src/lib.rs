//! Fuzz targets: the parsers under test, and the properties that must hold for any input.
//!
//! Each target is a function that takes bytes and panics if a property is violated. `fuzz/` runs the targets under a
//! coverage-guided fuzzer, and a test in this crate replays the saved corpus. Nothing else depends on this crate.
//!
//! Every target checks that:
//!
//! * No input causes a panic.
//! * Memory use is linear in the input size (invariant D12): at most [`MEMORY_BYTES_PER_INPUT_BYTE`] per input byte,
//!   plus a constant.

use std::fmt;

mod body;
mod duration;
mod flags;
mod frames;
mod parameters;
mod params;
mod seeds;
mod tls;
mod users;

/// Bytes of memory that a decoder may use per input byte. Parameter lists are the worst case: the two bytes `0,` become
/// a 64-byte value, and a growing vector temporarily needs three times its old size. That is 96 bytes per input byte,
/// and the limit is twice that.
pub const MEMORY_BYTES_PER_INPUT_BYTE: usize = 192;

/// Additional memory that a decoder may use regardless of the input, mostly for socket buffers.
pub const MEMORY_BYTES_FIXED: usize = 256 * 1024;

/// A fuzz target.
#[derive(Clone, Copy)]
pub struct Target {
    /// Name of the target and of its corpus.
    pub name: &'static str,
    /// Runs the target on one input.
    pub run: fn(&[u8], &dyn Meter),
    /// Returns the seed inputs from which the fuzzer starts, such as the examples in the documentation.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// The fuzzer's dictionary: tokens that random mutation would take a long time to discover.
    pub words: &'static [&'static str],
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Target").field(&self.name).finish()
    }
}

/// All fuzz targets.
pub const TARGETS: [Target; 7] = [
    Target {
        name: "body",
        run: body::run,
        seeds: seeds::body_seeds,
        words: seeds::JSON_DICTIONARY,
    },
    Target {
        name: "query",
        run: params::run,
        seeds: seeds::query_seeds,
        words: seeds::QUERY_DICTIONARY,
    },
    Target {
        name: "parameters",
        run: parameters::run,
        seeds: seeds::parameter_seeds,
        words: seeds::JSON_DICTIONARY,
    },
    Target {
        name: "frames",
        run: frames::run,
        seeds: seeds::frame_seeds,
        words: seeds::FRAMES_DICTIONARY,
    },
    Target {
        name: "flags",
        run: flags::run,
        seeds: seeds::flag_seeds,
        words: seeds::FLAGS_DICTIONARY,
    },
    Target {
        name: "tls",
        run: tls::run,
        seeds: tls::seeds,
        words: tls::DICTIONARY,
    },
    Target {
        name: "users",
        run: users::run,
        seeds: users::seeds,
        words: users::DICTIONARY,
    },
];

/// Measures peak memory use. An implementation may report zero if its fuzzing engine cannot measure memory.
pub trait Meter {
    /// Starts a measurement.
    fn start(&self);
    /// Returns the peak number of allocated bytes since [`Self::start`], relative to the amount allocated at that time.
    fn peak(&self) -> usize;
}

/// Runs `decode`, and asserts that its peak memory use stays within the limit for an input of `input_bytes` bytes.
fn with_memory_limit<T>(meter: &dyn Meter, input_bytes: usize, decode: impl FnOnce() -> T) -> T {
    let bytes_max = MEMORY_BYTES_FIXED + MEMORY_BYTES_PER_INPUT_BYTE * input_bytes;
    meter.start();
    let result = decode();
    let bytes = meter.peak();
    assert!(
        bytes <= bytes_max,
        "used {bytes} bytes of memory for {input_bytes} bytes of input; the limit is {bytes_max}"
    );
    result
}
