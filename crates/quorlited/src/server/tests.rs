//! Tests argument parsing for `quorlited backup`.

use super::parse_backup_args;

#[test]
fn backup_is_a_subcommand_only_as_the_first_argument() {
    let args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(parse_backup_args(&args("backup")).unwrap(), [""; 0]);
    assert!(parse_backup_args(&args("-fk backup check")).is_none());
    assert_eq!(parse_backup_args(&args("backup check f")).unwrap(), args("check f"));
}
