//! Extracts the shell commands and their expected output from a Markdown page.

/// The commands of one code block.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CommandBlock {
    pub commands: String,
    /// The expected output, if the page shows it.
    pub expected_output: Option<String>,
    /// A sed(1) script that is applied to the commands before they run.
    sed_script: Option<String>,
}

impl CommandBlock {
    /// Returns the shell script for this block.
    pub fn script(&self) -> String {
        match &self.sed_script {
            Some(sed_script) => format!(
                "eval \"$(sed \"{sed_script}\" <<'END OF BLOCK'\n{}END OF BLOCK\n)\"\n",
                self.commands
            ),
            None => self.commands.clone(),
        }
    }

    /// Returns whether `text` matches the expected output. Any output matches if the page shows none.
    pub fn matches_output(&self, text: &str) -> bool {
        self.expected_output.as_deref().is_none_or(|expected_output| {
            let [expected_output, text] = [expected_output, text].map(|text| text.replace('\n', ""));
            matches_pattern(&expected_output, &text)
        })
    }
}

const HIDDEN_COMMANDS_MARKER: &str = "<!-- run";
const NOT_RUN_MARKER: &str = "<!-- not run: ";
const SED_SCRIPT_MARKER: &str = "<!-- where ";

#[derive(Default)]
struct PageParser {
    blocks: Vec<CommandBlock>,
    /// The most recent non-blank line outside a code block. It may be a directive for the next code block, such as
    /// `<!-- where … -->`.
    previous_line: String,
    /// Whether only blank lines have been seen since the end of a command block.
    follows_commands: bool,
}

/// Returns the command blocks of a page in order. Fails if an `sh,ignore` block is not preceded by a `<!-- not run: …
/// -->` comment that gives the reason.
pub fn parse_blocks(page: &str) -> Result<Vec<CommandBlock>, String> {
    let mut parser = PageParser::default();
    let mut lines = page.lines();
    while let Some(indented) = lines.next() {
        let line = indented.trim_start();
        let indentation = &indented[..indented.len() - line.len()];
        // Inside a block, keep the indentation beyond that of the block itself, because Python needs it.
        let mut lines = lines
            .by_ref()
            .map(|line| line.strip_prefix(indentation).unwrap_or(line));
        if line == HIDDEN_COMMANDS_MARKER {
            let commands = take_until(&mut lines, "-->");
            parser.blocks.push(CommandBlock {
                commands,
                ..CommandBlock::default()
            });
        } else if let Some(language) = line.strip_prefix("```") {
            let text = take_until(&mut lines, "```");
            parser.add_code_block(language, text)?;
            parser.previous_line.clear();
        } else if !line.is_empty() {
            line.clone_into(&mut parser.previous_line);
            parser.follows_commands = false;
        }
    }
    Ok(parser.blocks)
}

impl PageParser {
    fn add_code_block(&mut self, language: &str, text: String) -> Result<(), String> {
        let follows_commands = std::mem::take(&mut self.follows_commands);
        match language {
            "sh" => {
                let sed_script = self.previous_line.strip_prefix(SED_SCRIPT_MARKER);
                self.blocks.push(CommandBlock {
                    commands: text,
                    sed_script: sed_script.and_then(|text| text.strip_suffix(" -->")).map(str::to_owned),
                    ..CommandBlock::default()
                });
                self.follows_commands = true;
            }
            "" if follows_commands => {
                if let Some(part) = self.blocks.last_mut() {
                    part.expected_output = Some(text);
                }
            }
            "sh,ignore" if !self.previous_line.starts_with(NOT_RUN_MARKER) => {
                return Err(format!(
                    "ignored block needs a `not run` comment that explains why:\n{text}"
                ));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns the lines before the first line that equals `end`, and consumes that line too.
fn take_until<'a>(lines: &mut impl Iterator<Item = &'a str>, end: &str) -> String {
    lines
        .take_while(|line| line.trim_start() != end)
        .flat_map(|line| [line, "\n"])
        .collect()
}

/// Returns whether `text` matches `pattern`, in which `…` is a wildcard.
fn matches_pattern(pattern: &str, text: &str) -> bool {
    let mut fragments = pattern.split('…');
    let Some(mut rest) = text.strip_prefix(fragments.next().unwrap_or_default()) else {
        return false;
    };
    let mut fragments = fragments.peekable();
    if fragments.peek().is_none() {
        return rest.is_empty();
    }
    while let Some(fragment) = fragments.next() {
        if fragments.peek().is_none() {
            return rest.ends_with(fragment);
        }
        let Some(at) = rest.find(fragment) else { return false };
        rest = &rest[at + fragment.len()..];
    }
    true
}

#[test]
fn ellipsis_matches_any_text() {
    for (pattern, text, is_match) in [
        ("abc", "abc", true),
        ("abc", "abcd", false),
        ("a…c", "abbc", true),
        ("a…c", "abbd", false),
        ("a…b…d", "aXbYd", true),
        ("a…b…d", "aXYd", false),
        ("…", "", true),
    ] {
        assert_eq!(matches_pattern(pattern, text), is_match, "{pattern} {text}");
    }
}

#[test]
fn extracts_commands_and_expected_output() {
    let page = "<!-- run\nnode 1\n-->\nText\n  ```sh\n  a\n  ```\n\n```\nb\n```\n```\nno output\n```\n\
        <!-- not run: why -->\n```sh,ignore\nc\n```\n<!-- where s/N/7/ -->\n```sh\nd N\n```\n";
    let parts = parse_blocks(page).unwrap();
    let found: Vec<_> = parts
        .iter()
        .map(|part| (part.script(), part.expected_output.as_deref()))
        .collect();
    let expected = [
        ("node 1\n", None),
        ("a\n", Some("b\n")),
        (
            "eval \"$(sed \"s/N/7/\" <<'END OF BLOCK'\nd N\nEND OF BLOCK\n)\"\n",
            None,
        ),
    ];
    assert_eq!(
        found,
        expected.map(|(script, expected_output)| (script.to_owned(), expected_output))
    );
}

#[test]
fn ignored_block_requires_a_reason() {
    assert!(parse_blocks("```sh,ignore\nc\n```\n").unwrap_err().contains("why"));
}
