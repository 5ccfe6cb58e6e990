//! `quorlited user`, which manages the users in a users file or in a directory from `quorlited setup`.
//!
//! An edit locks the directory, validates the result as a node would, and replaces the file atomically. Standard output
//! receives only a generated secret, so that a script can store it, e.g. with `>app.token`.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, bail, ensure};
use auth::Permissions;
use auth::users::WILDCARD_USER;
use clap::builder::{NonEmptyStringValueParser, PossibleValuesParser};
use common::grants::TableAction;
use common::setup_directory::{DEFINITION_FILE, SERVICE_SETTINGS_FILE};
use common::terminal::{format_columns, read_password};
use jiff::civil::Date;
use serde_json::{Value, json};

use super::files::{
    is_setup_directory, lock_directory, parent_directory, read_text, resolve_links, write_keeping_access,
};
use super::setup::{self, NODE_USER, USERS_FILE};
use super::users_file::{Secret, SecretKind, UserChange, UserEntry, UsersFile, validate_users};
use crate::process::file_error;

/// A subcommand of `quorlited user`.
#[derive(Debug, clap::Subcommand)]
pub enum UserCommand {
    /// Add a user, and print its generated password or token.
    Add(AddArguments),
    /// List the users and their permissions.
    List {
        /// A users file (-auth), or a directory from `quorlited setup`.
        path: PathBuf,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove a user, with its password and all of its tokens.
    Remove(UserArguments),
    /// Replace a user's password, or rotate its token in two steps.
    Rotate(RotateArguments),
}

/// The user that a subcommand changes.
#[derive(Debug, clap::Args)]
pub struct UserArguments {
    /// A users file (-auth), or a directory from `quorlited setup`.
    path: PathBuf,
    /// The username.
    name: String,
}

/// The arguments of `quorlited user add`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Creates the users file if it does not exist. The user '*' has no secret, and its permissions apply to every client."
)]
pub struct AddArguments {
    #[command(flatten)]
    user: UserArguments,
    /// Comma-separated permissions.
    #[arg(long, required_unless_present = "grant", value_delimiter = ',', value_parser = PossibleValuesParser::new(Permissions::names()))]
    perms: Vec<String>,
    /// Restrict the permissions query and execute to these comma-separated tables.
    #[arg(long, value_delimiter = ',', value_parser = NonEmptyStringValueParser::new())]
    tables: Vec<String>,
    /// Allow only select, insert, update or delete on a table, e.g. reading:insert; comma-separated or repeated.
    #[arg(long, value_name = "TABLE:ACTION", value_delimiter = ',', value_parser = parse_grant)]
    grant: Vec<String>,
    /// Reject this user's writes if they change the schema, e.g. DROP TABLE; the user can still delete every row.
    #[arg(long)]
    no_schema_changes: bool,
    #[command(flatten)]
    secret: SecretArguments,
}

/// The arguments of `quorlited user rotate`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "A new password replaces the old password at once. A new token is added, and the old token stays valid: switch your
clients to the new token, and then run the command again with --drop-old."
)]
pub struct RotateArguments {
    #[command(flatten)]
    user: UserArguments,
    #[command(flatten)]
    secret: SecretArguments,
    /// Generate a password; needed only if the user also has a token.
    #[arg(long, conflicts_with_all = ["token", "expires", "password_stdin"])]
    password: bool,
    /// Revoke all of the user's tokens except the newest.
    #[arg(long, conflicts_with_all = ["token", "expires", "password", "password_stdin"])]
    drop_old: bool,
}

#[derive(Debug, clap::Args)]
struct SecretArguments {
    /// Generate an API token.
    #[arg(long)]
    token: bool,
    /// The last day on which the token is valid, in UTC, e.g. 2030-12-31.
    #[arg(long, value_name = "DATE", requires = "token", value_parser = parse_last_day)]
    expires: Option<Date>,
    /// Read a password from standard input, or prompt for it, instead of generating one.
    #[arg(long, conflicts_with_all = ["token", "expires"])]
    password_stdin: bool,
}

