//! Tests `quorlited user` on users files and setup directories.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::PathBuf;
use std::process::{Command, Output};

use auth::Credentials;
use auth::users::{CredentialLookup, Users, find_node_credentials, hash_token};
use launcher::TestServer;
use ring::hmac::{HMAC_SHA256, Key};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_wait::poll_until;

use crate::support::server::send_get;

/// The users file that a host of the setup directory `cluster` receives.
const HOST_USERS: &str = "cluster/hosts/db1/users.json";

struct Workstation(TempDir);

impl Workstation {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn with_cluster() -> Self {
        let workstation = Self::new();
        workstation.run("setup cluster db1");
        workstation
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// Runs `quorlited` with arguments in shell syntax.
    fn execute(&self, args: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec \"$0\" {args}"), env!("CARGO_BIN_EXE_quorlited")]);
        shell.current_dir(self.0.path()).output().unwrap()
    }

    /// Asserts that a command succeeds and does not repeat a secret on standard error. Returns its standard output.
    fn run(&self, args: &str) -> String {
        let output = self.execute(args);
        let messages = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{args}: {messages}");
        let printed = String::from_utf8(output.stdout).unwrap().trim_end().to_owned();
        assert!(printed.is_empty() || !messages.contains(&printed), "{messages}");
        printed
    }

    /// Asserts that a command fails with `message`, and does not change `file`.
    fn assert_rejected(&self, file: &str, args: &str, message: &str) {
        let before = self.read(file);
        let output = self.execute(args);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && output.stdout.is_empty(), "{args}");
        assert!(error.contains(message) && !error.contains("s3cret"), "{args}: {error}");
        assert_eq!(self.read(file), before, "{args}");
    }

    fn accepts(&self, file: &str, credentials: &Credentials) -> bool {
        let users = Users::parse(self.read(file).as_bytes(), Key::new(HMAC_SHA256, &[])).unwrap();
        match users.look_up(credentials) {
            CredentialLookup::Valid(_) => true,
            CredentialLookup::Invalid => false,
            CredentialLookup::Unverified => users.verify_password(credentials).is_some(),
        }
    }

    /// Runs a `user` command on the setup directory, and asserts that `setup` then has nothing to change or report.
    fn run_and_repeat_setup(&self, args: &str) -> String {
        let printed = self.run(args);
        assert_eq!(self.run("setup cluster db1"), "nothing changed; 1 host", "{args}");
        printed
    }
}

#[tokio::test]
async fn running_node_accepts_both_tokens_until_the_old_token_is_dropped() {
    let workstation = Workstation::new();
    let old = workstation.run("user add users.json app --perms query --token");
    assert_eq!(workstation.run("user add users.json '*' --perms ready,status"), "");
    let file = workstation.path("users.json");
    let server = TestServer::start(&workstation.path("data"), &["-auth", file.to_str().unwrap()]).await;
    let query = |token: &str| {
        send_get(
            &server,
            "/db/query?q=SELECT+1",
            &[("authorization", &format!("Bearer {token}"))],
        )
        .status
    };

    let new = workstation.run("user rotate users.json app");
    poll_until("the new token", || (query(&new) == 200).then_some(())).unwrap();
    assert_eq!(query(&old), 200);
    assert_eq!(workstation.run("user rotate users.json app --drop-old"), "");
    poll_until("the revocation", || (query(&old) == 401).then_some(())).unwrap();
    assert_eq!(query(&new), 200);
    assert!(!server.log().contains("unknown field"), "{}", server.log());
}

