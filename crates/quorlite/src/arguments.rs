//! Command-line parsing, and generation of the man page and shell completion scripts.
//!
//! Each subcommand declares a table of [`CliFlag`]s. All subcommands use the same syntax:
//!
//! ```text
//! --port 4001   --port=4001   -p 4001   -p4001   -p=4001    a flag with a value
//! --insecure    --insecure=false   -iv                      boolean flags; short ones can be combined
//! --                                                        ends the flags
//! ```
//!
//! A value in a separate argument must not start with a dash. The parser stores values as strings, and converts them to
//! numbers or durations on request.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use crate::output::OUTPUT_MODE_NAMES;
use crate::shell::SHELL_FLAGS;
use crate::shell::commands::COMMANDS;
use crate::{Error, syntax};

#[cfg(test)]
mod tests {
    mod arguments;
    mod manual;
}

/// The definition of a command-line flag.
pub struct CliFlag {
    /// Long name, without the leading `--`.
    pub long: &'static str,
    /// Short name, without the leading `-`.
    pub short: Option<char>,
    /// Placeholder for the value in the help text, e.g. `FILE`. `None` for a boolean flag.
    pub value: Option<&'static str>,
    /// One-line description.
    pub help: &'static str,
}

/// A parsed command line.
#[derive(Debug, Default)]
pub struct CliArgs {
    /// Positional arguments, in order.
    pub positional: Vec<String>,
    values: BTreeMap<&'static str, Vec<String>>,
}

impl CliArgs {
    /// Parses `args` using the flag definitions in `table`. If a flag is repeated, [`CliArgs::value`] returns its last
    /// value, and [`CliArgs::values_of`] returns every value.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] for an unknown flag or a missing value.
    pub fn parse(table: &'static [CliFlag], args: &[String]) -> Result<CliArgs, Error> {
        let mut parsed = CliArgs::default();
        let mut rest = args.iter().map(String::as_str);
        while let Some(arg) = rest.next() {
            if arg == "--" {
                parsed.positional.extend(rest.by_ref().map(str::to_owned));
            } else if let Some(long) = arg.strip_prefix("--") {
                parsed.parse_long_flag(table, long, &mut rest)?;
            } else if let Some(letters) = arg.strip_prefix('-').filter(|letters| !letters.is_empty()) {
                parsed.parse_short_flags(table, letters, &mut rest)?;
            } else {
                parsed.positional.push(arg.to_owned());
            }
        }
        Ok(parsed)
    }

    /// Fails if any flag was given more than once. The shell, `quorlite bench` and `rqbench` skip this check and use
    /// the last value, as rqlite's tools do.
    pub fn reject_duplicates(&self) -> Result<(), Error> {
        match self.values.iter().find(|(_, values)| values.len() > 1) {
            Some((flag, _)) => Err(Error::Usage(format!("option --{flag} was given more than once"))),
            None => Ok(()),
        }
    }

    /// Returns the last value of `flag`, if any.
    pub fn value(&self, flag: &str) -> Option<&str> {
        self.values_of(flag).last().map(String::as_str)
    }

    /// Returns all values of `flag`, in order.
    pub fn values_of(&self, flag: &str) -> &[String] {
        self.values.get(flag).map_or(&[], Vec::as_slice)
    }

    /// Returns whether the boolean `flag` was given with any value other than `false`.
    pub fn is_set(&self, flag: &str) -> bool {
        self.value(flag).is_some_and(|value| value != "false")
    }

    /// Parses the value of `flag` as a number. Returns `None` if the flag was not given, and fails if the value is
    /// malformed or out of range for `T`.
    pub fn number<T: std::str::FromStr>(&self, flag: &str) -> Result<Option<T>, Error> {
        let Some(text) = self.value(flag) else {
            return Ok(None);
        };
        text.parse()
            .map(Some)
            .map_err(|_| Error::Usage(format!("--{flag}: invalid or out-of-range number {text:?}")))
    }

    /// Parses the value of `flag` as a Go duration (`1m30s`, `250ms`) or a number of seconds.
    pub fn duration(&self, flag: &str) -> Result<Option<Duration>, Error> {
        let Some(text) = self.value(flag) else {
            return Ok(None);
        };
        parse_duration(text)
            .map(Some)
            .ok_or_else(|| Error::Usage(format!("--{flag}: invalid duration {text:?}")))
    }

