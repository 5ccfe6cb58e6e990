//! Tests the files that `quorlited setup` generates, and what later runs change.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use auth::users::{CredentialLookup, Users};
use auth::{Credentials, Permission};
use clap::{Args as _, FromArgMatches as _};
use net::tls::TrustStore;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use ring::hmac::{HMAC_SHA256, Key};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tempfile::TempDir;

use super::SetupArguments;
use crate::commands::cert::generate_certificates;

const DAY: Duration = Duration::from_hours(24);

struct Fixture {
    _parent: TempDir,
    dir: PathBuf,
}

impl Fixture {
    fn new() -> Self {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("ada's clusters/shop");
        Self { _parent: parent, dir }
    }

    fn with_hosts(hosts: &str) -> Self {
        let fixture = Self::new();
        fixture.run(hosts).unwrap();
        fixture
    }

    /// Runs the command with `args` after the directory.
    fn run(&self, args: &str) -> Result<String, String> {
        let args = ["setup", self.dir.to_str().unwrap()]
            .into_iter()
            .chain(args.split_whitespace());
        let matches = SetupArguments::augment_args(clap::Command::new("setup"))
            .try_get_matches_from(args)
            .unwrap();
        super::run(&SetupArguments::from_arg_matches(&matches).unwrap()).map_err(|error| error.to_string())
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.dir.join(path)).unwrap()
    }

    fn write(&self, path: &str, text: &str) {
        fs::write(self.dir.join(path), text).unwrap();
    }

    /// Returns the relative path and the content of every file.
    fn read_all(&self) -> BTreeMap<String, String> {
        let files = list_recursively(&self.dir).into_iter().filter(|path| path.is_file());
        let names = files.map(|path| path.strip_prefix(&self.dir).unwrap().to_str().unwrap().to_owned());
        names.map(|name| (name.clone(), self.read(&name))).collect()
    }

    /// Asserts that a run fails with `message`, and changes no file.
    fn assert_rejected(&self, hosts: &str, message: &str) {
        let before = self.read_all();
        let error = self.run(hosts).unwrap_err();
        assert!(error.contains(message), "{error}");
        assert_eq!(self.read_all(), before);
    }

    fn remove(&self, path: &str) {
        let path = self.dir.join(path);
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)).unwrap();
    }

    /// Asserts that a run reports `message`, and that a second run has nothing to do. Returns the files that changed.
    fn assert_repaired(&self, message: &str) -> String {
        let before = self.read_all();
        let summary = self.run("").unwrap();
        assert!(
            summary.starts_with("updated the cluster") && summary.contains(message),
            "{summary}"
        );
        let mut after = self.read_all();
        let summary = self.run("").unwrap();
        assert!(
            summary.starts_with("nothing changed") && !summary.contains("warning"),
            "{summary}"
        );
        assert_eq!(self.read_all(), after);
        after.retain(|name, content| !name.starts_with('.') && before.get(name) != Some(content));
        let has_host_change = after.keys().any(|name| name.starts_with("hosts/"));
        assert_eq!(after.contains_key("hosts/db1/revision"), has_host_change);
        after.retain(|name, _| !name.ends_with("/revision"));
        Vec::from_iter(after.into_keys()).join(" ")
    }

    /// Configures backups whose secrets all contain `SECRET`, and other flags that a replica needs.
    fn enable_backups(&self) {
        self.write("shared/backup.key", "AGE-SECRET-KEY-1\n");
        self.write(
            "shared/backup.json",
            r#"{"key_file": "backup.key", "sub": {"secret_access_key": "SECRET"}}"#,
        );
        self.write("shared/gcs.json", "SECRET");
        self.write("shared/join.txt", "for all nodes");
        self.write(
            "shared/quorlited.conf",
            "# Ada's old key=\"SECRET\nBUCKET_KEY=SECRET\nQUORLITED_FLAGS=\"-fk --auto-backup backup.json \\\n\
             -auto-restore=backup.json -cdc-config 'https://hook/a SECRET'\n\
             -cluster-secret-file /etc/quorlite/join.txt -audit-log=\\\"a b\\\"\"\nOTHER='x\nQUORLITED_FLAGS=SECRET'\n",
        );
    }

    /// Asserts that `host` is a read replica of db1, without the secrets of [`Self::enable_backups`].
    fn assert_replica(&self, host: &str) {
        let dir = format!("hosts/{host}/");
        let files = self.read_all();
        let names = Vec::from_iter(files.keys().filter_map(|name| name.strip_prefix(&dir)));
        assert_eq!(
            names.join(" "),
            "ca.pem cluster.conf join.txt node.key node.pem quorlited.conf revision users.json"
        );
        for name in names {
            assert!(!files[&format!("{dir}{name}")].contains("SECRET"), "{name}");
        }
        assert_eq!(
            self.expand(&[&format!("{dir}quorlited.conf")], "$QUORLITED_FLAGS"),
            "\n  -fk=true\n  -cluster-secret-file=/etc/quorlite/join.txt\n  -audit-log=a\\ b\n"
        );
        assert!(files[&format!("{dir}cluster.conf")].contains("-raft-non-voter -join-attempts=40 -join=db1:4002\n"));
        assert!(files["hosts/db1/cluster.conf"].contains("-bootstrap-expect=1 -join=db1:4002\n"));
        assert_eq!(files["hosts/db1/quorlited.conf"], files["shared/quorlited.conf"]);
        assert_eq!(self.expand(&["clients/admin.env"], "$QUORLITE_URL"), "https://db1:4001");
    }

    fn read_key(&self, path: &str) -> KeyPair {
        KeyPair::from_pem(&self.read(path)).unwrap()
    }

    /// Replaces the certificate of host db1 with a certificate that differs only in its expiry time.
    fn set_host_expiry(&self, not_after: SystemTime) {
        let issuer = Issuer::new(make_ca_params(), self.read_key("ca.key"));
        let mut params = CertificateParams::new(["db1".to_owned()]).unwrap();
        params.not_after = not_after.into();
        let certificate = params.signed_by(&self.read_key("hosts/db1/node.key"), &issuer).unwrap();
        self.write("hosts/db1/node.pem", &format!("Issued for db1\n{}", certificate.pem()));
    }

    /// Loads the files with a shell, and returns the expansion of `variables`.
    fn expand(&self, files: &[&str], variables: &str) -> String {
        let script = format!("for file; do . \"./$file\"; done; printf %s \"{variables}\"");
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script, "sh"]).args(files).current_dir(&self.dir);
        String::from_utf8(shell.output().unwrap().stdout).unwrap()
    }
}

