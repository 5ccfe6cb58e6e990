//! Tests that recovery terms preserve the order of logs, and that all surviving nodes derive the same cluster ID and
//! identities.

use super::*;

fn make_members(names: &[&str]) -> Vec<RecoveryMember> {
    let member = |name: &&str| RecoveryMember {
        name: (*name).to_owned(),
        address: format!("{name}:4002"),
        voter: true,
        discard_from: None,
    };
    names.iter().map(member).collect()
}

#[test]
fn recovery_terms_preserve_order_and_precede_the_next_election() {
    let mut terms: Vec<u64> = vec![1, 2, 7, (1 << 32) - 1];
    for _ in 0..40 {
        let after: Vec<(u64, u64)> = terms.iter().map(|term| recovery_terms(*term)).collect();
        let vote = after[0].1;
        for (pair, before) in after.windows(2).zip(&terms) {
            assert!(pair[0].0 < pair[1].0 && pair[0].1 == vote, "after {before}");
        }
        assert!(
            after
                .iter()
                .all(|(entry, _)| *entry < vote && *entry > *terms.last().unwrap())
        );
        // At the next recovery, some logs end with this recovery's entry and others with entries from later elections.
        terms = after
            .iter()
            .map(|(entry, _)| *entry)
            .chain([vote + 1, vote + 9])
            .collect();
    }
    assert!(i64::try_from(terms[0]).is_ok(), "terms must fit in a SQLite integer");
}

#[test]
fn cluster_id_depends_on_the_old_id_and_the_member_set() {
    let ab = make_members(&["a", "b"]);
    let ba = make_members(&["b", "a"]);
    assert_eq!(derive_cluster_id(7, &ab), derive_cluster_id(7, &ba));
    assert_ne!(derive_cluster_id(7, &ab), derive_cluster_id(8, &ab));
    assert_ne!(derive_cluster_id(7, &ab), derive_cluster_id(7, &make_members(&["a"])));
    assert_ne!(derive_node_id(7, "a"), derive_node_id(7, "b"));
}
