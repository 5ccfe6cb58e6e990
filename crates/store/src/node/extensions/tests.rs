//! Tests the rules that determine when the cluster enables the SQLite extensions that its nodes were started with.

use std::collections::BTreeMap;

use super::*;

fn built_in_extension(name: &str) -> ExtensionId {
    ExtensionId {
        name: name.to_owned(),
        hashes: BTreeMap::new(),
    }
}

fn library_extension(hashes: &[(&str, &str)]) -> ExtensionId {
    let hashes = hashes
        .iter()
        .map(|(platform, hash)| ((*platform).to_owned(), (*hash).to_owned()));
    ExtensionId {
        name: "x.so".to_owned(),
        hashes: hashes.collect(),
    }
}

#[test]
fn extensions_available_on_all_nodes_are_enabled() {
    let none = Vec::new();
    let vec = vec![built_in_extension("vec")];
    let available = |available: [Option<&Vec<ExtensionId>>; 3]| {
        let names = ["a", "b", "c"];
        names
            .into_iter()
            .zip(available.map(Option::<&Vec<_>>::cloned))
            .collect::<Vec<_>>()
    };
    let all = available([Some(&vec), Some(&vec), Some(&vec)]);
    assert_eq!(decide_extensions(&none, &all), ExtensionDecision::Enable(vec.clone()));
    assert_eq!(decide_extensions(&vec, &all), ExtensionDecision::Keep);
    // An unreachable node does not affect the extensions that are already enabled.
    assert_eq!(
        decide_extensions(&vec, &available([Some(&vec), None, Some(&vec)])),
        ExtensionDecision::Keep
    );
    let ExtensionDecision::Wait(reason) = decide_extensions(&none, &available([Some(&vec), None, Some(&none)])) else {
        panic!("expected to wait for the unreachable node");
    };
    assert_eq!(
        reason,
        "enabled: no extensions; a change requires starting all nodes with the same extensions; a was started with \
         vec; b is unreachable; c was started with no extensions"
    );
}

#[test]
fn library_hashes_are_compared_per_platform() {
    let x86 = vec![library_extension(&[("x86", "1")])];
    let arm = vec![library_extension(&[("arm", "2")])];
    let both = vec![library_extension(&[("arm", "2"), ("x86", "1")])];
    let other = vec![library_extension(&[("x86", "3")])];
    let available = [("a", Some(x86.clone())), ("b", Some(arm))];
    assert_eq!(
        decide_extensions(&x86, &available),
        ExtensionDecision::Enable(both.clone())
    );
    assert_eq!(decide_extensions(&both, &available), ExtensionDecision::Keep);
    assert_eq!(
        decide_extensions(&both, &[("a", Some(other.clone()))]),
        ExtensionDecision::Enable(other.clone())
    );
    assert!(matches!(
        decide_extensions(&x86, &[("a", Some(x86.clone())), ("b", Some(other))]),
        ExtensionDecision::Wait(_)
    ));
    // A built-in extension does not match a library with the same name.
    assert_eq!(merge_extension_lists([&[built_in_extension("x.so")][..], &x86]), None);
}
