//! Keeps the secrets in the directory `clients` consistent with `shared/users.json`.
//!
//! After the first run, only `quorlited user` changes users. `quorlited setup` reports a secret that is missing or
//! invalid, but never generates it again, so a user that was removed or rotated stays that way.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use auth::Credentials;
use auth::users::{self, CredentialLookup, Users, WILDCARD_USER};

use super::settings::{CLIENT_USERS, ClientUser, NODE_USER};
use super::summary::Summary;
use crate::commands::files::{
    SECRET_MODE, create_private_directory, read_if_exists, read_text, remove_durably, resolve_links, write_atomically,
    write_keeping_access,
};
use crate::commands::users_file::{Secret, SecretKind, UserChange, UserEntry, UsersFile, validate_users};
use crate::process::file_error;

pub(crate) const USERS_FILE: &str = "shared/users.json";

/// The users file and the clients' secrets, as they will be after [`Self::write`].
pub(super) struct ClusterCredentials {
    users_path: PathBuf,
    pub users_file: String,
    pub secrets: Vec<ClientSecret>,
    /// The files in `clients` that belong to a removed user.
    obsolete_paths: Vec<PathBuf>,
}

/// A password or a token that belongs in the directory `clients`.
pub(super) struct ClientSecret {
    pub user: &'static ClientUser,
    pub kind: SecretKind,
    /// The secret that is in the file now, if any.
    pub stored: Option<String>,
    replacement: Option<String>,
    path: PathBuf,
}

/// Creates the users of a new cluster: the clients, a user for the nodes, and anonymous health checks. Keeps the
/// secrets that an interrupted run has already written.
pub(super) fn create_users(dir: &Path) -> Result<()> {
    create_private_directory(&dir.join("clients"))?;
    let mut file = UsersFile::default();
    for ClientSecret {
        user,
        kind,
        stored,
        path,
        ..
    } in read_secrets(dir)?
    {
        let value = stored.map_or_else(users::generate_token, Ok)?;
        write_secret(&path, &value)?;
        let mut entry = UserEntry::new(user.name, user.permissions)?;
        if user.rejects_schema_changes {
            entry.forbid_schema_changes()?;
        }
        file.add_entry(entry, Some(Secret { kind, value }))?;
    }
    let node = UserEntry::new(NODE_USER, &["join", "join-read-replica"])?;
    file.add_entry(node, Some(Secret::generate(SecretKind::Password)?))?;
    file.add_entry(UserEntry::new(WILDCARD_USER, &["ready"])?, None)?;
    create_private_directory(&dir.join("shared"))?;
    write_atomically(&dir.join(USERS_FILE), file.to_string().as_bytes(), SECRET_MODE)
}

impl ClusterCredentials {
    pub(super) fn read(dir: &Path) -> Result<Self> {
        let users_path = dir.join(USERS_FILE);
        ensure!(
            users_path.exists(),
            "{} is missing; restore it, e.g. from users.json on one of the hosts",
            users_path.display()
        );
        Ok(Self {
            users_file: read_text(&users_path)?,
            users_path,
            secrets: read_secrets(dir)?,
            obsolete_paths: Vec::new(),
        })
    }

    /// Replaces the users file with `users_file`, which is the result of `change`, and updates the user's secrets.
    pub(super) fn apply_change(
        &mut self,
        users_file: String,
        name: &str,
        change: &UserChange,
        summary: &mut Summary,
    ) -> Result<()> {
        let old_users_file = std::mem::replace(&mut self.users_file, users_file);
        for secret in self.secrets.iter_mut().filter(|secret| secret.user.name == name) {
            let path = secret.path.display();
            match change {
                UserChange::Added(Some(new)) | UserChange::Rotated(new) if new.kind == secret.kind => {
                    secret.replacement = Some(new.value.clone());
                    summary.add_change(format!("{path}: the new {}", new.kind.name()));
                }
                // The newest token was added by hand, or by a command that was interrupted before it stored the token.
                UserChange::DroppedTokens { .. } if secret.kind == SecretKind::Token => ensure!(
                    secret.is_accepted(&validate_users(&self.users_file)?)
                        || !secret.is_accepted(&validate_users(&old_users_file)?),
                    "{path} is not the newest token of {name}, and would be revoked; first run this command with \
                     --token instead of --drop-old, and switch your clients to the new token"
                ),
                UserChange::Removed => {
                    secret.stored = None;
                    self.obsolete_paths
                        .extend([secret.path.with_extension("env"), secret.path.clone()]);
                }
                UserChange::Added(_) | UserChange::Rotated(_) | UserChange::DroppedTokens { .. } => {}
            }
        }
        Ok(())
    }

