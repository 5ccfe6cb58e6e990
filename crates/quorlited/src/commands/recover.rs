//! `quorlited recover --only-me DIR`: lets the last node of a cluster go on alone. Also reads and writes
//! `raft/peers.json`.
//!
//! An operator names the new members of a cluster without a majority in `raft/peers.json`. The command writes the file
//! for a single member, after a warning and a question. The store carries it out when the node starts, and the server
//! then renames it to `raft/peers.info`.

use std::fs;
use std::io::{self, BufRead, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use serde_json::{Value, json};
use store::member::{Member, NamedMember};
use store::recovery::new_membership;

use crate::config::split_address;

#[cfg(test)]
mod tests {
    mod peers_file;
    mod recover;
}

const USAGE: &str = "Usage: quorlited recover [--yes] --only-me <data directory>

Lets the node of this data directory, which does not run, go on as the only member of its cluster. For the case that a
majority of the voters is gone for good. Says what may be lost and asks before it changes anything.

  --yes
    \tdo not ask
";

/// The request in the words after `recover`.
#[derive(Debug, PartialEq, Eq)]
pub enum Asked {
    /// The usage.
    Help,
    /// The node of this directory is to go on alone.
    OnlyMe {
        /// The data directory.
        dir: String,
        /// Go on without asking the user.
        is_sure: bool,
    },
    /// Something that there is not: a line for the user.
    Misuse(String),
}

/// Reads the words of `quorlited recover`. Returns `None` if the first word is another.
pub fn asked(words: &[String]) -> Option<Asked> {
    let (first, rest) = words.split_first()?;
    if first != "recover" {
        return None;
    }
    let (mut dir, mut is_sure, mut is_alone) = (None, false, false);
    for word in rest {
        match word.as_str() {
            "-h" | "-help" | "--help" => return Some(Asked::Help),
            "-yes" | "--yes" => is_sure = true,
            "-only-me" | "--only-me" => is_alone = true,
            flag if flag.starts_with('-') => return Some(Asked::Misuse(format!("recover does not know {flag}"))),
            _ if dir.is_some() => return Some(Asked::Misuse("recover takes one data directory".to_owned())),
            _ => dir = Some(word.clone()),
        }
    }
    Some(match dir {
        None => Asked::Misuse("recover needs a data directory".to_owned()),
        Some(_) if !is_alone => Asked::Misuse(
            "recover needs --only-me; to go on with several nodes, write raft/peers.json (docs/operations/disaster-recovery.md)"
                .to_owned(),
        ),
        Some(dir) => Asked::OnlyMe { dir, is_sure },
    })
}

/// Runs the command, and returns its exit code: 0 if the node can be started, 1 if nothing was changed.
pub fn run(asked: Asked) -> ExitCode {
    // If the output is closed, the exit code still reports the result.
    let fail = |text: &str| {
        let _ = write!(io::stderr(), "{text}");
        ExitCode::FAILURE
    };
    match asked {
        Asked::Help => {
            let _ = write!(io::stdout(), "{USAGE}");
            ExitCode::SUCCESS
        }
        Asked::Misuse(line) => {
            fail(&format!("{line}\n{USAGE}"));
            ExitCode::from(2)
        }
        Asked::OnlyMe { dir, is_sure } => match only_me(Path::new(&dir), is_sure) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => fail(&format!("nothing was changed: {error:#}\n")),
        },
    }
}

fn only_me(dir: &Path, is_sure: bool) -> anyhow::Result<()> {
    let (id, members) = new_membership::read(dir)?;
    let me = members.iter().find(|member| member.peer.id == id);
    let me = me.ok_or_else(|| anyhow::anyhow!("this node is no member of the cluster that it knows"))?;
    let mut out = io::stdout().lock();
    write!(out, "{}", warning(me, &members))?;
    if !is_sure {
        write!(out, "\nType \"yes\" to go on: ")?;
        out.flush()?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer)?;
        anyhow::ensure!(answer.trim() == "yes", "the answer was not \"yes\"");
    }
    let path = write_peers(dir, &me.peer.name, &me.peer.address)?;
    writeln!(
        out,
        "Wrote {}. Now start the node as before, at {}, with -join or without: it goes on alone, and other nodes can join it.",
        path.display(),
        me.peer.address
    )?;
    Ok(())
}