impl SecretArguments {
    /// Returns the secret that the options select, if any. A prompt can take long, so call this before locking.
    fn obtain_secret(&self) -> Result<Option<Secret>> {
        if self.password_stdin {
            let value = read_password("Password: ")?;
            ensure!(!value.is_empty(), "no password on standard input");
            return Ok(Some(Secret {
                kind: SecretKind::Password,
                value,
            }));
        }
        self.token.then(|| Secret::generate(SecretKind::Token)).transpose()
    }
}

fn parse_grant(text: &str) -> Result<String, &'static str> {
    let grant = TableAction::parse_grant(text).map(|_| text.to_owned());
    grant.ok_or("expected a table, a colon, and select, insert, update or delete")
}

fn parse_last_day(text: &str) -> Result<Date, &'static str> {
    match Date::strptime("%Y-%m-%d", text) {
        Ok(day) if day >= common::utc::today() => Ok(day),
        Ok(_) => Err("the date is in the past"),
        Err(_) => Err("expected a date such as 2030-12-31"),
    }
}

/// Runs a subcommand, and prints its result.
pub(super) fn run(command: &UserCommand) -> Result<()> {
    let (user, secret_arguments, change) = match command {
        UserCommand::List { path, json } => {
            let users = list_users(path)?;
            let text = if *json {
                Value::Array(users).to_string()
            } else {
                format_table(&users)
            };
            return Ok(writeln!(io::stdout(), "{text}")?);
        }
        UserCommand::Remove(user) => return remove_user(user),
        UserCommand::Add(arguments) => (&arguments.user, &arguments.secret, add_user(arguments)?),
        UserCommand::Rotate(arguments) => (&arguments.user, &arguments.secret, rotate_secret(arguments)?),
    };
    let Some(secret) = change.new_secret() else {
        return Ok(());
    };
    // The nodes read their own password from the users file.
    if secret_arguments.password_stdin || (is_node_user(user) && secret.kind == SecretKind::Password) {
        return Ok(());
    }
    writeln!(io::stdout(), "{}", secret.value).map_err(|error| {
        anyhow!("the new secret was saved, but could not be printed: {error}; replace it with `quorlited user rotate`")
    })
}

fn is_node_user(user: &UserArguments) -> bool {
    user.name == NODE_USER && is_setup_directory(&user.path)
}

fn add_user(arguments: &AddArguments) -> Result<UserChange> {
    let name = &arguments.user.name;
    // In HTTP Basic authentication, the username ends at the first colon (RFC 7617, §2).
    ensure!(
        !name.is_empty() && !name.contains(|c: char| c == ':' || c.is_control()),
        "a username must not be empty, or contain a colon or a control character"
    );
    let mut permissions = [arguments.perms.as_slice(), &arguments.grant].concat();
    // A node of release 0.3.0 would apply `execute` to every table.
    if !arguments.tables.is_empty() && permissions.extract_if(.., |name| name == "execute").count() > 0 {
        for table in &arguments.tables {
            permissions.extend(TableAction::WRITES.map(|action| format!("{table}:{}", action.name())));
        }
    }
    let mut entry = UserEntry::new(name, &permissions)?;
    if !arguments.tables.is_empty() {
        entry.set_field("tables", arguments.tables.clone())?;
    }
    if arguments.no_schema_changes {
        entry.forbid_schema_changes()?;
    }
    if let Some(date) = arguments.secret.expires {
        entry.set_field("expires", date.to_string())?;
    }
    let secret = match (name.as_str(), arguments.secret.obtain_secret()?) {
        (WILDCARD_USER, Some(_)) => bail!("user * applies to every client, and cannot have a password or a token"),
        (WILDCARD_USER, None) => None,
        (_, Some(secret)) => Some(secret),
        (_, None) => Some(Secret::generate(SecretKind::Password)?),
    };
    edit_user(&arguments.user, MissingFile::Create, |file| {
        file.add_entry(entry, secret)
    })
}

fn remove_user(user: &UserArguments) -> Result<()> {
    ensure!(
        !is_node_user(user),
        "user {NODE_USER} cannot be removed, because nodes need it to join the cluster"
    );
    edit_user(user, MissingFile::Reject, |file| file.remove_user(&user.name)).map(drop)
}

