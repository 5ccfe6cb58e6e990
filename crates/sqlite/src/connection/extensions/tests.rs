//! Tests the built-in extensions, whose results must depend only on their arguments and the log entry.

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use rusqlite::types::Value;

use super::*;

mod arguments;
mod vector_search;
mod vector_tables;

fn all_built_in_extensions() -> Extensions {
    Extensions::new(BuiltIn::ALL.iter().copied().map(LocalExtension::BuiltIn).collect())
}

/// Opens a connection with all built-in extensions and a random number generator that has a fixed seed.
fn open_connection() -> Connection {
    open_connection_with_encoding("UTF-8")
}

fn open_connection_with_encoding(encoding: &str) -> Connection {
    let mut connection = Connection::open_in_memory().unwrap();
    connection.pragma_update(None, "encoding", encoding).unwrap();
    let random = parking_lot::Mutex::new(ChaCha8Rng::seed_from_u64(1));
    let fill: FillRandom = Arc::new(move |bytes| random.lock().fill_bytes(bytes));
    all_built_in_extensions()
        .install_for_writes(&mut connection, &fill)
        .unwrap();
    connection
}

fn query_as_text(connection: &Connection, sql: &str) -> String {
    match connection.query_row(sql, [], |row| row.get::<_, Value>(0)) {
        Ok(Value::Null) => "NULL".to_owned(),
        Ok(Value::Integer(number)) => number.to_string(),
        Ok(Value::Real(number)) => number.to_string(),
        Ok(Value::Text(text)) => text,
        Ok(Value::Blob(bytes)) => format!("{bytes:02x?}"),
        Err(error) => crate::error::sqlite_message(&error),
    }
}

#[test]
fn functions_return_documented_results() {
    for encoding in ["UTF-8", "UTF-16le", "UTF-16be"] {
        assert_documented_results(encoding);
    }
}

fn assert_documented_results(encoding: &str) {
    let connection = open_connection_with_encoding(encoding);
    for (sql, expected) in [
        ("SELECT 'Quorlite' REGEXP '^Q.*e$'", "1"),
        ("SELECT 'Quorlite' REGEXP 'Lite'", "0"),
        ("SELECT regexpi('LITE', 'Quorlite')", "1"),
        ("SELECT 2026 REGEXP '^20'", "1"),
        ("SELECT 1.5 REGEXP '^1[.]5$'", "1"),
        ("SELECT 'ä' REGEXP '^\\w$'", "1"),
        ("SELECT NULL REGEXP 'a'", "NULL"),
        ("SELECT 'a' REGEXP NULL", "NULL"),
        (
            "SELECT uuid_str('{A0EEBC99-9c0b-4ef8-bb6d-6bb9bd380a11}')",
            "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
        ),
        (
            "SELECT uuid_str(uuid_blob('a0eebc999c0b4ef8bb6d6bb9bd380a11'))",
            "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
        ),
        ("SELECT uuid_str('a0eebc99')", "NULL"),
        ("SELECT uuid_blob(x'00')", "NULL"),
        ("SELECT length(uuid_blob(uuid()))", "16"),
        ("SELECT vec_distance_l2('[0, 3]', '[4, 0]')", "5"),
        ("SELECT vec_to_json(vec_add('[1, 2]', '[3, 4]'))", "[4.000000,6.000000]"),
        ("SELECT median(column1) FROM (VALUES(1), (5), (3))", "3"),
        (
            "SELECT percentile(column1, 25) FROM (VALUES(1), (2), (3), (4), (5))",
            "2",
        ),
    ] {
        assert_eq!(query_as_text(&connection, sql), expected, "{sql}");
    }
    assert!(query_as_text(&connection, "SELECT 'a' REGEXP '('").starts_with("invalid REGEXP pattern: "));
    let huge = query_as_text(&connection, "SELECT 'a' REGEXP '(\\w{1000}){1000}'");
    assert!(huge.contains("size limit"), "{huge}");
    let long = query_as_text(
        &connection,
        "SELECT 'a' REGEXP replace(hex(zeroblob(30000)), '0', '\\w')",
    );
    assert!(long.contains("longer than 2048 bytes"), "{long}");
    // Functions that read files are not available.
    assert!(query_as_text(&connection, "SELECT vec_npy_file('x')").contains("no such function"));
}

