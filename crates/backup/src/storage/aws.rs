//! Resolves the endpoint, the region, the addressing style and the credentials of an S3 bucket.
//!
//! Each setting comes from the first of these places that has it: the `sub` object of the configuration file, the `AWS_`
//! environment variables, and the profile in `~/.aws`.
//!
//! Source: <https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html>.

mod credentials;
mod profile;
#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;

use common::config_file::{ConfigObject, ConfigResult};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use reqwest::Url;

use crate::storage::aws::credentials::{add_credentials, check_header_value};
pub(super) use crate::storage::aws::profile::Environment;
use crate::storage::aws::profile::Profile;
use crate::storage::bucket::{invalid_config_message, with_default_scheme};
use crate::storage::server_encryption::{self, S3_ALGORITHM_FIELD, S3_KEY_FIELD};
use crate::storage::transport::{Transport, client_options, retry_config};

/// The clients of one bucket.
pub(super) struct S3Clients {
    /// A description of the bucket, e.g. `s3://nightly`.
    pub location: String,
    pub store: Arc<AmazonS3>,
    /// A client for the keys that begin with `/`, if the configured `path` does.
    pub leading_slash_store: Option<Arc<AmazonS3>>,
}

pub(super) fn open(sub: &ConfigObject, environment: &Environment, transport: &Transport) -> ConfigResult<S3Clients> {
    let bucket = sub.required_string("bucket")?;
    let profile = Profile::read(environment);
    let builder = start_builder(environment)
        .with_region(resolve_region(sub, environment, &profile)?)
        // Not all S3-compatible services support bulk deletes.
        .with_disable_bulk_delete(true)
        .with_client_options(client_options())
        .with_retry(retry_config())
        .with_http_connector(transport.clone());
    let mut builder = add_encryption(add_credentials(builder, sub, environment, &profile, transport)?, sub)?;
    let endpoint = resolve_endpoint(sub, environment, &profile)?;
    let is_amazon = endpoint.is_empty() || endpoint.ends_with("amazonaws.com");
    // Buckets with object lock require a checksum, but some S3-compatible services reject the header.
    if sub.flag("checksum")? || is_amazon {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    let build = |bucket: &str, style| {
        let builder = builder.clone().with_bucket_name(bucket);
        let builder = match style {
            _ if endpoint.is_empty() => builder,
            Addressing::Path => builder.with_endpoint(&endpoint),
            Addressing::VirtualHost => builder.with_endpoint(endpoint.replacen("://", &format!("://{bucket}."), 1)),
        };
        let store = builder
            .with_virtual_hosted_style_request(style == Addressing::VirtualHost)
            .build();
        store.map(Arc::new).map_err(invalid_config_message)
    };
    let style = if sub.flag("force_path_style")? || profile.get("s3.addressing_style") == Some("path") {
        Addressing::Path
    } else {
        choose_addressing(&endpoint, &bucket)
    };
    let has_leading_slash = sub.string("path")?.starts_with('/');
    Ok(S3Clients {
        location: format!("{}/{bucket}", if is_amazon { "s3:/" } else { &endpoint }),
        store: build(&bucket, style)?,
        leading_slash_store: has_leading_slash
            .then(|| build(&format!("{bucket}/"), Addressing::Path))
            .transpose()?,
    })
}

/// Returns a builder with the variables that `object_store` knows, such as `AWS_USE_DUALSTACK_ENDPOINT`. The endpoints are
/// omitted, because `object_store` expects them to contain the bucket.
fn start_builder(environment: &Environment) -> AmazonS3Builder {
    let mut builder = AmazonS3Builder::new();
    for (name, value) in &environment.0 {
        match name.to_ascii_lowercase().parse() {
            Ok(AmazonS3ConfigKey::Endpoint | AmazonS3ConfigKey::S3Endpoint) | Err(_) => {}
            Ok(key) => builder = builder.with_config(key, value),
        }
    }
    builder
}

fn resolve_region(sub: &ConfigObject, environment: &Environment, profile: &Profile) -> ConfigResult<String> {
    let mut region = sub.string("region")?;
    if region.is_empty() {
        let variable = environment.get("AWS_REGION").or(environment.get("AWS_DEFAULT_REGION"));
        region = variable.or(profile.get("region")).unwrap_or("us-east-1").to_owned();
    }
    check_header_value(&region, "the region")?;
    Ok(region)
}

/// Returns the URL of the service, without the bucket. It is empty for Amazon's endpoint in the bucket's region.
fn resolve_endpoint(sub: &ConfigObject, environment: &Environment, profile: &Profile) -> ConfigResult<String> {
    let mut endpoint = sub.string("endpoint")?;
    let ignores_urls = environment.get("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
    let ignores_urls = ignores_urls.or(profile.get("ignore_configured_endpoint_urls"));
    if endpoint.is_empty() && !ignores_urls.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
        let variables = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
        let variable = variables.into_iter().find_map(|name| environment.get(name));
        let url = variable
            .or(profile.get("s3.endpoint_url"))
            .or(profile.get("endpoint_url"));
        endpoint = url.unwrap_or_default().to_owned();
    }
    Ok(with_default_scheme(endpoint.trim_end_matches('/')))
}

/// Where a request names the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Addressing {
    Path,
    VirtualHost,
}

/// Uses the virtual-hosted style wherever it can work.
///
/// Source: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/VirtualHosting.html>.
fn choose_addressing(endpoint: &str, bucket: &str) -> Addressing {
    // A wildcard certificate covers only one label, so a name with dots fails the TLS handshake.
    let is_label = bucket
        .bytes()
        .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    // An IP address and a name such as `localhost` have no subdomains.
    let is_domain = |host: &str| host.contains('.') && host.parse::<IpAddr>().is_err();
    let has_subdomains =
        endpoint.is_empty() || Url::parse(endpoint).is_ok_and(|url| url.host_str().is_some_and(is_domain));
    if is_label && has_subdomains {
        Addressing::VirtualHost
    } else {
        Addressing::Path
    }
}

/// Makes every upload and every copy request the configured encryption.
fn add_encryption(mut builder: AmazonS3Builder, sub: &ConfigObject) -> ConfigResult<AmazonS3Builder> {
    let (algorithm, key) = (sub.string(S3_ALGORITHM_FIELD)?, sub.string(S3_KEY_FIELD)?);
    // Only a location that is restored from can have invalid settings here, and it does not need them.
    if server_encryption::check_s3(&algorithm, &key).is_ok() {
        for (field, value) in [(S3_ALGORITHM_FIELD, algorithm), (S3_KEY_FIELD, key)] {
            if !value.is_empty() {
                builder = builder.with_config(field.parse().map_err(invalid_config_message)?, value);
            }
        }
    }
    Ok(builder)
}
