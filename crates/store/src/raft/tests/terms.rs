//! Tests which entries a leader's history contains.

use protocol::Position;

use crate::raft::terms::{KnownTerms, TERMS_MAX, TermStart, find_excluding_start};

fn make_start(term: u64, previous: (u64, u64)) -> TermStart {
    TermStart {
        term,
        leadership_id: term,
        previous: Position {
            term: previous.0,
            index: previous.1,
        },
    }
}

fn may_contain(terms: &KnownTerms, leader_term: u64, (term, index): (u64, u64)) -> bool {
    let history = Vec::from_iter(terms.history(leader_term));
    find_excluding_start(&history, Position { term, index }).is_none()
}

#[test]
fn history_contains_only_the_entries_on_its_branch() {
    let mut terms = KnownTerms::default();
    terms.add(&[
        make_start(1, (0, 0)),
        make_start(2, (1, 40)),
        make_start(3, (1, 45)),
        make_start(5, (2, 90)),
    ]);
    for entry in [(0, 0), (1, 1), (1, 40), (2, 41), (2, 90), (5, 91), (5, 1_000)] {
        assert!(may_contain(&terms, 5, entry), "{entry:?}");
    }
    for entry in [(1, 41), (1, 90), (2, 40), (2, 91), (3, 50), (4, 91), (5, 90)] {
        assert!(!may_contain(&terms, 5, entry), "{entry:?}");
    }
}

#[test]
fn history_says_nothing_about_entries_before_its_oldest_start() {
    let mut terms = KnownTerms::default();
    terms.add(&Vec::from_iter(
        (1..=100).map(|term| make_start(term, (term - 1, 10 * term))),
    ));
    assert_eq!(terms.history(100).count(), TERMS_MAX);
    assert!(may_contain(&terms, 100, (2, 35)));
    assert!(!may_contain(&terms, 100, (92, 935)));
}
