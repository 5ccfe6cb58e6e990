//! Recognizes writes that differ only in their literals, so that the time that one has taken predicts that of the next.
//!
//! The prediction decides where a write is applied, and which of the waiting writes go first. It never decides a result.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use command::entry::Action;
use command::request::Statement;

/// Maximum length of all texts of a write that has a shape.
const TEXTS_BYTES_MAX: usize = 4096;

/// Number of shapes in a set. Each has one slot, where a newer one displaces it.
const SHAPES_MAX: usize = 1024;

/// A hash of the texts of a write without their literals, so that `VALUES(1)` and `VALUES(2)` have the same; never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape(u64);

impl Shape {
    /// Returns the shape of a write or of a transaction; `None` for other actions, and for long texts.
    pub(crate) fn of(action: &Action) -> Option<Self> {
        match action {
            Action::Write(write) => Self::of_texts(write.statements.iter()),
            Action::Transaction(transaction) => {
                Self::of_texts(transaction.statements.iter().filter_map(|ran| ran.statement.as_ref()))
            }
            _ => None,
        }
    }

    /// Source: FNV-1a, by Fowler, Noll and Vo.
    fn of_texts<'t>(texts: impl Iterator<Item = &'t Statement> + Clone) -> Option<Self> {
        if texts.clone().map(|text| text.sql.len()).sum::<usize>() > TEXTS_BYTES_MAX {
            return None;
        }
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        let mut take = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        for text in texts {
            let mut is_quoted = false;
            for byte in text.sql.bytes() {
                match byte {
                    b'\'' => is_quoted = !is_quoted,
                    b'0'..=b'9' => {}
                    _ if is_quoted => {}
                    _ => take(byte),
                }
            }
            take(0);
        }
        Some(Self(hash.max(1)))
    }
}

/// A set of recent shapes, each in its slot; 0 in an empty slot.
pub(crate) struct Shapes(Box<[AtomicU64; SHAPES_MAX]>);

impl Default for Shapes {
    fn default() -> Self {
        Self(Box::new([const { AtomicU64::new(0) }; SHAPES_MAX]))
    }
}

impl Shapes {
    pub(crate) fn contains(&self, shape: Shape) -> bool {
        self.slot(shape).load(Relaxed) == shape.0
    }

    pub(crate) fn insert(&self, shape: Shape) {
        self.slot(shape).store(shape.0, Relaxed);
    }

    pub(crate) fn remove(&self, shape: Shape) {
        if self.contains(shape) {
            self.slot(shape).store(0, Relaxed);
        }
    }

    fn slot(&self, shape: Shape) -> &AtomicU64 {
        &self.0[(shape.0 % SHAPES_MAX as u64) as usize]
    }
}
