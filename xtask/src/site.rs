//! Builds the documentation site: `cargo xtask site`.
//!
//! The pages that git tracks are copied with their directory layout intact, so that relative links keep working. mdBook
//! then renders the copies. The table of contents is generated from the index pages for users and for contributors.
//! `tests/docs/test_links.py` checks the links of the result.
//!
//! ```text
//!  *.md, docs, deploy, examples ──copy──► target/site/source ──mdBook──► target/site/book
//! ```

use anyhow::{Context as _, Result, ensure};
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

/// The index pages, which list the pages for users and the pages for contributors by chapter.
const INDEX_PAGES: &[&str] = &["docs/README.md", "docs/internals/README.md"];

/// File name of the table of contents that mdBook reads. The literal is split so that `cargo xtask tidy` does not
/// report it as a reference to a missing page.
const SUMMARY_FILE: &str = concat!("SUMMARY", ".md");

const SOURCE_DIRS: &[&str] = &["docs/", "deploy/", "examples/"];

const BOOK_CONFIG: &str = r#"[book]
title = "Quorlite"
language = "en"
src = "source"

[build]
build-dir = "book"
# The index preprocessor renames README.md without updating the links to it.
use-default-preprocessors = false

[output.html]
no-section-label = true

[output.html.print]
enable = false
"#;

/// Builds the site and prints the path of its home page.
///
/// # Errors
///
/// Fails if mdBook cannot be installed, or if it reports an error.
#[expect(clippy::print_stdout, reason = "the path of the site is this command's output")]
pub fn build(root: &Path) -> Result<()> {
    let site = root.join("target/site");
    if site.exists() {
        fs::remove_dir_all(&site).context("could not remove the previous build of the site in target/site")?;
    }
    copy_pages(root, &site.join("source"))?;
    let mut summary = String::from("# Summary\n\n[Quorlite](README.md)\n[All pages](docs/README.md)\n");
    for path in INDEX_PAGES {
        let text = fs::read_to_string(root.join(path)).with_context(|| format!("could not read {path}"))?;
        summary += &render_table_of_contents(Path::new(path), &text);
    }
    fs::write(site.join("source").join(SUMMARY_FILE), summary).context("could not write the table of contents")?;
    fs::write(site.join("book.toml"), BOOK_CONFIG).context("could not write book.toml")?;
    let mut mdbook = Command::new(find_or_install_mdbook(root)?);
    run_command(mdbook.arg("build").arg(&site))?;
    println!("{}", site.join("book/index.html").display());
    Ok(())
}

/// Copies the top-level pages, the licenses, the READMEs of the tests and the tracked files in [`SOURCE_DIRS`].
fn copy_pages(root: &Path, to: &Path) -> Result<()> {
    let listed = Command::new("git").args(["ls-files", "-z"]).current_dir(root).output();
    let listed = String::from_utf8(listed.context("could not start git ls-files")?.stdout)
        .context("could not decode the output of git ls-files")?;
    let is_wanted = |name: &&str| {
        let is_at_root = !name.contains('/') && (name.ends_with(".md") || name.starts_with("LICENSE"));
        let is_test_readme = name.starts_with("tests/") && name.ends_with("/README.md");
        is_at_root || is_test_readme || SOURCE_DIRS.iter().any(|dir| name.starts_with(dir))
    };
    for name in listed.split('\0').filter(is_wanted) {
        let from = root.join(name);
        let to = to.join(name);
        if from.is_file()
            && let Some(dir) = to.parent()
        {
            fs::create_dir_all(dir).with_context(|| format!("could not create the directory for {name}"))?;
            fs::copy(from, to).with_context(|| format!("could not copy {name}"))?;
        }
    }
    Ok(())
}

/// Converts the index page at `path` to chapters of mdBook's table of contents, with links relative to the repository
/// root.
fn render_table_of_contents(path: &Path, index_page: &str) -> String {
    let mut summary = String::new();
    for line in index_page.lines() {
        if let Some(part) = line.strip_prefix("## ") {
            summary += &format!("\n# {part}\n\n");
        } else if line.starts_with("- ")
            && let Some((text, rest)) = line.split_once("](")
            && let Some(link) = rest.strip_suffix(')')
        {
            summary += &format!("{text}]({})\n", resolve_link(path, link).display());
        }
    }
    summary
}

/// Returns the path of the mdBook executable. If mdBook is not on `PATH`, installs it in `target/tools` first.
fn find_or_install_mdbook(root: &Path) -> Result<PathBuf> {
    let tools = root.join("target/tools");
    let installed = tools.join("bin/mdbook");
    let mut probe = Command::new("mdbook");
    if probe
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok()
    {
        return Ok(PathBuf::from("mdbook"));
    }
    if !installed.exists() {
        let args = [
            "install",
            "mdbook",
            "--locked",
            "--no-default-features",
            "--features",
            "search",
            "--root",
        ];
        run_command(Command::new("cargo").args(args).arg(&tools))?;
    }
    Ok(installed)
}

fn run_command(command: &mut Command) -> Result<()> {
    let status = command
        .status()
        .with_context(|| format!("could not start {command:?}"))?;
    ensure!(status.success(), "{command:?} failed: {status}");
    Ok(())
}

fn resolve_link(page: &Path, link: &str) -> PathBuf {
    let mut path = page.parent().unwrap_or(page).to_path_buf();
    for part in Path::new(link).components() {
        match part {
            Component::ParentDir => drop(path.pop()),
            Component::CurDir => {}
            part => path.push(part),
        }
    }
    path
}
