//! Tests which responses a repeated COMMIT may return.

use super::Access::{ReadOnly, ReadWrite};
use super::CommitResponse::{Aborted, Committed, Conflict, Unknown};

#[test]
fn only_a_transaction_that_wrote_nothing_may_be_aborted_after_it_committed() {
    let committed = Committed { index: 7 };
    assert!(committed.allows_repeat(Aborted, ReadOnly));
    assert!(!committed.allows_repeat(Aborted, ReadWrite));
    for access in [ReadOnly, ReadWrite] {
        assert!(committed.allows_repeat(Committed { index: 9 }, access));
        assert!(committed.allows_repeat(Unknown, access));
        assert!(Conflict.allows_repeat(Aborted, access));
        assert!(!committed.allows_repeat(Conflict, access));
        assert!(!Aborted.allows_repeat(committed, access));
        assert!(!Conflict.allows_repeat(committed, access));
    }
}
