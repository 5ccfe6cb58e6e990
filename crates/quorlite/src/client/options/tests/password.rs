//! Tests for the precedence of credential sources.

use super::super::*;

/// Resolves the credentials without a password prompt. `inputs` contains the values of `--user`, `--password-file`,
/// `QUORLITE_USER` and `QUORLITE_PASSWORD`, in that order.
fn resolve_credentials_from(inputs: [Option<&str>; 4]) -> Result<Option<(String, String)>, String> {
    let [user, file, environment_user, environment_password] = inputs.map(|input| input.map(str::to_owned));
    let sources = CredentialSources {
        user,
        file,
        environment_user,
        environment_password,
    };
    sources.resolve(|_| Ok(None)).map_err(|error| error.to_string())
}

#[test]
fn password_comes_from_a_flag_a_file_or_the_environment() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"a:b \r\n").unwrap();
    let path = file.path().to_str();
    for (inputs, name, password) in [
        ([Some("ada:x"), None, Some("bob"), Some("y")], "ada", "x"),
        ([Some("ada"), None, None, Some("y:z")], "ada", "y:z"),
        ([Some("ada"), path, None, Some("y")], "ada", "a:b "),
        ([None, None, Some("bob:y:z"), None], "bob", "y:z"),
        ([None, path, Some("bob"), None], "bob", "a:b "),
        ([Some("ada:"), None, None, None], "ada", ""),
    ] {
        let found = resolve_credentials_from(inputs).unwrap().unwrap();
        assert_eq!((found.0.as_str(), found.1.as_str()), (name, password), "{inputs:?}");
    }
    assert_eq!(resolve_credentials_from([None, None, None, Some("y")]), Ok(None));
}

#[test]
fn rejects_a_missing_or_duplicate_password() {
    for (inputs, reason) in [
        ([Some("ada"), None, None, None], "no password for user"),
        ([Some("a:b:c"), None, None, None], "with one colon"),
        ([Some("ada:x"), Some("file"), None, None], "given twice"),
        ([None, Some("file"), None, None], "requires --user NAME"),
        (
            [Some("ada"), Some("/no/such/file"), None, None],
            "/no/such/file: No such file",
        ),
    ] {
        let error = resolve_credentials_from(inputs).unwrap_err();
        assert!(error.contains(reason), "{inputs:?}: {error}");
    }
    let sources = CredentialSources {
        user: Some("ada".to_owned()),
        ..CredentialSources::default()
    };
    let prompted = sources.resolve(|name| Ok(Some(format!("{name}'s"))));
    assert_eq!(prompted.unwrap(), Some(("ada".to_owned(), "ada's".to_owned())));
}
