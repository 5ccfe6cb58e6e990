//! Seed inputs and dictionaries for the fuzz targets: the documented examples, and one message of each type.

use std::collections::BTreeMap;

use cluster::message::{
    BootstrapAttempt, CancelRequest, DescribeRequest, Fragment, JoinRequest, NotifyRequest, PayloadKind, PeerRequest,
    PeerRequestKind, PeerResponse, PeerResponseKind, ReleaseRequest, ResponseHead,
};
use cluster::secret::SecretRecord;
use net::{Channel, frame};
use prost::Message;
use protocol::entry::{
    AbortTransaction, ClusterSettings, Command, CommandAction, ExtensionId, LoadChunk, LoadEntry, LoadFormat,
    SettingsChange, TransactionCommit, TransactionStatement,
};
use protocol::request::{
    Cell, ClientKey, ForwardKey, IdempotencyKey, KeyOrigin, OutcomeKind, Parameter, RequestKind, ResultSet, Row,
    Statement, StatementResult, Value, WriteCounters, WriteRequest,
};
use quorlited::flags::ALL_FLAGS;
use service::message::{
    BackupRequest, FinishLoadRequest, ForwardedRequest, OperationMessage, ReadConsistency, RemoveNodeRequest,
    SqlRequest, StepDownRequest,
};
use service::peers::{NodeDescription, PeerRecord};

use crate::frames::encode_handshake;

/// Dictionary tokens for JSON.
pub const JSON_DICTIONARY: &[&str] = &[
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "\"",
    "true",
    "false",
    "null",
    "x'",
    "X'00ff'",
    "\\u",
    "\\ud83e",
    "\\udd80",
    "\\u0041",
    "1e999",
    "-0",
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551616",
    "1e-400",
    "0.1",
    "255",
    "256",
    "{\"a\":",
    "{\"b\":",
    "\u{e9}",
    "[0,255]",
];

/// Dictionary tokens for query strings.
pub const QUERY_DICTIONARY: &[&str] = &[
    "&",
    "=",
    ";",
    "+",
    "%20",
    "%C3%A9",
    "%ff",
    "q=",
    "level=",
    "none",
    "weak",
    "linearizable",
    "strong",
    "auto",
    "timeout=",
    "freshness=",
    "freshness_strict",
    "db_timeout=",
    "linearizable_timeout=",
    "retries=",
    "trailing_logs=",
    "min_index=",
    "index=",
    "atomic=",
    "transaction",
    "pretty",
    "timings",
    "associative",
    "blob_array",
    "qualify_columns",
    "raft_index",
    "1h2m3.5s",
    "100ms",
    "\u{b5}s",
    "-1ns",
    "9223372036854775807ns",
];

/// Dictionary tokens for command lines. Only some flag names are listed, because the seeds already cover every flag.
pub const FLAGS_DICTIONARY: &[&str] = &[
    "\n",
    "-",
    "--",
    "=",
    "true",
    "false",
    "0x1f",
    "0b1",
    "0o7",
    "1_000",
    "-1",
    "18446744073709551615",
    "1h2m3.5s",
    "localhost:4001",
    "[::1]:4002",
    "0.0.0.0:4001",
    "http://",
    "data",
    "-h",
    "-http-addr=",
    "-raft-addr=",
    "-node-id=",
    "-http-adv-addr=",
    "-raft-adv-addr=",
    "-join=",
    "-bootstrap-expect=",
    "-fk",
    "-raft-heartbeat-timeout=",
    "-raft-commit-timeout=",
    "-write-queue-capacity=",
    "-extensions-path=",
    "-disco-mode=",
    "dns-srv",
    "consul-kv",
    "-raft-non-voter",
    "-otlp-endpoint=",
    "-version",
    "-cdc-config=",
    "-auto-restore=",
];

/// Dictionary tokens for frames and messages.
pub const FRAMES_DICTIONARY: &[&str] = &[
    "QRLT",
    "\\x0a\\x00",
    "\\x12\\x00",
    "\\x1a\\x00",
    "\\x22\\x00",
    "\\x7a\\x00",
];

/// Length of the three-frame stream from which the corrupt seed inputs are made by flipping bits. The stream has three
/// 8-byte headers, and payloads of 5, 0 and 8 bytes.
const CORRUPT_STREAM_BYTES: u8 = 3 * 8 + 5 + 8;

