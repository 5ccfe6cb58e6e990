//! Recovery from permanent quorum loss: `quorlited recover` and the `raft/peers.json` file.
//!
//! To recover a cluster, an operator lists its new members in `raft/peers.json`:
//!
//! ```text
//! [{"id": "n1", "address": "db1.lan:4002"}]
//! ```
//!
//! `quorlited recover --single-node DIR` writes this file for a single member, after printing a warning and prompting
//! for confirmation. At the next startup, the store applies the new membership and the server renames the file to
//! `raft/peers.info`.
//!
//! The lost nodes may have archived writes that the survivor never received. The server therefore records the path of its
//! `-auto-backup` file in the data directory, and the command compares the survivor with the log archive.

use std::ffi::OsString;
use std::fs;
use std::io::{self, BufRead, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use backup::{ArchiveEnd, fetch_archive_end, format_utc};
use common::config_file::{ConfigObject, ConfigResult};
use serde_json::{Value, json};
use store::Position;
use store::member::{ClusterMember, Peer, RecoveryMember};
use store::recovery::new_membership::{self, RecoveryPreview};

use crate::config::split_address;
use crate::process::file_error;

#[cfg(test)]
mod tests;

/// The arguments of `quorlited recover`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Explains what data may be lost, and prompts for confirmation before changing anything.
To recover several nodes, write raft/peers.json instead (see docs/operations/rare-failures.md)."
)]
pub struct RecoverArguments {
    /// The node's data directory.
    directory: PathBuf,
    /// Remove all other members from the cluster.
    #[arg(long, required = true)]
    single_node: bool,
    /// Discard the log entry at this index and all later entries, even if they were acknowledged; the entry must not
    /// have been applied yet.
    #[arg(long, value_name = "INDEX")]
    discard_from: Option<u64>,
    /// The -auto-backup file whose log archive to compare with; defaults to the file that the node last used.
    #[arg(long, value_name = "FILE")]
    auto_backup: Option<PathBuf>,
    /// Skip the confirmation prompt.
    #[arg(long)]
    yes: bool,
}

/// Runs the command. On success, `peers.json` has been written and the node is ready to start.
pub async fn run(arguments: &RecoverArguments) -> anyhow::Result<()> {
    let recovered = recover_single_node(arguments).await;
    recovered.map_err(|error| anyhow::anyhow!("nothing was changed: {error:#}"))
}

/// Prints the data loss warning, prompts for confirmation, and writes a `peers.json` that lists only this node.
async fn recover_single_node(arguments: &RecoverArguments) -> anyhow::Result<()> {
    let dir = &arguments.directory;
    let preview = new_membership::preview_recovery(dir, arguments.discard_from)?;
    let config = arguments.auto_backup.clone().or_else(|| read_backup_config_path(dir));
    let comparison = match config {
        Some(config) => compare_with_archive(&config, &preview).await,
        None => None,
    };
    let RecoveryPreview {
        node: me,
        members,
        discarded,
        ..
    } = preview;
    let mut out = io::stdout().lock();
    write!(out, "{}", format_data_loss_warning(&me, &members))?;
    if let Some((first, last)) = discarded {
        writeln!(
            out,
            "\nLog entries {} to {} will be discarded. Their writes will be lost, even if they were acknowledged.",
            first.index, last.index
        )?;
    }
    if let Some(comparison) = comparison {
        writeln!(out, "\n{comparison}")?;
    }
    if !arguments.yes {
        write!(out, "\nType \"yes\" to continue: ")?;
        out.flush()?;
        let mut input = String::new();
        io::stdin().lock().read_line(&mut input)?;
        anyhow::ensure!(input.trim() == "yes", "recovery was not confirmed with \"yes\"");
    }
    let path = write_peers_file(dir, &me.name, &me.address, discarded.map(|(first, _)| first))?;
    writeln!(
        out,
        "Wrote {}. Now start the node at its previous address, {}, with or without -join. It will run as a \
         single-node cluster that other nodes can join.",
        path.display(),
        me.address
    )?;
    Ok(())
}