fn make_ca_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params
        .distinguished_name
        .push(DnType::CommonName, "Quorlite cluster CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params
}

fn list_recursively(path: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(path).into_iter().flatten();
    let below = entries.flat_map(|entry| list_recursively(&entry.unwrap().path()));
    below.chain([path.to_owned()]).collect()
}

#[test]
fn secrets_are_private_and_stay_off_the_hosts() {
    let fixture = Fixture::new();
    fs::create_dir_all(&fixture.dir).unwrap();
    let summary = fixture.run("db1 db2 db3").unwrap();
    for path in list_recursively(&fixture.dir) {
        let expected = match &path {
            path if path.is_dir() => 0o700,
            path if *path == fixture.dir.join("ca.pem") => 0o644,
            _ => 0o600,
        };
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, expected, "{}", path.display());
    }
    let files = fixture.read_all();
    let names = Vec::from_iter(files.keys().filter_map(|name| name.strip_prefix("hosts/db2/")));
    assert_eq!(
        names,
        [
            "ca.pem",
            "cluster.conf",
            "node.key",
            "node.pem",
            "revision",
            "users.json"
        ]
    );
    assert_ne!(files["hosts/db1/node.key"], files["hosts/db2/node.key"]);
    for secret in [
        "ca.key",
        "clients/admin.password",
        "clients/app.token",
        "clients/app.password",
        "clients/runtime.token",
        "clients/monitor.token",
    ] {
        let secret = files[secret].trim();
        assert!(!summary.contains(secret));
        for (name, content) in files.iter().filter(|(name, _)| name.starts_with("hosts/")) {
            assert!(!content.contains(secret), "{name}");
        }
    }
}

