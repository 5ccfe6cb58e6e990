//! Tests for durations, node addresses and the precedence of credential sources.

use std::io::Write as _;

use clap::Parser;

use super::*;

#[derive(Parser)]
struct TestCommand {
    #[command(flatten)]
    connection: ConnectionArguments,
}

fn parse(line: &str) -> Result<ConnectionArguments, String> {
    let parsed = TestCommand::try_parse_from(["test"].into_iter().chain(line.split_whitespace()));
    parsed
        .map(|command| command.connection)
        .map_err(|error| error.to_string())
}

fn endpoints(line: &str, rqlite_host: Option<&str>) -> Result<Endpoints, String> {
    let endpoints = parse(line)?.endpoints(|name| match name {
        "RQLITE_HOST" => rqlite_host.map(str::to_owned),
        _ => None,
    });
    endpoints.map_err(|error| error.0)
}

/// Resolves the credentials without a password prompt. `environment` contains words such as `USER=ada`, which omit the
/// prefix `QUORLITE_`.
fn credentials(line: &str, environment: &str) -> Result<Option<Credentials>, String> {
    let env_var = |name: &str| {
        let prefix = format!("{}=", name.strip_prefix("QUORLITE_")?);
        let value = environment.split(' ').find_map(|word| word.strip_prefix(&prefix));
        value.map(str::to_owned)
    };
    parse(line)?
        .credentials
        .resolve_with_env_and_prompt(env_var, |_| Ok(None))
}

fn login(user: &str, password: &str) -> Option<Credentials> {
    let user = user.to_owned();
    let password = password.to_owned();
    Some(Credentials::Password { user, password })
}

#[test]
fn errors_do_not_reveal_a_password_in_a_url() {
    let url = "http://ada:s3cret@host";
    for error in [endpoints(&format!("-H {url} -p 1"), None), endpoints("", Some(url))] {
        let error = error.unwrap_err();
        assert!(error.ends_with("use --user") && !error.contains("s3cret"), "{error}");
    }
}

#[test]
fn address_with_a_secret_is_rejected_without_showing_it() {
    for address in [
        "https://:s3cret@db1:4001,db2:4001",
        "https://db1:4001,https://:s3cret@db2:4001",
        "https://ada:s3cret@[::1]:4001",
        "https://ada:12/s3cret@db1:4001",
        "ada:s3cret@db1:4001",
        "s3cret@db1",
        "https://db1?authToken=s3cret",
        "https://db1:4001?authToken=s3cret",
        "https://db1:4001/?authToken=s3cret",
        "https://db1:4001&authToken=s3cret",
        "libsql://db1?authToken=s3cret",
        "db1?authToken=s3cret",
    ] {
        let options = ["-H", "-s https -H", "-a"].map(|option| endpoints(&format!("{option} {address}"), None));
        for result in options.into_iter().chain([endpoints("", Some(address))]) {
            let error = result.expect_err(address);
            assert!(!error.contains("s3cret") && error.contains("QUORLITE_TOKEN"), "{error}");
        }
    }
    // An argument that is not recognized as a URL is quoted in the usage error.
    assert!(is_url("https://:s3cret@db1:4001, db2:4001"));
    assert!(is_url("db1:4001?authToken=s3cret"));
    assert!(is_url("db1:4001?tls=0&authToken=s3cret"));
    assert!(!is_url("SELECT 'http://db1', 1"));
}

#[test]
fn parses_go_durations_and_seconds() {
    for (text, millis) in [
        ("250ms", 250),
        ("1.5s", 1500),
        ("1m30s", 90_000),
        ("2", 2000),
        ("0", 0),
        ("1h", 3_600_000),
    ] {
        assert_eq!(parse_duration(text), Ok(Duration::from_millis(millis)), "{text}");
    }
    for text in ["", "1d", "s", "ms5", "-1s", "-1", "1..2s", "10s5"] {
        assert!(parse_duration(text).is_err(), "{text}");
    }
}

#[test]
fn flags_override_the_environment() {
    for (line, environment, scheme, host, port) in [
        ("", None, Scheme::Http, "127.0.0.1", 4001),
        ("", Some("https://db.lan"), Scheme::Https, "db.lan", 443),
        ("-p 5001", Some("https://db.lan"), Scheme::Http, "127.0.0.1", 5001),
        ("-H db.lan:5901", None, Scheme::Http, "db.lan", 5901),
        ("", Some("db.lan:5901"), Scheme::Http, "db.lan", 5901),
        ("-H https://db.lan", Some("other"), Scheme::Https, "db.lan", 443),
        ("-s https", None, Scheme::Https, "127.0.0.1", 4001),
    ] {
        assert_eq!(
            endpoints(line, environment),
            Ok(Endpoints::new(scheme, host, port)),
            "{line}"
        );
    }
    assert_eq!(endpoints("-H a,b:5,c -p 6", None).unwrap().hosts, ["a:6", "b:5", "c:6"]);
    assert_eq!(
        endpoints("-H::1 -a b:1,c:2", None).unwrap().hosts,
        ["[::1]:4001", "b:1", "c:2"]
    );
}