/// Returns the seeds for the `body` target: JSON request bodies.
pub fn body_seeds() -> Vec<Vec<u8>> {
    to_byte_strings(&[
        r#"["CREATE TABLE pet (id INTEGER PRIMARY KEY, nick TEXT, weight REAL, pic BLOB)",
 ["INSERT INTO pet(nick, weight) VALUES(?, ?)", "Momo", 4.25],
 ["INSERT INTO pet(nick, weight) VALUES(:n, :w)", {"n": "Rex", "w": null}],
 ["UPDATE pet SET pic=? WHERE nick=?", [137,80,78,71], "Rex"],
 ["SELECT count(*) FROM pet"]]"#,
        r#"[["INSERT INTO pet(id,nick) VALUES(1,'a')"],["INSERT INTO pet(id,nick) VALUES(2,'c')"]]"#,
        r#"[["INSERT INTO pet(nick) VALUES(?)","Kiki"],["SELECT nick FROM pet"],["SELECT * FROM nowhere"]]"#,
        r#"["a\u00e9", ["b", 1.5e3, -7, true, null, {"n": "x'00'", "m": [1, 2]}, [3]]]"#,
        r#"[["s", 0, {"a": 1, "b": 2, "a": 3}, {"a": 4}, {"": 5}]]"#,
        r#"["\ud83e\ud83e\udd80\udd80\b\f\n\r\t\/\\"] behind"#,
        r#"[["s", 9223372036854775808, -9223372036854775808, 1e-400, -0, -0.0, 2E+3]]"#,
        r#"[["s", " \tX'aBCd'\n", "x'0'", "x'0g'", "x'", ["b"]]]"#,
        r#"[["s", [300, -4, 1.5, [1], {}, null, true]]]"#,
        r#"[["s", 1e999]]"#,
        r#"[{"sql": "s", "params": [7, {"a": 1}], "rows": 1}, {"min_rows": 2, "params": {"b": [0]}, "sql": "t"}]"#,
        r#"[{"sql": "s", "rows": 1, "min_rows": 1}]"#,
        r#"["s", {"w": null}]"#,
        r#"{"a": [1, {"b": [null]}]}"#,
        "[]",
        "[1]",
        "[[]]",
        "12x",
        "null",
        "[\"a\u{2028}<>&\u{7f}\"]",
    ])
}

/// Returns the seeds for the `query` target: URL query strings.
pub fn query_seeds() -> Vec<Vec<u8>> {
    to_byte_strings(&[
        "level=strong&q=SELECT%20*%20FROM+pet&pretty&timings",
        "fmt=sql&tables=a,b&compress",
        "associative&level=none&freshness=1s&freshness_strict",
        "transaction&redirect&timings&timeout=1m0s",
        "queue=true&wait&timeout=10s",
        "db_timeout=1.5s&linearizable_timeout=0&retries=3&level=linearizable",
        "min_index=42&index=7&atomic=false&trailing_logs=100",
        "blob_array&qualify_columns&raft_index&level=auto",
        "atomic&noparse&norwrandom&key=http.bind",
        "q=%C3%A9%ff%E2%82&q=second&=x&a=b=c&&",
        "timeout=1h2m3.5s4ms5\u{b5}s6us7ns&freshness=-1ns",
        "timeout=9223372036854775807ns",
        "q=a;b",
        "q=%4",
        "q=%zz",
        "q=",
        "freshness_strict",
        "timeout=soon",
        "retries=x",
        "atomic=perhaps",
    ])
}

/// Returns the seeds for the `parameters` target: a template index followed by JSON parameters.
pub fn parameter_seeds() -> Vec<Vec<u8>> {
    let items = [
        (0, "\"Momo\""),
        (0, "[137,80,78,71]"),
        (1, "4.25,null,true"),
        (1, "\"x'00ff'\",-0.0,9223372036854775808"),
        (2, "{\"a\":\"Rex\"}"),
        (3, "{\"a\":1,\"b\":2},{\"c\":[]}"),
        (3, "{\"c\":1,\"b\":\"a\\u0000b\",\"a\":1e21}"),
        (4, "{\"a\":1},2,{\"\u{e9}\":3},4"),
        (5, "7,{\"a\":1},\"x\",{\"b\":2}"),
        (6, "{\"a\":1e-7}"),
        (0, "{\":a\":1}"),
        (3, "1"),
    ];
    items
        .iter()
        .map(|(selector, items)| [&[*selector], items.as_bytes()].concat())
        .collect()
}

