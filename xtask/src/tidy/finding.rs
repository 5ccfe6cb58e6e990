//! The result of a rule.

use std::fmt;

use super::tree::File;

/// A rule violation at a specific line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    path: String,
    line: usize,
    message: String,
}

impl Finding {
    /// Creates a finding for `line` of `file`, where the first line is 1.
    pub fn at(file: &File, line: usize, message: String) -> Finding {
        Finding {
            path: file.path.clone(),
            line,
            message,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.message)
    }
}
