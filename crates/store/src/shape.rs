//! Query fingerprints, which identify writes that differ only in their literals.
//!
//! For example, `INSERT INTO t VALUES(1, 'a')` and `INSERT INTO t VALUES(2, 'b')` have the same fingerprint, so the
//! execution time of the first predicts the execution time of the second.
//!
//! The prediction decides which thread applies a write, and the order in which waiting writes are admitted. It never
//! affects a result.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use command::entry::CommandAction;
use command::request::Statement;

/// Maximum total length of a write's SQL, in bytes. Longer writes have no fingerprint.
const FINGERPRINT_SQL_BYTES_MAX: usize = 4096;

/// Number of slots in a [`FingerprintSet`].
const SLOT_COUNT: usize = 1024;

/// A hash of a write's SQL that ignores digits and string literals. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WriteFingerprint(u64);

impl WriteFingerprint {
    /// Returns the fingerprint of a write or transaction, or `None` for other actions and for long SQL.
    pub(crate) fn from_action(action: &CommandAction) -> Option<Self> {
        match action {
            CommandAction::Write(write) => Self::from_statements(write.statements.iter()),
            CommandAction::Transaction(transaction) => Self::from_statements(
                transaction
                    .statements
                    .iter()
                    .filter_map(|executed| executed.statement.as_ref()),
            ),
            _ => None,
        }
    }

    /// Hashes the SQL with FNV-1a (Fowler, Noll and Vo).
    fn from_statements<'t>(statements: impl Iterator<Item = &'t Statement> + Clone) -> Option<Self> {
        if statements.clone().map(|statement| statement.sql.len()).sum::<usize>() > FINGERPRINT_SQL_BYTES_MAX {
            return None;
        }
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        let mut hash_byte = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        for statement in statements {
            let mut is_quoted = false;
            for byte in statement.sql.bytes() {
                match byte {
                    b'\'' => is_quoted = !is_quoted,
                    b'0'..=b'9' => {}
                    _ if is_quoted => {}
                    _ => hash_byte(byte),
                }
            }
            hash_byte(0);
        }
        Some(Self(hash.max(1)))
    }
}

/// A direct-mapped set of recent fingerprints. Each fingerprint maps to one slot and evicts the slot's previous value.
/// An empty slot contains 0.
pub(crate) struct FingerprintSet(Box<[AtomicU64; SLOT_COUNT]>);

impl Default for FingerprintSet {
    fn default() -> Self {
        Self(Box::new([const { AtomicU64::new(0) }; SLOT_COUNT]))
    }
}

impl FingerprintSet {
    pub(crate) fn contains(&self, fingerprint: WriteFingerprint) -> bool {
        self.slot(fingerprint).load(Relaxed) == fingerprint.0
    }

    pub(crate) fn insert(&self, fingerprint: WriteFingerprint) {
        self.slot(fingerprint).store(fingerprint.0, Relaxed);
    }

    pub(crate) fn remove(&self, fingerprint: WriteFingerprint) {
        if self.contains(fingerprint) {
            self.slot(fingerprint).store(0, Relaxed);
        }
    }

    fn slot(&self, fingerprint: WriteFingerprint) -> &AtomicU64 {
        &self.0[(fingerprint.0 % SLOT_COUNT as u64) as usize]
    }
}
