//! Generates the missing passwords and tokens of an existing cluster.
//!
//! To rotate a secret, the operator deletes its file in `clients`. The new hash then replaces the old hash in
//! `shared/users.json`, which revokes the old secret. Everything else in that file belongs to the operator and is kept,
//! e.g. other users, changed permissions and additional tokens. A user that the operator has removed is not added again.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use auth::Credentials;
use auth::users::{self, CredentialLookup, Users};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::files::{SECRET_MODE, create_private_directory, read_if_exists, write_atomically};
use super::settings::{CLIENT_USERS, ClientUser, NODE_USER, SecretKind, parse_client_token, parse_users_file};
use super::summary::Summary;
use crate::process::file_error;

pub(super) const USERS_FILE: &str = "shared/users.json";

/// The users file and the clients' secrets, as they will be after [`Self::write`].
pub(super) struct ClusterCredentials {
    users_path: PathBuf,
    pub users_file: String,
    pub secrets: Vec<ClientSecret>,
}

/// A password or a token in the directory `clients`.
pub(super) struct ClientSecret {
    pub user: &'static ClientUser,
    pub kind: SecretKind,
    pub value: String,
    /// The token in the user's settings for the shell, if `value` replaces it.
    pub replaced_token: Option<String>,
    path: PathBuf,
    is_new: bool,
}

impl ClusterCredentials {
    /// Reads the credentials in `dir`, and generates the missing ones in memory. `checksums` contains the hashes of the
    /// tokens that earlier runs have found in `clients`.
    pub(super) fn prepare(dir: &Path, checksums: &BTreeSet<String>, summary: &mut Summary) -> Result<Self> {
        let users_path = dir.join(USERS_FILE);
        let content = read_if_exists(&users_path)?.with_context(|| {
            let path = users_path.display();
            format!("{path} is missing; restore it, e.g. from users.json on one of the hosts")
        })?;
        let mut credentials = Self {
            users_file: String::from_utf8(content).map_err(file_error("read", &users_path))?,
            users_path,
            secrets: Vec::new(),
        };
        credentials.prepare_node_password(summary)?;
        for user in &CLIENT_USERS {
            for &kind in user.secret_kinds {
                credentials.prepare_secret(secret_path(dir, user, kind), user, kind, checksums, summary)?;
            }
        }
        let users_path = &credentials.users_path;
        let users = parse_users_file(credentials.users_file.as_bytes()).map_err(file_error("use", users_path))?;
        for secret in credentials.secrets.iter().filter(|secret| !secret.is_accepted(&users)) {
            summary.add_warning(format!(
                "{} does not accept {}; correct either file, or delete the {} to generate a new one",
                users_path.display(),
                secret.path.display(),
                secret.kind.name()
            ));
        }
        Ok(credentials)
    }

    /// Writes the users file first. If the command is interrupted, a new secret is then still missing, and the next run
    /// replaces it again.
    pub(super) fn write(&self, dir: &Path) -> Result<()> {
        let mut new_secrets = self.secrets.iter().filter(|secret| secret.is_new);
        // An unchanged file keeps its mode.
        if read_if_exists(&self.users_path)?.is_none_or(|current| current != self.users_file.as_bytes()) {
            // If the file is a symbolic link, replace its target.
            let target = fs::canonicalize(&self.users_path).map_err(file_error("resolve", &self.users_path))?;
            write_atomically(&target, self.users_file.as_bytes(), SECRET_MODE)?;
        }
        create_private_directory(&dir.join("clients"))?;
        new_secrets.try_for_each(|secret| write_secret(&secret.path, &secret.value))
    }

    /// The nodes read their password from the users file, so it has no file of its own.
    fn prepare_node_password(&mut self, summary: &mut Summary) -> Result<()> {
        let mut entries = find_entries(&self.users_file, NODE_USER, SecretKind::Password);
        entries.retain(|entry| entry.text_field("password").is_none() && entry.text_field("password_hash").is_none());
        if !entries.is_empty() {
            self.set_secret_field(entries, "password", &users::generate_token()?);
            let path = self.users_path.display();
            summary.add_change(format!("generated a new password for {NODE_USER} in {path}"));
        }
        Ok(())
    }

    fn prepare_secret(
        &mut self,
        path: PathBuf,
        user: &'static ClientUser,
        kind: SecretKind,
        checksums: &BTreeSet<String>,
        summary: &mut Summary,
    ) -> Result<()> {
        let existing = read_secret(&path)?;
        let is_new = existing.is_none();
        let mut entries = find_entries(&self.users_file, user.name, kind);
        let description = format!("{} for {}", kind.name(), user.name);
        if entries.is_empty() {
            let users_path = self.users_path.display();
            let text = format!("{users_path} has no entry for the generated {description}");
            if is_new {
                summary.add_note(text);
            } else {
                let path = path.display();
                summary.add_warning(format!(
                    "{text}, so {path} is not valid; restore the entry, or delete the file"
                ));
            }
            return Ok(());
        }
        let mut replaced_token = None;
        if is_new && kind == SecretKind::Token {
            let settings = read_if_exists(&path.with_extension("env"))?.unwrap_or_default();
            replaced_token = parse_client_token(&String::from_utf8_lossy(&settings));
            entries = select_replaced_entries(entries, &path, replaced_token.as_deref(), checksums)?;
        }
        let value = existing.map_or_else(users::generate_token, Ok)?;
        if is_new {
            self.set_secret_field(entries, kind.hash_field(), &kind.hash(&value)?);
            summary.add_change(format!("generated a new {description} in {}", path.display()));
        }
        let secret = ClientSecret {
            user,
            kind,
            value,
            replaced_token,
            path,
            is_new,
        };
        if is_new && kind == SecretKind::Token {
            self.remove_past_expiry(&secret, summary);
        }
        self.secrets.push(secret);
        Ok(())
    }

