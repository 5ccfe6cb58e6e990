//! Tests of the HTTP server on real connections.

mod limits;
mod shutdown;