#[test]
fn client_settings_log_in_with_the_least_privilege() {
    let fixture = Fixture::with_hosts("db1,10.0.0.1 10.0.0.2 fd00::3");
    let ca_path = fs::canonicalize(fixture.dir.join("ca.pem")).unwrap();
    assert_eq!(
        fixture.expand(&["clients/app.env"], "$QUORLITE_URL $QUORLITE_CA_CERT"),
        format!(
            "https://db1:4001,https://10.0.0.2:4001,https://[fd00::3]:4001 {}",
            ca_path.display()
        )
    );
    let users = Users::parse(
        fixture.read("hosts/db1/users.json").as_bytes(),
        Key::new(HMAC_SHA256, &[]),
    )
    .unwrap();
    let variables = "$QUORLITE_USER$QUORLITE_PASSWORD$QUORLITE_TOKEN";
    let permissions = [
        Permission::Query,
        Permission::Execute,
        Permission::Status,
        Permission::Backup,
    ];
    for (file, expected) in [
        ("clients/app.env", [true, true, true, false]),
        ("clients/runtime.env", [true, true, true, false]),
        ("clients/monitor.env", [false, false, true, false]),
    ] {
        let credentials = Credentials::token(fixture.expand(&["clients/admin.env", file], variables));
        let CredentialLookup::Valid(grant) = users.look_up(&credentials) else {
            panic!("{file}: invalid token")
        };
        assert_eq!(
            permissions.map(|permission| grant.permissions.allows(permission)),
            expected
        );
        assert_eq!(grant.rejects_schema_changes, file == "clients/runtime.env");
    }
    let app = Credentials::user("app", fixture.read("clients/app.password").trim());
    let grant = users.verify_password(&app).unwrap();
    assert_eq!(
        permissions.map(|permission| grant.permissions.allows(permission)),
        [true, true, true, false]
    );
    assert!(users.duplicate_users.is_empty());

    let login = fixture.expand(&["clients/app.env", "clients/admin.env"], variables);
    let admin = Credentials::user("admin", login.strip_prefix("admin").unwrap());
    assert!(
        users
            .verify_password(&admin)
            .unwrap()
            .permissions
            .allows(Permission::Backup)
    );
}

#[test]
fn adding_hosts_updates_all_flags_and_keeps_all_secrets() {
    let fixture = Fixture::with_hosts("db1,10.0.0.1");
    fixture.write("shared/backup.key", "key");
    let before = fixture.read_all();
    fixture.run("db2 fd00::3").unwrap();
    let after = fixture.read_all();
    let changed = Vec::from_iter(before.keys().filter(|name| before[*name] != after[*name]).cloned());
    assert_eq!(
        changed.join(" "),
        ".checksums .sources clients/admin.env clients/app.env clients/monitor.env clients/runtime.env \
         cluster.json hosts/db1/cluster.conf hosts/db1/revision"
    );
    for host in ["db1", "db2", "fd00::3"] {
        let flags = fixture.expand(&[&format!("hosts/{host}/cluster.conf")], "$QUORLITED_CLUSTER_FLAGS");
        assert!(
            flags.contains("-bootstrap-expect=3 -join=db1:4002,db2:4002,[fd00::3]:4002\n"),
            "{flags}"
        );
        assert_eq!(after[&format!("hosts/{host}/users.json")], before["shared/users.json"]);
        assert_eq!(after[&format!("hosts/{host}/backup.key")], "key");
    }
    fixture.run("").unwrap();
    assert_eq!(fixture.read_all(), after);
}

#[test]
fn adding_a_name_keeps_the_key_and_the_other_names() {
    let fixture = Fixture::with_hosts("db1,10.0.0.1");
    let before = fixture.read_all();
    fixture.run("DB1,db.example.com").unwrap();
    assert_eq!(fixture.read("hosts/db1/node.key"), before["hosts/db1/node.key"]);
    assert_ne!(fixture.read("hosts/db1/node.pem"), before["hosts/db1/node.pem"]);
    assert!(fixture.read("cluster.json").contains("\"db1,10.0.0.1,db.example.com\""));
}

#[test]
fn editing_the_names_reissues_only_that_certificate() {
    let fixture = Fixture::with_hosts("db1,old db2");
    let before = fixture.read_all();
    let is_valid_for = |name: &str| {
        let certificate = CertificateDer::from_pem_file(fixture.dir.join("hosts/db1/node.pem")).unwrap();
        let trusted = TrustStore::read(&fixture.dir.join("ca.pem")).unwrap();
        trusted.verify_for_host(&certificate, name).is_ok()
    };
    for (names, expected) in [("db1,old,new", [true, true, true]), ("db1", [true, false, false])] {
        fixture.write("cluster.json", &before["cluster.json"].replace("db1,old", names));
        fixture.run("").unwrap();
        assert_eq!(["db1", "old", "new"].map(is_valid_for), expected, "{names}");
    }
    for path in ["hosts/db1/node.key", "hosts/db2/node.pem"] {
        assert_eq!(fixture.read(path), before[path]);
    }
}

