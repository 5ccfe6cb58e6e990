//! Parses command lines against a table of flags, and generates the man page and the completion scripts from such a
//! table.
//!
//! All sub-commands share one grammar: `--name VALUE`, `--name=VALUE`, `-x VALUE`, `-xVALUE`, `-x=VALUE`, booleans
//! alone or `=false`, single-letter booleans combined, `--` ends the flags. A separate value may not begin with a dash.
//! The parser knows no flag by name, and converts values only to numbers and durations.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use crate::output::MODES;
use crate::shell::FLAGS;
use crate::shell::commands::COMMANDS;
use crate::{Error, sql};

#[cfg(test)]
mod tests {
    mod arguments;
    mod manual;
}

/// A flag of a command.
pub struct Flag {
    /// Name after two dashes.
    pub long: &'static str,
    /// Letter after one dash.
    pub short: Option<char>,
    /// Name of the value in the usage; `None` for a boolean.
    pub value: Option<&'static str>,
    /// A line of help.
    pub help: &'static str,
}

/// A parsed command line.
#[derive(Debug, Default)]
pub struct Arguments {
    /// Arguments that are no flags, in order.
    pub words: Vec<String>,
    values: BTreeMap<&'static str, Vec<String>>,
}

impl Arguments {
    /// Parses `line` against `table`; the last one of a repeated flag wins, unless [`Arguments::all`] are asked for.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] for a flag that is not in the table, or that lacks its value.
    pub fn parse(table: &'static [Flag], line: &[String]) -> Result<Arguments, Error> {
        let mut parsed = Arguments::default();
        let mut rest = line.iter().map(String::as_str);
        while let Some(word) = rest.next() {
            if word == "--" {
                parsed.words.extend(rest.by_ref().map(str::to_owned));
            } else if let Some(long) = word.strip_prefix("--") {
                parsed.long(table, long, &mut rest)?;
            } else if let Some(letters) = word.strip_prefix('-').filter(|letters| !letters.is_empty()) {
                parsed.short(table, letters, &mut rest)?;
            } else {
                parsed.words.push(word.to_owned());
            }
        }
        Ok(parsed)
    }

    /// Checks that no flag was given twice. The shell and `rqbench` take the last one, as rqlite does.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] names the flag.
    pub fn refuse_repetitions(&self) -> Result<(), Error> {
        match self.values.iter().find(|(_, values)| values.len() > 1) {
            Some((flag, _)) => Err(Error::Usage(format!("option --{flag} is given twice"))),
            None => Ok(()),
        }
    }

    /// Returns the text given for `flag`, if it was given.
    pub fn text(&self, flag: &str) -> Option<&str> {
        self.all(flag).last().map(String::as_str)
    }

    /// Returns all texts given for `flag`, in order.
    pub fn all(&self, flag: &str) -> &[String] {
        self.values.get(flag).map_or(&[], Vec::as_slice)
    }

    /// Returns whether the boolean `flag` was given, and not as `=false`.
    pub fn is_set(&self, flag: &str) -> bool {
        self.text(flag).is_some_and(|value| value != "false")
    }

    /// Returns the number given for `flag`.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] if it is not one, or not of the type asked for.
    pub fn number<T: std::str::FromStr>(&self, flag: &str) -> Result<Option<T>, Error> {
        let Some(text) = self.text(flag) else {
            return Ok(None);
        };
        text.parse()
            .map(Some)
            .map_err(|_| Error::Usage(format!("--{flag}: {text:?} is not a number that fits")))
    }

    /// Returns the duration given for `flag`: Go's text (`1m30s`, `250ms`) or plain seconds.
    ///
    /// # Errors
    ///
    /// [`Error::Usage`] if it is neither.
    pub fn duration(&self, flag: &str) -> Result<Option<Duration>, Error> {
        let Some(text) = self.text(flag) else {
            return Ok(None);
        };
        duration(text)
            .map(Some)
            .ok_or_else(|| Error::Usage(format!("--{flag}: {text:?} is not a duration")))
    }