#[test]
fn users_are_added_listed_and_removed() {
    let workstation = Workstation::new();
    workstation.write("input", "s3cret one\n");
    assert_eq!(
        workstation.run("user add f ada --perms all --password-stdin <input"),
        ""
    );
    assert!(workstation.accepts("f", &Credentials::user("ada", "s3cret one")));
    let token = workstation
        .run("user add f ada --perms query,ui --tables pet --no-schema-changes --token --expires 2999-12-31");
    assert!(!workstation.read("f").contains("s3cret") && !workstation.read("f").contains(&token));
    assert_eq!(fs::metadata(workstation.path("f")).unwrap().mode() & 0o777, 0o600);
    workstation.run("user rotate f ada --token");
    workstation.run("user add f '*' --perms ready");
    assert_eq!(
        workstation.run("user list f"),
        "USER  SECRET    PERMISSIONS  TABLES  SCHEMA      EXPIRES\n\
         ada   password  all          -       -           -\n\
         ada   token     query,ui     pet     no changes  2999-12-31\n\
         ada   token     query,ui     pet     no changes  2999-12-31\n\
         *     -         ready        -       -           -"
    );
    workstation.run("user remove f ada");
    assert_eq!(
        serde_json::from_str::<Value>(&workstation.run("user list f --json")).unwrap(),
        json!([{"username": "*", "secret": null, "perms": ["ready"], "tables": null, "no_schema_changes": false, "expires": null}])
    );
}

