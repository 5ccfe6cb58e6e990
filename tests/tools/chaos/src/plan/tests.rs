//! Tests fault plan generation.

use std::collections::BTreeMap;

use super::{Capabilities, FAULT_KINDS, FaultKind, RoundPlan, expected_fault_names};

const ALL_CAPABILITIES: Capabilities = Capabilities {
    can_drop_packets: true,
    can_bypass_proxy: true,
    has_dedicated_disks: true,
};

#[test]
fn every_fault_kind_appears_in_some_plan() {
    for (fault, name, ..) in FAULT_KINDS {
        let is_enabled = |seed| {
            RoundPlan::new(seed, ALL_CAPABILITIES)
                .faults
                .iter()
                .any(|(weight, it)| *weight > 0 && it == fault)
        };
        assert!((0..50).any(is_enabled), "{name}");
        assert_eq!(fault.name(), *name);
    }
}

#[test]
fn round_that_bypasses_the_proxy_has_no_proxy_faults() {
    let plans: Vec<RoundPlan> = (0..50).map(|seed| RoundPlan::new(seed, ALL_CAPABILITIES)).collect();
    let direct = || plans.iter().filter(|plan| plan.bypasses_proxy);
    assert!(direct().count() > 5);
    assert!(direct().all(|plan| plan.faults.iter().all(|(_, fault)| *fault != FaultKind::BitFlip)));
}

#[test]
fn expected_fault_names_omit_unsupported_faults() {
    let bare = Capabilities {
        can_drop_packets: false,
        can_bypass_proxy: false,
        has_dedicated_disks: false,
    };
    let names: Vec<&str> = expected_fault_names(bare).collect();
    assert!(names.contains(&"kill") && names.contains(&"reset"));
    assert!(!names.contains(&"isolation") && !names.contains(&"full disk"));
    assert_eq!(expected_fault_names(ALL_CAPABILITIES).count(), FAULT_KINDS.len());
}

#[test]
fn first_faults_alone_cover_every_fault_kind() {
    let mut counts = BTreeMap::new();
    for seed in 0..40 {
        let plan = RoundPlan::new(seed, ALL_CAPABILITIES);
        let first = plan.least_injected_fault(&counts).unwrap();
        assert!(plan.faults.iter().any(|(weight, fault)| *weight > 0 && *fault == first));
        *counts.entry(first.name()).or_default() += 1;
    }
    assert_eq!(counts.len(), FAULT_KINDS.len(), "{counts:?}");
}
