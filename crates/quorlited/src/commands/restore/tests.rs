//! Tests argument parsing and staging directory handling for `quorlited restore`.

use std::path::PathBuf;

use store::node::archive::RecoveryTarget;

use super::{ArchiveSource, RestoreCommand, create_staging_dir, move_into_data_dir, parse_args, run};

fn parse_command_line(line: &str) -> Result<RestoreCommand, String> {
    // An underscore represents a space inside an argument.
    let args: Vec<String> = line.split_whitespace().map(|arg| arg.replace('_', " ")).collect();
    parse_args(&args)
}

#[test]
fn parses_restore_arguments() {
    let source = |cluster: Option<&str>| ArchiveSource {
        config_path: PathBuf::from("f"),
        cluster: cluster.map(str::to_owned),
    };
    let restore = |until| {
        Ok(RestoreCommand::Restore {
            source: source(None),
            until,
            dir: PathBuf::from("d"),
            extensions: Vec::new(),
        })
    };
    assert_eq!(parse_command_line("--from f d"), restore(RecoveryTarget::End));
    assert_eq!(
        parse_command_line("d -from f --index 7"),
        restore(RecoveryTarget::Index(7))
    );
    assert_eq!(
        parse_command_line("--from f --at 1970-01-01_00:00:01 d"),
        restore(RecoveryTarget::Time(1_000_000))
    );
    assert!(matches!(
        parse_command_line("--from f --list"),
        Ok(RestoreCommand::List { since_us: None, .. })
    ));
    let list_one_cluster = RestoreCommand::List {
        source: source(Some("c0ffee")),
        since_us: None,
        until: RecoveryTarget::End,
    };
    assert_eq!(
        parse_command_line("--list --cluster c0ffee --from f"),
        Ok(list_one_cluster)
    );
    assert_eq!(parse_command_line("--from f --help"), Ok(RestoreCommand::Help));
    for (line, expected) in [
        ("d", "--from FILE"),
        ("--from f", "requires a data directory"),
        ("--from f a b", "one data directory"),
        ("--from f --at noon d", "invalid timestamp"),
        ("--from f --index x d", "invalid log index"),
        ("--from f --index 1 --at 2026-01-01 d", "either"),
        ("--from f --list d", "no data directory"),
        ("--from f --since 2026-01-01 d", "--list"),
        ("--from f --form d", "unknown flag --form"),
        ("--from", "requires a value"),
    ] {
        let error = parse_command_line(line).unwrap_err();
        assert!(error.contains(expected), "{line}: {error}");
    }
    assert!(
        run(&["restore".to_owned()]).is_some(),
        "the subcommand should print its usage"
    );
}

#[test]
fn staging_requires_an_empty_directory_and_moving_requires_an_identity_file() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("lost+found")).unwrap();
    let staging = create_staging_dir(dir.path()).unwrap();
    std::fs::write(staging.join("node/log"), "").unwrap();
    assert!(
        move_into_data_dir(&staging, dir.path()).is_err(),
        "the identity file is missing"
    );
    let staging = create_staging_dir(dir.path()).unwrap();
    for name in ["identity", "log"] {
        std::fs::write(staging.join("node").join(name), "").unwrap();
    }
    move_into_data_dir(&staging, dir.path()).unwrap();
    assert!(dir.path().join("identity").exists() && !staging.exists());
    let unrelated = dir.path().join("restoring/photos");
    std::fs::create_dir_all(&unrelated).unwrap();
    let error = create_staging_dir(dir.path()).unwrap_err().to_string();
    assert!(error.contains("empty directory") && unrelated.exists(), "{error}");
}
