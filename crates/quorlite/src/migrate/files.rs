//! Finds the migration files in a directory, and splits them into statements.
//!
//! | Layout | Files | Name | Order |
//! | --- | --- | --- | --- |
//! | plain | `2_add_email.sql` | `2_add_email` | by leading number |
//! | Prisma | `20260301120000_init/migration.sql` | `20260301120000_init` | by leading number |
//! | drizzle-kit | `0000_init.sql` and `meta/_journal.json` | `0000_init` | as in the journal |

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use common::{pg_dump, text};
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use sql_syntax::{Control, ScriptError, ScriptKind, ScriptScanner, Setting, StatementKind};

use crate::migrate::down::{self, Direction};

/// A migration file.
pub struct Migration {
    /// The key of the migration in the history table.
    pub name: String,
    pub path: PathBuf,
    /// The SHA-256 hash of `text`, in hexadecimal.
    pub checksum: String,
    /// The hashes of the file's own bytes and of its other usual forms, any of which release 0.3.0 may have recorded.
    earlier_checksums: [String; 4],
    /// The content, without a byte order mark and with LF in place of CR LF.
    text: String,
    direction: Direction,
}

/// Reads the migrations in `directory`, in the order in which they must be applied.
///
/// # Errors
///
/// Fails if there are no migrations, if their order is undefined, or if a file is unreadable or malformed.
pub fn read_migrations(directory: &Path) -> anyhow::Result<Vec<Migration>> {
    let journal = directory.join("meta/_journal.json");
    let files = if journal.exists() {
        list_journal_entries(directory, &journal).with_context(|| journal.display().to_string())?
    } else {
        list_numbered_files(directory)?
    };
    let mut migrations: Vec<Migration> = Vec::new();
    let names = Vec::from_iter(files.iter().map(|(name, _)| name.clone()));
    for (name, path) in files {
        // A journal lists no down migrations.
        let direction = if journal.exists() {
            Direction::Up
        } else {
            down::classify_name(&name, &names)
        };
        if direction == Direction::Down {
            continue;
        }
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
        let text = text::decode(&bytes).with_context(|| path.display().to_string())?;
        let text = text.replace("\r\n", "\n");
        let windows_text = text.replace('\n', "\r\n");
        let mark = "\u{feff}".as_bytes();
        migrations.push(Migration {
            name,
            path,
            checksum: hash(&[text.as_bytes()]),
            earlier_checksums: [
                hash(&[&bytes]),
                hash(&[mark, text.as_bytes()]),
                hash(&[windows_text.as_bytes()]),
                hash(&[mark, windows_text.as_bytes()]),
            ],
            text,
            direction,
        });
    }
    ensure!(
        !migrations.is_empty(),
        "{}: no migrations found; expected files such as 1_init.sql or 1_init/migration.sql",
        directory.display()
    );
    Ok(migrations)
}

fn hash(parts: &[&[u8]]) -> String {
    hex::encode(digest(&SHA256, &parts.concat()))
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
    let journal: Journal = serde_json::from_str(&text::read_file(journal)?)?;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let is_listed = journal
            .entries
            .iter()
            .any(|entry| path.ends_with(format!("{}.sql", entry.tag)));
        if !is_listed && path.extension().is_some_and(|extension| extension == "sql") {
            writeln!(
                io::stderr(),
                "warning: ignoring {}, because the journal does not list it",
                path.display()
            )?;
        }
    }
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
            _ if file_name.starts_with('.') || down::has_down_extension(&file_name) => continue,
            _ if nested.exists() => (file_name.as_str(), nested),
            Some(name) => (name, path),
            None => {
                check_ignored_file(&path, &file_name)?;
                continue;
            }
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

/// Fails if a file or directory that is not a migration was probably meant to be one, e.g. `2_tags.sql.txt`. Warns about
/// any other numbered file, such as an editor's backup.
fn check_ignored_file(path: &Path, file_name: &str) -> anyhow::Result<()> {
    if !file_name.starts_with(|first: char| first.is_ascii_digit()) {
        return Ok(());
    }
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    ensure!(
        !path.is_dir() && !["", "sql", "txt"].contains(&extension.trim()),
        "{} looks like a migration, but is neither NAME.sql nor NAME/migration.sql; rename it, or move it out of the directory",
        path.display()
    );
    Ok(writeln!(
        io::stderr(),
        "warning: ignoring {}, because its name does not end with .sql",
        path.display()
    )?)
}

impl Migration {
    /// Returns whether `checksum` was recorded for this content, whatever its line ends and byte order mark were.
    pub fn has_checksum(&self, checksum: &str) -> bool {
        // A file that one database has recorded as empty needs a comment before it can be applied to another one.
        let is_for_empty_file = || {
            ["", "\n", "\r\n"]
                .iter()
                .any(|text| hash(&[text.as_bytes()]) == checksum)
        };
        self.checksum == checksum
            || self.earlier_checksums.iter().any(|earlier| earlier == checksum)
            || sql_syntax::tokenize(&self.text).is_at_end() && is_for_empty_file()
    }

    /// Returns the statements to execute, each with its line number. Omits BEGIN, COMMIT and `PRAGMA foreign_keys`,
    /// because the whole file runs in one transaction with foreign keys off.
    ///
    /// # Errors
    ///
    /// Fails if the file is empty or malformed, or contains a down migration, a ROLLBACK or a savepoint statement.
    pub fn statements(&self) -> anyhow::Result<Vec<(usize, &str)>> {
        let path = self.path.display();
        let text = self.text.as_str();
        ensure!(
            self.direction == Direction::Up,
            "{path} may revert the migration with the same number; if it does, name it NAME.down.sql, and otherwise give it a number of its own"
        );
        ensure!(
            !text.trim().is_empty(),
            "{path} is empty; save its statements, or add a comment if it is meant to do nothing"
        );
        let mut scanner = ScriptScanner::default();
        let checked = scanner
            .push(text.as_bytes())
            .and_then(|()| scanner.finish(ScriptKind::Migration));
        if let Err(ScriptError { line, problem }) = checked {
            bail!("{path}:{line}: {problem}");
        }
        let mut statements = Vec::new();
        let mut line = 1;
        let mut counted = 0;
        for (index, commented) in sql_syntax::split_statements(text).enumerate() {
            let statement = sql_syntax::tokenize(commented).rest();
            let offset = statement.as_ptr().addr() - text.as_ptr().addr();
            line += text[std::mem::replace(&mut counted, offset)..offset]
                .matches('\n')
                .count();
            ensure!(
                !down::starts_down_section(&commented[..commented.len() - statement.len()], index),
                "{path}:{line}: the comment above this line starts a down migration, which would be executed too; move it to a .down.sql file"
            );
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
