//! Makes operating system entropy deterministic: after [`seed`], every `getrandom(2)` call returns bytes from a seeded
//! RNG.
//!
//! Tokio's `select!` and `watch`, the keys of `HashMap`'s hasher and openraft's election timers all get their
//! randomness from `getrandom`. This module defines that function, and the definition takes precedence over the C
//! library's. A run therefore depends only on its seed, without patching any dependency. The RNG is global, so each
//! seed needs its own process. The simulation must also run on a thread that starts after [`seed`], because hasher keys
//! are cached per thread.
//!
//! Before [`seed`], calls go to the kernel as usual.
#![allow(unsafe_code)]

use std::ffi::{c_uint, c_void};

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use parking_lot::Mutex;

/// The seeded RNG, or `None` before [`seed`] is called. This is a standard library mutex because `getrandom` may be
/// called from inside the memory allocator, where `parking_lot` must not be used.
static SEEDED_RNG: Mutex<Option<ChaCha8Rng>> = Mutex::new(None);

/// Derives all later entropy from `seed`.
pub fn seed(seed: u64) {
    *SEEDED_RNG.lock() = Some(ChaCha8Rng::seed_from_u64(seed));
}

/// Overrides the C library's `getrandom`.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    let mut seeded = SEEDED_RNG.lock();
    let Some(generator) = seeded.as_mut() else {
        // SAFETY: the system call takes exactly these three arguments, and the caller guarantees that they are valid.
        let filled = unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) };
        return isize::try_from(filled).unwrap_or(-1);
    };
    if length > 0 {
        // SAFETY: the caller provides `length` writable bytes at `buffer`.
        let bytes = unsafe { std::slice::from_raw_parts_mut(buffer.cast::<u8>(), length) };
        generator.fill_bytes(bytes);
    }
    isize::try_from(length).unwrap_or(isize::MAX)
}

#[cfg(test)]
mod tests;
