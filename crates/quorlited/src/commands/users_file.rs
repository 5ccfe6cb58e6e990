//! Edits a users file in memory, for `quorlited user` and `quorlited setup`.
//!
//! The file belongs to the operator, and nodes of an older release may read it. An edit therefore keeps the text of all
//! other entries and the unknown fields of the edited entry, and writes only the fields that [`auth::users`] describes.
//!
//! A token rotation needs no additional state. A user can have several tokens, and a new token is appended to the file,
//! so the user's last token is the newest.

use std::collections::{BTreeMap, HashSet};
use std::fmt;

use anyhow::{Context, Result, anyhow, bail, ensure};
use auth::users::{self, Users, WILDCARD_USER};
use auth::{Permission, Permissions};
use jiff::civil::Date;
use ring::hmac::{HMAC_SHA256, Key};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum SecretKind {
    /// Many of rqlite's client libraries cannot send a token.
    Password,
    /// libSQL's drivers cannot send a password.
    Token,
}

impl SecretKind {
    /// Returns the word for this kind in messages, which is also the extension of the secret's file.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::Token => "token",
        }
    }
}

/// A password or a token in plaintext.
#[derive(Clone)]
pub(super) struct Secret {
    pub kind: SecretKind,
    pub value: String,
}

impl Secret {
    pub(super) fn generate(kind: SecretKind) -> Result<Self> {
        let value = users::generate_token()?;
        Ok(Self { kind, value })
    }
}

/// What an edit has done to a user.
pub(super) enum UserChange {
    /// Only the user `*` has no secret.
    Added(Option<Secret>),
    Rotated(Secret),
    DroppedTokens {
        count: usize,
    },
    Removed,
}

impl UserChange {
    pub(super) fn new_secret(&self) -> Option<&Secret> {
        match self {
            Self::Added(secret) => secret.as_ref(),
            Self::Rotated(secret) => Some(secret),
            Self::DroppedTokens { .. } | Self::Removed => None,
        }
    }
}

/// The entries of a users file, in order. `Display` formats the file's content.
#[derive(Default)]
pub(super) struct UsersFile {
    entries: Vec<UserEntry>,
    /// The text after the list, which nodes ignore.
    trailer: String,
}

impl UsersFile {
    /// Splits `text` into entries. Does not validate their fields, so that an edit can repair an invalid entry.
    pub(super) fn parse(text: &str) -> Result<Self> {
        let mut lists = serde_json::Deserializer::from_str(text).into_iter::<Vec<&RawValue>>();
        // Do not use serde's messages, because they may quote a password.
        let list = lists.next().context("file is empty")?.map_err(|error| {
            anyhow!(
                "invalid JSON list of users at line {}, column {}",
                error.line(),
                error.column()
            )
        })?;
        let mut entries = Vec::new();
        for (index, raw) in list.into_iter().enumerate() {
            let text = raw.get().to_owned();
            let fields =
                serde_json::from_str(&text).map_err(|_| anyhow!("entry {} is not a JSON object", index + 1))?;
            entries.push(UserEntry { text, fields });
        }
        let trailer = text[lists.byte_offset()..].trim_end().to_owned();
        Ok(Self { entries, trailer })
    }

    /// Returns the entries that no later entry replaces.
    pub(super) fn list_effective_entries(&self) -> Vec<&UserEntry> {
        let mut keys = HashSet::new();
        let mut effective = Vec::from_iter(self.entries.iter().rev().filter(|entry| keys.insert(entry.key())));
        effective.reverse();
        effective
    }

    /// Returns the entry of a user's password, or of the user's newest token.
    pub(super) fn find_entry(&self, name: &str, kind: SecretKind) -> Option<&UserEntry> {
        self.entries.iter().rfind(|entry| entry.matches(name, kind))
    }

    /// Adds a user, or gives a user the other kind of secret.
    pub(super) fn add_entry(&mut self, mut entry: UserEntry, secret: Option<Secret>) -> Result<UserChange> {
        let name = entry.name();
        if let Some(secret) = &secret {
            ensure!(
                self.find_entry(&name, secret.kind).is_none(),
                "user {name} already has a {}; to replace it, run `quorlited user rotate`",
                secret.kind.name()
            );
            // An administrator may join too, but is rarely the user of `-join-as`.
            if secret.kind == SecretKind::Password
                && entry
                    .permission_names()
                    .iter()
                    .any(|name| name != "all" && allows_joining(name))
            {
                entry.set_field("password", secret.value.as_str())?;
            } else {
                entry.set_hash(secret)?;
            }
        } else {
            ensure!(
                !self.has_user(&name),
                "user {name} already exists; to change its permissions, edit the users file"
            );
        }
        self.entries.push(entry);
        Ok(UserChange::Added(secret))
    }