/// Returns the seeds for the `flags` target: command lines with one argument per line.
pub fn flag_seeds() -> Vec<Vec<u8>> {
    let mut lines = to_byte_strings(&[
        "data",
        "-http-addr=localhost:4001\n-raft-addr\nlocalhost:4002\ndata",
        "--node-id=n1\n-http-addr\n:4001\n-http-adv-addr=h:4001\n-raft-addr=:4002\n-raft-adv-addr=h:4002\ndata",
        "-join=a:4002,b:4002\n-join-attempts=0x10\n-join-interval=1m0s\ndata",
        "-bootstrap-expect=3\n-join\na:4002, b:4002\n-bootstrap-expect-timeout\n1h2m3.5s\ndata",
        "-raft-heartbeat-timeout=800ms\n-raft-commit-timeout=100ms\n-raft-snap=1_000\n-fk\ndata",
        "-write-queue-capacity=1024\n-write-queue-batch-size=0b101\n-write-queue-timeout=50ms\n-write-queue-tx=T\ndata",
        "-http-body-bytes-max=1048576\n-http-result-bytes-max=0o17\n-slow-query-threshold=1.5s\n-drain-timeout=0\ndata",
        "-disco-mode=dns\n-bootstrap-expect=3\ndata",
        "-otlp-endpoint=h:4317\n-otlp-insecure\ndata",
        "-raft-non-voter=true\n-extensions-path=a,b\n--\n-data",
        "data\nsurplus",
        "-version",
        "-help",
        "-fk=perhaps",
        "---x",
        "-unknown",
        "-raft-snap",
    ]);
    lines.extend(
        ALL_FLAGS
            .iter()
            .map(|flag| format!("-{}={}\ndata", flag.name, flag.default).into_bytes()),
    );
    lines
}

/// Returns the seeds for the `frames` target: a decoder index followed by that decoder's input.
pub fn frame_seeds() -> Vec<Vec<u8>> {
    let mut frames: Vec<Vec<u8>> = Vec::new();
    for channel in [
        Channel::Control,
        Channel::Append,
        Channel::Bulk,
        Channel::Service,
        Channel::Admission,
    ] {
        frames.push([&[0], &encode_handshake(channel)[..]].concat());
    }
    let header = frame::encode_header(b"frame", 8).unwrap_or_default();
    frames.push([&[1, 3], &header[..], b"frame", &header[..], b"frame", &header[..7]].concat());
    frames.push(b"\x02\x10\xff\xff\x05frame\x00\x03abc".to_vec());
    // Add one seed for each byte of a three-frame stream, with one bit of that byte flipped. The second frame is empty.
    frames.extend((0..CORRUPT_STREAM_BYTES).map(|byte| {
        let bit = (u16::from(byte) * 8 + u16::from(byte % 8)).to_le_bytes();
        [b"\x02\x02", &bit[..], b"\x05frame\x00\x08abcdefgh"].concat()
    }));
    frames.extend(sample_raft_messages());
    frames.extend(sample_peer_requests().map(|request| [&[13], &PeerRequest::encode_frame(7, request)[..]].concat()));
    frames
        .extend(sample_peer_responses().map(|response| [&[14], &PeerResponse::encode_frame(0, response)[..]].concat()));
    frames.extend(sample_commands().map(|command| [&[15], &command.to_bytes()[..]].concat()));
    frames.extend(sample_commands().map(|command| [&[10, 2], &command.to_bytes()[..]].concat()));
    frames.push([&[15], &sample_write_reply().encode_to_vec()[..]].concat());
    frames
}

