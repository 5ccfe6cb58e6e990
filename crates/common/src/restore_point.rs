//! The options that select a past state, which the commands of `quorlite` and `quorlited restore` share.

/// A past state of the database.
#[derive(Debug, clap::Args)]
#[group(id = "point", multiple = false)]
pub struct PointArguments {
    /// Use the state just before this log entry, as listed by quorlite backup search.
    #[arg(long, value_name = "INDEX", value_parser = parse_previous_index)]
    before: Option<String>,
    /// Use the state at this time, e.g. "2026-12-01 10:15:00" (UTC unless it has an offset) or "10m ago", or after this
    /// log entry.
    #[arg(long, value_name = "TIME|INDEX", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    at: Option<String>,
}

impl PointArguments {
    /// Returns the value of the API's `at` parameter.
    pub fn to_parameter(&self) -> Option<String> {
        self.before.clone().or(self.at.clone())
    }
}

/// Returns the position before `INDEX` or `CLUSTER:INDEX`, in the same form.
pub fn parse_previous_index(position: &str) -> Result<String, &'static str> {
    let (cluster, index) = position.split_at(position.find(':').map_or(0, |colon| colon + 1));
    let previous = index.parse::<u64>().ok().and_then(|index| index.checked_sub(1));
    let previous = previous.ok_or("expected a log index of at least 1, or CLUSTER:INDEX")?;
    Ok(format!("{cluster}{previous}"))
}
