//! Tests of imports: types, statements, and the lines of errors.

use std::io::Write as _;

use super::*;

fn file(suffix: &str, text: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::Builder::new().suffix(suffix).tempfile().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

fn scan(suffix: &str, text: &str, null: Option<&str>) -> Result<(Source, Plan), Failure> {
    let file = file(suffix, text);
    let source = Source::new(file.path().to_str().unwrap(), null)?;
    let plan = Plan::scan(&source, &[])?;
    // The file must outlive the scan only where rows are read again.
    let _ = file.keep().unwrap();
    Ok((source, plan))
}

fn json(suffix: &str, text: &str, null: Option<&str>) -> serde_json::Value {
    let (source, plan) = scan(suffix, text, null).unwrap();
    let target = Table {
        name: "t",
        plan: &plan,
        create: Some(plan.create("t")),
    };
    let counter = Counter::new(None, Unit::Rows);
    let batch = Batch::read(&target, &mut source.open().unwrap(), usize::MAX, None, &counter).unwrap();
    serde_json::from_slice(&batch.json).unwrap()
}

#[test]
fn types_are_those_that_lose_nothing() {
    let text = "n,r,zip,name,long,none,order\n1,1.5,01234,NA,12345678901234567890,,a\nNA,-2,5,x,1,,1e5\n";
    let (_, plan) = scan(".csv", text, None).unwrap();
    assert_eq!(
        plan.create("t"),
        "CREATE TABLE t(n INTEGER, r REAL, zip TEXT, name TEXT, long TEXT, none TEXT, \"order\" TEXT)"
    );
    assert_eq!(plan.rows, 2);
}

#[test]
fn a_number_that_would_change_stays_a_text() {
    for (cells, declaration) in [
        ("1.10", "TEXT"),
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
        let (_, plan) = scan(".csv", &format!("a\n{cells}\n"), None).unwrap();
        assert_eq!(plan.create("t"), format!("CREATE TABLE t(a {declaration})"), "{cells}");
    }
    assert_eq!(
        json(".csv", "a,b\n1.1,NA\n1.10,5\nNA,5\n", None)[1],
        "INSERT INTO t(a,b) VALUES('1.1',NULL),('1.10',5),(NULL,5)"
    );
    assert_eq!(
        json(".jsonl", "{\"a\":1.10}\n{\"a\":12345678901234567890}\n", None)[1],
        "INSERT INTO t(a) VALUES('1.10'),('12345678901234567890')"
    );
    let (_, plan) = scan(".csv", "price\n9.50\n", None).unwrap();
    let advice = plan.columns[0].advice().unwrap();
    assert!(
        advice.starts_with("price is TEXT, since 9.50 would come back as 9.5."),
        "{advice}"
    );
}

#[test]
fn missing_numbers_are_null_and_texts_stay() {
    let statements = json(".csv", "n,name\n1,NA\nNA,x\n,\"a,\"\"b\"\"\"\n", None);
    assert_eq!(
        statements[1],
        "INSERT INTO t(n,name) VALUES(1,'NA'),(NULL,'x'),(NULL,'a,\"b\"')"
    );
    let statements = json(".tsv", "n\tname\n1\tNA\n", Some("NA"));
    assert_eq!(statements[1], "INSERT INTO t(n,name) VALUES(1,NULL)");
}

#[test]
fn spreadsheets_separate_cells_otherwise() {
    for text in ["a;b\n1;2,5\n", "a\tb\n1\t2,5\n"] {
        let statements = json(".csv", text, None);
        assert_eq!(statements[1], "INSERT INTO t(a,b) VALUES(1,'2,5')", "{text}");
    }
    assert_eq!(json(".csv", "a\n1;2\n", None)[1], "INSERT INTO t(a) VALUES('1;2')");
    for text in [
        "sep=;\r\na;b\r\n1;2,5\r\n",
        "\u{feff}\"sep=;\"\na;b\n1;2,5\n",
        "sep=|\na|b\n1|2,5\n",
    ] {
        assert_eq!(
            json(".csv", text, None)[1],
            "INSERT INTO t(a,b) VALUES(1,'2,5')",
            "{text}"
        );
    }
    let text = "name, first;price, EUR\nLovelace, Ada;5\n";
    let names = "INSERT INTO t(\"name, first\",\"price, EUR\") VALUES('Lovelace, Ada',5)";
    assert_eq!(json(".csv", text, None)[1], names);
    let error = scan(".csv", "sep=;\na;b\n1;2\n3\n", None).unwrap_err().to_string();
    assert!(error.contains("line 4: 1 cells"), "{error}");
    let either = "Name;Preis,EUR\nApfel;1,5\nBirne;2,25\n";
    let error = scan(".csv", either, None).unwrap_err().to_string();
    assert!(error.contains("such as sep=;"), "{error}");
}

#[test]
fn quotes_in_tsv_belong_to_values_unless_they_are_around_all_that_need_them() {
    for (text, values) in [
        // Programs that write no quotes.
        ("a\tb\n\"Heroes\"\t1\n", "('\"Heroes\"',1)"),
        ("a\tb\n\"Heroes\t1\nx\"\t2\n", "('\"Heroes',1),('x\"',2)"),
        ("a\tb\n1\t\"x\n2\ty\"\n", "(1,'\"x'),(2,'y\"')"),
        ("a\tb\n5\" disk\t1\n", "('5\" disk',1)"),
        // Those that write them where they are needed, and those that write them everywhere.
        ("a\tb\n\"\"\"Heroes\"\"\"\t1\n", "('\"Heroes\"',1)"),
        ("a\tb\n\"x\ny\"\t1\n", "('x\ny',1)"),
        ("\"a\"\t\"b\"\r\n\"x\"\t1\r\n", "('x',1)"),
    ] {
        let statements = json(".tsv", text, None);
        assert_eq!(statements[1], format!("INSERT INTO t(a,b) VALUES{values}"), "{text}");
    }
}

#[test]
fn texts_arrive_as_they_are() {
    let statements = json(".csv", "a\nx'00'\na\0b\n", None);
    assert_eq!(
        statements[1],
        "INSERT INTO t(a) VALUES('x''00'''),(('a'||char(0)||'b'))"
    );
}

#[test]
fn rows_of_json_lines_may_have_different_members() {
    let statements = json(".jsonl", "{\"a\":1,\"b\":true}\n\n{\"c\":[1,{}],\"a\":2.5}\n", None);
    assert_eq!(statements[0], "CREATE TABLE t(a REAL, b INTEGER, c TEXT)");
    assert_eq!(
        statements[1],
        "INSERT INTO t(a,b,c) VALUES(1,1,NULL),(2.5,NULL,'[1,{}]')"
    );
}

#[test]
fn a_bad_line_is_named() {
    for (suffix, text, reason) in [
        (".csv", "a,b\n1,2\n3\n", "line 3: 1 cells, where the first line has 2"),
        (".jsonl", "{\"a\":1}\n{\"a\"}\n", "line 2: "),
        (".csv", "a,b\n", "no rows"),
        (".json", "[\n  {\"a\":1}\n]\n", "JSON lines are expected"),
    ] {
        let error = scan(suffix, text, None).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_statement_cut_into_rows_finds_its_row() {
    let text: String = std::iter::once("a\n".to_owned())
        .chain((0..5_000).map(|n| format!("{n}\n")))
        .collect();
    let (source, plan) = scan(".csv", &text, None).unwrap();
    let target = Table {
        name: "t",
        plan: &plan,
        create: None,
    };
    let counter = Counter::new(None, Unit::Rows);
    let batch = Batch::read(&target, &mut source.open().unwrap(), usize::MAX, Some(1), &counter).unwrap();
    let statements: Vec<String> = serde_json::from_slice(&batch.json).unwrap();
    assert_eq!(statements.len(), 1 + plan.statement_rows() + 1);
    for (at, statement) in statements.iter().enumerate() {
        let start = format!("INSERT INTO t(a) VALUES({})", plan.row_of(at, 1));
        assert!(statement.starts_with(&start), "{statement}: {start}");
    }
}
