//! Tests for the help text, and for the node's URL as an argument of a subcommand.

use super::*;

fn convert(line: &str, leading_url: Option<&str>) -> Result<String, String> {
    let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
    let converted = convert_url_to_option(&args, leading_url, |_| None).map_err(|error| error.0)?;
    Ok(converted.join(" "))
}

#[test]
fn a_url_argument_becomes_the_host_option() {
    for (line, converted) in [
        ("backup list https://a", "backup list --host=https://a"),
        ("backup verify https://a b.gz", "backup verify b.gz --host=https://a"),
        ("migrate --json https://a dir", "migrate --json dir --host=https://a"),
        ("settings -i https://a", "settings -i --host=https://a"),
        ("bench https://a write", "bench write --host=https://a"),
    ] {
        assert_eq!(convert(line, None).unwrap(), converted);
    }
    assert_eq!(
        convert("backup search -- https://b", Some("https://a")).unwrap(),
        "backup search --host=https://a -- https://b"
    );
}

#[test]
fn the_value_of_an_option_is_not_a_url_argument() {
    for line in [
        "backup list -H https://a",
        "backup search --host https://a",
        "backup search --host=https://a",
        "bench write -H https://a",
        "bench write -a https://a",
        "proxy -a https://a",
    ] {
        assert_eq!(convert(line, None).unwrap(), line);
    }
}

#[test]
fn an_ambiguous_url_is_rejected() {
    assert!(
        convert("backup search https://a", None)
            .unwrap_err()
            .contains("ambiguous")
    );
    let error = convert("settings https://a", Some("https://b")).unwrap_err();
    assert!(error.contains("more than one URL"), "{error}");
}

#[test]
fn credentials_from_the_environment_are_not_sent_to_the_url_of_a_backup() {
    let is_accepted = |line: &str, leading_url| {
        let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let env_var = |name: &str| match name {
            "QUORLITE_URL" => Some("https://db1:4001,https://db2:4001".to_owned()),
            "QUORLITE_TOKEN" => Some("s3cret".to_owned()),
            _ => None,
        };
        convert_url_to_option(&args, leading_url, env_var).is_ok()
    };
    for command in ["backup verify", "restore backup"] {
        for url in [
            "https://bucket.example/main.sqlite.gz",
            "https://db1:9000",
            "http://db1:4001",
        ] {
            assert!(!is_accepted(&format!("{command} {url}"), None), "{command} {url}");
        }
        assert!(is_accepted(&format!("{command} https://db2:4001"), None));
        assert!(is_accepted(&format!("{command} -H https://db9:4001"), None));
        assert!(is_accepted(command, Some("https://db9:4001")));
    }
}

#[test]
fn help_states_the_rule_and_lists_each_subcommand_once() {
    let help = describe_command_line().render_help().to_string();
    assert!(
        help.starts_with("quorlite acts on a running cluster, and quorlited acts on files"),
        "{help}"
    );
    for command in CommandLine::command().get_subcommands() {
        let name = command.get_name();
        assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}: {help}");
    }
}

#[test]
fn options_can_precede_a_subcommand() {
    for (line, expected) in [
        ("-H db1 undo 7 --yes", Some("undo 7 --yes -H db1")),
        ("-i --port=1 backup search -- x", Some("backup search -i --port=1 -- x")),
        ("-u status -e undo", None),
        ("-H db1 other", None),
    ] {
        let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let reordered = move_subcommand_to_front(&args).map(|args| args.join(" "));
        assert_eq!(reordered.as_deref(), expected, "{line}");
    }
}
