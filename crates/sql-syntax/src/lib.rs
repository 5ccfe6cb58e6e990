//! Tokenizes, splits, classifies and normalizes SQL text without a database connection.
//!
//! Some decisions must be made before SQLite sees a statement. For example, the shell must know whether a line ends a
//! statement, and a session must route `COMMIT` to the Raft log instead of a connection. The server and the shell make
//! all such decisions with this crate, so that they cannot disagree.
//!
//! This crate is not a parser. SQLite remains the authority on whether a statement is valid and whether it writes:
//! text that is not recognized exactly is passed on to SQLite, and a statement that is classified as a query runs on a
//! connection that cannot write.

mod abbreviate;
mod classify;
mod normalize;
mod pragma_table;
mod script;
mod split;
mod token;

pub use crate::abbreviate::abbreviate;
pub use crate::classify::{BeginMode, Control, Pragma, Setting, StatementKind, TimeoutPragma, classify, parse_bool};
pub use crate::normalize::{TRUNCATION_MARK, normalize};
pub use crate::pragma_table::{NO_OP_SQL, PRAGMAS, PragmaClass, SessionAction, is_off};
pub use crate::script::{ScriptError, ScriptKind, ScriptProblem, ScriptScanner};
pub use crate::split::{SplitState, is_complete, split_statements, trim_after_last_statement};
pub use crate::token::{
    Token, TokenKind, Tokens, begins_with, contains_word, find_inserted_or_deleted_table, is_letter, is_one_of, lex,
    parameter_names, scan_token, tokenize, unescape_name, unquoted,
};
