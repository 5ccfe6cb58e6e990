//! Tests for type inference, generated statements, and line numbers in errors.

use std::io::Write as _;

use super::batch::{Batch, BatchLimit, TargetTable};
use super::*;

fn write_temp_file(suffix: &str, text: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::Builder::new().suffix(suffix).tempfile().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

const UNLIMITED: BatchLimit = BatchLimit {
    bytes: usize::MAX,
    rows: u64::MAX,
};

fn scan_file_contents(suffix: &str, text: &str, null: Option<&str>) -> Result<(ImportFile, ImportPlan), ClientError> {
    let options = FileOptions {
        null: null.map(str::to_owned),
        ..FileOptions::default()
    };
    scan_for_table(suffix, text, options, "")
}

/// Scans a file for an existing table, whose `columns` are like `id INTEGER, name TEXT`.
fn scan_for_table(
    suffix: &str,
    text: &str,
    options: FileOptions,
    columns: &str,
) -> Result<(ImportFile, ImportPlan), ClientError> {
    let columns = Vec::from_iter(columns.split(", ").filter_map(|column| column.split_once(' ')));
    let declared = Vec::from_iter(columns.iter().map(|(name, sql_type)| DeclaredColumn {
        name: (*name).to_owned(),
        sql_type: (*sql_type).to_owned(),
        default_sql: "NULL".to_owned(),
        is_generated: false,
    }));
    let names = Vec::from_iter(columns.iter().map(|(name, _)| *name));
    let file = write_temp_file(suffix, text);
    let mut source = ImportFile::new(file.path().to_str().unwrap(), options, &names)?;
    let plan = ImportPlan::scan(&mut source, &declared)?;
    // Keep the file, because some tests read it again after the scan.
    let _ = file.keep().unwrap();
    Ok((source, plan))
}

/// Returns the columns and the values that a CSV file inserts into a table with `columns`, or the error.
fn import_csv(text: &str, columns: &str) -> String {
    match scan_for_table(".csv", text, FileOptions::default(), columns) {
        Ok((source, plan)) => build_statements(&source, &plan)[1]
            .as_str()
            .unwrap()
            .replace("INSERT INTO t", ""),
        Err(error) => error.to_string(),
    }
}

fn generate_statements(suffix: &str, text: &str, null: Option<&str>) -> serde_json::Value {
    let (source, plan) = scan_file_contents(suffix, text, null).unwrap();
    build_statements(&source, &plan)
}

fn build_statements(source: &ImportFile, plan: &ImportPlan) -> serde_json::Value {
    let target = TargetTable {
        name: "t",
        plan,
        setup: Some(plan.create_table_sql("t")),
    };
    let counter = ProgressCounter::new(None, ProgressUnit::Rows);
    let batch = Batch::from_rows(&target, &mut source.open().unwrap(), UNLIMITED, None, &counter).unwrap();
    serde_json::from_slice(&batch.json).unwrap()
}

#[test]
fn infers_lossless_column_types() {
    let text = "n,r,zip,name,long,none,order\n1,1.5,01234,NA,12345678901234567890,,a\nNA,-2,5,x,1,,1e5\n";
    let (_, plan) = scan_file_contents(".csv", text, None).unwrap();
    assert_eq!(
        plan.create_table_sql("t"),
        "CREATE TABLE t(n INTEGER, r REAL, zip TEXT, name TEXT, long TEXT, none TEXT, \"order\" TEXT)"
    );
    assert_eq!(plan.rows, 2);
}

#[test]
fn column_is_text_if_a_number_does_not_round_trip() {
    for (cells, declaration) in [
        ("1.10\n1.1", "TEXT"),
        ("135.20\n500", "TEXT"),
        ("135.20\n01.50", "TEXT"),
        ("135.20\n12345678901234567.80", "TEXT"),
        ("1.50e+3", "TEXT"),
        ("9223372036854775808", "TEXT"),
        ("135.20\nNA\n500.00\n-0.00\n99.99", "REAL"),
        (".097\n-.5\n1.25\n3", "REAL"),
        (".250\n.300\n1.000", "REAL"),
        (".10\n.1", "TEXT"),
        (".5\n.", "TEXT"),
        (".5\n.e5", "TEXT"),
        (".5\n.1.2", "TEXT"),
        ("557e92", "TEXT"),
        ("1e5", "TEXT"),
        ("0.12345678901234567890", "TEXT"),
        ("9007199254740993\n0.5", "TEXT"),
        ("-0", "TEXT"),
        ("NA", "TEXT"),
        ("9007199254740993\n5", "INTEGER"),
        ("0.1\n-3.0\n7\nNA", "REAL"),
        ("0.00001\n1e-07\n1.5e+20\n2.0E-9", "REAL"),
    ] {
        let (_, plan) = scan_file_contents(".csv", &format!("a\n{cells}\n"), None).unwrap();
        assert_eq!(
            plan.create_table_sql("t"),
            format!("CREATE TABLE t(a {declaration})"),
            "{cells}"
        );
    }
    assert_eq!(
        generate_statements(".csv", "a,b\n1.1,NA\n1.10,5\nNA,5\n", None)[1],
        "INSERT INTO t(a,b) VALUES('1.1',NULL),('1.10',5),(NULL,5)"
    );
    assert_eq!(
        generate_statements(".jsonl", "{\"a\":1.10}\n{\"a\":12345678901234567890}\n", None)[1],
        "INSERT INTO t(a) VALUES('1.10'),('12345678901234567890')"
    );
    let (_, plan) = scan_file_contents(".csv", "price\n9.50\n1.125\n", None).unwrap();
    let hint = plan.columns[0].type_hint().unwrap();
    assert!(
        hint.starts_with("price is TEXT because 9.50 would be read back as 9.5."),
        "{hint}"
    );
}

#[test]
fn missing_markers_are_null_only_in_numeric_columns() {
    let statements = generate_statements(".csv", "n,name\n1,NA\nNA,x\n,\"a,\"\"b\"\"\"\n", None);
    assert_eq!(
        statements[1],
        "INSERT INTO t(n,name) VALUES(1,'NA'),(NULL,'x'),(NULL,'a,\"b\"')"
    );
    let statements = generate_statements(".tsv", "n\tname\n1\tNA\n", Some("NA"));
    assert_eq!(statements[1], "INSERT INTO t(n,name) VALUES(1,NULL)");
}

#[test]
fn detects_spreadsheet_separators() {
    for text in ["a;b\n1;2,5\n", "a\tb\n1\t2,5\n", "a|b\r1|2,5\r"] {
        let statements = generate_statements(".csv", text, None);
        assert_eq!(statements[1], "INSERT INTO t(a,b) VALUES(1,2.5)", "{text}");
    }
    assert_eq!(
        generate_statements(".csv", "a\n1;2\n", None)[1],
        "INSERT INTO t(a) VALUES('1;2')"
    );
    for text in [
        "sep=;\r\na;b\r\n1;2,5\r\n",
        "\u{feff}\"sep=;\"\na;b\n1;2,5\n",
        "sep=|\na|b\n1|2,5\n",
    ] {
        assert_eq!(
            generate_statements(".csv", text, None)[1],
            "INSERT INTO t(a,b) VALUES(1,2.5)",
            "{text}"
        );
    }
    let text = "name, first;price, EUR\nLovelace, Ada;5\n";
    let names = "INSERT INTO t(\"name, first\",\"price, EUR\") VALUES('Lovelace, Ada',5)";
    assert_eq!(generate_statements(".csv", text, None)[1], names);
    let error = scan_file_contents(".csv", "sep=;\na;b\n1;2\n3\n", None)
        .unwrap_err()
        .to_string();
    assert!(error.contains("line 4: found 1 field,"), "{error}");
    let ambiguous = "Name;Preis,EUR\nApfel;1,5\nBirne;2,25\n";
    let error = scan_file_contents(".csv", ambiguous, None).unwrap_err().to_string();
    assert!(error.contains("such as sep=;"), "{error}");
}

#[test]
fn detects_whether_tsv_uses_quoting() {
    for (text, values) in [
        // Files from programs that never quote cells.
        ("a\tb\n\"Heroes\"\t1\n", "('\"Heroes\"',1)"),
        ("a\tb\n\"Heroes\t1\nx\"\t2\n", "('\"Heroes',1),('x\"',2)"),
        ("a\tb\n1\t\"x\n2\ty\"\n", "(1,'\"x'),(2,'y\"')"),
        ("a\tb\n5\" disk\t1\n", "('5\" disk',1)"),
        // Files from programs that quote cells only when necessary, or always.
        ("a\tb\n\"\"\"Heroes\"\"\"\t1\n", "('\"Heroes\"',1)"),
        ("a\tb\n\"x\ny\"\t1\n", "('x\ny',1)"),
        ("\"a\"\t\"b\"\r\n\"x\"\t1\r\n", "('x',1)"),
    ] {
        let statements = generate_statements(".tsv", text, None);
        assert_eq!(statements[1], format!("INSERT INTO t(a,b) VALUES{values}"), "{text}");
    }
}

#[test]
fn text_is_imported_unchanged() {
    let statements = generate_statements(".csv", "a\nx'00'\na\0b\n", None);
    assert_eq!(
        statements[1],
        "INSERT INTO t(a) VALUES('x''00'''),(replace('a\\0.0;b','\\0.0;',char(0)))"
    );
}

#[test]
fn quoted_fields_are_text_unless_the_header_is_quoted_needlessly() {
    for (text, values) in [
        ("a,b\r\n\r\n\"1\",\"\"\r\n\"x,\"\"\",\r\n", "('1',''),('x,\"',NULL)"),
        ("a,b\n5\" disk,\"\\N\"\n\\x0f,\\N", "('5\" disk','\\N'),(X'0F',NULL)"),
        ("\u{feff}\"a\",b\n\"1\",\"\"\n", "(1,NULL)"),
    ] {
        let statements = generate_statements(".csv", text, None);
        assert_eq!(statements[1], format!("INSERT INTO t(a,b) VALUES{values}"), "{text}");
    }
}

#[test]
fn json_lines_rows_may_have_different_keys() {
    let statements = generate_statements(".jsonl", "{\"a\":1,\"b\":true}\n\n{\"c\":[1,{}],\"a\":2.5}\n", None);
    assert_eq!(statements[0], "CREATE TABLE t(a REAL, b INTEGER, c TEXT)");
    assert_eq!(
        statements[1],
        "INSERT INTO t(a,b,c) VALUES(1,1,NULL),(2.5,NULL,'[1,{}]')"
    );
}

#[test]
fn errors_report_the_line_number() {
    for (suffix, text, reason) in [
        (".csv", "a,b\n1,2\n3\n", "line 3: found 1 field, but the header has 2"),
        (".jsonl", "{\"a\":1}\n{\"a\"}\n", "line 2: "),
        (".csv", "", "no rows"),
        (".json", "[]", "create the table first"),
        (
            ".csv",
            "a,b\n1,2\n3,\"x\n4,y\n",
            "line 3: a quoted field has no closing quote",
        ),
        (".sql", "INSERT INTO t VALUES(1);", "run it with .read"),
        (".md", "| a |\n|---|\n| 1 |\n", "export CSV or JSON instead"),
        (
            ".json",
            "[\n  {\"a\":\n1},\n2]",
            "line 4: expected a JSON array of objects",
        ),
        (".json", "[\n  {\"a\":1}", "line 2: expected a JSON array of objects"),
    ] {
        let error = scan_file_contents(suffix, text, None).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn statement_index_in_a_split_batch_maps_to_its_row() {
    let text: String = std::iter::once("a\n".to_owned())
        .chain((0..5_000).map(|n| format!("{n}\n")))
        .collect();
    let (source, plan) = scan_file_contents(".csv", &text, None).unwrap();
    let target = TargetTable {
        name: "t",
        plan: &plan,
        setup: None,
    };
    let counter = ProgressCounter::new(None, ProgressUnit::Rows);
    let batch = Batch::from_rows(&target, &mut source.open().unwrap(), UNLIMITED, Some(1), &counter).unwrap();
    let statements: Vec<String> = serde_json::from_slice(&batch.json).unwrap();
    assert_eq!(statements.len(), 1 + plan.rows_per_statement() + 1);
    for (at, statement) in statements.iter().enumerate() {
        let start = format!("INSERT INTO t(a) VALUES({})", plan.first_row_of_statement(at, 1));
        assert!(statement.starts_with(&start), "{statement}: {start}");
    }
}

#[test]
fn repeated_column_names_are_renamed() {
    for (suffix, text) in [(".csv", "a,A,a\n1,2,3\n"), (".jsonl", "{\"a\":1,\"A\":2,\"a\":3}\n")] {
        assert_eq!(
            generate_statements(suffix, text, None)[1],
            "INSERT INTO t(a,\"A:1\",\"a:2\") VALUES(1,2,3)"
        );
    }
}

#[test]
fn layout_of_spreadsheets_and_typed_files_is_ignored() {
    for text in [
        "id , name\n1, bolt\n",
        "id,name,,\r\n,,,\r\n1,bolt,,\r\n \r\n,,,\r\n",
        "\"id\",\"name\",\"\"\n\"1\",\"bolt\",\"\"\n\"\",\"\",\"\"\n",
        "Parts\nid,name\n1,bolt\n",
        "Parts, March;\n;\nid;name\n1;bolt\n",
    ] {
        assert_eq!(import_csv(text, ""), "(id,name) VALUES(1,'bolt')", "{text}");
    }
    let (_, plan) = scan_file_contents(".csv", "Parts,,\nid,name,\n1,bolt,\n,,\n", None).unwrap();
    let notes = plan.notes.join("\n");
    assert!(
        ["title", "1 row whose", "column 3"]
            .iter()
            .all(|note| notes.contains(note)),
        "{notes}"
    );
    assert_eq!(
        import_csv("Parts\na;b\nx;y\n", "a TEXT, b TEXT"),
        "(a,b) VALUES('x','y')"
    );
    assert_eq!(
        import_csv("tags\na;b\nx;y\n", "tags TEXT"),
        "(tags) VALUES('a;b'),('x;y')"
    );
    assert_eq!(
        import_csv("id,\"a b\"\n1,\"\"\n2,\n", ""),
        "(id,\"a b\") VALUES(1,''),(2,NULL)"
    );
}

#[test]
fn malformed_and_ambiguous_files_are_rejected_with_their_cause() {
    for (text, columns, reason) in [
        (
            "a,b\n1,\"x\n2,y\n3,\"z\n",
            "",
            "line 2: a quoted field has no closing quote",
        ),
        ("a,b\r\n\r\n1,\"x\"y\r\n", "", "line 3: a quoted field"),
        ("a, b\n1, \"x\"\n", "", "line 2: a space precedes the opening quote"),
        ("a;b\n1;2\n3\n", "", "line 3: found 1 field,"),
        ("Parts\na;b\nx;y\n", "", "line 1 may be a title"),
        ("Parts,March\na,b,c\n1,2,3\n", "", "remove any title"),
        ("a\0,\0b\0", "", "--encoding utf-16le"),
        ("PK\x03\x04", "", "save the sheet as CSV"),
        (
            "a\n1\n12 pcs\n",
            "a INT",
            "line 3: \"12 pcs\" is not a valid value for the INT column a",
        ),
        (
            "a;b\nx;4,75\ny;4.5\n",
            "b REAL",
            "line 2: \"4,75\" is not a valid value",
        ),
        ("a;b\nx;1.200\n", "b REAL", "line 2: 1.200 in the column b"),
        ("a;b\nx;1.234\n", "b INTEGER", "--decimal-mark"),
        ("a,b\nx,\"1.200\"\n", "b INTEGER", "--decimal-mark"),
        ("a\tb\nx\t1,200\n", "b REAL", "--decimal-mark"),
        ("a,b\nx,\"1,200\"\n", "b REAL", "line 2: 1,200 in the column b"),
        (
            "a,b\nx,4.5\ny,\"4,75\"\n",
            "b REAL",
            "line 3: \"4,75\" is not a valid value",
        ),
    ] {
        let error = import_csv(text, columns);
        assert!(error.contains(reason), "{text}: {error}");
    }
}

#[test]
fn numbers_and_booleans_are_converted_only_if_their_meaning_is_clear() {
    for (text, columns, values) in [
        ("a;b\n1.200;4,75\n12.000;0,25\n", "", "(1200,4.75),(12000,0.25)"),
        (
            "a;b\n1.200;1.234,5\n7;-3\n",
            "a INT, b DECIMAL(9,2)",
            "(1200,1234.5),(7,-3)",
        ),
        ("a\tb\n1,200\t4.5\n", "a INT", "(1200,4.5)"),
        ("a,b\n1.200,x\n", "a REAL", "(1.200,'x')"),
        ("a;b\n1.200;x\n", "", "('1.200','x')"),
        ("a;b\n1,10;1,5\n1,1;x\n", "", "('1,10','1,5'),('1,1','x')"),
        ("a,b\nTRUE, 5 \nno,#N/A\n", "a BOOLEAN, b INT", "(1,5),(0,NULL)"),
        ("a,b\n\"true\",\"4,75\"\n", "a BOOLEAN, b REAL", "('true',4.75)"),
        (
            "a,b\n\"1,200\",\"1,200.50\"\n7,9.50\n",
            "a INT, b REAL",
            "(1200,1200.50),(7,9.50)",
        ),
        (
            "a,b\r\r\n\"1,5\",\"1,200.50\"\r\r\n",
            "a TEXT, b REAL",
            "('1,5',1200.50)",
        ),
        ("a,b\r\n\r\n1,\"1,200.50\"\r\n", "b REAL", "(1,1200.50)"),
        // Two blank lines mark an export's text.
        (
            "a,b\n\n\n1,\"1,200.50\"\n2,\"4,75\"\n",
            "b REAL",
            "(1,'1,200.50'),(2,'4,75')",
        ),
        (
            "a,b\n1,\"1,200.50\"\n\n\n2,\"3,400.25\"\n",
            "b REAL",
            "(1,1200.50),(2,3400.25)",
        ),
        ("a;b\n2026-03-01;true\n", "a DATE, b JSON", "('2026-03-01','true')"),
    ] {
        assert_eq!(import_csv(text, columns), format!("(a,b) VALUES{values}"), "{text}");
    }
    let options = FileOptions {
        decimal_mark: Some(DecimalMark::Comma),
        ..FileOptions::default()
    };
    let (source, plan) = scan_for_table(".csv", "a\n1.200\n\"2,5\"\n", options, "a INT").unwrap();
    assert_eq!(
        build_statements(&source, &plan)[1],
        "INSERT INTO t(a) VALUES(1200),(2.5)"
    );
}

#[test]
fn name_of_the_only_column_may_contain_a_separator() {
    assert_eq!(import_csv("max(a,b)\n7\n", "max(a,b) INT"), "(\"max(a,b)\") VALUES(7)");
}

#[test]
fn decimal_point_between_semicolons_is_reported_if_it_could_group_thousands() {
    for (text, note_count) in [("a;b\nx;1.234\n", 1), ("a;b\nx;1.25\n", 0), ("a,b\nx,1.234\n", 0)] {
        let (_, plan) = scan_file_contents(".csv", text, None).unwrap();
        assert_eq!(plan.notes.len(), note_count, "{text}");
    }
}

#[test]
fn chosen_decimal_mark_converts_the_quoted_numbers_of_a_new_table() {
    for (mark, columns, values) in [
        (DecimalMark::Point, "a INTEGER, b TEXT", "(1200,'1,200'),(7000,'x')"),
        (DecimalMark::Comma, "a REAL, b TEXT", "(1.200,'1,200'),(7.000,'x')"),
    ] {
        let options = FileOptions {
            decimal_mark: Some(mark),
            ..FileOptions::default()
        };
        let (source, plan) = scan_for_table(".csv", "a,b\n\"1,200\",\"1,200\"\n\"7,000\",x\n", options, "").unwrap();
        let statements = build_statements(&source, &plan);
        assert_eq!(statements[0], format!("CREATE TABLE t({columns})"));
        assert_eq!(statements[1], format!("INSERT INTO t(a,b) VALUES{values}"));
    }
}