    fn long<'a>(
        &mut self,
        table: &'static [Flag],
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
            .ok_or_else(|| undefined_long(table, name))?;
        self.put(flag, value, rest)
    }

    fn short<'a>(
        &mut self,
        table: &'static [Flag],
        letters: &str,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), Error> {
        let mut tail = letters;
        while let Some(letter) = tail.chars().next() {
            tail = &tail[letter.len_utf8()..];
            let flag = table.iter().find(|flag| flag.short == Some(letter));
            let flag = flag.ok_or_else(|| undefined(&format!("-{letter}")))?;
            let attached = tail
                .strip_prefix('=')
                .or((flag.value.is_some() && !tail.is_empty()).then_some(tail));
            let ends = attached.is_some() || flag.value.is_some();
            self.put(flag, attached, rest)?;
            if ends {
                break;
            }
        }
        Ok(())
    }

    fn put<'a>(
        &mut self,
        flag: &'static Flag,
        attached: Option<&str>,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), Error> {
        let value = match (attached, flag.value) {
            (Some(value), _) => value,
            (None, None) => "true",
            (None, Some(_)) => rest
                .next()
                .filter(|value| !value.starts_with('-'))
                .ok_or_else(|| Error::Usage(format!("option --{} needs a value", flag.long)))?,
        };
        self.values.entry(flag.long).or_default().push(value.to_owned());
        Ok(())
    }
}

