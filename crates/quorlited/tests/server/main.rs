//! Black-box tests that start the `quorlited` binary and talk to it over HTTP.

mod conformance;
mod nodes;
