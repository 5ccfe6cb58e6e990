//! The rqlite-compatible `rqbench`, which sends one statement repeatedly and reports the throughput.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{CommandFactory as _, Parser};
use client::{ClientSettings, ClientTlsOptions};
use common::secrets::hide_secrets;

use crate::arguments::{allow_boolean_value, parse_endpoints};
use crate::client::{ApiClient, ClientError, OutgoingRequest, Upload};

/// Send the same statement repeatedly, one request at a time.
#[derive(Parser)]
#[command(name = "rqbench", no_binary_name = true, args_override_self = true)]
#[allow(
    clippy::duplicated_attributes,
    reason = "the same function configures two different arguments"
)]
#[command(mut_arg("is_transaction", allow_boolean_value))]
#[command(mut_arg("is_queued", allow_boolean_value))]
struct RqbenchArguments {
    /// Node address.
    #[arg(short, alias = "a", value_name = "HOST:PORT", default_value = "localhost:4001")]
    address: String,
    /// Number of requests.
    #[arg(short = 'n', alias = "n", value_name = "N", default_value = "100")]
    requests: u64,
    /// Number of times to repeat the statement in each request.
    #[arg(short, alias = "b", value_name = "N", default_value = "1")]
    batch_size: usize,
    /// Report progress every N requests; 0 disables progress reports.
    #[arg(short = 'm', alias = "m", value_name = "N", default_value = "0")]
    report_every: u64,
    /// Use a transaction for each request.
    #[arg(short = 'x', alias = "x")]
    is_transaction: bool,
    /// Use queued writes.
    #[arg(short = 'q', alias = "q")]
    is_queued: bool,
    /// Transport to use; only http is supported.
    #[arg(short, alias = "t", default_value = "http")]
    transport: String,
    /// HTTP API endpoint to send the requests to.
    #[arg(short, alias = "p", default_value = "/db/execute")]
    path: String,
    /// Statement to execute once before the run.
    #[arg(short = 'o', alias = "o", value_name = "SQL")]
    setup_sql: Option<String>,
    /// The statement to send. Further arguments are ignored.
    sql: Vec<String>,
}

/// Request timeout for `rqbench`.
const RQBENCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs the rqlite-compatible `rqbench`.
///
/// # Errors
///
/// Fails if the HTTP client cannot be created or stdout is closed.
pub fn main(args: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = match RqbenchArguments::try_parse_from(args) {
        Ok(arguments) => arguments,
        Err(error) if error.use_stderr() => {
            write!(io::stderr(), "{}", hide_secrets(&error.to_string(), args))?;
            return Ok(ExitCode::from(2));
        }
        Err(help) => help.exit(),
    };
    let Some(sql) = arguments.sql.first() else {
        write!(io::stderr(), "{}", RqbenchArguments::command().render_help())?;
        return Ok(ExitCode::FAILURE);
    };
    if arguments.transport != "http" {
        writeln!(io::stdout(), "Unsupported protocol: {}", arguments.transport)?;
    }
    let client = ApiClient::new(ClientSettings {
        endpoints: parse_endpoints("-a", &arguments.address)?,
        credentials: None,
        timeout: RQBENCH_TIMEOUT,
        tls: ClientTlsOptions::default(),
    })?;
    if let Err(failure) = arguments.run(&client, sql) {
        writeln!(io::stdout(), "{failure}")?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

impl RqbenchArguments {
    fn run(&self, client: &ApiClient, sql: &str) -> Result<(), ClientError> {
        let mut path = self.path.trim_start_matches('/').to_owned();
        for (is_set, parameter) in [(self.is_transaction, "transaction"), (self.is_queued, "queue")] {
            if is_set {
                path.push(if path.contains('?') { '&' } else { '?' });
                path.push_str(parameter);
            }
        }
        let body = serde_json::Value::from(vec![sql; self.batch_size]).to_string();
        let mut out = io::stdout();
        let mut print = |text: String| writeln!(out, "{text}").map_err(ClientError::Output);
        if let Some(sql) = &self.setup_sql {
            Self::send(client, "db/execute", &serde_json::json!([sql]).to_string())?;
        }
        print(format!("Test target: {}/{path}", client.url()))?;
        if self.is_queued {
            print("using queued write tester".to_owned())?;
        }
        let started = Instant::now();
        for count in 1..=self.requests {
            let sent = Instant::now();
            Self::send(client, &path, &body)?;
            if self.report_every > 0 && count % self.report_every == 0 {
                print(format!("{count} requests completed in {:?}", sent.elapsed()))?;
            }
        }
        let total = started.elapsed();
        if self.is_queued {
            let sent = Instant::now();
            Self::send(client, "db/execute?queue&wait", "[]")?;
            print(format!("Queued tester wait request took {:?}", sent.elapsed()))?;
        }
        let rate = self.requests as f64 / total.as_secs_f64();
        print(format!("Total duration: {total:?}"))?;
        print(format!("Requests/sec: {rate:.2}"))?;
        print(format!("Statements/sec: {:.2}", rate * self.batch_size as f64))
    }

    /// Posts `body` to `path`. Fails if the request or any of its statements reports an error.
    fn send(client: &ApiClient, path: &str, body: &str) -> Result<(), ClientError> {
        let response = client
            .fetch(&OutgoingRequest::post(path, Upload::json(body.to_owned())))?
            .json()?;
        let results = response["results"].as_array().map(Vec::as_slice).unwrap_or_default();
        let errors = results
            .iter()
            .chain([&response])
            .filter_map(|part| part["error"].as_str());
        if let Some(error) = errors.into_iter().next() {
            return Err(ClientError::Request(error.to_owned()));
        }
        if results.is_empty() && !path.contains("queue") {
            return Err(ClientError::Request("response contains no results".to_owned()));
        }
        Ok(())
    }
}
