//! Checks a host's flags with the server's parser, so that a mistake is found before it stops a node.

use anyhow::{Result, anyhow, bail, ensure};
use common::environment_file::{CLUSTER_FLAGS_VARIABLE, FLAGS_VARIABLE, take_arguments, validate_variables};
use common::secrets::hide_secrets;

use crate::config::{Config, ConfigError};
use crate::flags::{self, FlagError};

/// Fails unless the server accepts the flags in a host's `cluster.conf` and `quorlited.conf`, whose contents are given.
/// The files that the flags name are not checked, because they may exist only on the host.
pub(super) fn check_host_flags(service_settings: &str, operator_settings: &str) -> Result<()> {
    let mut variables = validate_variables(service_settings)?;
    let operator_variables = validate_variables(operator_settings)?;
    ensure!(
        !operator_variables.contains_key(CLUSTER_FLAGS_VARIABLE),
        "{CLUSTER_FLAGS_VARIABLE} would replace the flags for TLS and authentication; use {FLAGS_VARIABLE}"
    );
    variables.extend(operator_variables);
    let arguments = take_arguments(&mut variables)?;
    let is_misspelled = |name: &str| name.starts_with("QUORLITE") && name.contains("FLAG");
    if let Some(name) = variables.keys().find(|name| is_misspelled(name)) {
        bail!("the node would ignore {name}; put all flags in {FLAGS_VARIABLE}");
    }
    check_arguments(&arguments).map_err(|error| anyhow!(hide_secrets(&error.to_string(), &arguments)))
}

fn check_arguments(arguments: &[String]) -> Result<()> {
    let mut parsed = match flags::parse(arguments.to_vec()) {
        Ok(parsed) if !parsed.bool("version") => parsed,
        Err(FlagError::Usage(message)) => bail!(message),
        Ok(_) | Err(FlagError::Help | FlagError::ShortHelp) => bail!("-help and -version do not start a node"),
    };
    ensure!(
        parsed.positional.is_empty(),
        "{FLAGS_VARIABLE} contains a word that is not a flag; write each flag as -name=value"
    );
    parsed.positional.push("data".to_owned());
    // This is the only flag whose validation accesses files.
    parsed.unset("extensions-path");
    match Config::from_args(&parsed) {
        Ok(_) => Ok(()),
        Err(ConfigError::Invalid(reason)) => bail!(reason),
        Err(error) => Err(error.into()),
    }
}