    fn parse_long_flag<'a>(
        &mut self,
        table: &'static [CliFlag],
        word: &str,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), Error> {
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (word, None),
        };
        let flag = table
            .iter()
            .find(|flag| flag.long == name)
            .ok_or_else(|| undefined_long_flag_error(table, name))?;
        self.store_value(flag, value, rest)
    }

    fn parse_short_flags<'a>(
        &mut self,
        table: &'static [CliFlag],
        letters: &str,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), Error> {
        let mut tail = letters;
        while let Some(letter) = tail.chars().next() {
            tail = &tail[letter.len_utf8()..];
            let flag = table.iter().find(|flag| flag.short == Some(letter));
            let flag = flag.ok_or_else(|| undefined_flag_error(&format!("-{letter}")))?;
            let attached = tail
                .strip_prefix('=')
                .or((flag.value.is_some() && !tail.is_empty()).then_some(tail));
            // If the flag has a value, the rest of the argument is that value, so there are no more flags to parse.
            // Only a boolean flag can be followed by more flag letters, as in `-iv`.
            let consumes_rest = attached.is_some() || flag.value.is_some();
            self.store_value(flag, attached, rest)?;
            if consumes_rest {
                break;
            }
        }
        Ok(())
    }

    /// Stores the value of `flag`. `attached` is a value from the same argument as the flag, e.g. `4001` in `-p4001`.
    /// Without an attached value, a non-boolean flag consumes the next argument in `rest`.
    fn store_value<'a>(
        &mut self,
        flag: &'static CliFlag,
        attached: Option<&str>,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), Error> {
        let value = match (attached, flag.value) {
            (Some(value), _) => value,
            (None, None) => "true",
            (None, Some(_)) => rest
                .next()
                .filter(|value| !value.starts_with('-'))
                .ok_or_else(|| Error::Usage(format!("option --{} requires a value", flag.long)))?,
        };
        self.values.entry(flag.long).or_default().push(value.to_owned());
        Ok(())
    }
}

/// Formats the help text, one line per flag.
pub fn format_help(table: &[CliFlag]) -> String {
    let mut text = String::new();
    for flag in table {
        let short = flag
            .short
            .map_or_else(|| "    ".to_owned(), |letter| format!("-{letter}, "));
        let name = match flag.value {
            Some(value) => format!("{short}--{} {value}", flag.long),
            None => format!("{short}--{}", flag.long),
        };
        let _ = writeln!(text, "  {name:32} {}", flag.help);
    }
    text
}

fn undefined_long_flag_error(table: &[CliFlag], name: &str) -> Error {
    let nearest = common::closest_match(name, table.iter().map(|flag| flag.long));
    let hint = nearest
        .map(|nearest| format!(": did you mean --{nearest}?"))
        .unwrap_or_default();
    undefined_flag_error(&format!("--{name}{hint}"))
}

fn undefined_flag_error(flag: &str) -> Error {
    Error::Usage(format!("undefined option {flag}"))
}

/// Parses a non-negative duration in Go's syntax (e.g. `1m30s`), or a plain number of seconds. Returns `None` if `text`
/// is neither.
pub fn parse_duration(text: &str) -> Option<Duration> {
    if let Ok(seconds) = text.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let mut total = Duration::ZERO;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let unit_end = rest[digits..]
            .find(|c: char| c.is_ascii_digit())
            .map_or(rest.len(), |at| digits + at);
        let number: f64 = rest[..digits].parse().ok()?;
        let unit = match &rest[digits..unit_end] {
            "ns" => 1e-9,
            "us" | "µs" | "μs" => 1e-6,
            "ms" => 1e-3,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            _ => return None,
        };
        total += Duration::try_from_secs_f64(number * unit).ok()?;
        rest = &rest[unit_end..];
    }
    (!text.is_empty()).then_some(total)
}

/// Runs `quorlite generate`, which prints the man page or a completion script. Both are generated from the shell's flag
/// and dot command tables.
pub fn run_generate_command(args: &[String]) -> anyhow::Result<ExitCode> {
    let text = match args.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["man"] => generate_man_page(),
        ["bash"] => generate_bash_completion(),
        ["zsh"] => generate_zsh_completion(),
        ["fish"] => generate_fish_completion(),
        _ => return Err(Error::Usage("usage: quorlite generate man | bash | zsh | fish".to_owned()).into()),
    };
    std::io::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn generate_man_page() -> String {
    let mut text = format!(
        ".TH QUORLITE 1 \"\" \"quorlite {}\" \"User Commands\"\n\
         .SH NAME\nquorlite \\- shell for Quorlite and rqlite clusters\n\
         .SH SYNOPSIS\n.B quorlite\n[\\fIOPTIONS\\fR]\n.br\n.B quorlite bench\n\\fIWORKLOAD\\fR [\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite migrate\n[status] [\\fIOPTIONS\\fR] \\fIDIRECTORY\\fR\n\
         .br\n.B quorlite proxy\n[\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite rolling\\-restart\n[\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite run\n[\\fIOPTIONS\\fR] \\-\\- \\fICOMMAND\\fR\n\
         .br\n.B quorlite settings\n[\\fIOPTIONS\\fR] [set \\fINAME\\fR=\\fIVALUE\\fR]\n\
         .SH DESCRIPTION\nRuns SQL and dot commands against a node. A statement ends with a semicolon. \
         A script stops at its first error and exits with 1.\n.SH OPTIONS\n",
        env!("CARGO_PKG_VERSION")
    );
    for flag in SHELL_FLAGS {
        let short = flag.short.map(|letter| format!("\\-{letter}, ")).unwrap_or_default();
        let value = flag.value.map(|value| format!(" \\fI{value}\\fR")).unwrap_or_default();
        let long = flag.long.replace('-', "\\-");
        let _ = writeln!(
            text,
            ".TP\n\\fB{short}\\-\\-{long}\\fR{value}\n{}",
            escape_roff(flag.help)
        );
    }
    text.push_str(".SH COMMANDS\n");
    for command in COMMANDS {
        let (name, arguments) = (command.name, command.arguments);
        let _ = writeln!(
            text,
            ".TP\n\\fB\\&{name}\\fR {}\n{}",
            escape_roff(arguments),
            escape_roff(command.help)
        );
    }
    text.push_str(
        ".SH ENVIRONMENT\n\
         .TP\n\
         \\fBRQLITE_HOST\\fR\n\
         [[SCHEME:]//]HOST[:PORT] of the node, unless set by a flag\n\
         .TP\n\
         \\fBQUORLITE_USER\\fR, \\fBQUORLITE_PASSWORD\\fR\n\
         default user name and password\n\
         .TP\n\
         \\fBRQLITE_HISTFILESIZE\\fR\n\
         number of entries to keep in ~/.rqlite_history (default 100); 0 disables the file\n\
         .TP\n\
         \\fBHTTP_PROXY\\fR, \\fBHTTPS_PROXY\\fR, \\fBNO_PROXY\\fR\n\
         proxy settings\n\
         .TP\n\
         \\fBPAGER\\fR, \\fBEDITOR\\fR\n\
         pager for long results, and editor for .edit\n",
    );
    text
}