fn rotate_secret(arguments: &RotateArguments) -> Result<UserChange> {
    let name = &arguments.user.name;
    let selected = arguments.secret.obtain_secret()?;
    edit_user(&arguments.user, MissingFile::Reject, |file| {
        if arguments.drop_old {
            return file.drop_old_tokens(name);
        }
        let secret = match selected {
            Some(secret) => secret,
            None if arguments.password => Secret::generate(SecretKind::Password)?,
            None => Secret::generate(file.find_only_kind(name)?)?,
        };
        match secret.kind {
            SecretKind::Password => file.replace_password(name, secret),
            SecretKind::Token => file.add_next_token(name, secret, arguments.secret.expires),
        }
    })
}

/// What an edit does if the users file is missing or empty.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MissingFile {
    Create,
    Reject,
}

/// Applies `edit` to the users file, and reports the change on standard error.
fn edit_user(
    user: &UserArguments,
    missing: MissingFile,
    edit: impl FnOnce(&mut UsersFile) -> Result<UserChange>,
) -> Result<UserChange> {
    let path = find_users_file(&user.path)?;
    let target = resolve_links(&path)?;
    let setup_dir = user.path.is_dir().then_some(user.path.as_path());
    if setup_dir.is_none() {
        // A symbolic link can lead into a setup directory, or out of it.
        reject_file_of_setup(&path)?;
        reject_file_of_setup(&target)?;
    }
    // The file itself cannot be locked, because every edit replaces it.
    let _lock = lock_directory(setup_dir.unwrap_or(parent_directory(&target)))?;
    let is_empty = !target.exists() || read_text(&target)?.is_empty();
    let is_new = is_empty && missing == MissingFile::Create && setup_dir.is_none();
    let mut file = if is_new {
        UsersFile::default()
    } else {
        read_users_file(&path)?
    };
    let had_administrator = has_administrator(&file);
    let change = edit(&mut file)?;
    let text = file.to_string();
    let users = validate_users(&text).map_err(file_error("update", &path))?;
    if matches!(change, UserChange::Added(_)) {
        users.check_withheld_permissions(&user.name)?;
    }

    let mut report = describe_change(&file, &user.name, &change);
    if let Some(dir) = setup_dir {
        report = setup::apply_user_change(dir, text, &user.name, &change)?.format(report);
    } else {
        write_keeping_access(&target, text.as_bytes())?;
        if is_new {
            report += &format!("\ncreated the users file {}", path.display());
        } else if target.with_file_name(SERVICE_SETTINGS_FILE).exists() {
            report +=
                "\nwarning: the next copy from the setup directory overwrites this file; change the user there too";
        }
    }
    if let Some(warning) = find_access_warning(&file, user, &change) {
        report += &format!("\nwarning: {warning}");
    } else if had_administrator && !has_administrator(&file) {
        report += "\nwarning: no administrator remains; add one with `quorlited user add` and --perms all";
    }
    // The new secret must be printed even if standard error is closed.
    let _ = writeln!(io::stderr(), "{report}");
    Ok(change)
}

fn has_administrator(file: &UsersFile) -> bool {
    let is_administrator =
        |entry: &UserEntry| !entry.is_expired() && entry.permission_names().iter().any(|name| name == "all");
    file.list_effective_entries().into_iter().any(is_administrator)
}

/// Returns a warning if `change`, which `file` includes, allows much less or much more access than it seems to.
fn find_access_warning(file: &UsersFile, user: &UserArguments, change: &UserChange) -> Option<String> {
    match change {
        UserChange::Removed
            if file
                .list_effective_entries()
                .iter()
                .all(|entry| entry.name() == WILDCARD_USER) =>
        {
            Some("no user remains, so no client can log in; add one with `quorlited user add`".to_owned())
        }
        UserChange::Removed if user.name == WILDCARD_USER && is_setup_directory(&user.path) => Some(format!(
            "health checks without credentials will fail; to allow them, run `quorlited user add {} '*' --perms ready`",
            user.path.display()
        )),
        UserChange::Added(Some(secret)) => {
            let entry = file.find_entry(&user.name, secret.kind)?;
            let differs = |other: &&UserEntry| {
                other.name() == user.name && other.rejects_schema_changes() != entry.rejects_schema_changes()
            };
            file.list_effective_entries().iter().any(differs).then(|| {
                format!(
                    "--no-schema-changes restricts only one secret of {}, and not the other",
                    user.name
                )
            })
        }
        _ => None,
    }
}

