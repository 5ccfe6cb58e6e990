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
mod meter;
mod parameters;
mod params;
mod seeds;
mod tls;
mod users;

pub use crate::meter::{MEMORY_BYTES_FIXED, MEMORY_BYTES_PER_INPUT_BYTE, Meter};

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