/// Escapes text for the man page. roff treats a line that starts with a dot or an apostrophe as a directive.
fn escape_roff(text: &str) -> String {
    let text = text.replace('\\', "\\e").replace('-', "\\-");
    if text.starts_with(['.', '\'']) {
        format!("\\&{text}")
    } else {
        text
    }
}

/// Returns the possible values of `flag` for shell completion, separated by spaces. Returns `None` if the flag does not
/// have a fixed set of values.
fn value_choices(flag: &CliFlag) -> Option<String> {
    match flag.value? {
        "MODE" => Some(OUTPUT_MODE_NAMES.join(" ")),
        "SCHEME" => Some("http https".to_owned()),
        _ => None,
    }
}

fn generate_bash_completion() -> String {
    let flags: Vec<String> = SHELL_FLAGS.iter().map(|flag| format!("--{}", flag.long)).collect();
    let mut cases = String::new();
    for flag in SHELL_FLAGS {
        let completion = match (value_choices(flag), flag.value) {
            (Some(choices), _) => format!("compgen -W '{choices}' -- \"$word\""),
            (None, Some("FILE")) => "compgen -f -- \"$word\"".to_owned(),
            (None, Some(_)) => "true".to_owned(),
            (None, None) => continue,
        };
        let short = flag.short.map(|letter| format!("|-{letter}")).unwrap_or_default();
        let _ = writeln!(
            cases,
            "    --{}{short}) COMPREPLY=($({completion})); return ;;",
            flag.long
        );
    }
    format!(
        "_quorlite() {{\n  local word=${{COMP_WORDS[COMP_CWORD]}}\n  case ${{COMP_WORDS[COMP_CWORD-1]}} in\n{cases}  esac\n  \
         COMPREPLY=($(compgen -W 'bench generate migrate proxy rolling-restart run settings {}' -- \"$word\"))\n}}\ncomplete -F _quorlite quorlite rqlite\n",
        flags.join(" ")
    )
}

fn generate_zsh_completion() -> String {
    let mut text = "#compdef quorlite rqlite\n_arguments \\\n".to_owned();
    for flag in SHELL_FLAGS {
        let help = flag.help.replace('\'', "'\\''").replace(':', "\\:");
        let value = match (value_choices(flag), flag.value) {
            (Some(choices), Some(value)) => format!(":{value}:({choices})"),
            (None, Some("FILE")) => ":file:_files".to_owned(),
            (_, Some(value)) => format!(":{}:", value.replace(':', "\\:")),
            (_, None) => String::new(),
        };
        for name in flag
            .short
            .map(|letter| format!("-{letter}"))
            .into_iter()
            .chain([format!("--{}", flag.long)])
        {
            let _ = writeln!(text, "  '{name}[{help}]{value}' \\");
        }
    }
    text.push_str("  '1:command:(bench generate migrate proxy rolling-restart run settings)'\n");
    text
}

fn generate_fish_completion() -> String {
    let mut text = String::new();
    for flag in SHELL_FLAGS {
        let short = flag.short.map(|letter| format!(" -s {letter}")).unwrap_or_default();
        let value = match (value_choices(flag), flag.value) {
            (Some(choices), _) => format!(" -x -a '{choices}'"),
            (None, Some("FILE")) => " -r -F".to_owned(),
            (None, Some(_)) => " -x".to_owned(),
            (None, None) => String::new(),
        };
        let help = flag.help.replace('\'', "\\'");
        let _ = writeln!(
            text,
            "complete -c quorlite -f{short} -l {}{value} -d '{help}'",
            flag.long
        );
    }
    text.push_str(
        "complete -c quorlite -f -n __fish_use_subcommand -a 'bench generate migrate proxy rolling-restart run settings'\n",
    );
    text
}
