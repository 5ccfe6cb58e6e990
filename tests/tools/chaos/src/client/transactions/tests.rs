//! Tests which responses a repeated COMMIT may return.

use checkers::transport::TransactionKind::{ListAppend, ListRead, Transfer};

use super::CommitResponse::{Aborted, Committed, Conflict, Unknown};

#[test]
fn only_a_transaction_that_wrote_nothing_may_be_aborted_after_it_committed() {
    let committed = Committed { index: 7 };
    assert!(committed.allows_repeat(Aborted, ListRead));
    assert!(!committed.allows_repeat(Aborted, ListAppend));
    assert!(!committed.allows_repeat(Aborted, Transfer));
    for kind in [ListRead, ListAppend, Transfer] {
        assert!(committed.allows_repeat(Committed { index: 9 }, kind));
        assert!(committed.allows_repeat(Unknown, kind));
        assert!(Conflict.allows_repeat(Aborted, kind));
        assert!(!committed.allows_repeat(Conflict, kind));
        assert!(!Aborted.allows_repeat(committed, kind));
        assert!(!Conflict.allows_repeat(committed, kind));
    }
}