/// Returns advice on whether the node or the log archive of the `-auto-backup` file `config` has more data, or `None` if
/// that file does not enable archiving.
async fn compare_with_archive(config: &Path, survivor: &RecoveryPreview) -> Option<String> {
    let path = config.display();
    let cluster = survivor.cluster_id;
    let own = survivor.last.index;
    let advice = match fetch_archive_end(config, cluster).await.transpose()? {
        // Compare as Raft does. The node's log can be longer because it ends with entries that were never committed.
        Ok(ArchiveEnd { position, time_us }) if position > survivor.last => format!(
            "The log archive has more data than this node. It reaches entry {}, with a last write at {} UTC, and this \
             node ends at entry {own}.\nRecommendation: do not recover this node. Restore the log archive instead:\n  \
             quorlited restore --from {path} --history {cluster:016x} NEW-DIRECTORY",
            position.index,
            format_utc(time_us)
        ),
        Ok(ArchiveEnd { position, .. }) => format!(
            "This node has everything that the log archive has. It ends at entry {own}, and the log archive at entry \
             {}.\nRecommendation: recover this node.",
            position.index
        ),
        Err(error) => format!(
            "Warning: could not compare this node with the log archive, which may have more data: {error}\nThis node \
             ends at entry {own}. Compare that with: quorlited restore --from {path} --list"
        ),
    };
    Some(advice)
}

/// Lists the members that will be removed, and explains what data may be lost.
fn format_data_loss_warning(me: &Peer, members: &[ClusterMember]) -> String {
    let mut text = format!(
        "Node {} will become the only member of its cluster. These members will be removed:\n",
        me.name
    );
    for member in members.iter().filter(|member| member.peer.id != me.id) {
        let kind = if member.voter { "voter" } else { "read replica" };
        text.push_str(&format!("  {} at {}, {kind}\n", member.peer.name, member.peer.address));
    }
    text.push_str(
        "
Any writes that this node has not received will be lost, including acknowledged writes. A node can be behind if it was
slow or down while the others were running. If several nodes survive, choose the node whose last entry has the highest
term, and then the highest index (see quorlited check).

If this node is blocked (the problem result_differs), it applies the blocked entry and all later entries with its own
results, which can also change or drop acknowledged writes.

Make sure that the other nodes cannot restart. This node will reject them, but a majority of them could continue as the
old cluster and accept writes. Keep their data until you have confirmed that nothing is missing from this node.
Then join them to this node with empty data directories.
If you can still start a majority of the voters, do that instead, because it loses no data.
",
    );
    text
}

/// The subdirectory of the data directory that contains the peers file.
const RAFT_DIR: &str = "raft";
/// The file that lists the new members.
const PEERS_FILE: &str = "peers.json";
/// The name given to the peers file after it has been applied.
const APPLIED_PEERS_FILE: &str = "peers.info";
/// The file that contains the absolute path of the node's `-auto-backup` file.
const BACKUP_CONFIG_PATH_FILE: &str = "auto-backup.path";

/// Records in the data directory `dir` which `-auto-backup` file the node uses, if any.
pub fn record_backup_config_path(dir: &Path, config: Option<&Path>) -> io::Result<()> {
    let config = config.map(std::path::absolute).transpose()?;
    if config == read_backup_config_path(dir) {
        return Ok(());
    }
    let path = dir.join(RAFT_DIR).join(BACKUP_CONFIG_PATH_FILE);
    match config {
        Some(config) => fs::write(path, config.as_os_str().as_bytes()),
        None => fs::remove_file(path),
    }
}

fn read_backup_config_path(dir: &Path) -> Option<PathBuf> {
    let bytes = fs::read(dir.join(RAFT_DIR).join(BACKUP_CONFIG_PATH_FILE)).ok()?;
    Some(OsString::from_vec(bytes).into())
}

