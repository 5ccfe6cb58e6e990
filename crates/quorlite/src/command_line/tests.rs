//! Tests for the node's URL as an argument of a subcommand.

use super::*;

fn convert(line: &str, leading_url: Option<&str>) -> Result<String, String> {
    let args: Vec<String> = line.split(' ').map(str::to_owned).collect();
    let converted = convert_url_to_option(&args, leading_url).map_err(|error| error.0)?;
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
        convert("history -- https://b", Some("https://a")).unwrap(),
        "history --host=https://a -- https://b"
    );
}

#[test]
fn the_value_of_an_option_is_not_a_url_argument() {
    for line in [
        "backup list -H https://a",
        "history --host https://a",
        "history --host=https://a",
        "bench write -H https://a",
        "bench write -a https://a",
        "proxy -a https://a",
    ] {
        assert_eq!(convert(line, None).unwrap(), line);
    }
}

#[test]
fn an_ambiguous_url_is_rejected() {
    assert!(convert("history https://a", None).unwrap_err().contains("ambiguous"));
    let error = convert("settings https://a", Some("https://b")).unwrap_err();
    assert!(error.contains("more than one URL"), "{error}");
}
