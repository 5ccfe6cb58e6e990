//! Exports each target's seed inputs and dictionary as files that libFuzzer can read.

use std::path::Path;
use std::{fs, io};

use fuzz_targets::{TARGETS, Target};

/// Creates one subdirectory of `dir` per target.
pub fn write_all(dir: &Path) -> io::Result<()> {
    TARGETS.iter().try_for_each(|target| write(target, dir))
}

fn write(target: &Target, dir: &Path) -> io::Result<()> {
    let seeds = dir.join(target.name).join("seeds");
    fs::create_dir_all(&seeds)?;
    for (number, seed) in (target.seeds)().iter().enumerate() {
        fs::write(seeds.join(number.to_string()), seed)?;
    }
    let words: String = target.words.iter().map(|word| format_dictionary_entry(word)).collect();
    fs::write(dir.join(target.name).join("words"), words)
}

/// Formats `word` as a line of a libFuzzer dictionary. Special bytes are escaped as `\xHH`. A word that starts with
/// `\x` is assumed to be escaped already.
fn format_dictionary_entry(word: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b" -_=+:.,/&%[]{}()".contains(&byte);
    let text: String = if word.starts_with("\\x") {
        word.to_owned()
    } else {
        word.bytes()
            .map(|byte| {
                if is_plain(byte) {
                    char::from(byte).to_string()
                } else {
                    format!("\\x{byte:02x}")
                }
            })
            .collect()
    };
    format!("\"{text}\"\n")
}