/// Returns one seed for each kind of Raft message, prefixed with its decoder index. The messages are encoded by hand,
/// because their types are private to `store`.
fn sample_raft_messages() -> Vec<Vec<u8>> {
    let vote = [varint_field(1, 4), fixed64_field(2, 7), varint_field(3, 1)].concat();
    let position = [varint_field(1, 4), varint_field(2, 300)].concat();
    let vote_request = [bytes_field(1, &vote), bytes_field(2, &position), varint_field(3, 1)].concat();
    let membership = sample_membership(&position);
    let blank_entry = [varint_field(1, 4), varint_field(2, 301), bytes_field(3, &[0])].concat();
    let membership_entry = [
        varint_field(1, 4),
        varint_field(2, 302),
        bytes_field(3, &[&[1], &membership[..]].concat()),
    ]
    .concat();
    let append = [
        bytes_field(1, &vote),
        bytes_field(2, &position),
        bytes_field(3, &position),
        bytes_field(4, &blank_entry),
        bytes_field(4, &membership_entry),
    ];
    let append = [&append.concat()[..], &varint_field(5, 299)].concat();
    let transfer = [bytes_field(1, &vote), fixed64_field(2, 9), bytes_field(3, &position)].concat();
    let responses =
        [1, 2, 3, 4].map(|kind| [varint_field(1, kind), bytes_field(2, &position), bytes_field(3, &vote)].concat());
    let head = [
        bytes_field(1, &vote),
        bytes_field(2, &position),
        bytes_field(3, &membership),
        varint_field(4, 4096),
    ]
    .concat();
    let load_chunk = [fixed64_field(1, 5), varint_field(2, 1024), bytes_field(3, b"piece")].concat();
    let sequence = varint_field(15, 1);
    let vote_response = [bytes_field(1, &vote), varint_field(2, 1), bytes_field(3, &position)].concat();
    let mut all = vec![
        (
            3,
            [varint_field(1, 1), fixed64_field(2, 7), fixed64_field(3, 9)].concat(),
        ),
        (4, [sequence.clone(), bytes_field(1, &vote_request)].concat()),
        (4, [sequence.clone(), bytes_field(2, &vote_request)].concat()),
        (4, [sequence.clone(), bytes_field(3, &append)].concat()),
        (4, [sequence.clone(), bytes_field(4, &transfer)].concat()),
        (4, [sequence.clone(), bytes_field(5, &[])].concat()),
        (5, [sequence.clone(), bytes_field(1, b"failed")].concat()),
        (5, [sequence.clone(), bytes_field(2, &vote_response)].concat()),
        (
            5,
            [sequence.clone(), bytes_field(4, &bytes_field(1, b"denied"))].concat(),
        ),
        (5, [sequence.clone(), varint_field(5, 300)].concat()),
        (6, append),
        (8, bytes_field(1, &head)),
        (8, bytes_field(2, b"chunk")),
        (8, fixed64_field(3, 11)),
        (8, bytes_field(4, &load_chunk)),
        (9, [bytes_field(1, b"failed"), bytes_field(2, &vote)].concat()),
        (10, vec![0]),
        (10, [&[1], &membership[..]].concat()),
        (11, vote.clone()),
        (12, membership),
    ];
    for response in responses {
        all.push((5, [sequence.clone(), bytes_field(3, &response)].concat()));
        all.push((7, response));
    }
    all.into_iter()
        .map(|(selector, bytes)| [&[selector], &bytes[..]].concat())
        .collect()
}

/// Returns an encoded membership with one voter, effective from the encoded log `position`.
fn sample_membership(position: &[u8]) -> Vec<u8> {
    let node = [
        fixed64_field(1, 7),
        bytes_field(2, b"n1"),
        bytes_field(3, b"h:4002"),
        varint_field(4, 1),
    ]
    .concat();
    let voters = bytes_field(1, &7_u64.to_le_bytes());
    [bytes_field(1, &voters), bytes_field(2, &node), bytes_field(3, position)].concat()
}

fn sample_peer_requests() -> impl Iterator<Item = PeerRequestKind> {
    let peer = Some(sample_peer());
    let attempt = BootstrapAttempt {
        coordinator: 7,
        number: 1,
        voters: peer.clone().into_iter().collect(),
        secret: Some(sample_cluster_secret()),
    };
    let cluster_requests = [
        PeerRequestKind::Describe(DescribeRequest {}),
        PeerRequestKind::Join(JoinRequest {
            peer: peer.clone(),
            voter: true,
            settings: sample_settings(),
            former: peer.clone(),
            committed: None,
            cluster_version_max: 8,
        }),
        PeerRequestKind::Notify(NotifyRequest { peer, expect: 3 }),
        PeerRequestKind::Reserve(attempt),
        PeerRequestKind::Release(ReleaseRequest {
            coordinator: 7,
            attempt_number: 1,
            rival: 9,
        }),
        PeerRequestKind::WindowUpdate(4),
        PeerRequestKind::Cancel(CancelRequest {}),
    ];
    cluster_requests.into_iter().chain(sample_operations().map(|operation| {
        PeerRequestKind::Forward(ForwardedRequest {
            credentials: None,
            operation: Some(operation),
            timeout_ms: 30_000,
            queued_ms: None,
        })
    }))
}

