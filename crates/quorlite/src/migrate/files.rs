//! Finds the migration files in a directory, and splits them into statements.
//!
//! | Layout | Files | Name | Order |
//! | --- | --- | --- | --- |
//! | plain | `2_add_email.sql` | `2_add_email` | by leading number |
//! | Prisma | `20260301120000_init/migration.sql` | `20260301120000_init` | by leading number |
//! | drizzle-kit | `0000_init.sql` and `meta/_journal.json` | `0000_init` | as in the journal |

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use common::pg_dump;
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use sql_syntax::{Control, Setting, StatementKind};

/// The comments that mark the start of a down migration (the part of a file that reverts the migration) in the tools
/// goose, dbmate and sql-migrate.
const DOWN_MIGRATION_MARKERS: [&str; 3] = ["-- +goose down", "-- migrate:down", "-- +migrate down"];

/// A migration file.
pub struct Migration {
    /// The key of the migration in the history table.
    pub name: String,
    pub path: PathBuf,
    /// The SHA-256 hash of the file, in hexadecimal.
    pub checksum: String,
    text: String,
}

/// Reads the migrations in `directory`, in the order in which they must be applied.
///
/// # Errors
///
/// Fails if there are no migrations, if their order is undefined, or if a file is unreadable or not UTF-8.
pub fn read_migrations(directory: &Path) -> anyhow::Result<Vec<Migration>> {
    let journal = directory.join("meta/_journal.json");
    let files = if journal.exists() {
        list_journal_entries(directory, &journal).with_context(|| journal.display().to_string())?
    } else {
        list_numbered_files(directory)?
    };
    ensure!(
        !files.is_empty(),
        "{}: no migrations found; expected files such as 1_init.sql or 1_init/migration.sql",
        directory.display()
    );
    let mut migrations: Vec<Migration> = Vec::new();
    for (name, path) in files {
        ensure!(
            migrations.iter().all(|other| other.name != name),
            "two migrations are named {name}; rename one of them"
        );
        let bytes = fs::read(&path).with_context(|| path.display().to_string())?;
        ensure!(
            !pg_dump::is_dump(&bytes),
            "{}: {}",
            path.display(),
            pg_dump::REJECTION_MESSAGE
        );
        let text = String::from_utf8(bytes).with_context(|| format!("{}: invalid UTF-8", path.display()))?;
        let checksum = hex::encode(digest(&SHA256, text.as_bytes()));
        migrations.push(Migration {
            name,
            path,
            checksum,
            text,
        });
    }
    Ok(migrations)
}

fn list_journal_entries(directory: &Path, journal: &Path) -> anyhow::Result<Vec<(String, PathBuf)>> {
    #[derive(Deserialize)]
    struct Journal {
        entries: Vec<Entry>,
    }
    #[derive(Deserialize)]
    struct Entry {
        tag: String,
    }
    let journal: Journal = serde_json::from_slice(&fs::read(journal)?)?;
    let locate = |Entry { tag }| (tag.clone(), directory.join(tag + ".sql"));
    Ok(journal.entries.into_iter().map(locate).collect())
}

fn list_numbered_files(directory: &Path) -> anyhow::Result<Vec<(String, PathBuf)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).with_context(|| directory.display().to_string())? {
        let path = entry?.path();
        let file_name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let nested = path.join("migration.sql");
        let (name, path) = match file_name.strip_suffix(".sql") {
            _ if file_name.starts_with('.') || file_name.ends_with(".down.sql") => continue,
            _ if nested.exists() => (file_name.as_str(), nested),
            Some(name) => (name, path),
            None => continue,
        };
        let digits = name.split(|next: char| !next.is_ascii_digit()).next();
        let Some(number) = digits.and_then(|digits| digits.parse::<u128>().ok()) else {
            bail!(
                "{}: the name of a migration must start with a number, which determines its order",
                path.display()
            );
        };
        files.push((number, name.to_owned(), path));
    }
    files.sort();
    Ok(files.into_iter().map(|(_, name, path)| (name, path)).collect())
}

impl Migration {
    /// Returns the statements to execute, each with its line number. Omits BEGIN, COMMIT and `PRAGMA foreign_keys`,
    /// because the whole file runs in one transaction with foreign keys off.
    ///
    /// # Errors
    ///
    /// Fails if the file contains a down migration, a ROLLBACK or a savepoint statement. Also fails if it contains a
    /// NUL character, because SQLite would silently ignore the text after it.
    pub fn statements(&self) -> anyhow::Result<Vec<(usize, &str)>> {
        let path = self.path.display();
        let text = self.text.trim_start_matches('\u{feff}');
        ensure!(
            !text.contains('\0'),
            "{path}: the file contains a NUL character; save it as UTF-8"
        );
        let is_down_marker = |comment: &str| {
            DOWN_MIGRATION_MARKERS
                .iter()
                .any(|marker| comment.to_lowercase().starts_with(marker))
        };
        ensure!(
            !sql_syntax::lex(text).any(|token| token.kind.is_blank() && is_down_marker(token.text)),
            "{path}: the file contains a down migration, which would be executed too; move it to a .down.sql file"
        );
        let mut statements = Vec::new();
        let mut line = 1;
        let mut counted = 0;
        for statement in sql_syntax::split_statements(text) {
            let statement = sql_syntax::tokenize(statement).rest();
            let offset = statement.as_ptr().addr() - text.as_ptr().addr();
            line += text[std::mem::replace(&mut counted, offset)..offset]
                .matches('\n')
                .count();
            match sql_syntax::classify(statement) {
                StatementKind::Control(Control::Begin(_) | Control::Commit)
                | StatementKind::Set(Setting::ForeignKeys, _) => {}
                StatementKind::Control(_) => bail!("{path}:{line}: a migration cannot use ROLLBACK or savepoints"),
                _ => statements.push((line, statement)),
            }
        }
        Ok(statements)
    }
}
