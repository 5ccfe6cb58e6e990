//! Tests the files that `quorlited cert --cluster` generates, and what later runs change.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use auth::users::{CredentialLookup, Users};
use auth::{Credentials, Permission};
use net::tls::TrustStore;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use ring::hmac::{HMAC_SHA256, Key};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tempfile::TempDir;

use super::generate_cluster;
use crate::commands::cert::generate_certificates;

const DAY: Duration = Duration::from_hours(24);

struct Fixture {
    _parent: TempDir,
    dir: PathBuf,
}

impl Fixture {
    fn new() -> Self {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("ada's cluster");
        Self { _parent: parent, dir }
    }

    fn with_hosts(hosts: &str) -> Self {
        let fixture = Self::new();
        fixture.run(hosts).unwrap();
        fixture
    }

    fn run(&self, hosts: &str) -> Result<String, String> {
        let hosts = Vec::from_iter(hosts.split_whitespace().map(str::to_owned));
        generate_cluster(&self.dir, &hosts, None).map_err(|error| error.to_string())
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
        after.retain(|name, content| name != ".checksums" && before.get(name) != Some(content));
        Vec::from_iter(after.into_keys()).join(" ")
    }

    /// Returns whether the users file of host db1 accepts `credentials`.
    fn accepts(&self, credentials: &Credentials) -> bool {
        let text = self.read("hosts/db1/users.json");
        let users = Users::parse(text.as_bytes(), Key::new(HMAC_SHA256, &[])).unwrap();
        matches!(users.look_up(credentials), CredentialLookup::Valid(_)) || users.verify_password(credentials).is_some()
    }

    fn read_app_token(&self) -> Credentials {
        Credentials::token(self.read("clients/app.token").trim())
    }