fn find_users_file(path: &Path) -> Result<PathBuf> {
    if !path.is_dir() {
        return Ok(path.to_owned());
    }
    ensure!(
        is_setup_directory(path),
        "{} contains no {DEFINITION_FILE}; name a users file, or a directory from `quorlited setup`",
        path.display()
    );
    Ok(path.join(USERS_FILE))
}

/// Fails for a file in `shared` or `hosts` of a setup directory, because its other copies would not be updated.
fn reject_file_of_setup(path: &Path) -> Result<()> {
    let parent = parent_directory(path);
    let parent = fs::canonicalize(parent).map_err(file_error("open", parent))?;
    for dir in parent.ancestors().filter(|dir| is_setup_directory(dir)) {
        ensure!(
            parent != dir.join("shared") && !parent.starts_with(dir.join("hosts")),
            "{} is part of a setup directory; name {} instead, so that the files of all hosts are updated",
            path.display(),
            dir.display()
        );
    }
    Ok(())
}

fn read_users_file(path: &Path) -> Result<UsersFile> {
    UsersFile::parse(&read_text(path)?).map_err(file_error("parse", path))
}

fn describe_change(file: &UsersFile, name: &str, change: &UserChange) -> String {
    let mut text = match change {
        UserChange::Added(Some(secret)) => format!("added a {} for {name}", secret.kind.name()),
        UserChange::Added(None) => "added permissions for every client".to_owned(),
        UserChange::Rotated(secret) => match secret.kind {
            SecretKind::Password => format!("replaced the password of {name}"),
            SecretKind::Token => format!(
                "added a new token for {name}; the old token stays valid until it expires or you rotate with --drop-old"
            ),
        },
        UserChange::DroppedTokens { count: 1 } => format!("dropped 1 old token of {name}"),
        UserChange::DroppedTokens { count } => format!("dropped {count} old tokens of {name}"),
        UserChange::Removed => format!("removed user {name}"),
    };
    if let Some(entry) = change
        .new_secret()
        .and_then(|secret| file.find_entry(name, secret.kind))
    {
        if entry.field("password").is_string() {
            text += "\nnote: the password is stored in plaintext, because -join-as cannot use a hash";
        }
        if let (UserChange::Rotated(_), Value::String(date)) = (change, entry.field("expires")) {
            text += &format!("\nnote: the new token expires after {date}");
        }
    }
    text
}

/// Returns a JSON object without secrets for each entry that is in effect.
fn list_users(path: &Path) -> Result<Vec<Value>> {
    let path = find_users_file(path)?;
    let text = read_text(&path)?;
    validate_users(&text).map_err(file_error("parse", &path))?;
    let mut users = Vec::new();
    for entry in UsersFile::parse(&text)?.list_effective_entries() {
        users.push(json!({
            "username": entry.name(),
            "secret": entry.kind().map(SecretKind::name),
            "perms": entry.permission_names(),
            "tables": entry.field("tables"),
            "no_schema_changes": entry.rejects_schema_changes(),
            "expires": entry.field("expires"),
        }));
    }
    Ok(users)
}

fn format_table(users: &[Value]) -> String {
    let fields = ["username", "secret", "perms", "tables", "no_schema_changes", "expires"];
    let rows = users.iter().map(|user| {
        fields.map(|field| match field {
            "no_schema_changes" if user[field] == true => "no changes".to_owned(),
            _ => format_cell(&user[field]),
        })
    });
    format_columns(["USER", "SECRET", "PERMISSIONS", "TABLES", "SCHEMA", "EXPIRES"], rows).join("\n")
}

fn format_cell(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) if items.is_empty() => "(none)".to_owned(),
        Value::Array(items) => Vec::from_iter(items.iter().map(format_cell)).join(","),
        _ => String::new(),
    }
}
