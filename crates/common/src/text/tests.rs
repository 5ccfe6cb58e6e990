//! Tests byte order marks, and the positions of malformed bytes.

use std::io::{self, BufReader};

use super::{TextReader, UTF_8, read_pem_file};

fn decode_in_chunks(bytes: &[u8], chunk_bytes: usize) -> Result<String, String> {
    let reader = TextReader::new(BufReader::with_capacity(chunk_bytes, bytes), UTF_8);
    io::read_to_string(reader).map_err(|error| error.to_string())
}

#[test]
fn byte_order_mark_selects_the_encoding_for_every_chunk_size() {
    let text = "aé€😀\r\nz";
    let marked = format!("\u{feff}{text}");
    for bytes in [
        text.as_bytes().to_vec(),
        marked.as_bytes().to_vec(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        for chunk_bytes in 1..=bytes.len() {
            assert_eq!(decode_in_chunks(&bytes, chunk_bytes).as_deref(), Ok(text));
        }
    }
}

#[test]
fn error_names_the_line_of_the_malformed_bytes() {
    for (bytes, expected) in [
        (&b"\xff"[..], "line 1: invalid UTF-8"),
        (b"a\n\nM\xfcller\n", "line 3: invalid UTF-8"),
        (b"a\n\xe2\x82", "line 2: invalid UTF-8"),
        (b"\xff\xfe\n\0\0\xd8a\0", "line 2: invalid UTF-16LE"),
    ] {
        for chunk_bytes in 1..=bytes.len() {
            assert_eq!(decode_in_chunks(bytes, chunk_bytes).unwrap_err(), expected);
        }
    }
}

#[test]
fn every_part_of_a_pem_bundle_may_have_a_byte_order_mark() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "\u{feff}-----BEGIN A\n\u{feff}-----BEGIN B\n").unwrap();
    assert_eq!(read_pem_file(&file).unwrap(), b"-----BEGIN A\n-----BEGIN B\n");
    std::fs::write(&file, b"# Z\xfcrich\n-----BEGIN A\n").unwrap();
    assert!(read_pem_file(&file).unwrap().ends_with(b"rich\n-----BEGIN A\n"));
}
