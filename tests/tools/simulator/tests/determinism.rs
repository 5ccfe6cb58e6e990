//! End-to-end tests of the simulator: production code passes, and the same seed always produces the same run.

use std::process::{Command, Output};

fn run_simulator(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite-sim"))
        .args(args)
        .output()
        .unwrap()
}

fn assert_prints(args: &[&str], summary: &str) {
    let output = run_simulator(args);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains(summary), "{text}");
}

#[test]
fn seeds_pass_and_are_deterministic() {
    assert_prints(&["--seeds", "11..15", "--twice"], "seeds 11..15: 4 ok, 0 failed");
}

#[test]
fn oracle_seeds_pass_and_are_deterministic() {
    assert_prints(
        &["--seeds", "2..5", "--oracle", "--twice"],
        "seeds 2..5: 3 ok, 0 failed",
    );
}

#[test]
fn rejects_an_unknown_argument() {
    let output = run_simulator(&["--sed", "1"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("unexpected argument '--sed'"));
}
