//! Selects the source of the S3 credentials, in the order of the AWS SDKs.
//!
//! A source that is configured but unusable is an error, because the next source may belong to another account.
//! `object_store` implements web identity and instance metadata, and this module implements the other sources.
//!
//! Source: <https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html>.

use std::error::Error;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use async_trait::async_trait;
use common::config_file::{ConfigObject, ConfigResult};
use jiff::{SignedDuration, Timestamp};
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};
use object_store::client::{HttpClient, HttpConnector, HttpRequestBody};
use serde_json::Value;
use tokio::sync::Mutex;

use crate::blocking::run_blocking;
use crate::storage::aws::profile::{CREDENTIALS_FILE_VARIABLE, Environment, Profile};
use crate::storage::bucket::invalid_config_message;
use crate::storage::credentials::BucketAccess;
use crate::storage::transport::{Transport, client_options};

/// How long before their expiration temporary credentials are renewed.
const RENEWAL_MARGIN: SignedDuration = SignedDuration::from_mins(5);

const PROCESS_TIMEOUT: Duration = Duration::from_secs(60);
const PROCESS_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The settings of a profile that select credentials for which an AWS SDK is needed.
const UNSUPPORTED_SETTINGS: [&str; 4] = ["role_arn", "sso_session", "sso_start_url", "login_session"];

type Failure = Box<dyn Error + Send + Sync>;

pub(super) fn add_credentials(
    builder: AmazonS3Builder,
    sub: &ConfigObject,
    environment: &Environment,
    profile: &Profile,
    transport: &Transport,
) -> ConfigResult<AmazonS3Builder> {
    let [key, secret] = [sub.string("access_key_id")?, sub.string("secret_access_key")?];
    let variable = |name| environment.get(name).unwrap_or_default();
    let (variable_key, variable_secret) = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"));
    let source = if !key.is_empty() || !secret.is_empty() {
        Source::Keys(make_credential("`sub`", &key, &secret, None)?)
    } else if !variable_key.is_empty() || !variable_secret.is_empty() {
        let token = environment.get("AWS_SESSION_TOKEN");
        Source::Keys(make_credential(
            "the environment",
            variable_key,
            variable_secret,
            token,
        )?)
    } else if let Some(token_file) = environment.get("AWS_WEB_IDENTITY_TOKEN_FILE") {
        return add_web_identity(builder, token_file, environment.get("AWS_ROLE_ARN"));
    } else if let Some(token_file) = profile.get("web_identity_token_file") {
        return add_web_identity(builder, token_file, profile.get("role_arn"));
    } else if let Some(source) = find_profile_source(environment, profile)? {
        source
    } else if let Some(url) = find_container_url(environment) {
        let client = transport.connect(&client_options()).map_err(invalid_config_message)?;
        let environment = environment.clone();
        Source::Container {
            client,
            url,
            environment,
        }
    } else if variable("AWS_EC2_METADATA_DISABLED").eq_ignore_ascii_case("true") {
        return Err("no credentials were found, and AWS_EC2_METADATA_DISABLED is set".to_owned());
    } else if let Some(url) = environment.get("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
        return Ok(builder.with_metadata_endpoint(url.trim_end_matches('/')));
    } else {
        return Ok(builder);
    };
    let issued = Mutex::default();
    Ok(builder.with_credentials(Arc::new(Provider { source, issued })))
}

fn add_web_identity(builder: AmazonS3Builder, token_file: &str, role: Option<&str>) -> ConfigResult<AmazonS3Builder> {
    let role = role.ok_or("a web identity token file is configured, but its role ARN is missing")?;
    let builder = builder.with_config(AmazonS3ConfigKey::WebIdentityTokenFile, token_file);
    Ok(builder.with_config(AmazonS3ConfigKey::RoleArn, role))
}

fn find_profile_source(environment: &Environment, profile: &Profile) -> ConfigResult<Option<Source>> {
    if let Some(setting) = UNSUPPORTED_SETTINGS
        .into_iter()
        .find(|name| profile.get(name).is_some())
    {
        return Err(format!(
            "`{setting}` in the AWS profile {name} is not supported; select another profile, and set its \
             `credential_process` to `aws configure export-credentials --profile {name}`",
            name = profile.name
        ));
    }
    if profile
        .get("aws_access_key_id")
        .or(profile.get("aws_secret_access_key"))
        .is_some()
    {
        let file = environment.get(CREDENTIALS_FILE_VARIABLE).map(PathBuf::from);
        let environment = environment.clone();
        let keys = BucketAccess::new(file, move || {
            let profile = Profile::read(&environment);
            let [key, secret] =
                ["aws_access_key_id", "aws_secret_access_key"].map(|name| profile.get(name).unwrap_or_default());
            let place = format!("the AWS profile {}", profile.name);
            make_credential(&place, key, secret, profile.get("aws_session_token"))
        });
        return Ok(Some(Source::Profile(keys?)));
    }
    match (&profile.error, profile.get("credential_process")) {
        (Some(error), _) => Err(error.clone()),
        (None, command) => Ok(command.map(|command| Source::Process(command.to_owned()))),
    }
}

fn find_container_url(environment: &Environment) -> Option<String> {
    match environment.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
        Some(path) => Some(format!("http://169.254.170.2{path}")),
        None => environment.get("AWS_CONTAINER_CREDENTIALS_FULL_URI").map(str::to_owned),
    }
}