    /// Removes a user's password and all of the user's tokens.
    pub(super) fn remove_user(&mut self, name: &str) -> Result<UserChange> {
        self.require_user(name)?;
        self.revoke_entries(|entry| entry.name() == name)?;
        Ok(UserChange::Removed)
    }

    /// Returns the kind of a user's secret. Fails if the user has both kinds.
    pub(super) fn find_only_kind(&self, name: &str) -> Result<SecretKind> {
        match (
            self.find_entry(name, SecretKind::Password),
            self.find_entry(name, SecretKind::Token),
        ) {
            (Some(_), Some(_)) => bail!("user {name} has a password and a token; add --password or --token"),
            (None, Some(_)) => Ok(SecretKind::Token),
            (_, None) => Ok(SecretKind::Password),
        }
    }

    /// Replaces a user's password. A plaintext password stays in plaintext if `-join-as` may depend on it.
    pub(super) fn replace_password(&mut self, name: &str, password: Secret) -> Result<UserChange> {
        self.require_entry(name, SecretKind::Password)?;
        for entry in self
            .entries
            .iter_mut()
            .filter(|entry| entry.matches(name, SecretKind::Password))
        {
            if entry.field("password_hash").is_null()
                && entry.permission_names().iter().any(|name| allows_joining(name))
            {
                entry.set_field("password", password.value.as_str())?;
            } else {
                entry.set_hash(&password)?;
            }
        }
        Ok(UserChange::Rotated(password))
    }

    /// Adds a token with the access rights of the user's other tokens. Without `expires`, it inherits the expiry date.
    pub(super) fn add_next_token(&mut self, name: &str, token: Secret, expires: Option<Date>) -> Result<UserChange> {
        let mut entry = self.require_newest_token(name)?.clone();
        if let Some(date) = expires {
            entry.set_field("expires", date.to_string())?;
        }
        ensure!(
            !entry.is_expired(),
            "the token of {name} has expired; set the new token's last day with --token --expires DATE"
        );
        entry.set_hash(&token)?;
        self.entries.push(entry);
        Ok(UserChange::Rotated(token))
    }

    /// Removes all of a user's tokens except the newest.
    pub(super) fn drop_old_tokens(&mut self, name: &str) -> Result<UserChange> {
        const HINT: &str = "first add a new token by running this command with --token instead of --drop-old";
        let newest = self.require_newest_token(name)?;
        ensure!(!newest.is_expired(), "the newest token of {name} has expired; {HINT}");
        let kept_hash = newest.token_hash();
        let count =
            self.revoke_entries(|entry| entry.matches(name, SecretKind::Token) && entry.token_hash() != kept_hash)?;
        ensure!(
            count > 0,
            "user {name} has only one token, which stays valid; to replace it, {HINT}"
        );
        Ok(UserChange::DroppedTokens { count })
    }

    /// Removes the selected entries, and returns their number. Fails if one of their tokens would stay valid.
    fn revoke_entries(&mut self, is_selected: impl Fn(&UserEntry) -> bool) -> Result<usize> {
        let (revoked, kept): (Vec<_>, Vec<_>) = self.entries.iter().cloned().partition(is_selected);
        let revoked_keys: HashSet<_> = revoked.iter().map(UserEntry::key).collect();
        if let Some(other) = kept.iter().find(|other| revoked_keys.contains(&other.key())) {
            bail!(
                "user {} has the same token, so the token would stay valid; delete one of its entries from the users file",
                other.name()
            );
        }
        self.entries = kept;
        Ok(revoked.len())
    }

    fn has_user(&self, name: &str) -> bool {
        self.entries.iter().any(|entry| entry.name() == name)
    }

    fn require_user(&self, name: &str) -> Result<()> {
        ensure!(
            self.has_user(name),
            "user {name} does not exist; `quorlited user list` shows all users"
        );
        Ok(())
    }

    fn require_entry(&self, name: &str, kind: SecretKind) -> Result<&UserEntry> {
        self.require_user(name)?;
        self.find_entry(name, kind)
            .with_context(|| format!("user {name} has no {}", kind.name()))
    }

