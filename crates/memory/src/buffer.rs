//! A byte buffer that reserves memory from the node's memory budget as it grows, so that encoders do not have to
//! predict the size of their output.

use std::ops::Deref;

use bytes::Bytes;

use crate::pool::{Exhausted, Reservation, SMALL_RESERVATION_BYTES_MAX, Share};

#[cfg(test)]
mod tests;

/// A growable buffer for encoded output, such as a JSON response. It reserves memory from a [`Share`] of the node's
/// memory budget as it grows. A small buffer reserves nothing.
///
/// Appending normally succeeds even if the share is exhausted, so that JSON delimiters and error messages are never
/// lost. Output whose size a client controls must be written in an *attempt*, i.e. between [`Self::begin_attempt`] and
/// [`Self::end_attempt`]. If that output does not fit in the share, all of it is discarded.
#[derive(Debug)]
pub struct OutputBuffer {
    bytes: Vec<u8>,
    /// The length up to which the buffer can grow without reserving more memory. It is 0 from the time a reservation is
    /// denied until the attempt ends.
    granted: usize,
    reservation: Reservation,
    /// The length of the buffer when `begin_attempt` was called, or `None` if no attempt is in progress.
    attempt_start: Option<usize>,
    exhausted_error: Option<Exhausted>,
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
            granted: SMALL_RESERVATION_BYTES_MAX,
            reservation: Reservation::new(share),
            attempt_start: None,
            exhausted_error: None,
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

    /// Appends `count` copies of `byte` and returns the appended bytes, which the caller can overwrite. Returns an
    /// empty slice if the current attempt (see [`Self::begin_attempt`]) has run out of memory.
    #[inline]
    pub fn extend_repeated(&mut self, count: usize, byte: u8) -> &mut [u8] {
        let start = self.bytes.len();
        if self.can_grow_to(start + count) {
            self.bytes.resize(start + count, byte);
        }
        &mut self.bytes[start..]
    }

    /// Shortens the buffer to `length` bytes.
    pub fn truncate(&mut self, length: usize) {
        self.bytes.truncate(length);
        if self.reservation.bytes() > length + 2 * SMALL_RESERVATION_BYTES_MAX && self.exhausted_error.is_none() {
            self.bytes.shrink_to_fit();
            self.granted = self.bytes.len().max(SMALL_RESERVATION_BYTES_MAX);
            self.reservation.resize(self.bytes.len());
        }
    }

    /// Begins an attempt: the output that is appended until [`Self::end_attempt`] is discarded as a whole if the
    /// buffer's [`Share`] does not have enough memory for it. Attempts cannot be nested.
    #[inline]
    pub fn begin_attempt(&mut self) {
        self.attempt_start = Some(self.bytes.len());
    }

    /// Returns whether the output since [`Self::begin_attempt`] has run out of memory. If so, further output is ignored
    /// until the attempt ends, and an encoder can stop early.
    #[inline]
    pub fn has_failed(&self) -> bool {
        self.exhausted_error.is_some()
    }

    /// Ends the current attempt.
    ///
    /// # Errors
    ///
    /// Fails if the output did not fit. The buffer then has the content that it had when the attempt began.
    #[inline]
    pub fn end_attempt(&mut self) -> Result<(), Exhausted> {
        let (Some(start), Some(exhausted_error)) = (self.attempt_start.take(), self.exhausted_error.take()) else {
            return Ok(());
        };
        self.granted = self.reservation.bytes().max(SMALL_RESERVATION_BYTES_MAX);
        self.truncate(start);
        Err(exhausted_error)
    }

    /// Fails if the buffer is larger than 64 KiB and cannot reserve any more memory from its [`Share`].
    pub fn check_can_grow(&mut self) -> Result<(), Exhausted> {
        if self.bytes.len() > SMALL_RESERVATION_BYTES_MAX {
            self.reservation.try_grow(1)
        } else {
            Ok(())
        }
    }

    /// Removes and returns the content. Its memory stays reserved until the returned bytes are dropped.
    pub fn take(&mut self) -> Bytes {
        self.granted = SMALL_RESERVATION_BYTES_MAX;
        self.reservation.take().into_bytes(std::mem::take(&mut self.bytes))
    }

    #[inline]
    fn can_grow_to(&mut self, length: usize) -> bool {
        length <= self.granted || self.reserve_for_length(length)
    }

    #[cold]
    fn reserve_for_length(&mut self, length: usize) -> bool {
        let wanted = length + SMALL_RESERVATION_BYTES_MAX;
        if self.attempt_start.is_none() {
            self.reservation.resize(wanted);
        } else if self.exhausted_error.is_none() {
            self.exhausted_error = self.reservation.try_resize(wanted).err();
        }
        self.granted = if self.exhausted_error.is_none() { wanted } else { 0 };
        self.exhausted_error.is_none()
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
