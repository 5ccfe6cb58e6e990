//! Handles a request without a session that consists only of PRAGMAs, as ORMs send when they connect.
//!
//! A [`Setting`] ends with its request, so the client would wrongly rely on it, e.g. to enforce foreign keys. A write
//! therefore fails. A query only gets a warning, because pyrqlite sends every PRAGMA as a query.

use std::iter;

use protocol::request::Statement;
use sql_syntax::{Pragma, Setting, StatementKind};
use store::Node;

use crate::endpoint::statements::{count_results, statements_failed_response};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// Rejects a write request whose setting would be lost. All of its statements then have the same error.
pub fn check_write(request: &ApiRequest, node: &Node, statements: &[Statement]) -> Result<(), Box<ApiResponse>> {
    let texts = statements
        .iter()
        .flat_map(|statement| sql_syntax::split_statements(&statement.sql));
    let pragmas: Option<Vec<_>> = texts.map(Pragma::parse).collect();
    match pragmas.iter().flatten().find_map(|pragma| describe_loss(node, pragma)) {
        Some(error) => Err(Box::new(statements_failed_response(
            request,
            iter::repeat_n(&error, count_results(statements)),
        ))),
        None => Ok(()),
    }
}

/// Returns the warning for each statement of a query, or nothing unless every statement changes a setting.
pub fn list_warnings(node: &Node, statements: &[Statement]) -> Vec<Option<String>> {
    let warning = |statement: &Statement| {
        let pragma = Pragma::parse(&statement.sql)?;
        matches!(pragma.kind(), StatementKind::Set(..)).then(|| describe_loss(node, &pragma))
    };
    statements
        .iter()
        .map(warning)
        .collect::<Option<_>>()
        .unwrap_or_default()
}

/// Returns a message if `pragma` gives a setting another value than the next request will have.
fn describe_loss(node: &Node, pragma: &Pragma<'_>) -> Option<String> {
    let advice = match pragma.kind() {
        StatementKind::Set(Setting::ForeignKeys, is_on) if is_on == node.transactions().enforces_foreign_keys() => {
            return None;
        }
        StatementKind::Set(Setting::ForeignKeys, true) => {
            "to turn foreign keys on permanently, run: quorlite settings set foreign_keys=on".to_owned()
        }
        StatementKind::Set(Setting::ForeignKeys, false) => {
            "send PRAGMA foreign_keys=OFF together with the statements that need it, or turn foreign keys off \
             permanently with: quorlite settings set foreign_keys=off"
                .to_owned()
        }
        // Setting this PRAGMA is rejected for another reason.
        StatementKind::Set(Setting::QueryOnly, _) => return None,
        StatementKind::Set(setting, true) => {
            format!(
                "send PRAGMA {} together with the statements that need it",
                setting.name()
            )
        }
        _ => return None,
    };
    Some(format!("this setting lasts only for the current request; {advice}"))
}
