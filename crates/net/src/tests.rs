//! Tests framing under arbitrary splits and corruption, and connections under invalid input.

mod frames;
mod ports;
mod resolver;
mod sockets;
mod tls;