fn sample_operations() -> impl Iterator<Item = OperationMessage> {
    let sql = SqlRequest {
        client_id: 9,
        statements: sample_statements(),
        atomic: true,
        key: Some(make_idempotency_key(KeyOrigin::Forward(ForwardKey {
            incarnation: 7,
            series_id: 1,
            sequence: 2,
            issued_at: 3,
        }))),
        read: Some(ReadConsistency {
            level: 2,
            min_index: 5,
            wait_us: 1,
            freshness_us: 2,
            freshness_strict: true,
        }),
        db_timeout_us: 9,
        busy_timeout_ms: Some(300),
        skips_statistics: false,
        timings: true,
        session: None,
    };
    let load = FinishLoadRequest {
        load_id: 5,
        bytes: 9,
        form: 1,
        key: None,
        timings: true,
        ..FinishLoadRequest::default()
    };
    [
        OperationMessage::Execute(sql.clone()),
        OperationMessage::Query(sql.clone()),
        OperationMessage::Request(sql),
        OperationMessage::Remove(RemoveNodeRequest {
            name: "n2".to_owned(),
            force: true,
        }),
        OperationMessage::StepDown(StepDownRequest {
            name: "n2".to_owned(),
            wait: true,
        }),
        OperationMessage::Backup(BackupRequest {
            form: 3,
            tables: vec!["pet".to_owned()],
            compress: true,
        }),
        OperationMessage::LoadChunk(LoadChunk {
            load_id: 5,
            offset: 0,
            bytes: "piece".into(),
            is_table_script: false,
        }),
        OperationMessage::Load(load),
        OperationMessage::ChangeSettings(sample_settings_change()),
    ]
    .into_iter()
}

fn sample_peer_responses() -> impl Iterator<Item = PeerResponseKind> {
    let description = NodeDescription {
        peer: Some(sample_peer()),
        api_url: "http://h:4001".to_owned(),
        version: "v1".to_owned(),
        commit_index: 9,
        is_leader: true,
        leader: Some(sample_peer()),
        initialized: true,
        quarantine: String::new(),
        applied_index: 8,
        members: vec![7, 8],
        cluster: 5,
        ..NodeDescription::default()
    };
    let chunk = Fragment {
        bytes: "chunk".into(),
        continues: true,
    };
    [
        PeerResponseKind::rejected("no"),
        PeerResponseKind::Redirect(sample_peer()),
        PeerResponseKind::Description(Box::new(description)),
        PeerResponseKind::Head(ResponseHead {
            payload_kind: PayloadKind::Body.into(),
            fragment: Some(chunk.clone()),
            is_complete: false,
            substitute: None,
            index: 7,
        }),
        PeerResponseKind::Fragment(chunk),
        PeerResponseKind::Failed(service::Error::new(service::FailureKind::Busy, "later")),
        PeerResponseKind::NotLeader(sample_peer()),
        PeerResponseKind::Aborted("broke".to_owned()),
        PeerResponseKind::Admitted(sample_cluster_secret()),
    ]
    .into_iter()
}

fn sample_cluster_secret() -> SecretRecord {
    SecretRecord { bytes: vec![7; 32] }
}

fn sample_commands() -> impl Iterator<Item = Command> {
    let write = WriteRequest {
        statements: sample_statements(),
        atomic: true,
        kind: RequestKind::Request.into(),
        clock_us: -1,
        seed: 5,
        key: Some(make_idempotency_key(KeyOrigin::Client(ClientKey {
            key: "k".to_owned(),
            body_hash: 3,
            ..ClientKey::default()
        }))),
        session: None,
        recorded_failures: Vec::new(),
    };
    let load = LoadEntry {
        load_id: 5,
        bytes: 9,
        form: LoadFormat::Sql.into(),
        clock_us: 1,
        seed: 2,
        key: None,
        restore: None,
        undo: None,
        counters: None,
    };
    let actions = [
        None,
        Some(CommandAction::Write(write)),
        Some(CommandAction::Settings(sample_settings())),
        Some(CommandAction::Chunk(LoadChunk {
            load_id: 5,
            offset: 0,
            bytes: "piece".into(),
            is_table_script: false,
        })),
        Some(CommandAction::Load(load)),
        Some(CommandAction::ChangeSettings(sample_settings_change())),
        Some(CommandAction::Transaction(sample_transaction())),
        Some(CommandAction::Abort(AbortTransaction::default())),
    ];
    actions.into_iter().map(Command::new)
}

