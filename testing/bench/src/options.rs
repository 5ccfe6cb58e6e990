//! Parses the benchmark's command line.

use std::path::PathBuf;
use std::time::Duration;

#[cfg(test)]
mod tests;

/// Command-line options of the benchmark runner.
#[derive(Debug, Clone, PartialEq, clap::Parser)]
pub struct RunnerOptions {
    /// Path to the load generator.
    #[arg(long, value_name = "PATH", default_value_os_t = std::env::current_exe().unwrap_or_default().with_file_name("quorlite"))]
    pub quorlite: PathBuf,
    /// Path to the server under test; if omitted, only baselines are measured.
    #[arg(long, value_name = "PATH")]
    pub quorlited: Option<PathBuf>,
    /// Extra flag to pass to quorlited; may be repeated.
    #[arg(long = "server-flag", value_name = "FLAG", allow_hyphen_values = true)]
    pub server_flags: Vec<String>,
    /// Number of rounds, each in new directories; medians are reported.
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// Duration of each scenario per round, in seconds.
    #[arg(long = "seconds", value_name = "N", default_value = "2", value_parser = parse_seconds)]
    pub duration: Duration,
    /// Run only scenarios whose name contains TEXT.
    #[arg(long = "only", value_name = "TEXT")]
    pub name_filter: Option<String>,
    /// Directory for the databases.
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    pub dir: PathBuf,
    /// Also write all results to FILE as JSON.
    #[arg(long = "json", value_name = "FILE")]
    pub json_path: Option<PathBuf>,
}

/// Parses the duration of a measurement.
pub fn parse_seconds(text: &str) -> anyhow::Result<Duration> {
    let seconds: f64 = text.parse()?;
    anyhow::ensure!(seconds >= 0.1, "must be at least 0.1");
    Ok(Duration::try_from_secs_f64(seconds)?)
}

impl RunnerOptions {
    /// Returns whether `--only` selects the scenario with this name.
    pub fn is_selected(&self, name: &str) -> bool {
        self.name_filter.as_deref().is_none_or(|part| name.contains(part))
    }
}
