//! The limits and checks that protect an HTTP port. A node and `quorlite proxy` share them, so that the proxy is not an
//! easier target than the nodes behind it.

pub mod body;
pub mod connection;
pub mod host;
