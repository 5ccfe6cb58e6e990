//! Tests framing under arbitrary splits and corruption, and connections under invalid input.

mod frames;
mod ports;
mod sockets;
mod tls;
