//! The node's memory budget, which turns overload into errors instead of an OOM kill (invariant D12).
//!
//! [`Share`] is the table that divides the memory limit. Code that keeps data of a client-controlled size takes a
//! [`Reservation`] from a share first, and code that renders a response writes to an [`OutputBuffer`]. For example, on
//! a node with 256 MB, request bodies get 25 MB. While two large uploads occupy that share, a third upload receives
//! status 503, but queries and small writes continue.
//!
//! Reservations miss some memory, such as thread stacks and socket buffers. [`start_backstop`] therefore watches the
//! real memory use of the process. Near the limit, it makes the pool reject new work and cancel the largest requests.
//!
//! The pool belongs to the process, as the limit does. It is unlimited until [`set_limit`] is called. The simulator
//! never calls it, so the nodes that it runs in one process cannot affect each other through the pool.
//!
//! The pool never decides the result of a committed log entry, because nodes can have different limits (invariant D3).
//!
//! Source: the design follows `MemoryPool` and `MemoryReservation` of Apache DataFusion.

mod backstop;
mod buffer;
mod pool;

pub use crate::backstop::{ProcessMemory, detect_limit, release_free_memory, start_backstop};
pub use crate::buffer::OutputBuffer;
pub use crate::pool::{Exhausted, Reservation, Share, is_under_pressure, limit, set_limit};