/// `place` names the origin of the credentials in errors.
fn make_credential(place: &str, key: &str, secret: &str, token: Option<&str>) -> ConfigResult<Arc<AwsCredential>> {
    if key.is_empty() || secret.is_empty() {
        return Err(format!(
            "{place} must provide both an access key ID and a secret access key"
        ));
    }
    for value in [key, secret, token.unwrap_or_default()] {
        check_header_value(value, &format!("a credential from {place}"))?;
    }
    Ok(Arc::new(AwsCredential {
        key_id: key.to_owned(),
        secret_key: secret.to_owned(),
        token: token.map(str::to_owned),
    }))
}

pub(super) fn check_header_value(value: &str, what: &str) -> ConfigResult<()> {
    if value.bytes().all(|byte| byte.is_ascii_graphic()) {
        Ok(())
    } else {
        Err(format!("{what} contains invalid characters"))
    }
}

enum Source {
    Keys(Arc<AwsCredential>),
    Profile(BucketAccess<Arc<AwsCredential>>),
    /// The command of `credential_process`.
    Process(String),
    Container {
        client: HttpClient,
        url: String,
        environment: Environment,
    },
}

struct Provider {
    source: Source,
    /// The latest credentials from a process or a container's endpoint.
    issued: Mutex<Option<IssuedCredential>>,
}

#[derive(Clone)]
struct IssuedCredential {
    credential: Arc<AwsCredential>,
    expires_at: Timestamp,
}

#[async_trait]
impl CredentialProvider for Provider {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut issued = self.issued.lock().await;
        let find_valid = |margin| {
            issued
                .clone()
                .filter(|issued| Timestamp::now() + margin < issued.expires_at)
        };
        if let Some(valid) = find_valid(RENEWAL_MARGIN) {
            return Ok(valid.credential);
        }
        let fetched = match &self.source {
            Source::Keys(credential) => return Ok(Arc::clone(credential)),
            Source::Profile(keys) => return Ok(keys.current()),
            Source::Process(command) => run_process(command.clone()).await,
            Source::Container {
                client,
                url,
                environment,
            } => query_container(client, url, environment).await,
        };
        let current = fetched.or_else(|source| {
            find_valid(SignedDuration::ZERO).ok_or(object_store::Error::Generic { store: "S3", source })
        })?;
        Ok(Arc::clone(&issued.insert(current).credential))
    }
}

/// Omits the secrets.
impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AWS credentials")
    }
}

/// Runs the command of `credential_process`. Errors omit the command and its output, which may contain secrets.
async fn run_process(command: String) -> Result<IssuedCredential, Failure> {
    let output = run_blocking(move || {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &command]).stdin(Stdio::null()).stderr(Stdio::null());
        let mut child = shell.stdout(Stdio::piped()).spawn()?;
        let started = Instant::now();
        let status = loop {
            match child.try_wait()? {
                Some(status) => break status,
                None if started.elapsed() > PROCESS_TIMEOUT => child.kill()?,
                None => {}
            }
            std::thread::sleep(PROCESS_POLL_INTERVAL);
        };
        if !status.success() {
            return Err(io::Error::other(status.to_string()));
        }
        Ok(child.wait_with_output()?.stdout)
    });
    let output = output
        .await
        .map_err(|error| format!("`credential_process` failed: {error}; run its command to see the reason"))?;
    parse_issued("`credential_process`", &output, "SessionToken")
}

async fn query_container(
    client: &HttpClient,
    url: &str,
    environment: &Environment,
) -> Result<IssuedCredential, Failure> {
    const PLACE: &str = "the container's credential endpoint";
    let mut request = http::Request::get(url);
    // The platform rotates the file, so it is read for each request.
    if let Some(path) = environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
        let token = std::fs::read_to_string(path).map_err(|error| format!("could not read {path}: {error}"))?;
        request = request.header("authorization", token.trim());
    } else if let Some(token) = environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN") {
        request = request.header("authorization", token);
    }
    let response = client.execute(request.body(HttpRequestBody::empty())?).await;
    let response = response.map_err(|error| format!("could not reach {PLACE}: {}", common::root_cause(&error)))?;
    if !response.status().is_success() {
        return Err(format!("{PLACE} returned status {}", response.status()).into());
    }
    parse_issued(PLACE, &response.into_body().bytes().await?, "Token")
}

/// Parses the JSON that `place` has returned. `token_field` is the field that contains the session token.
fn parse_issued(place: &str, json: &[u8], token_field: &str) -> Result<IssuedCredential, Failure> {
    let fields: Value = serde_json::from_slice(json).map_err(|_| format!("{place} returned invalid JSON"))?;
    let [key, secret] = ["AccessKeyId", "SecretAccessKey"].map(|name| fields[name].as_str().unwrap_or_default());
    let token = fields[token_field].as_str().filter(|token| !token.is_empty());
    let expires_at = fields["Expiration"].as_str().map_or(Ok(Timestamp::MAX), str::parse);
    Ok(IssuedCredential {
        credential: make_credential(place, key, secret, token)?,
        expires_at: expires_at.map_err(|_| format!("{place} returned an invalid expiration time"))?,
    })
}
