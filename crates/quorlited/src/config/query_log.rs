//! Reads `-slow-query-threshold`, `-query-log` and the JSON file that `-query-log` may name.

use std::time::Duration;

use common::duration;
use serde::Deserialize;
use serde_json::Value;
use service::read::QueryLogOptions;

use crate::flags::ParsedArgs;

const MIN_DURATION_DEFAULT: Duration = Duration::from_secs(1);

/// The contents of the file. As in rqlite, unknown members are ignored, unless they look like a typo.
#[derive(Deserialize)]
struct QueryLogFile {
    /// Nanoseconds, or text such as `250ms`.
    min_duration: Option<Value>,
    no_expanded_sql: Option<bool>,
    #[serde(flatten)]
    unknown: serde_json::Map<String, Value>,
}

/// Returns the options, or the reason why the file is invalid.
pub(super) fn read_options(parsed: &ParsedArgs) -> Result<QueryLogOptions, String> {
    let (statement_threshold, shows_values) = match parsed.text("query-log").as_str() {
        "" => (None, false),
        "stderr" => (Some(Duration::ZERO), true),
        path => {
            let invalid = |reason: String| format!("could not read -query-log file {path}: {reason}");
            let text = common::text::read_file(path).map_err(|error| invalid(error.to_string()))?;
            let file: QueryLogFile = serde_json::from_str(&text).map_err(|error| invalid(error.to_string()))?;
            // This typo would write the values of parameters to the log.
            let is_typo = |name: &&String| common::closest_match(name, ["no_expanded_sql"]).is_some();
            if let Some(name) = file.unknown.keys().find(is_typo) {
                return Err(invalid(format!(
                    "unknown field `{name}`; did you mean `no_expanded_sql`?"
                )));
            }
            let threshold = parse_min_duration(file.min_duration).map_err(invalid)?;
            (Some(threshold), file.no_expanded_sql != Some(true))
        }
    };
    Ok(QueryLogOptions {
        slow_threshold: parsed.duration("slow-query-threshold"),
        statement_threshold,
        shows_values,
    })
}

fn parse_min_duration(value: Option<Value>) -> Result<Duration, String> {
    let ns = match &value {
        None => return Ok(MIN_DURATION_DEFAULT),
        Some(Value::String(text)) => duration::parse_ns(text),
        Some(number) => number.as_i64(),
    };
    let invalid = "min_duration must be a non-negative number of nanoseconds, or a duration such as \"250ms\"";
    ns.filter(|ns| *ns >= 0)
        .map(duration::from_ns)
        .ok_or_else(|| invalid.to_owned())
}
