//! Tests command-line parsing.

use clap::Parser as _;

use super::*;

fn parse(args: &[&str]) -> Result<RunnerOptions, clap::Error> {
    RunnerOptions::try_parse_from(["bench"].iter().chain(args))
}

#[test]
fn flags_override_defaults() {
    let options = parse(&[]).unwrap();
    assert_eq!(
        (options.rounds, options.duration, options.quorlited.clone()),
        (3, Duration::from_secs(2), None)
    );
    assert!(options.quorlite.ends_with("quorlite") && options.is_selected("anything"));
    let args = [
        "--quorlited",
        "/x/quorlited",
        "--rounds",
        "5",
        "--seconds",
        "0.5",
        "--only",
        "reads",
    ];
    let options = parse(&args).unwrap();
    assert_eq!((options.rounds, options.duration), (5, Duration::from_millis(500)));
    assert_eq!(options.quorlited, Some("/x/quorlited".into()));
    assert!(options.is_selected("point reads, none") && !options.is_selected("durable writes"));
}

#[test]
fn errors_name_the_invalid_flag() {
    for (args, text) in [
        (&["--rounds"][..], "a value is required for '--rounds"),
        (&["--rounds", "0"], "'0' for '--rounds"),
        (&["--rounds", "x"], "'x' for '--rounds"),
        (&["--seconds", "0"], "must be at least 0.1"),
        (&["--fast", "1"], "unexpected argument '--fast'"),
    ] {
        let error = format!("{:#}", parse(args).unwrap_err());
        assert!(error.contains(text), "{args:?}: {error}");
    }
}