    /// Fails if the user's tokens differ in their access rights, because such tokens do not replace each other.
    fn require_newest_token(&self, name: &str) -> Result<&UserEntry> {
        let newest = self.require_entry(name, SecretKind::Token)?;
        for token in self
            .entries
            .iter()
            .filter(|entry| entry.matches(name, SecretKind::Token))
        {
            ensure!(
                token.field("perms") == newest.field("perms") && token.field("tables") == newest.field("tables"),
                "the tokens of {name} differ in \"perms\" or \"tables\"; in the users file, make these fields equal, or \
                 give each token its own username"
            );
            ensure!(
                token.rejects_schema_changes() == newest.rejects_schema_changes(),
                "the tokens of {name} differ in \"no_schema_changes\"; in the users file, make this field equal, or give \
                 each token its own username"
            );
        }
        Ok(newest)
    }
}

impl fmt::Display for UsersFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = Vec::from_iter(self.entries.iter().map(|entry| format!("\n  {}", entry.text)));
        writeln!(formatter, "[{}\n]{}", lines.join(","), self.trailer)
    }
}

/// Parses a users file exactly as a node does.
pub(super) fn validate_users(text: &str) -> Result<Users> {
    // The parsed users check only the operator's own secrets, so the key does not matter.
    Users::parse(text.as_bytes(), Key::new(HMAC_SHA256, &[])).map_err(anyhow::Error::msg)
}

fn allows_joining(permission_name: &str) -> bool {
    let permissions = Permissions::from_name(permission_name).unwrap_or_default();
    permissions.allows(Permission::Join) || permissions.allows(Permission::JoinReadReplica)
}

/// An entry of the users file.
#[derive(Clone, Default)]
pub(super) struct UserEntry {
    /// The entry exactly as it is written.
    text: String,
    fields: BTreeMap<String, Box<RawValue>>,
}

impl UserEntry {
    pub(super) fn new(name: &str, permissions: &[impl AsRef<str>]) -> Result<Self> {
        let mut entry = Self::default();
        entry.set_field("username", name)?;
        entry.set_field("perms", Vec::<&str>::from_iter(permissions.iter().map(AsRef::as_ref)))?;
        Ok(entry)
    }

    /// Returns the value of a field, or null if the field is missing.
    pub(super) fn field(&self, name: &str) -> Value {
        let value = self
            .fields
            .get(name)
            .and_then(|raw| serde_json::from_str(raw.get()).ok());
        value.unwrap_or_default()
    }

    pub(super) fn set_field(&mut self, name: &str, value: impl Into<Value>) -> Result<()> {
        self.fields.insert(name.to_owned(), to_raw_value(&value.into())?);
        self.text = serde_json::to_string(&self.fields)?;
        Ok(())
    }

    pub(super) fn name(&self) -> String {
        self.field("username").as_str().unwrap_or_default().to_owned()
    }

    /// Returns `None` for the user `*`.
    pub(super) fn kind(&self) -> Option<SecretKind> {
        match self.token_hash() {
            _ if self.name() == WILDCARD_USER => None,
            Some(_) => Some(SecretKind::Token),
            None => Some(SecretKind::Password),
        }
    }

    pub(super) fn permission_names(&self) -> Vec<String> {
        serde_json::from_value(self.field("perms")).unwrap_or_default()
    }

    pub(super) fn rejects_schema_changes(&self) -> bool {
        self.field("no_schema_changes") == true
    }

    pub(super) fn forbid_schema_changes(&mut self) -> Result<()> {
        self.set_field("no_schema_changes", true)
    }

    fn token_hash(&self) -> Option<String> {
        self.field("token_hash").as_str().map(str::to_ascii_lowercase)
    }

    fn matches(&self, name: &str, kind: SecretKind) -> bool {
        self.name() == name && self.kind() == Some(kind)
    }

    /// A node ignores an entry if a later one has the same key.
    fn key(&self) -> (Option<SecretKind>, String) {
        match (self.kind(), self.token_hash()) {
            (kind @ Some(SecretKind::Token), Some(hash)) => (kind, hash),
            (kind, _) => (kind, self.name()),
        }
    }

    pub(super) fn is_expired(&self) -> bool {
        let last_day = self
            .field("expires")
            .as_str()
            .and_then(|date| date.parse::<Date>().ok());
        last_day.is_some_and(|day| day < common::utc::today())
    }

    fn set_hash(&mut self, secret: &Secret) -> Result<()> {
        self.fields.remove("password");
        match secret.kind {
            SecretKind::Password => self.set_field("password_hash", users::hash_password(&secret.value)?),
            SecretKind::Token => self.set_field("token_hash", users::hash_token(&secret.value)),
        }
    }
}