#[test]
fn quorlite_url_overrides_rqlite_host() {
    let found = default_endpoints(|name| Some(format!("https://{}:5", name.to_lowercase())));
    assert_eq!(found.unwrap(), Endpoints::new(Scheme::Https, "quorlite_url", 5));
}

#[test]
fn prefix_comes_from_the_option_or_the_url() {
    for (line, environment) in [
        ("-P /ql/", None),
        ("-H http://db/ql", None),
        ("", Some("https://db/ql/")),
    ] {
        assert_eq!(endpoints(line, environment).unwrap().prefix, "/ql/", "{line}");
    }
}

#[test]
fn invalid_address_error_names_the_option() {
    for (line, environment, text) in [
        ("-s ftp", None, "--scheme"),
        ("-p http", None, "--port"),
        ("", Some("ftp://db.lan"), "RQLITE_HOST"),
        ("-H db:http", None, "invalid port"),
        ("-H http://db/one -P /two/", None, "same path prefix"),
        ("-P one", None, "--prefix"),
        ("-H db:1 -p 2", None, "--port"),
        ("-H http://db -p 2", None, "--port"),
    ] {
        let error = endpoints(line, environment).unwrap_err();
        assert!(error.contains(text), "{line}: {error}");
    }
}

#[test]
fn choosing_another_node_keeps_https_from_the_environment() {
    let env_var = |name: &str| (name == "QUORLITE_URL").then(|| "https://db:4001".to_owned());
    for (line, scheme) in [
        ("-H other", Scheme::Https),
        ("-p 4003", Scheme::Https),
        ("-H other/prefix", Scheme::Https),
        ("-H http://other", Scheme::Http),
        ("-H other -s http", Scheme::Http),
    ] {
        assert_eq!(
            parse(line).unwrap().endpoints(env_var).unwrap().scheme,
            scheme,
            "{line}"
        );
    }
}

#[test]
fn secrets_come_from_a_flag_a_file_or_the_environment() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"a:b \r\n").unwrap();
    let token = |text: &str| Some(Credentials::Token(text.to_owned()));
    for (line, environment, expected) in [
        ("-u ada:x", "USER=bob PASSWORD=y TOKEN=t", login("ada", "x")),
        ("-u ada", "PASSWORD=y:z", login("ada", "y:z")),
        ("-u ada --password-file FILE", "PASSWORD=y", login("ada", "a:b ")),
        ("", "USER=bob:y:z", login("bob", "y:z")),
        ("--password-file FILE", "USER=bob", login("bob", "a:b ")),
        ("-u ada:", "", login("ada", "")),
        ("-u ada:b:c", "", login("ada", "b:c")),
        ("", "PASSWORD=y", None),
        ("", "TOKEN=t", token("t")),
        ("--token-file FILE", "USER=bob TOKEN=t", token("a:b")),
    ] {
        let line = line.replace("FILE", file.path().to_str().unwrap());
        assert_eq!(credentials(&line, environment), Ok(expected), "{line} {environment}");
    }
    let arguments = parse("-u ada").unwrap().credentials;
    let prompted = arguments.resolve_with_env_and_prompt(|_| None, |name| Ok(Some(format!("{name}'s"))));
    assert_eq!(prompted, Ok(login("ada", "ada's")));
}

#[test]
fn rejects_a_missing_or_duplicate_secret() {
    for (line, environment, reason) in [
        ("-u ada", "", "no password for user"),
        ("-u ada:x --password-file file", "", "given twice"),
        ("--password-file file", "", "requires --user NAME"),
        (
            "-u ada --password-file /no/such/file",
            "",
            "/no/such/file: No such file",
        ),
        ("-u ada --token-file file", "", "cannot be used with"),
        ("", "USER=ada TOKEN=t", "not both"),
        ("", "TOKEN=a\nb", "invalid API token"),
    ] {
        let error = credentials(line, environment).unwrap_err();
        assert!(error.contains(reason), "{line}: {error}");
    }
}

#[test]
fn certificates_require_https() {
    for (line, ca_variable, is_valid) in [
        ("-H db1 -c ca.pem", None, false),
        ("-H http://db1 -c ca.pem", None, false),
        ("-H db1 -d app.pem", None, false),
        ("-H db1", Some("ca.pem"), false),
        ("-H http://db1", Some("ca.pem"), true),
        ("-H https://db1 -c ca.pem", None, true),
        ("-s https -c ca.pem", None, true),
    ] {
        let scheme = endpoints(line, None).unwrap().scheme;
        let checked = parse(line)
            .unwrap()
            .check_tls_options(scheme, |_| ca_variable.map(str::to_owned));
        assert_eq!(checked.is_ok(), is_valid, "{line}");
    }
}
