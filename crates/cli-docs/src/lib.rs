//! The `generate` subcommand of `quorlite` and `quorlited`.
//!
//! Man pages and tab completion scripts are generated from the definition of the command line, so they always match the
//! program. For example, `quorlite generate man DIR` writes `quorlite.1`, `quorlite-migrate.1` and so on to `DIR`.

use std::fs;
use std::io::{self, Write as _};
use std::path::PathBuf;

/// Write the man pages, or print a tab completion script.
#[derive(Debug, clap::Args)]
pub struct GenerateArguments {
    /// What to generate: the man pages, or the completion script for a shell.
    #[arg(value_parser = ["man", "bash", "zsh", "fish"])]
    format: String,
    /// Directory for the man pages. It is created if necessary.
    #[arg(required_if_eq("format", "man"))]
    directory: Option<PathBuf>,
}

impl GenerateArguments {
    /// Generates the man pages or the completion script for `command` and all its subcommands.
    ///
    /// # Errors
    ///
    /// Fails if the output cannot be written, or if a directory is given for a completion script.
    pub fn run(self, mut command: clap::Command) -> io::Result<()> {
        match (self.format.parse::<clap_complete::Shell>(), self.directory) {
            (Err(_), Some(directory)) => fs::create_dir_all(&directory)
                .and_then(|()| clap_mangen::generate_to(command, &directory))
                .map_err(|error| {
                    io::Error::other(format!(
                        "could not write the man pages to {}: {error}",
                        directory.display()
                    ))
                }),
            (Ok(shell), None) => {
                // Use a buffer, because `clap_complete` panics if a write fails, e.g. on a closed pipe.
                let (name, mut script) = (command.get_name().to_owned(), Vec::new());
                clap_complete::generate(shell, &mut command, name, &mut script);
                io::stdout().write_all(&script)
            }
            _ => Err(io::Error::other(
                "only `generate man` takes a directory; redirect the completion script to a file instead",
            )),
        }
    }
}
