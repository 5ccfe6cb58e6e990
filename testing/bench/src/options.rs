//! Parses the benchmark's command line.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};

#[cfg(test)]
mod tests;

/// Text of `--help`.
pub const USAGE: &str = "\
usage: quorlite-bench [flags]

  --quorlite PATH    path to the load generator (default: quorlite in the same directory as this program)
  --quorlited PATH   path to the server under test; if omitted, only baselines are measured
  --server-flag FLAG extra flag to pass to quorlited; may be repeated
  --rounds N         number of rounds, each in new directories; medians are reported (default: 3)
  --seconds N        duration of each scenario per round, in seconds (default: 2)
  --only TEXT        run only scenarios whose name contains TEXT
  --dir DIR          directory for the databases (default: the system's temporary directory)
  --json FILE        also write all results to FILE as JSON
  --help             show this help

Results are written to stdout as Markdown. Progress messages are written to stderr.
";

/// Command-line options of the benchmark runner.
#[derive(Debug, Clone, PartialEq)]
pub struct RunnerOptions {
    /// Path to the load generator.
    pub quorlite: PathBuf,
    /// Path to the server under test, or `None` to measure only the baselines.
    pub quorlited: Option<PathBuf>,
    /// Extra flags for the server.
    pub server_flags: Vec<String>,
    /// Number of rounds.
    pub rounds: u32,
    /// How long each scenario is measured per round.
    pub duration: Duration,
    /// If set, only scenarios whose name contains this string are run.
    pub name_filter: Option<String>,
    /// Directory for the databases.
    pub dir: PathBuf,
    /// File to which the results are also written as JSON.
    pub json_path: Option<PathBuf>,
}

impl RunnerOptions {
    /// Parses the flags. Fails if a flag is unknown, or its value is missing or invalid.
    pub fn parse(args: &[&str]) -> anyhow::Result<RunnerOptions> {
        let mut options = RunnerOptions {
            quorlite: std::env::current_exe()?.with_file_name("quorlite"),
            quorlited: None,
            server_flags: Vec::new(),
            rounds: 3,
            duration: Duration::from_secs(2),
            name_filter: None,
            dir: std::env::temp_dir(),
            json_path: None,
        };
        let mut args = args.iter().copied();
        while let Some(flag) = args.next() {
            let value = args
                .next()
                .with_context(|| format!("{flag} requires a value; see --help"))?;
            match flag {
                "--quorlite" => options.quorlite = value.into(),
                "--quorlited" => options.quorlited = Some(value.into()),
                "--server-flag" => options.server_flags.push(value.to_owned()),
                "--rounds" => {
                    options.rounds = value
                        .parse()
                        .with_context(|| format!("invalid value in --rounds {value}"))?
                }
                "--seconds" => {
                    let seconds = value
                        .parse()
                        .with_context(|| format!("invalid value in --seconds {value}"))?;
                    options.duration = Duration::try_from_secs_f64(seconds)
                        .with_context(|| format!("invalid value in --seconds {value}"))?;
                }
                "--only" => options.name_filter = Some(value.to_owned()),
                "--dir" => options.dir = value.into(),
                "--json" => options.json_path = Some(value.into()),
                _ => bail!("unknown flag {flag}; see --help"),
            }
        }
        ensure!(options.rounds > 0, "--rounds must be at least 1");
        ensure!(
            options.duration >= Duration::from_millis(100),
            "--seconds must be at least 0.1"
        );
        Ok(options)
    }

    /// Returns whether `--only` selects the scenario with this name.
    pub fn is_selected(&self, name: &str) -> bool {
        self.name_filter.as_deref().is_none_or(|part| name.contains(part))
    }
}