    /// Checks that nodes can start and join with the users file, and warns about secrets that do not match it.
    pub(super) fn check(&self, summary: &mut Summary) -> Result<()> {
        let users_path = self.users_path.display();
        let users = validate_users(&self.users_file).map_err(file_error("use", &self.users_path))?;
        ensure!(
            users::find_node_credentials(self.users_file.as_bytes(), NODE_USER)?.is_some(),
            "user \"{NODE_USER}\" is missing from {users_path}; nodes need this user to join the cluster"
        );
        let file = UsersFile::parse(&self.users_file)?;
        for secret in &self.secrets {
            let (path, name, kind) = (secret.path.display(), secret.user.name, secret.kind.name());
            let hint = format!("to get a new {kind}, run `quorlited user rotate` for {name} with --{kind}");
            summary.add_warning(match (file.find_entry(name, secret.kind), secret.value()) {
                (None, None) => continue,
                (Some(_), Some(_)) if secret.is_accepted(&users) => continue,
                (Some(_), Some(_)) => format!("{users_path} does not accept {path}; {hint}"),
                (Some(_), None) => format!("{path} is missing, but the {kind} has not been revoked; {hint}"),
                (None, Some(_)) => {
                    format!("{users_path} has no {kind} for {name}; restore the entry, or delete {path}")
                }
            });
        }
        Ok(())
    }

    /// Writes the users file first, so that `clients` never contains a secret that is not valid yet. If the command is
    /// interrupted, [`Self::check`] reports the outdated file.
    pub(super) fn write(&self, dir: &Path) -> Result<()> {
        if read_text(&self.users_path)? != self.users_file {
            write_keeping_access(&resolve_links(&self.users_path)?, self.users_file.as_bytes())?;
        }
        create_private_directory(&dir.join("clients"))?;
        for secret in &self.secrets {
            if let Some(value) = &secret.replacement {
                write_secret(&secret.path, value)?;
            }
        }
        self.obsolete_paths.iter().try_for_each(|path| remove_durably(path))
    }
}

impl ClientSecret {
    /// Returns the secret that the file will contain.
    pub(super) fn value(&self) -> Option<&str> {
        self.replacement.as_deref().or(self.stored.as_deref())
    }

    fn is_accepted(&self, users: &Users) -> bool {
        self.value().is_some_and(|value| match self.kind {
            SecretKind::Password => users
                .verify_password(&Credentials::user(self.user.name, value))
                .is_some(),
            SecretKind::Token => matches!(users.look_up(&Credentials::token(value)), CredentialLookup::Valid(_)),
        })
    }
}

fn read_secrets(dir: &Path) -> Result<Vec<ClientSecret>> {
    let mut secrets = Vec::new();
    for user in &CLIENT_USERS {
        for &kind in user.secret_kinds {
            let path = dir.join("clients").join(format!("{}.{}", user.name, kind.name()));
            secrets.push(ClientSecret {
                user,
                kind,
                stored: read_secret(&path)?,
                replacement: None,
                path,
            });
        }
    }
    Ok(secrets)
}

/// Returns the secret in a file, or `None` if the file is missing or empty.
fn read_secret(path: &Path) -> Result<Option<String>> {
    let content = read_if_exists(path)?.unwrap_or_default();
    let text = common::text::decode(&content).map_err(file_error("read", path))?;
    let secret = text.trim_end_matches(['\r', '\n']);
    Ok((!secret.is_empty()).then(|| secret.to_owned()))
}

fn write_secret(path: &Path, secret: &str) -> Result<()> {
    write_atomically(path, format!("{secret}\n").as_bytes(), SECRET_MODE)
}