#[test]
fn file_deleted_from_shared_is_reported_and_kept() {
    let fixture = Fixture::with_hosts("db1 db2");
    fixture.write("shared/backup.key", "key");
    fixture.run("").unwrap();
    fs::remove_file(fixture.dir.join("shared/backup.key")).unwrap();
    for path in ["hosts/db1/backup.key", "hosts/db2/backup.key"] {
        fixture.assert_rejected("db3", path);
        fs::remove_file(fixture.dir.join(path)).unwrap();
    }
    fixture.run("db3").unwrap();
}

#[test]
fn summary_begins_with_the_change() {
    let fixture = Fixture::new();
    for (hosts, expected) in [
        ("db1", "created a new cluster with 1 host"),
        ("db1 db2 db3", "added db2, db3; 3 hosts"),
        ("db2,db", "updated the cluster; 3 hosts"),
        ("db1 db2 db3", "nothing changed; 3 hosts"),
    ] {
        assert_eq!(fixture.run(hosts).unwrap().lines().next(), Some(expected));
    }
}

#[test]
fn service_settings_name_the_file_to_edit() {
    let fixture = Fixture::with_hosts("db1");
    assert!(fixture.read("hosts/db1/cluster.conf").contains("shared/quorlited.conf"));
}

#[test]
fn invalid_hosts_create_nothing() {
    let fixture = Fixture::new();
    for (hosts, message) in [
        ("", "has no hosts"),
        ("--replica db9", "has no hosts that vote"),
        ("db1 ../x", "neither a host name"),
        ("db1 DB1", "listed twice"),
        ("fd00::1 fd00:0::1", "listed twice"),
        ("db1,10.0.0.1 10.0.0.1", "also a name of host db1"),
        ("httpd", "could not start"),
    ] {
        fixture.assert_rejected(hosts, message);
        assert!(!fixture.dir.exists(), "{hosts}");
    }
    fixture.run("db1,10.0.0.1,db db2,db").unwrap();
    fixture.assert_rejected("db3 10.0.0.1", "also a name of host db1");
}

#[test]
fn edited_output_is_not_overwritten() {
    let fixture = Fixture::with_hosts("db1 db2");
    let edited = fixture.read("shared/users.json").replace("\"app\"", "\"shop\"");
    fixture.write("hosts/db2/users.json", &edited);
    fixture.assert_rejected("db3", "hosts/db2/users.json has been edited");
    fixture.write("shared/users.json", &edited);
    fixture.run("db3").unwrap();
    assert_eq!(fixture.read("hosts/db1/users.json"), edited);
}

#[test]
fn invalid_or_missing_sources_change_nothing() {
    let fixture = Fixture::with_hosts("db1");
    for (path, message) in [
        ("ca.key", "put the CA's private key back"),
        ("ca.pem", "ca.pem is missing"),
        ("shared/users.json", "users.json is missing"),
        ("cluster.json", "is not empty"),
    ] {
        let original = fixture.read(path);
        fs::remove_file(fixture.dir.join(path)).unwrap();
        fixture.assert_rejected("db2", message);
        fixture.write(path, &original);
    }
    fixture.assert_rejected("--port 4011", "uses port 4001");
    let error = generate_certificates(&fixture.dir, &["db2".to_owned()]).unwrap_err();
    assert!(error.to_string().contains("use `quorlited setup`"), "{error}");

    fixture.write("shared/node.key", "");
    fixture.assert_rejected("db2", "the name is reserved");
    fixture.write("shared/users.json", "[]");
    fixture.assert_rejected("db2", "\"node\" is missing");
    fixture.write("shared/users.json", "[{");
    fixture.assert_rejected("db2", "invalid JSON");
}

#[test]
fn ca_key_is_needed_only_to_issue_certificates() {
    let fixture = Fixture::with_hosts("db1");
    fixture.remove("ca.key");
    fixture.write("shared/quorlited.conf", "KEY=1");
    fixture.assert_repaired("ca.key is missing");
    assert_eq!(fixture.read("hosts/db1/quorlited.conf"), "KEY=1");
    assert!(!fixture.dir.join("ca.key").exists());

    fixture.remove("hosts/db1/node.pem");
    fixture.assert_rejected("", "ca.key is missing");
    fixture.write("ca.key", &KeyPair::generate().unwrap().serialize_pem());
    fixture.assert_rejected("", "ca.key belongs to another CA");
}

