//! Tests how selections of tables are combined.

use super::CapturedTables;

#[test]
fn table_keeps_its_start_while_it_stays_selected() {
    let first = CapturedTables::default().replace(&CapturedTables::from_names(["A", "b"]), 5);
    let second = first.replace(&CapturedTables::from_names(["a", "c"]), 9);
    assert_eq!(
        ["A", "b", "c"].map(|name| second.find_start(name)),
        [Some(5), None, Some(9)]
    );
    let all = second.replace(&CapturedTables::all(), 12);
    assert_eq!(all.replace(&CapturedTables::all(), 13), all);
    assert_eq!(
        all.replace(&CapturedTables::from_names(["b"]), 15).find_start("b"),
        Some(12)
    );
}

#[test]
fn selection_includes_what_was_added_and_stays_small() {
    let requests = [CapturedTables::from_names(["a"]), CapturedTables::from_pattern("^b")];
    let mut tables = CapturedTables::default();
    for request in &requests {
        assert!(!tables.includes(request));
        tables.add(request);
    }
    assert!(requests.iter().all(|request| tables.includes(request)));
    assert!(!tables.includes(&CapturedTables::all()));
    tables.add(&CapturedTables::from_names(
        (0..100).map(|number| format!("application_table_{number}")),
    ));
    assert_eq!(tables.names().map(|names| names.len()), Some(101));
    tables.add(&CapturedTables::from_names((0..2000).map(|number| number.to_string())));
    assert_eq!(tables, CapturedTables::all());
}