/// Reads the members from `raft/peers.json` in the data directory `dir`. Returns `None` if the file does not exist. An
/// invalid file causes an error and is left in place, so that the operator can correct it.
pub fn read_peers_file(dir: &Path) -> anyhow::Result<Option<Vec<RecoveryMember>>> {
    let path = dir.join(RAFT_DIR).join(PEERS_FILE);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        // Treat an unusable data directory like a missing file. The error is reported later, when the store is opened.
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(error) => return Err(file_error("read", &path)(error)),
    };
    parse_peers_file(&bytes)
        .map(Some)
        .map_err(|reason| anyhow::anyhow!("{}: {reason}", path.display()))
}

/// Creates the `raft` subdirectory of the data directory `dir`, so that operators can put `peers.json` in it.
pub fn create_peers_file_dir(dir: &Path) -> anyhow::Result<()> {
    let raft_dir = dir.join(RAFT_DIR);
    fs::create_dir_all(&raft_dir).map_err(file_error("create", &raft_dir))
}

/// Renames `peers.json` to `peers.info`, so that the next startup does not apply the membership again.
pub fn mark_peers_file_applied(dir: &Path) -> anyhow::Result<()> {
    let raft_dir = dir.join(RAFT_DIR);
    let path = raft_dir.join(PEERS_FILE);
    match fs::rename(&path, raft_dir.join(APPLIED_PEERS_FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_error("rename", &path)(error)),
        Err(_) | Ok(()) => Ok(()),
    }
}

/// Writes a `peers.json` that lists a single voter, and returns its path.
fn write_peers_file(dir: &Path, name: &str, address: &str, discard_from: Option<Position>) -> anyhow::Result<PathBuf> {
    create_peers_file_dir(dir)?;
    let path = dir.join(RAFT_DIR).join(PEERS_FILE);
    let mut member = json!({"id": name, "address": address});
    if let Some(Position { term, index }) = discard_from {
        member["discard_from"] = json!({"term": term, "index": index});
    }
    let text = format!("{:#}\n", json!([member]));
    fs::write(&path, text).map_err(file_error("write", &path))?;
    Ok(path)
}

/// Parses and validates the contents of `peers.json`.
fn parse_peers_file(bytes: &[u8]) -> ConfigResult<Vec<RecoveryMember>> {
    let text = common::text::decode(bytes).map_err(|error| error.to_string())?;
    let value: Value = serde_json::from_str(&text).map_err(|error| format!("invalid JSON: {error}"))?;
    let list = value.as_array().ok_or("expected a JSON array of nodes")?;
    let mut members: Vec<RecoveryMember> = Vec::new();
    for entry in list {
        let member = parse_member(entry).map_err(|reason| format!("invalid node {entry}: {reason}"))?;
        if member.discard_from.is_some() && list.len() > 1 {
            return Err("`discard_from` requires a single node; use quorlited recover --discard-from".to_owned());
        }
        let is_duplicate = |known: &&RecoveryMember| known.name == member.name || known.address == member.address;
        if let Some(RecoveryMember { name, .. }) = members.iter().find(is_duplicate) {
            return Err(format!("nodes {name} and {} have the same id or address", member.name));
        }
        members.push(member);
    }
    if !members.iter().any(|member| member.voter) {
        return Err("at least one voter is required".to_owned());
    }
    Ok(members)
}

/// Parses one node in `peers.json`, and logs a warning for each unknown field.
fn parse_member(entry: &Value) -> ConfigResult<RecoveryMember> {
    let fields = ConfigObject::parse(&entry.to_string())?;
    // A node ID must match `-node-id` exactly, so it is not trimmed.
    let name = fields.raw_string("id")?.ok_or("`id` is missing or empty")?;
    let address = fields.required_string("address")?;
    if address.contains("://") || split_address(&address).is_none() {
        return Err("`address` must be host:port".to_owned());
    }
    let voter = !fields.flag("non_voter")?;
    let discard_from = match fields.object("discard_from")? {
        None => None,
        Some(position) => match (position.count("term")?, position.count("index")?) {
            (Some(term), Some(index)) => Some(Position { term, index }),
            _ => return Err("`discard_from` is incomplete; use quorlited recover --discard-from".to_owned()),
        },
    };
    fields.log_warnings(PEERS_FILE);
    Ok(RecoveryMember {
        name,
        address,
        voter,
        discard_from,
    })
}
