//! Limits the memory that a decoder may use for one input.

/// Bytes of memory that a decoder may use per input byte. Parameter lists are the worst case: the two bytes `0,` become
/// a 64-byte value, and a growing vector temporarily needs three times its old size. That is 96 bytes per input byte,
/// and the limit is twice that.
pub const MEMORY_BYTES_PER_INPUT_BYTE: usize = 192;

/// Additional memory that a decoder may use regardless of the input, mostly for socket buffers.
pub const MEMORY_BYTES_FIXED: usize = 256 * 1024;

/// Measures peak memory use. An implementation may report zero if its fuzzing engine cannot measure memory.
pub trait Meter {
    /// Starts a measurement.
    fn start(&self);
    /// Returns the peak number of allocated bytes since [`Self::start`], relative to the amount allocated at that time.
    fn peak(&self) -> usize;
}

/// Runs `decode`, and asserts that its peak memory use stays within the limit for an input of `input_bytes` bytes.
pub(crate) fn with_memory_limit<T>(meter: &dyn Meter, input_bytes: usize, decode: impl FnOnce() -> T) -> T {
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
