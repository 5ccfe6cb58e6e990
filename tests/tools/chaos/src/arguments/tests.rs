//! Tests command-line parsing.

use clap::Parser as _;

use super::{ChaosArguments, WeakenedGuarantee};

fn parse_command_line(text: &str) -> Result<ChaosArguments, String> {
    ChaosArguments::try_parse_from(["chaos"].into_iter().chain(text.split_whitespace()))
        .map_err(|error| format!("{error:#}"))
}

#[test]
fn defaults_are_3_nodes_and_100_rounds() {
    let arguments = parse_command_line("").unwrap();
    assert_eq!((arguments.nodes, arguments.rounds, arguments.seconds), (3, 100, 10));
    assert!(!arguments.expects_violation());
}

#[test]
fn parses_options_with_values() {
    let arguments = parse_command_line("--nodes 5 --rounds 2 --seconds 3 --seed 4 --bin b --weaken batches").unwrap();
    assert_eq!((arguments.nodes, arguments.rounds, arguments.seconds), (5, 2, 3));
    assert_eq!((arguments.seed, arguments.bin.to_str()), (Some(4), Some("b")));
    assert_eq!(arguments.weakness, Some(WeakenedGuarantee::Batches));
    assert!(parse_command_line("--ignore-fsync *.seg").unwrap().expects_violation());
}

#[test]
fn rejects_invalid_arguments() {
    for text in [
        "--rounds",
        "--rounds x",
        "--nodes 2",
        "--rounds 0",
        "--weaken all",
        "--what",
    ] {
        assert!(parse_command_line(text).is_err(), "{text}");
    }
}
