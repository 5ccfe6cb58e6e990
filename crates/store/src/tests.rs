//! Tests the state files and the log archive's segments against their fixtures in `tests/fixtures`.

use apply::recovery_hints::{HINTS_FORMAT, HintsRecord};

use crate::environment::crash_guard::{CRASH_FORMAT, CrashHistory};
use crate::foreign_keys_flag::ABSENT_FORMAT;
use crate::health::corruption::{CORRUPTION_FORMAT, CorruptionRecord};
use crate::health::feed_reset::{FEED_RESET_FORMAT, FeedResetRecord};
use crate::health::placeholder::PLACEHOLDER_FORMAT;
use crate::health::quarantine::{QUARANTINE_FORMAT, QuarantineRecord};
use crate::health::unreproduced::{UNREPRODUCED_FORMAT, UnreproducedRecord};
use crate::health::verification::{VERIFICATION_FORMAT, VerificationRecord};
use crate::last_copy::{LAST_COPY_FORMAT, LastCopyRecord};
use crate::node::archive::ArchiveSegment;
use crate::node::tasks::schedule::{LastRun, SCHEDULE_FORMAT};
use crate::raft::log::evidence::{EVIDENCE_FORMAT, EvidenceRecord};
use crate::recovery::directory::REPLACED_FORMAT;
use crate::recovery::identity::{IDENTITY_FORMAT, NodeIdentity};

#[test]
fn frozen_format_of_state_files() {
    fixtures::check_message::<CorruptionRecord>("file-corruption");
    fixtures::check_message::<CrashHistory>("file-crash");
    fixtures::check_message::<EvidenceRecord>("file-evidence");
    fixtures::check_message::<FeedResetRecord>("file-feed-reset");
    fixtures::check_message::<NodeIdentity>("file-identity");
    fixtures::check_message::<LastCopyRecord>("file-last-copy");
    fixtures::check_message::<QuarantineRecord>("file-quarantine");
    fixtures::check_message::<HintsRecord>("file-recall");
    fixtures::check_message::<UnreproducedRecord>("file-unreproduced");
    fixtures::check_message::<VerificationRecord>("file-verification");
    fixtures::check_message::<LastRun>("file-verified");

    let dir = tempfile::tempdir().unwrap();
    let formats = [
        ("corruption", CORRUPTION_FORMAT),
        ("crash", CRASH_FORMAT),
        ("evidence", EVIDENCE_FORMAT),
        ("feed-reset", FEED_RESET_FORMAT),
        ("fk-absent", ABSENT_FORMAT),
        ("identity", IDENTITY_FORMAT),
        ("last-copy", LAST_COPY_FORMAT),
        ("placeholder", PLACEHOLDER_FORMAT),
        ("quarantine", QUARANTINE_FORMAT),
        ("recall", HINTS_FORMAT),
        ("replaced", REPLACED_FORMAT),
        ("unreproduced", UNREPRODUCED_FORMAT),
        ("verification", VERIFICATION_FORMAT),
        ("verified", SCHEDULE_FORMAT),
    ];
    let empty_files = formats.map(|(name, format)| {
        let path = dir.path().join(name);
        format.write_unsynced(&path, &()).unwrap();
        (name, std::fs::read(path).unwrap())
    });
    fixtures::check_encodings("state-files-of-store", empty_files);
}

#[test]
fn frozen_format_of_archive_segments() {
    fixtures::check_message::<ArchiveSegment>("archive-segment");
}
