//! Tests that only a limited number of hashes of each kind are kept, and at most one hash per kind and index.

use super::{HashKind, RANGES_MAX, StateHash, StateHashes, VERIFICATIONS_MAX};

fn state_hash(kind: HashKind, index: u64, hash: u64) -> StateHash {
    StateHash { kind, index, hash }
}

#[test]
fn new_hash_replaces_hash_with_same_kind_and_index() {
    let state_hashes = StateHashes::default();
    state_hashes.record(state_hash(HashKind::Range, 256, 1));
    state_hashes.record(state_hash(HashKind::Content, 256, 2));
    state_hashes.record(state_hash(HashKind::Range, 256, 3));
    assert_eq!(
        state_hashes.all(),
        [
            state_hash(HashKind::Range, 256, 3),
            state_hash(HashKind::Content, 256, 2)
        ]
    );
    assert_eq!(
        state_hashes.last(HashKind::Range),
        Some(state_hash(HashKind::Range, 256, 3))
    );
    assert_eq!(state_hashes.last(HashKind::IntegrityCheck), None);
    state_hashes.clear();
    assert_eq!(state_hashes.all(), []);
}

#[test]
fn oldest_hash_of_each_kind_is_evicted_first() {
    let state_hashes = StateHashes::default();
    let capacity = RANGES_MAX as u64;
    (0..capacity + 5).for_each(|index| state_hashes.record(state_hash(HashKind::Range, index, index)));
    (0..20).for_each(|index| state_hashes.record(state_hash(HashKind::Content, index, index)));
    let kept = |kind| {
        state_hashes
            .all()
            .into_iter()
            .filter(move |state_hash| state_hash.kind == kind)
    };
    assert_eq!(
        kept(HashKind::Range)
            .map(|state_hash| state_hash.index)
            .collect::<Vec<_>>(),
        (5..capacity + 5).collect::<Vec<_>>()
    );
    assert_eq!(kept(HashKind::Content).count(), VERIFICATIONS_MAX);
}

#[test]
fn hash_of_a_replaced_database_is_ignored() {
    let state_hashes = StateHashes::default();
    let epoch = state_hashes.epoch();
    state_hashes.record_in_epoch(epoch, state_hash(HashKind::Content, 7, 1));
    state_hashes.clear();
    state_hashes.record_in_epoch(epoch, state_hash(HashKind::Content, 8, 2));
    assert_eq!(state_hashes.all(), []);
}