    /// Removes the `expires` field that a new token has inherited from the old token, if that date has passed.
    fn remove_past_expiry(&mut self, token: &ClientSecret, summary: &mut Summary) {
        // The file contains the token's hash, so only the date can make the token invalid.
        let is_expired = parse_users_file(self.users_file.as_bytes()).is_ok_and(|users| !token.is_accepted(&users));
        if !is_expired {
            return;
        }
        let (name, hash) = (token.user.name, users::hash_token(&token.value));
        let mut entries = find_entries(&self.users_file, name, SecretKind::Token);
        entries.retain(|entry| entry.token_hash().as_ref() == Some(&hash));
        for UserEntry { text, mut fields } in entries {
            fields.remove("expires");
            self.users_file = self.users_file.replace(&text, &Value::Object(fields).to_string());
        }
        let path = self.users_path.display();
        summary.add_change(format!(
            "removed the past \"expires\" date of {name} from {path}; the new token does not expire"
        ));
    }

    /// Replaces the secret of `entries`, and leaves the rest of the file's text as it is.
    fn set_secret_field(&mut self, entries: Vec<UserEntry>, field: &str, value: &str) {
        for UserEntry { text, mut fields } in entries {
            fields.remove("password");
            fields.insert(field.to_owned(), value.into());
            self.users_file = self.users_file.replace(&text, &Value::Object(fields).to_string());
        }
    }
}

impl ClientSecret {
    fn is_accepted(&self, users: &Users) -> bool {
        match self.kind {
            SecretKind::Password => {
                let credentials = Credentials::user(self.user.name, self.value.as_str());
                users.verify_password(&credentials).is_some()
            }
            SecretKind::Token => {
                let credentials = Credentials::token(self.value.as_str());
                matches!(users.look_up(&credentials), CredentialLookup::Valid(_))
            }
        }
    }
}

/// An entry of the users file.
struct UserEntry {
    /// The entry exactly as it is written.
    text: String,
    fields: Map<String, Value>,
}

impl UserEntry {
    fn text_field(&self, name: &str) -> Option<&str> {
        self.fields.get(name)?.as_str()
    }

    fn token_hash(&self) -> Option<String> {
        self.text_field("token_hash").map(str::to_ascii_lowercase)
    }
}

/// Returns the entries of user `name` for one kind of secret. Returns no entries if the file is invalid, which
/// [`parse_users_file`] reports without quoting a password.
fn find_entries(users_file: &str, name: &str, kind: SecretKind) -> Vec<UserEntry> {
    let mut lists = serde_json::Deserializer::from_str(users_file).into_iter::<Vec<&RawValue>>();
    let list = lists.next().and_then(Result::ok).unwrap_or_default();
    let entries = list.into_iter().filter_map(|raw| {
        Some(UserEntry {
            text: raw.get().to_owned(),
            fields: serde_json::from_str(raw.get()).ok()?,
        })
    });
    entries
        .filter(|entry| entry.text_field("username") == Some(name))
        .filter(|entry| entry.token_hash().is_some() == (kind == SecretKind::Token))
        .collect()
}

/// Returns the entries of the token that was in the missing file at `path`. A user's other tokens must stay valid.
/// `settings_token` is the token in the user's settings for the shell, which identifies the entry if `checksums` does not.
fn select_replaced_entries(
    mut entries: Vec<UserEntry>,
    path: &Path,
    settings_token: Option<&str>,
    checksums: &BTreeSet<String>,
) -> Result<Vec<UserEntry>> {
    let mut hashes = Vec::from_iter(entries.iter().filter_map(UserEntry::token_hash));
    if hashes.iter().any(|hash| checksums.contains(hash)) {
        hashes.retain(|hash| checksums.contains(hash));
    } else if let Some(hash) = settings_token
        .map(users::hash_token)
        .filter(|hash| hashes.contains(hash))
    {
        hashes = vec![hash];
    } else {
        // A user's only token is the generated token, unless a record says otherwise.
        ensure!(
            hashes.len() == 1 && checksums.is_empty() && settings_token.is_none(),
            "could not identify the entry of the missing {} in {USERS_FILE} (candidates: {}); run `quorlited token`, \
             write the token to the missing file, and put its hash in the entry to revoke or in a new entry",
            path.display(),
            Vec::from_iter(hashes.iter().map(|hash| format!("token_hash {hash:.8}..."))).join(", ")
        );
    }
    entries.retain(|entry| entry.token_hash().is_some_and(|hash| hashes.contains(&hash)));
    Ok(entries)
}

pub(super) fn secret_path(dir: &Path, user: &ClientUser, kind: SecretKind) -> PathBuf {
    dir.join("clients").join(format!("{}.{}", user.name, kind.name()))
}

/// Returns the secret in a file, or `None` if the file is missing or empty.
pub(super) fn read_secret(path: &Path) -> Result<Option<String>> {
    let content = read_if_exists(path)?.unwrap_or_default();
    let text = String::from_utf8_lossy(&content);
    let secret = text.trim_end_matches(['\r', '\n']);
    Ok((!secret.is_empty()).then(|| secret.to_owned()))
}

pub(super) fn write_secret(path: &Path, secret: &str) -> Result<()> {
    write_atomically(path, format!("{secret}\n").as_bytes(), SECRET_MODE)
}