/// Returns the text that says what may be lost.
fn warning(me: &Member, members: &[Member]) -> String {
    let mut text = format!(
        "Node {} is to go on without the other members of its cluster:\n",
        me.peer.name
    );
    for member in members.iter().filter(|member| member.peer.id != me.peer.id) {
        let kind = if member.voter { "voter" } else { "read replica" };
        text.push_str(&format!("  {} at {}, {kind}\n", member.peer.name, member.peer.address));
    }
    text.push_str(
        "
Writes that this node had not received are lost, acknowledged ones too. It was behind if it was slow or down when the
others were still at work: of several nodes that are left, choose the one with the highest last entry (quorlited check).

Make sure that the others cannot start again: this node refuses them, but a majority of them would go on as the old cluster,
and take writes. Keep their data until you know that nothing in them is missing here.
Then let the nodes join this one with new data directories.
If a majority of the voters can still be started, start it instead: nothing is lost then.
",
    );
    text
}

/// Folder of the file, in the data directory.
const FOLDER: &str = "raft";
/// Name of the file with the new members.
const PEERS_FILE: &str = "peers.json";
/// Name of the file after it was carried out.
const PEERS_FILE_DONE: &str = "peers.info";

/// An error of `raft/peers.json`.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The disk failed.
    #[error("{what} {}: {source}", path.display())]
    Io {
        /// The operation.
        what: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The file does not name members as it should.
    #[error("{}: {reason}", path.display())]
    Wrong {
        /// The file.
        path: PathBuf,
        /// The mistake, and what is expected.
        reason: String,
    },
}

/// Reads the members from `raft/peers.json` in the data directory `dir`. Returns `None` if there is no such file.
///
/// # Errors
///
/// [`Error`]. The file stays.
pub fn read_peers(dir: &Path) -> Result<Option<Vec<NamedMember>>, Error> {
    let path = dir.join(FOLDER).join(PEERS_FILE);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        // Errors of the data directory itself are reported when the store opens it.
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(error) => return Err(failed("read", &path)(error)),
    };
    parse_peers(&bytes)
        .map(Some)
        .map_err(|reason| Error::Wrong { path, reason })
}

/// Creates the folder in which operators put the file.
///
/// # Errors
///
/// [`Error::Io`]
pub fn make_peers_folder(dir: &Path) -> Result<(), Error> {
    let folder = dir.join(FOLDER);
    fs::create_dir_all(&folder).map_err(failed("create", &folder))
}

/// Renames the file, after it was carried out.
///
/// # Errors
///
/// [`Error::Io`]
pub fn finish_peers(dir: &Path) -> Result<(), Error> {
    let folder = dir.join(FOLDER);
    let path = folder.join(PEERS_FILE);
    match fs::rename(&path, folder.join(PEERS_FILE_DONE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed("rename", &path)(error)),
        Err(_) | Ok(()) => Ok(()),
    }
}

/// Writes a file that names one voter, and returns its path.
///
/// # Errors
///
/// [`Error::Io`]
fn write_peers(dir: &Path, name: &str, address: &str) -> Result<PathBuf, Error> {
    make_peers_folder(dir)?;
    let path = dir.join(FOLDER).join(PEERS_FILE);
    let text = format!("{:#}\n", json!([{"id": name, "address": address}]));
    fs::write(&path, text).map_err(failed("write", &path))?;
    Ok(path)
}

/// Parses the file. The error says what is wrong with it.
fn parse_peers(bytes: &[u8]) -> Result<Vec<NamedMember>, String> {
    let value: Value = serde_json::from_slice(bytes).map_err(|error| format!("no JSON: {error}"))?;
    let list = value.as_array().ok_or("a list of nodes is expected")?;
    let mut members: Vec<NamedMember> = Vec::new();
    for entry in list {
        let text = |key: &str| entry[key].as_str().filter(|text| !text.is_empty());
        let name = text("id").ok_or_else(|| format!("{entry} has no \"id\""))?;
        let at = text("address").ok_or_else(|| format!("node {name} has no \"address\""))?;
        if at.contains("://") || split_address(at).is_none() {
            return Err(format!("the address of node {name} must be host:port, not {at}"));
        }
        let is_replica = match &entry["non_voter"] {
            Value::Null => false,
            Value::Bool(is_replica) => *is_replica,
            other => {
                return Err(format!(
                    "\"non_voter\" of node {name} must be true or false, not {other}"
                ));
            }
        };
        if let Some(twin) = members.iter().find(|known| known.name == name || known.address == at) {
            return Err(format!("nodes {} and {name} have the same id or address", twin.name));
        }
        members.push(NamedMember {
            name: name.to_owned(),
            address: at.to_owned(),
            voter: !is_replica,
        });
    }
    if !members.iter().any(|member| member.voter) {
        return Err("at least one voter is needed".to_owned());
    }
    Ok(members)
}

fn failed(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::Io { what, path, source }
}
