//! Decides when a stopping node has done its part for the log archive.
//!
//! The node that began the last timeline can archive its entries without a quorum. A new leader cannot do so until it
//! has begun its own timeline, although it already acknowledges writes. A stopping voter therefore stays in the quorum
//! until then. For example, if three nodes stop one after another, the second waits for the timeline of the third.

use store::Node;
use store::node::archive::NextSegment;

use crate::error::Error;
use crate::local_database::is_unused;

/// The warning of a node that exits before its last writes are known to be archived.
pub const UNARCHIVED_WRITES_WARNING: &str = "the latest writes may not be in the log archive; keep the data directories until the next leader has uploaded them";

/// How much of the log is searched for unarchived writes at a time.
const READ_BYTES_MAX: usize = 64 * 1024;

/// What happens to the applied writes if this node exits now.
pub(super) enum ArchiveOutlook {
    /// They are archived, or another node can archive them without this node.
    Covered,
    /// The current or the next leader has yet to begin its timeline.
    AwaitingTimeline,
    Unarchived,
}

/// `served_term` is the term of this node's last session, which has ended.
pub(super) async fn assess_archive(node: &Node, served_term: Option<u64>) -> Result<ArchiveOutlook, Error> {
    let me = node.peer().id;
    let members = node.membership().members();
    let is_voter = members.iter().any(|member| member.peer.id == me && member.voter);
    if !is_voter && served_term.is_none() {
        return Ok(ArchiveOutlook::Covered);
    }
    let revision = node.backups().fetch_revision().await?;
    let term = node.status().term;
    let open = revision.lineage.open_timeline();
    if open.is_some_and(|open| open.term == term && open.node != me.0) || is_unused(node, &revision).await? {
        return Ok(ArchiveOutlook::Covered);
    }
    let can_help = is_voter && served_term != Some(term);
    Ok(if can_help && node.leader().is_some() {
        ArchiveOutlook::AwaitingTimeline
    } else if !has_unarchived_writes(node).await? {
        ArchiveOutlook::Covered
    } else if can_help && node.expects_leader() {
        ArchiveOutlook::AwaitingTimeline
    } else {
        ArchiveOutlook::Unarchived
    })
}

async fn has_unarchived_writes(node: &Node) -> Result<bool, Error> {
    let archive = node.archive();
    let mut index = archive.stored_index();
    loop {
        let segment = match archive.read_applied_after(index, READ_BYTES_MAX).await? {
            NextSegment::UpToDate => return Ok(false),
            NextSegment::Gap => return Ok(true),
            NextSegment::Segment(segment) => segment,
        };
        for entry in &segment.entries {
            if entry.describe()?.time_us.is_some() {
                return Ok(true);
            }
        }
        index = segment.range().1;
    }
}
