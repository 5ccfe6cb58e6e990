//! Tests that a proposal's permit is held until the reply is sent.

use openraft::raft::responder::Responder;

use crate::raft::proposal::{COMMAND_BYTES_MAX, ProposalBudget, ReplySender};

#[test]
fn permit_is_released_on_reply_not_on_client_disconnect() {
    let budget = ProposalBudget::new();
    let (sender, receiver) = ReplySender::<u32>::new(budget.try_acquire(COMMAND_BYTES_MAX).expect("a permit"));
    drop(receiver);
    assert!(budget.try_acquire(COMMAND_BYTES_MAX).is_err());
    sender.on_complete(1);
    assert!(budget.try_acquire(COMMAND_BYTES_MAX).is_ok());
}