#[test]
fn uuid_is_determined_by_the_seed() {
    let one = open_connection();
    let other = open_connection();
    let uuid = query_as_text(&one, "SELECT uuid()");
    assert_eq!(uuid, query_as_text(&other, "SELECT uuid()"));
    assert_ne!(uuid, query_as_text(&one, "SELECT uuid()"));
    assert_eq!((uuid.len(), &uuid[14..15]), (36, "4"));
}

/// Checks that `vec_distance_l2` matches a plain sequential computation bit for bit. The last bits of the distance
/// would differ between platforms if the C compiler used fused multiply-add or reordered the additions.
#[test]
fn vector_distance_is_bit_exact() {
    let connection = open_connection();
    let mut random = ChaCha8Rng::seed_from_u64(7);
    for _ in 0..200 {
        let mut vector = || -> Vec<f32> { (0..48).map(|_| random.next_u32() as f32 / u32::MAX as f32).collect() };
        let one = vector();
        let other = vector();
        let blob = |vector: &[f32]| vector.iter().flat_map(|part| part.to_le_bytes()).collect::<Vec<u8>>();
        let distance: f64 = connection
            .query_row("SELECT vec_distance_l2(?, ?)", (blob(&one), blob(&other)), |row| {
                row.get(0)
            })
            .unwrap();
        let squares = one.iter().zip(&other).fold(0_f32, |sum, (one, other)| {
            let difference = one - other;
            sum + difference * difference
        });
        assert_eq!(distance, f64::from(f64::from(squares).sqrt() as f32));
    }
}

/// Without the patch `sqlite-vec/canonical-nan`, the first three results would be negative NaNs on x86-64 only.
#[test]
fn computed_vectors_contain_only_the_canonical_nan() {
    let connection = open_connection();
    for vector in [
        "vec_normalize('[0]')",
        "vec_add('[1e39]', '[-1e39]')",
        "vec_sub('[1e39]', '[1e39]')",
        "vec_add(x'0100C0FF', x'0200807F')",
    ] {
        let sql = format!("SELECT hex({vector})");
        assert_eq!(query_as_text(&connection, &sql), "0000C07F", "{sql}");
    }
}

#[test]
fn only_enabled_extensions_are_loaded() {
    let extensions = all_built_in_extensions();
    let wanted = [LocalExtension::BuiltIn(BuiltIn::Uuid).descriptor()];
    let revision = extensions.revision();
    extensions.set_enabled(&wanted);
    assert!(extensions.revision() > revision);
    assert_eq!(extensions.enabled(), wanted);
    assert_eq!(extensions.available().len(), 2);
    let mut connection = Connection::open_in_memory().unwrap();
    extensions.install(&mut connection).unwrap();
    assert_eq!(query_as_text(&connection, "SELECT length(uuid())"), "36");
    assert_eq!(
        query_as_text(&connection, "SELECT vec_version()"),
        "no such function: vec_version"
    );

    let unknown = entry::ExtensionId {
        name: "rot13.so".to_owned(),
        hashes: BTreeMap::from([(platform(), "0f".to_owned())]),
    };
    extensions.check_none_missing().unwrap();
    extensions.set_enabled(&[wanted[0].clone(), unknown]);
    assert_eq!(
        extensions.check_none_missing().unwrap_err().to_string(),
        "this node is missing extensions that the cluster uses: rot13.so (0f)"
    );
    assert_eq!(extensions.loaded(), [LocalExtension::BuiltIn(BuiltIn::Uuid)]);
}

#[test]
fn built_in_names_are_parsed() {
    let parse = |names: &[&str]| BuiltIn::parse(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
    assert_eq!(
        parse(&["vec", " uuid", "percentile", "regexp"]),
        Ok(vec![BuiltIn::Vec, BuiltIn::Uuid])
    );
    assert_eq!(
        parse(&["rot13.so"]).unwrap_err(),
        "unknown built-in extension \"rot13.so\"; choose from percentile, regexp, uuid, vec, or load a library with -extensions-path"
    );
}
