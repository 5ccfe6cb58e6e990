//! Recognizes down migrations, which revert another migration and must never run.
//!
//! Tools keep them either in files of their own, or in a section after a comment. The same words also occur in ordinary
//! names and comments, such as `3_add_rollback_reason.sql`, so a word alone is not enough.

#[cfg(test)]
mod tests;

const DOWN_WORDS: [&str; 6] = ["down", "downs", "downgrade", "undo", "rollback", "revert"];

const UP_WORDS: [&str; 4] = ["up", "upgrade", "do", "forward"];

/// The words that precede "down" in the markers of goose, dbmate, sql-migrate and micrate. Options can follow a marker.
const TOOL_WORDS: [&str; 3] = ["goose", "migrate", "micrate"];

/// The other words that a section's heading can contain, as in `-- Down Migration`.
const HEADING_WORDS: [&str; 6] = ["migration", "script", "section", "sql", "begin", "start"];

/// What the name of a file reveals about its purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Up,
    Down,
    /// The name suggests a down migration, and has only its number in common with another file.
    Unclear,
}

/// Returns whether a file is named like `2_tags.down.sql`, `2_tags.rollback.sql` or `2.undo.tags.sql`.
pub fn has_down_extension(file_name: &str) -> bool {
    file_name
        .to_lowercase()
        .split('.')
        .skip(1)
        .any(|part| DOWN_WORDS.contains(&part))
}

/// Classifies the migration `name` among all `names`. For example, `2_tags_down` reverts `2_tags` or `2_tags_up`, but
/// `3_scale_down` is an ordinary migration if no other file has its number.
pub fn classify_name(name: &str, names: &[String]) -> Direction {
    let mut words = split_words(name);
    let mut description = words.iter().skip_while(|word| word.parse::<u128>().is_ok());
    if ![description.next(), words.last()]
        .into_iter()
        .flatten()
        .any(|word| is_down_word(word))
    {
        return Direction::Up;
    }
    words.retain(|word| !is_down_word(word));
    let mut direction = Direction::Up;
    for other in names.iter().filter(|other| *other != name) {
        let mut other_words = split_words(other);
        other_words.retain(|word| !UP_WORDS.contains(&word.as_str()));
        if other_words == words {
            return Direction::Down;
        }
        if other_words.first() == words.first() {
            direction = Direction::Unclear;
        }
    }
    direction
}

/// Returns whether a down section starts in `comments`, which precede the statement with the given `index` in its file.
pub fn starts_down_section(comments: &str, index: usize) -> bool {
    // A file can begin with instructions such as "Rollback:", followed by SQL in a comment.
    let is_instruction = index == 0 && comments.contains(';');
    sql_syntax::lex(comments).any(|comment| match &split_words(comment.text)[..] {
        [tool, word, ..] if TOOL_WORDS.contains(&tool.as_str()) && word == "down" => true,
        // The marker of tern.
        words if words == ["create", "above", "drop", "below"] => true,
        words => {
            let is_heading = words
                .iter()
                .all(|word| is_down_word(word) || HEADING_WORDS.contains(&word.as_str()));
            is_heading && words.iter().any(|word| is_down_word(word)) && !is_instruction
        }
    })
}

fn is_down_word(word: &str) -> bool {
    DOWN_WORDS.contains(&word)
}

fn split_words(text: &str) -> Vec<String> {
    let words = text.split(|character: char| !character.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}
