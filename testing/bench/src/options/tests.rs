//! Tests command-line parsing.

use super::*;

#[test]
fn flags_override_defaults() {
    let options = RunnerOptions::parse(&[]).unwrap();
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
    let options = RunnerOptions::parse(&args).unwrap();
    assert_eq!((options.rounds, options.duration), (5, Duration::from_millis(500)));
    assert_eq!(options.quorlited, Some("/x/quorlited".into()));
    assert!(options.is_selected("point reads, none") && !options.is_selected("durable writes"));
}

#[test]
fn errors_name_the_invalid_flag() {
    for (args, text) in [
        (&["--rounds"][..], "--rounds requires a value"),
        (&["--rounds", "0"], "must be at least 1"),
        (&["--rounds", "x"], "--rounds x"),
        (&["--seconds", "-1"], "--seconds -1"),
        (&["--fast", "1"], "unknown flag --fast"),
    ] {
        let error = format!("{:#}", RunnerOptions::parse(args).unwrap_err());
        assert!(error.contains(text), "{args:?}: {error}");
    }
}