fn sample_transaction() -> TransactionCommit {
    let statement = TransactionStatement {
        statement: sample_statements().pop(),
        kind: RequestKind::Request.into(),
        clock_us: 5,
        seed: 6,
        can_skip: true,
        digest: vec![9; 16].into(),
        revealed_rowid: None,
    };
    TransactionCommit {
        statements: vec![statement],
        base: 3,
        requires_unchanged_base: true,
        last_insert_rowid: -1,
        clock_us: 7,
        ..TransactionCommit::default()
    }
}

fn sample_write_reply() -> protocol::request::WriteReply {
    let cell = |value| Cell { value };
    let row = Row {
        cells: vec![
            cell(Some(Value::Real(f64::NAN))),
            cell(None),
            cell(Some(Value::Integer(-1))),
        ],
    };
    let columns = protocol::rows::Columns {
        names: ["a", "b", "c"].map(str::to_owned).into(),
        types: vec!["text".to_owned(); 3],
        tables: Vec::new(),
    };
    let rows = ResultSet::new(&columns, &[row]);
    let mut reply = protocol::request::WriteReply::failed("failed", "key_reused");
    reply.outcomes = vec![
        StatementResult::new(OutcomeKind::Changes(WriteCounters {
            last_insert_id: 1,
            rows_affected: -2,
            is_rowid_withheld: false,
        })),
        StatementResult::new(OutcomeKind::Rows(rows)),
        StatementResult::new(OutcomeKind::Error(protocol::error::SqlError::new("no such table"))),
    ];
    reply
}

fn sample_statements() -> Vec<Statement> {
    let mut statement = Statement::new("SELECT ?, :a");
    statement.parameters = vec![
        Parameter::positional(Value::Text("t".to_owned())),
        Parameter::named("a", Value::Blob("blob".into())),
        Parameter::positional(None),
    ];
    vec![statement, Statement::new("")]
}

fn make_idempotency_key(origin: KeyOrigin) -> IdempotencyKey {
    IdempotencyKey { origin: Some(origin) }
}

fn sample_settings_change() -> SettingsChange {
    SettingsChange {
        foreign_keys: Some(false),
        ..SettingsChange::default()
    }
}

fn sample_settings() -> ClusterSettings {
    ClusterSettings {
        foreign_keys: true,
        extensions: vec![ExtensionId {
            name: "rot13.so".to_owned(),
            hashes: BTreeMap::from([("x86_64-linux".to_owned(), "0f".to_owned())]),
        }],
        auto_backups_off: true,
        captures_changes: true,
        lineage: None,
        last_load_index: 0,
        pauses_writes: false,
        time_zone: Some(protocol::time_zone::TimeZone::utc()),
        captured_tables: Some(protocol::capture::CapturedTables::from_names(["t"])),
    }
}

fn sample_peer() -> PeerRecord {
    PeerRecord {
        id: 7,
        name: "n1".to_owned(),
        address: "h:4002".to_owned(),
    }
}

/// Encodes a protobuf varint field.
fn varint_field(tag: u8, value: u64) -> Vec<u8> {
    let mut bytes = vec![tag << 3];
    prost::encoding::encode_varint(value, &mut bytes);
    bytes
}

fn fixed64_field(tag: u8, value: u64) -> Vec<u8> {
    [&[tag << 3 | 1], &value.to_le_bytes()[..]].concat()
}

fn bytes_field(tag: u8, bytes: &[u8]) -> Vec<u8> {
    let mut field = vec![tag << 3 | 2];
    prost::encoding::encode_varint(bytes.len() as u64, &mut field);
    [&field, bytes].concat()
}

fn to_byte_strings(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}