/// Formats the table as lines of help, one per flag.
pub fn help(table: &[Flag]) -> String {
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

fn undefined_long(table: &[Flag], name: &str) -> Error {
    let nearest = sql::nearest(name, table.iter().map(|flag| flag.long));
    let advice = nearest
        .map(|nearest| format!(": did you mean --{nearest}?"))
        .unwrap_or_default();
    undefined(&format!("--{name}{advice}"))
}

fn undefined(flag: &str) -> Error {
    Error::Usage(format!("undefined option {flag}"))
}

/// Parses Go's duration text, without a sign, or plain seconds.
fn duration(text: &str) -> Option<Duration> {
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

/// Runs `quorlite generate`: prints the man page or a completion script, made from the shell's tables of flags and
/// commands.
///
/// # Errors
///
/// There is no such thing to generate.
pub fn generate(words: &[String]) -> anyhow::Result<ExitCode> {
    let text = match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        ["man"] => man(),
        ["bash"] => bash(),
        ["zsh"] => zsh(),
        ["fish"] => fish(),
        _ => return Err(Error::Usage("usage: quorlite generate man | bash | zsh | fish".to_owned()).into()),
    };
    std::io::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn man() -> String {
    let mut text = format!(
        ".TH QUORLITE 1 \"\" \"quorlite {}\" \"User Commands\"\n\
         .SH NAME\nquorlite \\- shell for Quorlite and rqlite clusters\n\
         .SH SYNOPSIS\n.B quorlite\n[\\fIOPTIONS\\fR]\n.br\n.B quorlite bench\n\\fIWORK\\fR [\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite proxy\n[\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite rolling\\-restart\n[\\fIOPTIONS\\fR]\n\
         .br\n.B quorlite run\n[\\fIOPTIONS\\fR] \\-\\- \\fICOMMAND\\fR\n\
         .br\n.B quorlite settings\n[\\fIOPTIONS\\fR] [set \\fINAME\\fR=\\fIVALUE\\fR]\n\
         .SH DESCRIPTION\nRuns SQL and dot commands against a node. A statement ends with a semicolon. \
         A script stops at its first error and exits with 1.\n.SH OPTIONS\n",
        env!("CARGO_PKG_VERSION")
    );
    for flag in FLAGS {
        let short = flag.short.map(|letter| format!("\\-{letter}, ")).unwrap_or_default();
        let value = flag.value.map(|value| format!(" \\fI{value}\\fR")).unwrap_or_default();
        let long = flag.long.replace('-', "\\-");
        let _ = writeln!(text, ".TP\n\\fB{short}\\-\\-{long}\\fR{value}\n{}", escaped(flag.help));
    }
    text.push_str(".SH COMMANDS\n");
    for command in COMMANDS {
        let (name, arguments) = (command.name, command.arguments);
        let _ = writeln!(
            text,
            ".TP\n\\fB\\&{name}\\fR {}\n{}",
            escaped(arguments),
            escaped(command.help)
        );
    }
    text.push_str(
        ".SH ENVIRONMENT\n.TP\n\\fBRQLITE_HOST\\fR\n[[SCHEME:]//]HOST[:PORT] of the node, if no flag names one\n\
         .TP\n\\fBQUORLITE_USER\\fR, \\fBQUORLITE_PASSWORD\\fR\nthe user, if no flag names one, and the password, if none is named with the user\n\
         .TP\n\\fBRQLITE_HISTFILESIZE\\fR\nentries that ~/.rqlite_history keeps (100); 0 for none\n\
         .TP\n\\fBHTTP_PROXY\\fR, \\fBHTTPS_PROXY\\fR, \\fBNO_PROXY\\fR\nproxies\n\
         .TP\n\\fBPAGER\\fR, \\fBEDITOR\\fR\nprograms for long results and for .edit\n",
    );
    text
}

/// Escapes text for the man page. A dot at the start of a line would be a request to the formatter.
fn escaped(text: &str) -> String {
    let text = text.replace('\\', "\\e").replace('-', "\\-");
    if text.starts_with(['.', '\'']) {
        format!("\\&{text}")
    } else {
        text
    }
}

/// Returns the words to offer for a flag's value.
fn choices(flag: &Flag) -> Option<String> {
    match flag.value? {
        "MODE" => Some(MODES.join(" ")),
        "SCHEME" => Some("http https".to_owned()),
        _ => None,
    }
}

fn bash() -> String {
    let flags: Vec<String> = FLAGS.iter().map(|flag| format!("--{}", flag.long)).collect();
    let mut cases = String::new();
    for flag in FLAGS {
        let reply = match (choices(flag), flag.value) {
            (Some(choices), _) => format!("compgen -W '{choices}' -- \"$word\""),
            (None, Some("FILE")) => "compgen -f -- \"$word\"".to_owned(),
            (None, Some(_)) => "true".to_owned(),
            (None, None) => continue,
        };
        let short = flag.short.map(|letter| format!("|-{letter}")).unwrap_or_default();
        let _ = writeln!(cases, "    --{}{short}) COMPREPLY=($({reply})); return ;;", flag.long);
    }
    format!(
        "_quorlite() {{\n  local word=${{COMP_WORDS[COMP_CWORD]}}\n  case ${{COMP_WORDS[COMP_CWORD-1]}} in\n{cases}  esac\n  \
         COMPREPLY=($(compgen -W 'bench generate proxy rolling-restart run settings {}' -- \"$word\"))\n}}\ncomplete -F _quorlite quorlite rqlite\n",
        flags.join(" ")
    )
}

fn zsh() -> String {
    let mut text = "#compdef quorlite rqlite\n_arguments \\\n".to_owned();
    for flag in FLAGS {
        let help = flag.help.replace('\'', "'\\''").replace(':', "\\:");
        let value = match (choices(flag), flag.value) {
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
    text.push_str("  '1:command:(bench generate proxy rolling-restart run settings)'\n");
    text
}

fn fish() -> String {
    let mut text = String::new();
    for flag in FLAGS {
        let short = flag.short.map(|letter| format!(" -s {letter}")).unwrap_or_default();
        let value = match (choices(flag), flag.value) {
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
        "complete -c quorlite -f -n __fish_use_subcommand -a 'bench generate proxy rolling-restart run settings'\n",
    );
    text
}
