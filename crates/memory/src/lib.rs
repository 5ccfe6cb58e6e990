//! The node's memory budget, which turns overload into errors instead of an OOM kill (invariant D12).
//!
//! The *memory pool* divides the memory limit into *shares*, one for each purpose; see [`Share`]. Code that keeps data
//! of a client-controlled size first takes a [`Reservation`] from a share, and code that encodes a response writes to
//! an [`OutputBuffer`]. For example, on a node with 256 MB, request bodies get 25 MB. While two large uploads occupy
//! that share, a third upload receives status 503, but queries and small writes continue.
//!
//! Reservations do not cover all memory, e.g. thread stacks and socket buffers. [`start_backstop`] therefore starts a
//! thread that monitors the actual memory use of the process. Near the limit, the thread makes the pool reject new work
//! and cancel the largest requests.
//!
//! There is one pool per process, because the memory limit applies to the whole process. The pool is unlimited until
//! [`set_limit`] is called. The simulator never sets a limit, so the nodes that it runs in one process cannot affect
//! each other through the pool.
//!
//! The result of a committed log entry never depends on the pool. Every node must compute the same result, but nodes
//! can have different limits (invariant D3).
//!
//! Source: the design follows `MemoryPool` and `MemoryReservation` of Apache DataFusion.

mod backstop;
mod buffer;
mod platform;
mod pool;

pub use crate::backstop::{release_free_memory, start_backstop};
pub use crate::buffer::OutputBuffer;
pub use crate::platform::{ProcessMemory, detect_limit};
pub use crate::pool::{Exhausted, Quota, Reservation, Share, is_under_pressure, limit, set_limit};
