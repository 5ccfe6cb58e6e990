//! Reports a node's metrics to everything other than Prometheus.
//!
//! ```text
//!  metrics::Registry ──► snapshot ──┬──► readings ──┬──► history ──► /metrics/samples
//!                                   │               ├──► /debug/vars, /metrics/metadata
//!                                   └───────────────┴──► otlp
//! ```
//!
//! Components register their metrics in the registry, and know nothing of this crate. A *reading* is one number that is
//! derived from those metrics, and has a group and a name as in rqlite, e.g. `http` and `queries`. [`readings::READINGS`]
//! defines all of them.

pub mod history;
pub mod otlp;
pub mod readings;
pub mod snapshot;
