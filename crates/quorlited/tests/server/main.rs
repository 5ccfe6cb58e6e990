//! Black-box tests that start the `quorlited` binary and talk to it over HTTP.
//! `cargo test` omits them. `.ci/run` runs them with `--test server`.

mod conformance;