#[test]
fn edit_keeps_the_owner_mode_link_and_unknown_content() {
    let workstation = Workstation::new();
    let other = r#"{ "username": "bob",  "password": "b", "perms": ["future"] }"#;
    let field = r#""badge":123456789012345678901234567890"#;
    workstation.write(
        "f",
        &format!(r#"[{other}, {{"username": "ada", "password": "s3cret", {field}}}] comment"#),
    );
    let path = workstation.path("f");
    fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    if rustix::process::geteuid().is_root() {
        chown(&path, Some(1), Some(2)).unwrap();
    }
    symlink("f", workstation.path("link")).unwrap();
    let before = fs::metadata(&path).unwrap();

    let password = workstation.run("user rotate link ada");
    let after = fs::metadata(&path).unwrap();
    assert_eq!(
        (after.uid(), after.gid(), after.mode()),
        (before.uid(), before.gid(), before.mode())
    );
    assert_ne!(after.ino(), before.ino(), "the file must be replaced, not overwritten");
    let text = workstation.read("f");
    assert!(
        text.contains(other) && text.contains(field) && text.ends_with("] comment\n"),
        "{text}"
    );
    assert!(!text.contains("s3cret") && workstation.accepts("f", &Credentials::user("ada", password)));
}

#[test]
fn password_for_joining_stays_usable() {
    let workstation = Workstation::new();
    workstation.write("f", r#"[{"username": "ada", "password": "s3cret", "perms": ["all"]}]"#);
    for (name, args) in [("ada", "user rotate f ada"), ("node", "user add f node --perms join")] {
        let password = workstation.run(args);
        let found = find_node_credentials(workstation.read("f").as_bytes(), name);
        assert_eq!(found.unwrap().unwrap().password, password);
    }
}

#[test]
fn invalid_edits_change_nothing() {
    let workstation = Workstation::new();
    let users = json!([
        {"username": "ada", "password": "s3cret"},
        {"username": "ada", "token_hash": hash_token("1")},
        {"username": "copy", "token_hash": hash_token("1")},
        {"username": "mixed", "token_hash": hash_token("2"), "perms": ["query"]},
        {"username": "mixed", "token_hash": hash_token("3"), "perms": ["all"]},
        {"username": "late", "token_hash": hash_token("4")},
        {"username": "late", "token_hash": hash_token("5"), "expires": "2020-02-29"},
    ]);
    workstation.write("f", &users.to_string());
    for (args, message) in [
        ("add f ada --perms all", "already has a password"),
        ("add f eve", "--perms"),
        ("add f eve --perms qurey", "a similar value exists: 'query'"),
        ("add f eve:s3cret --perms all", "colon"),
        ("add f eve --perms all --password-stdin", "no password"),
        ("add f eve --perms all --expires 2999-01-01", "--token"),
        ("add f eve --perms all --token --expires 2020-01-01", "in the past"),
        ("add f '*' --perms all --token", "cannot have a password or a token"),
        ("add f '*' --perms query --tables t", "not allowed"),
        ("add f '*' --grant t:insert", "not allowed"),
        ("add f device --grant t:drop", "select, insert, update or delete"),
        (
            "add f device --grant t:insert --perms query",
            "cannot have these permissions: query",
        ),
        (
            "add f device --tables t --perms query,backup",
            "cannot have these permissions: backup",
        ),
        ("add . eve --perms all", "contains no cluster.json"),
        ("remove f eve", "does not exist"),
        ("remove f copy", "would stay valid"),
        ("remove missing ada", "could not read missing"),
        ("rotate f eve", "does not exist"),
        ("rotate f ada", "add --password or --token"),
        ("rotate f ada --drop-old", "only one token"),
        ("rotate f late --password", "has no password"),
        ("rotate f late", "--expires"),
        ("rotate f late --drop-old", "has expired"),
        ("rotate f mixed", "differ"),
        ("rotate f mixed --drop-old", "differ"),
    ] {
        workstation.assert_rejected("f", &format!("user {args}"), message);
    }
    let token = workstation.run("user rotate f late --token --expires 2999-01-01");
    assert!(workstation.accepts("f", &Credentials::token(token)));
    for text in [r#""s3cret""#, r#"["s3cret"]"#, r#"[{"perms": "s3cret"}]"#, "[{"] {
        workstation.write("f", text);
        workstation.assert_rejected("f", "user add f eve --perms all --token", "JSON");
    }
}

#[test]
fn concurrent_edits_are_all_kept() {
    let workstation = &Workstation::with_cluster();
    for (path, file) in [("f", "f"), ("cluster", HOST_USERS)] {
        let tokens = std::thread::scope(|scope| {
            let add = |number| {
                scope.spawn(move || workstation.run(&format!("user add {path} u{number} --perms query --token")))
            };
            [1, 2, 3, 4, 5, 6].map(add).map(|thread| thread.join().unwrap())
        });
        for token in tokens {
            assert!(workstation.accepts(file, &Credentials::token(token)), "{path}");
        }
    }
}

#[test]
fn setup_undoes_no_rotation() {
    let workstation = Workstation::with_cluster();
    let old = Credentials::token(workstation.read("cluster/clients/app.token").trim());
    fs::remove_file(workstation.path("cluster/.checksums")).unwrap();
    let new = workstation.run_and_repeat_setup("user rotate cluster app --token");
    assert_eq!(workstation.read("cluster/clients/app.token").trim(), new);
    assert!(workstation.read("cluster/clients/app.env").contains(&new));
    let new = Credentials::token(new);
    assert!(workstation.accepts(HOST_USERS, &old) && workstation.accepts(HOST_USERS, &new));
    workstation.run_and_repeat_setup("user rotate cluster app --drop-old");
    assert!(!workstation.accepts(HOST_USERS, &old) && workstation.accepts(HOST_USERS, &new));

    // A rotation also resets a lost password.
    fs::remove_file(workstation.path("cluster/clients/admin.password")).unwrap();
    let password = workstation.run_and_repeat_setup("user rotate cluster admin");
    assert!(workstation.read("cluster/clients/admin.env").contains(&password));
    assert!(workstation.accepts(HOST_USERS, &Credentials::user("admin", password)));

    let before = workstation.read(HOST_USERS);
    assert_eq!(workstation.run_and_repeat_setup("user rotate cluster node"), "");
    assert_ne!(workstation.read(HOST_USERS), before);
}

#[test]
fn setup_undoes_no_addition_or_removal() {
    let workstation = Workstation::with_cluster();
    for name in ["admin", "app", "monitor", "runtime"] {
        workstation.run_and_repeat_setup(&format!("user remove cluster {name}"));
        assert!(!workstation.read(HOST_USERS).contains(&format!("\"{name}\"")));
    }
    assert_eq!(fs::read_dir(workstation.path("cluster/clients")).unwrap().count(), 0);
    for name in ["app", "reports"] {
        let token = workstation.run_and_repeat_setup(&format!("user add cluster {name} --perms query --token"));
        assert!(workstation.accepts(HOST_USERS, &Credentials::token(token)));
    }
}

#[test]
fn removal_needs_and_changes_no_other_source() {
    let workstation = Workstation::with_cluster();
    let certificate = workstation.read("cluster/hosts/db1/node.pem");
    let revision = workstation.read("cluster/hosts/db1/revision");
    for name in ["ca.key", "ca.pem", "hosts/db1/node.key"] {
        fs::remove_file(workstation.path("cluster").join(name)).unwrap();
    }
    workstation.write("cluster/shared/backup.json", r#"{"key_file": "missing.key"}"#);
    workstation.write("cluster/clients/admin.env", "edited");
    workstation.run("user remove cluster monitor");
    assert!(!workstation.read(HOST_USERS).contains("monitor"));
    assert_eq!(workstation.read("cluster/hosts/db1/node.pem"), certificate);
    assert_ne!(workstation.read("cluster/hosts/db1/revision"), revision);
    assert!(!workstation.path("cluster/hosts/db1/backup.json").exists());
}

#[test]
fn edit_that_would_break_a_setup_directory_is_rejected() {
    let workstation = Workstation::with_cluster();
    let source = "cluster/shared/users.json";
    workstation.assert_rejected(source, "user remove cluster node", "cannot be removed");
    symlink(source, workstation.path("link.json")).unwrap();
    for file in [source, HOST_USERS, "link.json"] {
        workstation.assert_rejected(file, &format!("user remove {file} app"), "part of a setup directory");
    }
    // Simulate a rotation that was interrupted before it stored the new token.
    let old = workstation.read("cluster/clients/app.token");
    workstation.run("user rotate cluster app --token");
    workstation.write("cluster/clients/app.token", &old);
    workstation.assert_rejected(source, "user rotate cluster app --drop-old", "is not the newest token");
    workstation.write(HOST_USERS, "[]");
    workstation.assert_rejected(source, "user remove cluster app", "has been edited");
}

#[test]
fn setup_rejects_a_host_after_a_replica() {
    let workstation = Workstation::with_cluster();
    for args in [
        "cluster --replica r2 r3",
        "cluster db1 -replica=r2 r3 --replica r4",
        "--replica r2 cluster r3",
    ] {
        workstation.assert_rejected("cluster/cluster.json", &format!("setup {args}"), "repeat --replica");
    }
    let summary = workstation.run("setup cluster db1 --replica r2 --replica r3");
    assert!(summary.contains("2 read replicas"), "{summary}");
}

#[test]
fn edit_with_a_surprising_effect_on_access_prints_a_warning() {
    let workstation = Workstation::with_cluster();
    for (args, warning) in [
        ("add f root --token --perms all", None),
        ("add f admin --token --perms all", None),
        ("add f reader --token --perms query --tables t", None),
        ("add f writer --token --perms query,execute --tables t", None),
        ("remove f root", None),
        ("remove f admin", Some("no administrator remains")),
        ("remove f reader", None),
        ("remove f writer", Some("no user remains")),
        ("remove cluster '*'", Some("health checks")),
        ("remove cluster admin", Some("no administrator remains")),
    ] {
        let output = workstation.execute(&format!("user {args}"));
        let messages = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{args}: {messages}");
        match warning {
            Some(text) => assert!(messages.contains(&format!("warning: {text}")), "{args}: {messages}"),
            None => assert!(!messages.contains("warning"), "{args}: {messages}"),
        }
    }
}

#[test]
fn schema_restriction_cannot_be_combined_with_a_bypass() {
    let workstation = Workstation::new();
    workstation.run("user add f app --perms execute --token --no-schema-changes");
    for args in [
        "ada --perms all --no-schema-changes",
        "ada --perms load --token --no-schema-changes",
        "'*' --perms query --no-schema-changes",
        "'*' --perms execute",
    ] {
        workstation.assert_rejected("f", &format!("user add f {args}"), "no_schema_changes");
    }
    let warning = String::from_utf8(workstation.execute("user add f app --perms execute").stderr).unwrap();
    assert!(warning.contains("restricts only one secret of app"), "{warning}");
}
