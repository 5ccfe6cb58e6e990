//! The command line of `quorlite sync`.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use client::{ClientSettings, ClientTlsOptions};

use crate::arguments::{
    HTTP_TIMEOUT_DEFAULT, UsageError, ca_cert_from_environment, parse_endpoints, resolve_prefixed_credentials,
};

/// Keep tables of one cluster current in another.
#[derive(clap::Args)]
#[command(
    after_help = "The credentials come from QUORLITE_SOURCE_TOKEN, or from QUORLITE_SOURCE_USER and QUORLITE_SOURCE_PASSWORD, and
likewise for the target. With --once, the exit status is 3 if a copy has kept rows that may differ from the source's."
)]
pub struct SyncArguments {
    /// The URL of the cluster to read; separate several nodes with commas.
    pub(super) source: String,
    /// The URL of the cluster to write; separate several nodes with commas.
    pub(super) target: String,
    /// The comma-separated tables (default: all).
    #[arg(long, value_name = "TABLE,…", value_delimiter = ',', value_parser = NonEmptyStringValueParser::new())]
    pub(super) tables: Vec<String>,
    /// Keep the rows that are deleted at the source.
    #[arg(long)]
    pub(super) no_deletes: bool,
    /// The name under which the target stores this source's position (default: the source's cluster ID).
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(super) source_name: Option<String>,
    /// Store the source's name in this column, which is part of the target's primary key.
    #[arg(long, value_name = "COLUMN", requires = "source_name", value_parser = NonEmptyStringValueParser::new())]
    pub(super) source_column: Option<String>,
    /// Begin with a copy, even if the target has a position.
    #[arg(long)]
    pub(super) copy: bool,
    /// Let a copy replace the target's rows, and delete them unless --no-deletes is set, even if they may not be from this source.
    #[arg(long)]
    pub(super) overwrite: bool,
    /// Exit when the target has caught up, instead of following the source.
    #[arg(long)]
    pub(super) once: bool,
    /// Read the API token for the source from FILE.
    #[arg(long, value_name = "FILE")]
    pub(super) source_token_file: Option<PathBuf>,
    /// Read the API token for the target from FILE.
    #[arg(long, value_name = "FILE")]
    pub(super) target_token_file: Option<PathBuf>,
    /// Path to the CA certificates used to verify the servers (default: QUORLITE_CA_CERT).
    #[arg(long, value_name = "FILE")]
    ca_cert: Option<PathBuf>,
    /// Path to the client certificate for mutual TLS.
    #[arg(long, value_name = "FILE", requires = "client_key")]
    client_cert: Option<PathBuf>,
    /// Path to the client's private key.
    #[arg(long, value_name = "FILE", requires = "client_cert")]
    client_key: Option<PathBuf>,
}

impl SyncArguments {
    /// Returns the settings for the cluster at `url`. `role` is `SOURCE` or `TARGET`.
    pub(super) fn make_settings(
        &self,
        role: &str,
        url: &str,
        token_file: Option<&PathBuf>,
    ) -> Result<ClientSettings, UsageError> {
        Ok(ClientSettings {
            endpoints: parse_endpoints(role, url)?,
            credentials: resolve_prefixed_credentials(&format!("QUORLITE_{role}_"), token_file.cloned())?,
            timeout: HTTP_TIMEOUT_DEFAULT,
            tls: ClientTlsOptions {
                is_insecure: false,
                ca_cert: self.ca_cert.clone().or_else(ca_cert_from_environment),
                client_cert: self.client_cert.clone(),
                client_key: self.client_key.clone(),
            },
        })
    }
}
