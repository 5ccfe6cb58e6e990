//! An HTTP client for a cluster, shared by the shell, `quorlite proxy`, `quorlite run` and `quorlite bench`.

mod settings;

pub use crate::settings::{
    ClientSettings, ClientTlsOptions, Credentials, Endpoints, PORT_DEFAULT, Scheme, SettingsError, split_host_port,
};
