//! Converts the input of `.import` to UTF-8, or explains how the user can convert it.

use std::io::{self, BufRead as _, BufReader, Read, Write};

use crate::client::ClientError;
use crate::client::files::InputFile;

const UTF8_BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Number of bytes that are validated at a time.
const CHUNK_BYTES: u64 = 256 * 1024;

/// Makes sure that the content of `input` is UTF-8, and returns the length of its byte order mark. UTF-16, which Excel
/// and PowerShell write, is converted if it starts with a byte order mark.
///
/// # Errors
///
/// Fails for any other encoding. Legacy encodings cannot be distinguished from each other, so a guess could garble text.
pub fn ensure_utf8(input: &mut InputFile) -> Result<u64, ClientError> {
    let decode_unit: Option<fn([u8; 2]) -> u16> = match input.read_head(4)?[..] {
        // The mark of UTF-32 starts like the mark of UTF-16.
        [0xff, 0xfe, 0, 0] => None,
        [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
        _ => None,
    };
    let file = input.reopen()?;
    if let Some(decode_unit) = decode_unit {
        input.replace_content("convert", |out| convert_utf16(file, decode_unit, out))?;
    } else if let Some(line) = find_invalid_line(file).map_err(ClientError::file(&input.name))? {
        let name = input.name.display();
        let extension = input.name.extension().map_or("csv".into(), |it| it.to_string_lossy());
        return Err(ClientError::Usage(format!(
            "{name}, line {line}: invalid UTF-8. Nothing was imported. If the file is encoded in Windows-1252, as Excel's \
             CSV files often are, convert it with: iconv -f WINDOWS-1252 -t UTF-8 '{name}' >converted.{extension}"
        )));
    }
    let head = input.read_head(UTF8_BYTE_ORDER_MARK.len())?;
    Ok(if head == UTF8_BYTE_ORDER_MARK {
        head.len() as u64
    } else {
        0
    })
}

fn convert_utf16(input: impl Read, decode_unit: fn([u8; 2]) -> u16, out: &mut dyn Write) -> io::Result<()> {
    let mut input = BufReader::new(input);
    let mut read_unit = || -> io::Result<Option<u16>> {
        if input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut bytes = [0; 2];
        input.read_exact(&mut bytes)?;
        Ok(Some(decode_unit(bytes)))
    };
    let mut read_error = None;
    let units = std::iter::from_fn(|| read_unit().unwrap_or_else(|error| read_error.replace(error).and(None)));
    for character in char::decode_utf16(units.fuse()) {
        let character = character.map_err(|error| io::Error::other(format!("invalid UTF-16: {error}")))?;
        out.write_all(character.encode_utf8(&mut [0; 4]).as_bytes())?;
    }
    read_error.map_or(Ok(()), Err)
}

/// Returns the number of the first line that is not valid UTF-8.
fn find_invalid_line(mut input: impl Read) -> io::Result<Option<usize>> {
    let mut line = 1;
    let mut bytes = Vec::new();
    loop {
        let is_at_end = input.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)? == 0;
        let (valid_bytes, is_invalid) = match str::from_utf8(&bytes) {
            Ok(_) => (bytes.len(), false),
            // A character may continue in the next chunk.
            Err(error) => (error.valid_up_to(), is_at_end || error.error_len().is_some()),
        };
        line += bytes.drain(..valid_bytes).filter(|byte| *byte == b'\n').count();
        if is_invalid || is_at_end {
            return Ok(is_invalid.then_some(line));
        }
    }
}