    /// Gives the user `app` the additional token `second`.
    fn add_second_token(&self) {
        let hash = auth::users::hash_token("second");
        let added = format!(r#"[{{"username": "app", "token_hash": "{hash}"}},"#);
        self.write(
            "shared/users.json",
            &self.read("shared/users.json").replacen('[', &added, 1),
        );
        self.run("").unwrap();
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
    fs::create_dir(&fixture.dir).unwrap();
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
    assert_eq!(names, ["ca.pem", "cluster.conf", "node.key", "node.pem", "users.json"]);
    assert_ne!(files["hosts/db1/node.key"], files["hosts/db2/node.key"]);
    for secret in [
        "ca.key",
        "clients/admin.password",
        "clients/app.token",
        "clients/app.password",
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
        ".checksums clients/admin.env clients/app.env clients/monitor.env cluster.json hosts/db1/cluster.conf"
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
    let error = generate_cluster(&fixture.dir, &[], Some(4011)).unwrap_err();
    assert!(error.to_string().contains("uses port 4001"), "{error}");
    let error = generate_certificates(&fixture.dir, &["db2".to_owned()]).unwrap_err();
    assert!(error.to_string().contains("use --cluster"), "{error}");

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
    fixture.remove("clients");
    fixture.write("shared/quorlited.conf", "flags");
    fixture.assert_repaired("ca.key is missing");
    assert_eq!(fixture.read("hosts/db1/quorlited.conf"), "flags");
    assert!(!fixture.dir.join("ca.key").exists());

    fixture.remove("clients/admin.password");
    fixture.remove("hosts/db1/node.pem");
    fixture.assert_rejected("", "ca.key is missing");
    fixture.write("ca.key", &KeyPair::generate().unwrap().serialize_pem());
    fixture.assert_rejected("", "ca.key belongs to another CA");
}

#[test]
fn missing_secret_is_generated_and_revokes_the_old_secret() {
    let fixture = Fixture::with_hosts("db1");
    for (user, kind, settings) in [
        ("admin", "password", "clients/admin.env "),
        ("app", "password", ""),
        ("app", "token", "clients/app.env "),
        ("monitor", "token", "clients/monitor.env "),
    ] {
        let path = format!("clients/{user}.{kind}");
        let read_credentials = || match kind {
            "token" => Credentials::token(fixture.read(&path).trim()),
            _ => Credentials::user(user, fixture.read(&path).trim()),
        };
        let old = read_credentials();
        fixture.remove(&path);
        assert_eq!(
            fixture.assert_repaired(&format!("generated a new {kind} for {user}")),
            format!("{settings}{path} hosts/db1/users.json shared/users.json")
        );
        assert!(fixture.accepts(&read_credentials()) && !fixture.accepts(&old), "{path}");
    }
    fixture.write("clients/monitor.token", "\n");
    fixture.assert_repaired("generated a new token for monitor");
    fixture.remove("clients/admin.env");
    assert_eq!(fixture.assert_repaired("(updated admin.env)"), "clients/admin.env");
}

#[test]
fn rotation_keeps_what_the_operator_has_edited() {
    let fixture = Fixture::with_hosts("db1");
    let added = format!(
        "[\n  {{ \"username\": \"app\", \"token_hash\": \"{}\" }},\n  {{ \"username\": \"ada\", \"password\": \"a\" }},",
        auth::users::hash_token("second")
    );
    let edited = fixture.read("shared/users.json").replacen('[', &added, 1);
    let edited = edited
        .replace("\"execute\",", "")
        .replace("\"monitor\"", "\"prometheus\"");
    fixture.write("shared/users.json", &edited);
    let old = Credentials::token(fixture.read("clients/app.token").trim());
    fixture.remove("clients");
    fixture.assert_repaired("has no entry for the generated token for monitor");
    let users = fixture.read("hosts/db1/users.json");
    assert!(
        users.starts_with(&added) && !users.contains("execute") && !users.contains("monitor"),
        "{users}"
    );
    assert!(!fixture.accepts(&old));
}

#[test]
fn token_is_rotated_without_the_checksums() {
    let fixture = Fixture::with_hosts("db1");
    let assert_rotated = |removed: &[&str]| {
        let old = fixture.read_app_token();
        fixture.remove("clients/app.token");
        for path in removed {
            fixture.remove(path);
        }
        fixture.assert_repaired("generated a new token for app");
        assert!(
            fixture.accepts(&fixture.read_app_token()) && !fixture.accepts(&old),
            "{removed:?}"
        );
    };
    assert_rotated(&[".checksums", "clients/app.env"]);
    fixture.add_second_token();
    assert_rotated(&[".checksums"]);
    assert!(fixture.accepts(&Credentials::token("second")));

    let hash = auth::users::hash_token(fixture.read("clients/app.token").trim());
    for path in [".checksums", "clients/app.env", "clients/app.token"] {
        fixture.remove(path);
    }
    fixture.assert_rejected("", &format!("token_hash {hash:.8}"));
}

#[test]
fn token_of_the_operator_is_not_mistaken_for_the_generated_token() {
    let fixture = Fixture::with_hosts("db1");
    let [generated, own] = [fixture.read("clients/app.token").trim(), "own"].map(auth::users::hash_token);
    fixture.write(
        "shared/users.json",
        &fixture.read("shared/users.json").replace(&generated, &own),
    );
    for path in ["clients/app.token", "clients/app.env"] {
        fixture.remove(path);
        fixture.assert_rejected("", "could not identify the entry");
    }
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
fn new_token_inherits_only_a_future_expiry_date() {
    for (date, message, is_kept) in [
        ("2020-02-29", "the new token does not expire", false),
        ("2999-12-31", "generated a new token for app", true),
    ] {
        let fixture = Fixture::with_hosts("db1");
        let hash = auth::users::hash_token(fixture.read("clients/app.token").trim());
        let fields = format!(r#"{hash}","expires":"{date}"#);
        fixture.write(
            "shared/users.json",
            &fixture.read("shared/users.json").replace(&hash, &fields),
        );
        fixture.remove("clients/app.token");
        fixture.assert_repaired(message);
        assert!(fixture.accepts(&fixture.read_app_token()), "{date}");
        assert_eq!(fixture.read("shared/users.json").contains(date), is_kept);
    }
}

#[test]
fn rotation_follows_a_symbolic_link_to_the_users_file() {
    let fixture = Fixture::with_hosts("db1");
    let link = fixture.dir.join("shared/users.json");
    fs::rename(&link, fixture.dir.join("target.json")).unwrap();
    symlink("../target.json", &link).unwrap();
    fixture.remove("clients/app.token");
    fixture.assert_repaired("generated a new token for app");
    assert!(link.is_symlink());
    assert_eq!(fixture.read("target.json"), fixture.read("hosts/db1/users.json"));
}

#[test]
fn missing_node_password_is_generated() {
    let fixture = Fixture::with_hosts("db1");
    let read_password = || {
        let found = auth::users::find_node_credentials(fixture.read("hosts/db1/users.json").as_bytes(), "node");
        found.unwrap().unwrap().password
    };
    let old = read_password();
    let edited = fixture
        .read("shared/users.json")
        .replace(&format!("\"password\":\"{old}\","), "");
    fixture.write("shared/users.json", &edited);
    fixture.assert_repaired("generated a new password for node");
    assert!(read_password() != old && read_password().len() == old.len());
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
        "ca.key",
        "ca.pem",
        "clients/admin.password",
        "clients/app.token",
        "clients/app.password",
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
