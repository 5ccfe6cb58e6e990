//! Tests that the operating system reports plausible numbers.

use super::detect_limit;
use super::usage::ProcessMemory;

#[test]
fn process_uses_memory_within_its_limit() {
    let memory = ProcessMemory::read();
    assert!((1..detect_limit().unwrap()).contains(&memory.anonymous), "{memory:?}");
    assert!((1..memory.virtual_size).contains(&memory.resident), "{memory:?}");
}
