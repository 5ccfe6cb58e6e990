//! Replaces outdated advice in the error of a statement, before a client receives it.
//!
//! Under the [legacy rules](protocol::version::ClusterVersion::uses_legacy_rules), the message of a failed write is
//! replicated state: replicas compare it through transaction digests and stored replies. If two releases used different
//! words, their nodes would diverge (invariant D11). Once those rules are deleted, reword the messages themselves, and
//! delete this module.

use std::borrow::Cow;

/// Deleting the rows first would cascade to the child tables, which is what the error has just prevented.
const REPLICATED_DROP_ADVICE: &str = "to keep those rows, send PRAGMA foreign_keys=OFF before DROP TABLE in the same \
     request; otherwise delete this table's rows first";
const DROP_ADVICE: &str = "to keep those rows, run the migration on a separate connection with foreign_keys=false, or \
     send PRAGMA foreign_keys=OFF before the transaction begins (in the same request, if you use the HTTP API)";

/// Pairs of a replicated text and its replacement.
const REPLACEMENTS: [(&str, &str); 3] = [
    (REPLICATED_DROP_ADVICE, DROP_ADVICE),
    (
        "to load a dump, use /db/load or the shell's .restore command",
        "to load a dump, use /db/load or `quorlite restore file`",
    ),
    (
        "must be sent on its own in a session or a libSQL stream",
        "must be sent on its own through a driver or the shell; in the HTTP API, use the db_timeout parameter",
    ),
];

/// Returns `message` as a client should see it.
pub fn update_advice(message: &str) -> Cow<'_, str> {
    match REPLACEMENTS.iter().find(|(replicated, _)| message.contains(replicated)) {
        Some((replicated, advice)) => message.replacen(replicated, advice, 1).into(),
        None => message.into(),
    }
}