#[test]
fn missing_secret_is_reported_and_not_replaced() {
    let fixture = Fixture::with_hosts("db1");
    fixture.remove("clients/admin.env");
    assert_eq!(fixture.assert_repaired("(updated admin.env)"), "clients/admin.env");
    fixture.remove("clients/app.token");
    let before = fixture.read_all();
    let summary = fixture.run("").unwrap();
    assert!(
        summary.contains("app.token is missing, but the token has not been revoked"),
        "{summary}"
    );
    assert_eq!(fixture.read_all(), before);
}

#[test]
fn replica_keeps_its_role_and_receives_no_backup_secrets() {
    let fixture = Fixture::with_hosts("db1");
    fixture.enable_backups();
    let summary = fixture.run("--replica db9").unwrap();
    assert!(
        summary.starts_with("added db9; 2 hosts, including 1 read replica\n") && !summary.contains("note"),
        "{summary}"
    );
    for args in ["", "db1 DB9,reports", "db1 db9 --replica db9"] {
        fixture.run(args).unwrap();
        fixture.assert_replica("db9");
    }
    fixture.write("cluster.json", &fixture.read("cluster.json").replace("db9", "10.0.0.9"));
    fixture.run("").unwrap();
    fixture.assert_replica("10.0.0.9");

    fixture.assert_rejected("--replica db1", "has no hosts that vote");
    for (flags, message) in [
        ("\"-fk\nKEY=SECRET", "closing quote"),
        ("-auto-bakup=backup.json", "not defined: -auto-bakup"),
    ] {
        fixture.write("shared/quorlited.conf", &format!("QUORLITED_FLAGS={flags}"));
        fixture.assert_rejected("", message);
    }
}

#[test]
fn changing_the_role_removes_or_adds_the_backup_secrets() {
    let fixture = Fixture::with_hosts("db1 db9");
    fixture.enable_backups();
    fixture.run("").unwrap();
    fixture.write("hosts/db9/gcs.json", "the only copy");
    fixture.assert_rejected("--replica db9", "gcs.json has been edited");
    fixture.remove("hosts/db9/gcs.json");
    fixture.write("hosts/db9/.backup.key.new", "SECRET");
    let summary = fixture.run("--replica db9").unwrap();
    assert!(
        summary.contains("also delete /etc/quorlite-clusters/shop/backup.key on db9"),
        "{summary}"
    );
    fixture.assert_replica("db9");

    fixture.write(
        "cluster.json",
        r#"{"port": 4001, "hosts": ["db1", "db9"], "replicas": ["db9"]}"#,
    );
    fixture.assert_rejected("", "listed twice");
    fixture.write(
        "cluster.json",
        r#"{"name": "shop", "port": 4001, "hosts": ["db1", "db9"], "replicas": []}"#,
    );
    fixture.assert_repaired("the role of db9 has changed");
    assert_eq!(fixture.read("hosts/db9/backup.key"), fixture.read("shared/backup.key"));
}

