//! Every way of loading the output of `pg_dump` names the PostgreSQL guide.

use std::io::Read as _;
use std::process::{Command, Output};

use flate2::Compression;
use flate2::read::GzEncoder;
use http_wire::Request;
use launcher::Node;

use crate::node::run_with_stdin;

const GUIDE: &str = "docs/guides/postgresql.md";
const TITLE: &str = "--\n-- PostgreSQL database dump\n--\n\n";

/// Returns the start of a dump in each format, with and without compression.
fn make_dumps() -> Vec<Vec<u8>> {
    let custom = [b"PGDMP\x01\x0e\x00\x04\x08\x01".as_slice(), &[0xff; 64]].concat();
    let mut dumps = vec![
        format!("{TITLE}SET statement_timeout = 0;\n").into_bytes(),
        format!("{TITLE}\\restrict key\n").into_bytes(),
        [b"toc.dat".as_slice(), &[0; 505], &custom].concat(),
        custom,
    ];
    for dump in dumps.clone() {
        let mut compressed = Vec::new();
        GzEncoder::new(&dump[..], Compression::fast())
            .read_to_end(&mut compressed)
            .unwrap();
        dumps.push(compressed);
    }
    dumps
}

fn run_subcommand(node: &Node, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(args).args(["-H", &node.http_address()]).output().unwrap()
}

#[track_caller]
fn assert_names_guide(output: &Output) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && error.contains(GUIDE), "{output:?}");
}

fn assert_path_is_rejected(node: &Node, path: &str) {
    assert_names_guide(&run_subcommand(node, &["restore", "file", path]));
    for command in [".restore FILE", ".boot FILE", ".read FILE", ".import FILE t"] {
        assert_names_guide(
            &node
                .shell_command(&["-e", &command.replace("FILE", path)])
                .output()
                .unwrap(),
        );
    }
}

#[test]
fn every_format_is_rejected() {
    let node = Node::start();
    for dump in make_dumps() {
        assert_path_is_rejected(&node, &node.write_file("1.sql", &dump));
        assert_names_guide(&run_subcommand(&node, &["migrate", &node.path("")]));
        assert_names_guide(&run_with_stdin(&mut node.shell_command(&[]), &dump));
        for path in ["/db/load", "/boot"] {
            let response = Request::post(path, dump.clone()).send(&node.http_address()).unwrap();
            assert!(response.text().contains(GUIDE), "{path}: {}", response.text());
        }
    }
    node.write_file("toc.dat", "PGDMP\x01");
    assert_path_is_rejected(&node, &node.path(""));
}

#[test]
fn a_converted_dump_may_keep_its_title() {
    let node = Node::start();
    let path = node.write_file("converted.sql", format!("{TITLE}CREATE TABLE t AS SELECT 1 AS a;"));
    node.execute(&format!(".restore {path}"));
    assert_eq!(node.execute("SELECT a FROM t"), "a\n1\n");
}
