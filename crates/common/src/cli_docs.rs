//! The `generate` subcommand of `quorlite` and `quorlited`.
//!
//! Man pages and tab completion scripts are generated from the definition of the command line, so they always match the
//! program. For example, `quorlite generate man DIR` writes `quorlite.1`, `quorlite-migrate.1` and so on to `DIR`.

use std::path::PathBuf;
use std::{fs, io};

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
    /// Writes the man pages for `command` and all its subcommands, or returns their completion script. The result is
    /// the text to print, which is empty for man pages.
    ///
    /// # Errors
    ///
    /// Fails if a man page cannot be written, or if a directory is given for a completion script.
    pub fn run(self, mut command: clap::Command) -> io::Result<String> {
        let mut script = Vec::new();
        match (self.format.parse::<clap_complete::Shell>(), self.directory) {
            (Ok(shell), None) => {
                let name = command.get_name().to_owned();
                clap_complete::generate(shell, &mut command, name, &mut script);
            }
            (Err(_), Some(directory)) => fs::create_dir_all(&directory)
                .and_then(|()| clap_mangen::generate_to(command, &directory))
                .map_err(|error| {
                    let directory = directory.display();
                    io::Error::other(format!("could not write the man pages to {directory}: {error}"))
                })?,
            _ => {
                let text = "only `generate man` takes a directory; redirect the completion script to a file instead";
                return Err(io::Error::other(text));
            }
        }
        String::from_utf8(script).map_err(io::Error::other)
    }
}