#[test]
fn cluster_without_a_name_is_rejected() {
    let fixture = Fixture::with_hosts("db1");
    fixture.assert_rejected("--name wiki", "cannot be renamed");
    fixture.write("cluster.json", r#"{"hosts": ["db1"], "port": 4001}"#);
    fixture.assert_rejected("", "set up a new one");
}

#[test]
fn secret_without_an_entry_is_reported() {
    let fixture = Fixture::with_hosts("db1");
    let edited = fixture
        .read("shared/users.json")
        .replace("\"monitor\"", "\"prometheus\"");
    fixture.write("shared/users.json", &edited);
    let summary = fixture.run("").unwrap();
    let is_reported = |line: &str| line.starts_with("warning") && line.contains("clients/monitor.token");
    assert!(summary.lines().any(is_reported), "{summary}");
}

#[test]
fn secret_that_the_users_file_does_not_accept_is_reported() {
    let fixture = Fixture::with_hosts("db1");
    for path in ["clients/admin.password", "clients/monitor.token"] {
        fixture.write(path, "hunter2");
        let summary = fixture.run("").unwrap();
        let is_reported = |line: &str| line.starts_with("warning") && line.contains(path);
        assert!(
            summary.lines().any(is_reported) && !summary.contains("hunter2"),
            "{summary}"
        );
    }
}

#[test]
fn expiring_certificate_is_renewed() {
    let fixture = Fixture::with_hosts("db1 db2");
    fixture.set_host_expiry(SystemTime::now() + 91 * DAY);
    assert_eq!(fixture.run("").unwrap(), "nothing changed; 2 hosts");
    for (not_after, message) in [
        (
            SystemTime::now() + 89 * DAY,
            "db1, because the old certificate expires at 2",
        ),
        (UNIX_EPOCH + 10_957 * DAY, "expired at 2000-01-01T00:00:00Z"),
    ] {
        fixture.set_host_expiry(not_after);
        assert_eq!(fixture.assert_repaired(message), "hosts/db1/node.pem");
    }
}

#[test]
fn missing_or_unusable_host_files_are_generated() {
    let fixture = Fixture::with_hosts("db1 db2");
    for (name, changed) in [
        ("node.key", "hosts/db1/node.key hosts/db1/node.pem"),
        ("node.pem", "hosts/db1/node.pem"),
        ("ca.pem", "hosts/db1/ca.pem"),
        ("users.json", "hosts/db1/users.json"),
        ("cluster.conf", "hosts/db1/cluster.conf"),
    ] {
        fixture.remove(&format!("hosts/db1/{name}"));
        assert_eq!(fixture.assert_repaired(name), changed);
    }
    let other = Fixture::with_hosts("db1");
    for (paths, message) in [
        (&["hosts/db1/node.key"][..], "did not match node.key"),
        (&["hosts/db1/node.key", "hosts/db1/node.pem"], "could not be verified"),
    ] {
        for path in paths {
            fixture.write(path, &other.read(path));
        }
        assert_eq!(fixture.assert_repaired(message), "hosts/db1/node.pem");
    }
    fixture.write("hosts/db1/node.pem", "corrupt");
    fixture.assert_repaired("contained no certificate");
    fixture.write("hosts/db1/node.key", "corrupt");
    fixture.assert_rejected("", "could not parse");
    fixture.remove("hosts");
    fixture.assert_repaired("issued a new certificate for db2");
}

#[test]
fn ca_is_never_replaced() {
    let fixture = Fixture::with_hosts("db1");
    let other = Fixture::with_hosts("db1");
    for path in ["ca.pem", "ca.key"] {
        fixture.write(path, &other.read(path));
    }
    fixture.assert_rejected("", "different CA certificates");
    for path in ["ca.pem", "ca.key", "hosts"] {
        fixture.remove(path);
    }
    fixture.assert_rejected("db1", "ca.pem is missing");
}

/// Follows the steps of "CA rotation" in `docs/operations/tls.md`.
#[test]
fn ca_is_rotated_in_three_steps() {
    let fixture = Fixture::with_hosts("db1");
    let new_ca = Fixture::new();
    generate_certificates(&new_ca.dir, &["unused".to_owned()]).unwrap();
    let read_certificate = || CertificateDer::from_pem_file(fixture.dir.join("hosts/db1/node.pem")).unwrap();
    let is_trusted = |certificate: &CertificateDer<'_>| {
        let trusted = TrustStore::read(&fixture.dir.join("hosts/db1/ca.pem")).unwrap();
        trusted.verify_for_host(certificate, "db1").is_ok()
    };
    let old = read_certificate();

    fixture.write("ca.pem", &[fixture.read("ca.pem"), new_ca.read("ca.pem")].concat());
    assert_eq!(fixture.assert_repaired("(updated ca.pem)"), "hosts/db1/ca.pem");

    fixture.write("ca.key", &new_ca.read("ca.key"));
    fixture.remove("hosts/db1/node.key");
    assert_eq!(
        fixture.assert_repaired("issued a new certificate"),
        "hosts/db1/node.key hosts/db1/node.pem"
    );
    let new = read_certificate();
    assert!(is_trusted(&old) && is_trusted(&new));

    fixture.write("ca.pem", &new_ca.read("ca.pem"));
    assert_eq!(fixture.assert_repaired("(updated ca.pem)"), "hosts/db1/ca.pem");
    assert!(!is_trusted(&old) && is_trusted(&new));
}

