//! An HTTP client for a cluster, shared by the shell, `quorlite proxy` and `quorlite bench`.
//!
//! ```text
//!  ClientSettings ──► NodePool: discovers the nodes, and selects the node for the next attempt
//!                        ▲                        │
//!                        └─ fail over ◄─ Retry: decides whether another attempt is safe, and when to make it
//! ```

mod admission;
mod hint;
mod nodes;
mod retry;
mod settings;
mod timeout;

pub use crate::admission::AdmissionError;
pub use crate::hint::{CREDENTIALS_HINT, add_connection_hint, is_expired_certificate_error, is_tls_error};
pub use crate::nodes::{MEMBERS_PATH, Member, NodePool, parse_members};
pub use crate::retry::{
    ATTEMPT_HEADER, AttemptFailure, KEY_SINCE_HEADER, NEXT_STEP_HEADER, NextStep, Retry, RetryPolicy, TransportError,
    VERSION_HEADER, is_from_node, is_gateway_error,
};
pub use crate::settings::{
    ClientSettings, ClientTlsOptions, ConnectionTimeouts, Credentials, Endpoints, PORT_DEFAULT, Scheme, SettingsError,
    may_contain_secret, split_host_port,
};
pub use crate::timeout::AdaptiveTimeout;
