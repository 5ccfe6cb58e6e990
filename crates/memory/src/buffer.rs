//! A byte buffer that counts its content, so that encoders do not have to predict the size of their output.

use std::ops::Deref;

use bytes::Bytes;

use crate::pool::{Exhausted, Reservation, SMALL_BYTES, Share};

#[cfg(test)]
mod tests;

/// A growable buffer for rendered output, which reserves memory as it grows. A small buffer never touches the pool.
///
/// Appending normally succeeds even if the share is exhausted, so that punctuation and error messages are never lost.
/// Output whose size a client controls must be written between [`Self::begin_attempt`] and [`Self::end_attempt`]. If it
/// does not fit, all of it is discarded.
#[derive(Debug)]
pub struct OutputBuffer {
    bytes: Vec<u8>,
    /// The length up to which the buffer can grow without calling the pool. It is 0 after a denial.
    granted: usize,
    reservation: Reservation,
    /// The length at which the current attempt began.
    attempt_start: Option<usize>,
    denial: Option<Exhausted>,
}

/// An empty buffer that counts toward [`Share::Results`].
impl Default for OutputBuffer {
    fn default() -> Self {
        Self::new(Share::Results, 0)
    }
}

impl OutputBuffer {
    /// Creates an empty buffer that counts toward `share`, and allocates `capacity` bytes.
    pub fn new(share: Share, capacity: usize) -> Self {
        Self {
            bytes: Vec::with_capacity(capacity),
            granted: SMALL_BYTES,
            reservation: Reservation::new(share),
            attempt_start: None,
            denial: None,
        }
    }

    /// Appends one byte.
    #[inline]
    pub fn push(&mut self, byte: u8) {
        if self.can_grow_to(self.bytes.len() + 1) {
            self.bytes.push(byte);
        }
    }

    /// Appends `bytes`.
    #[inline]
    pub fn extend_from_slice(&mut self, bytes: &[u8]) {
        if self.can_grow_to(self.bytes.len() + bytes.len()) {
            self.bytes.extend_from_slice(bytes);
        }
    }

    /// Appends `count` copies of `byte` and returns them. Returns an empty slice if the current attempt has failed.
    #[inline]
    pub fn extend_with(&mut self, count: usize, byte: u8) -> &mut [u8] {
        let start = self.bytes.len();
        if self.can_grow_to(start + count) {
            self.bytes.resize(start + count, byte);
        }
        &mut self.bytes[start..]
    }

    /// Shortens the buffer to `length` bytes.
    pub fn truncate(&mut self, length: usize) {
        self.bytes.truncate(length);
        if self.reservation.bytes() > length + 2 * SMALL_BYTES && self.denial.is_none() {
            self.bytes.shrink_to_fit();
            self.granted = self.bytes.len().max(SMALL_BYTES);
            self.reservation.resize(self.bytes.len());
        }
    }

    /// Begins output that is discarded if it does not fit in the share. Attempts cannot be nested.
    #[inline]
    pub fn begin_attempt(&mut self) {
        self.attempt_start = Some(self.bytes.len());
    }

    /// Returns whether the current attempt has failed. Further output is ignored, so an encoder can stop early.
    #[inline]
    pub fn has_failed(&self) -> bool {
        self.denial.is_some()
    }

    /// Ends the current attempt.
    ///
    /// # Errors
    ///
    /// Fails if the output did not fit. The buffer then has the content that it had when the attempt began.
    #[inline]
    pub fn end_attempt(&mut self) -> Result<(), Exhausted> {
        let (Some(start), Some(denial)) = (self.attempt_start.take(), self.denial.take()) else {
            return Ok(());
        };
        self.granted = self.reservation.bytes().max(SMALL_BYTES);
        self.truncate(start);
        Err(denial)
    }

    /// Fails if the buffer is large and its share has no room for more output.
    pub fn check_room(&mut self) -> Result<(), Exhausted> {
        match self.bytes.len() > SMALL_BYTES {
            true => self.reservation.try_grow(1),
            false => Ok(()),
        }
    }

    /// Removes and returns the content, which stays counted until the returned bytes are dropped.
    pub fn take(&mut self) -> Bytes {
        self.granted = SMALL_BYTES;
        self.reservation.take().into_bytes(std::mem::take(&mut self.bytes))
    }

    #[inline]
    fn can_grow_to(&mut self, length: usize) -> bool {
        length <= self.granted || self.reserve_for(length)
    }

    #[cold]
    fn reserve_for(&mut self, length: usize) -> bool {
        let wanted = length + SMALL_BYTES;
        if self.attempt_start.is_none() {
            self.reservation.resize(wanted);
        } else if self.denial.is_none() {
            self.denial = self.reservation.try_resize(wanted).err();
        }
        self.granted = if self.denial.is_none() { wanted } else { 0 };
        self.denial.is_none()
    }
}

impl Deref for OutputBuffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl From<&[u8]> for OutputBuffer {
    fn from(bytes: &[u8]) -> Self {
        let mut buffer = Self::default();
        buffer.extend_from_slice(bytes);
        buffer
    }
}