#[test]
fn expiring_ca_is_reported() {
    let fixture = Fixture::with_hosts("db1");
    let set_expiry = |not_after: SystemTime| {
        let mut params = make_ca_params();
        params.not_after = not_after.into();
        let certificate = params.self_signed(&fixture.read_key("ca.key")).unwrap().pem();
        fixture.write("ca.pem", &certificate);
        fixture.write("hosts/db1/ca.pem", &certificate);
    };
    set_expiry(SystemTime::now() + DAY);
    let summary = fixture.run("").unwrap();
    assert!(summary.contains("warning: the CA certificate"), "{summary}");
    set_expiry(UNIX_EPOCH + 10_957 * DAY);
    fixture.assert_rejected("", "ca.pem expired at 2000-01-01T00:00:00Z");
}

#[test]
fn backup_key_is_never_replaced() {
    let fixture = Fixture::with_hosts("db1");
    let (old, new) = ("AGE-SECRET-KEY-1OLD\n", "AGE-SECRET-KEY-1NEW\n");
    fixture.write("shared/backup.json", r#"{"key_file": "backup.key"}"#);
    fixture.assert_rejected("", "shared/backup.key, which");
    fixture.write("shared/backup.key", old);
    fixture.run("").unwrap();
    fixture.remove("hosts/db1/backup.key");
    assert_eq!(fixture.assert_repaired("backup.key"), "hosts/db1/backup.key");

    fixture.remove("shared/backup.key");
    fixture.assert_rejected("", "shared/backup.key, which");
    fixture.write("shared/backup.key", new);
    fixture.assert_rejected("", "hosts/db1/backup.key; restore the key");
    fixture.write("shared/backup.key", &[new, old].concat());
    assert_eq!(fixture.assert_repaired("backup.key"), "hosts/db1/backup.key");
}

#[test]
fn repeating_an_interrupted_run_completes_it() {
    let complete = Fixture::with_hosts("db1 db2").read_all();
    // The order in which the first run creates these files.
    let order = [
        "cluster.json",
        ".gitignore",
        "ca.key",
        "ca.pem",
        "clients/admin.password",
        "clients/app.token",
        "clients/app.password",
        "clients/runtime.token",
        "clients/monitor.token",
        "shared/users.json",
        ".checksums",
    ];
    for count in 0..order.len() {
        let fixture = Fixture::new();
        let write = |path: &Path, text: &str| {
            let path = fixture.dir.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        for name in &order[..count] {
            write(Path::new(name), &complete[*name]);
        }
        write(&super::staging_path(Path::new(order[count])), "incomplete");
        if order[count] == ".checksums" {
            write(Path::new("hosts/.db1.new/node.key"), "incomplete");
        }
        fixture.run("db1 db2").unwrap();
        let files = fixture.read_all();
        assert!(files.keys().eq(complete.keys()), "{count}: {:?}", files.keys());
        for name in &order[..count] {
            assert_eq!(files[*name], complete[*name], "{count}: {name}");
        }
        let token_hash = auth::users::hash_token(files["clients/app.token"].trim());
        assert!(files["hosts/db2/users.json"].contains(&token_hash), "{count}");
    }
}

#[test]
fn new_cluster_has_a_permanent_name_and_enforces_foreign_keys() {
    for (args, name) in [("db1", "shop"), ("--name wiki db1", "wiki")] {
        let fixture = Fixture::new();
        fixture.assert_rejected("--name ../etc db1", "invalid cluster name");
        let summary = fixture.run(args).unwrap();
        assert!(
            summary.contains(&format!("/etc/quorlite-clusters/{name} on db1")),
            "{summary}"
        );
        assert!(
            fixture
                .read("hosts/db1/cluster.conf")
                .contains(&format!("-cluster-name={name} -fk\n"))
        );
        fixture.write("cluster.json", &fixture.read("cluster.json").replace(name, "staging"));
        fixture.assert_rejected("", "cannot be renamed");
    }
}

#[test]
fn replica_flags_reach_only_replicas() {
    let fixture = Fixture::with_hosts("db1 --replica db9");
    let flags = "QUORLITED_FLAGS=-default-read-level=none";
    fixture.write("shared/replica.conf", flags);
    assert_eq!(fixture.assert_repaired("quorlited.conf"), "hosts/db9/quorlited.conf");
    fixture.remove("shared/replica.conf");
    fixture.assert_repaired("deleted");
    assert!(!fixture.dir.join("hosts/db9/quorlited.conf").exists());

    fixture.write("shared/replica.conf", flags);
    fixture.write("shared/quorlited.conf", "QUORLITED_FLAGS=-default-read-level=weak");
    fixture.run("").unwrap();
    assert_eq!(
        fixture.expand(&["hosts/db9/quorlited.conf"], "$QUORLITED_FLAGS"),
        "\n  -default-read-level=weak\n  -default-read-level=none\n"
    );
    for (text, message) in [
        ("-default-read-level=none", "put all flags in QUORLITED_FLAGS"),
        ("KEY=1", "must set only QUORLITED_FLAGS"),
        ("QUORLITED_FLAGS=-fk\nQUORLITED_FLAGS=-fk", "set more than once"),
        ("QUORLITED_FLAGS=-default-read-level=stale", "invalid settings for db9"),
        (
            "QUORLITED_FLAGS=-auto-backup=backup.json",
            "cannot be set for read replicas",
        ),
    ] {
        fixture.write("shared/replica.conf", text);
        fixture.assert_rejected("", message);
    }
}

#[test]
fn removing_a_replica_or_a_file_changes_the_revision() {
    let fixture = Fixture::with_hosts("db1 --replica db9");
    fixture.write("shared/notes.txt", "obsolete");
    fixture.run("").unwrap();
    fixture.write("cluster.json", &fixture.read("cluster.json").replace("\"db9\"", ""));
    fixture.assert_repaired("(updated revision)");
    fixture.remove("shared/notes.txt");
    fixture.remove("hosts/db1/notes.txt");
    fixture.assert_repaired("(updated revision)");
}

#[test]
fn flags_are_checked_without_the_files_of_the_hosts() {
    let fixture = Fixture::with_hosts("db1");
    for (text, message) in [
        ("QUORLITED_FLAGS=-memroy-limit=1GB", "Did you mean -memory-limit?"),
        ("QUORLITED_FLAGS=-memory-limit=1000", "at least 67108864"),
        ("QUORLITED_FLAGS=-auto-backup", "needs an argument"),
        ("QUORLITED_FLAGS=-raft-non-voter", "-bootstrap-expect cannot be used"),
        ("QUORLITED_FLAGS=-fk SECRET", "not a flag"),
        ("QUORLITED_FLAGS=-join=https://ada:SECRET@db1", "not URLs"),
        ("QUORLITED_FLAGS=-version", "do not start a node"),
        (
            "QUORLITED_FLAGS=-fk\nQUORLITED_FLAGS=",
            "QUORLITED_FLAGS is set more than once",
        ),
        ("KEY=SECRET\n KEY = SECRET", "KEY is set more than once"),
        ("export KEY=SECRET", "remove any `export`"),
        ("QUORLITED_FLAGS=-fk\n  -auto-backup SECRET\n", "not NAME=VALUE"),
        ("QUORLITED_CLUSTER_FLAGS=-fk", "would replace the flags"),
        ("KEY=\nSECRET", "not NAME=VALUE"),
        ("QUORLITE_FLAGS=-auto-backup=SECRET", "would ignore QUORLITE_FLAGS"),
    ] {
        fixture.write("shared/quorlited.conf", text);
        fixture.assert_rejected("", message);
        assert!(!fixture.run("").unwrap_err().contains("SECRET"), "{text}");
    }
    let flags = "QUORLITED_FLAGS=-fk=false -extensions-path=/on/host.so -auto-backup=/on/host.json";
    fixture.write("shared/quorlited.conf", &format!("#{flags}\n{flags}"));
    fixture.run("").unwrap();
}

#[test]
fn directory_is_hidden_from_git_and_from_other_users() {
    let fixture = Fixture::with_hosts("db1");
    assert!(fixture.read(".gitignore").ends_with("\n*\n"));
    fs::set_permissions(&fixture.dir, fs::Permissions::from_mode(0o755)).unwrap();
    fixture.run("").unwrap();
    assert_eq!(fs::metadata(&fixture.dir).unwrap().permissions().mode() & 0o777, 0o700);
}

#[test]
fn host_with_a_user_gets_a_hint() {
    Fixture::with_hosts("db1").assert_rejected("ada@db2", "~/.ssh/config");
}

#[test]
fn settings_from_windows_are_converted_for_systemd() {
    let fixture = Fixture::with_hosts("db1");
    fixture.write(
        "shared/quorlited.conf",
        "\u{feff}QUORLITED_FLAGS=\"-fk \\\r\n -audit-log=a\"\r\n",
    );
    fixture.run("").unwrap();
    assert_eq!(
        fixture.read("hosts/db1/quorlited.conf"),
        "QUORLITED_FLAGS=\"-fk \\\n -audit-log=a\"\n"
    );
}
