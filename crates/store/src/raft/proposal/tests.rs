//! Tests for the size and count limits of the proposal budget.

use super::{COMMAND_BYTES_MAX, ProposalBudget, ProposalPermit};
use crate::error::Error;

#[test]
fn oversized_proposal_and_full_budget_return_different_errors() {
    let budget = ProposalBudget::new();
    assert!(matches!(
        budget.try_acquire(COMMAND_BYTES_MAX + 1),
        Err(Error::TooLarge { .. })
    ));
    let large = budget
        .try_acquire(COMMAND_BYTES_MAX)
        .expect("an empty budget fits the largest proposal");
    assert!(matches!(
        budget.try_acquire(COMMAND_BYTES_MAX),
        Err(Error::Overloaded(_))
    ));
    let small = budget.try_acquire(100).expect("small proposals still fit");
    drop(large);
    let _large = budget.try_acquire(COMMAND_BYTES_MAX).expect("the permit was released");
    drop(small);
}

#[test]
fn number_of_small_proposals_is_limited() {
    let budget = ProposalBudget::new();
    let permits: Vec<ProposalPermit> = std::iter::from_fn(|| budget.try_acquire(1).ok()).collect();
    assert!((10_000..20_000).contains(&permits.len()), "{}", permits.len());
    assert_eq!(
        budget.acquired_count(),
        permits.len() as u64,
        "rejected proposals are not counted"
    );
}
