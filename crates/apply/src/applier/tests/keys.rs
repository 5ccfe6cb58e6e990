//! Tests idempotency keys: what is stored, when it is evicted, and which retries are rejected.

use protocol::request::{ClientKey, ForwardKey, KeyOrigin, RequestKind, WriteReply, WriteRequest};
use sqlite::WriteTransaction;

use super::{Fixture, make_execute_request, make_write_entry, make_write_request, with_key, without_timings};

const SECOND_US: i64 = 1_000_000;
const START_US: i64 = 1_700_000_000 * SECOND_US;

fn make_insert(value: u64) -> WriteRequest {
    make_execute_request(&[&format!("INSERT INTO t VALUES({value})")])
}

fn with_client_key(write: WriteRequest, key: &str, body_hash: u64) -> WriteRequest {
    let key = key.to_owned();
    with_key(
        write,
        KeyOrigin::Client(ClientKey {
            key,
            body_hash,
            ..ClientKey::default()
        }),
    )
}

/// Returns a write with the client key `key`, timestamped `second` seconds after [`START_US`].
fn keyed_write_at(second: i64, key: ClientKey) -> WriteRequest {
    let mut write = with_key(make_insert(1), KeyOrigin::Client(key));
    write.clock_us = START_US + second * SECOND_US;
    write
}

fn client_key(key: &str) -> ClientKey {
    ClientKey {
        key: key.to_owned(),
        ..ClientKey::default()
    }
}

fn with_forward_key(write: WriteRequest, series_id: u64, sequence: u64, issued_at: u64) -> WriteRequest {
    let incarnation = 9;
    with_key(
        write,
        KeyOrigin::Forward(ForwardKey {
            incarnation,
            series_id,
            sequence,
            issued_at,
        }),
    )
}

fn error_code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |failure| failure.code.as_str())
}

fn fixture_with_table() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    fixture
}

#[test]
fn retry_with_same_client_key_returns_stored_reply() {
    let mut fixture = fixture_with_table();
    let first = fixture.apply_write(with_client_key(make_insert(1), "k", 5));
    assert_eq!(
        without_timings(fixture.apply_write(with_client_key(make_insert(1), "k", 5))),
        without_timings(first.clone())
    );
    fixture.reopen();
    assert_eq!(
        without_timings(fixture.apply_write(with_client_key(make_insert(1), "k", 5))),
        without_timings(first)
    );
    assert_eq!(
        error_code(&fixture.apply_write(with_client_key(make_insert(2), "k", 6))),
        "key_reused"
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn retry_in_the_same_batch_is_deduplicated() {
    let mut fixture = fixture_with_table();
    let batch = [
        make_write_entry(2, with_client_key(make_insert(1), "k", 5)),
        make_write_entry(3, with_client_key(make_insert(1), "k", 5)),
        // This trigger makes entry 5 roll back the batch, which is then reapplied entry by entry.
        make_write_entry(
            4,
            make_execute_request(&[
                "CREATE TRIGGER r BEFORE INSERT ON t WHEN new.a=9 BEGIN SELECT RAISE(ROLLBACK,'r'); END",
            ]),
        ),
        make_write_entry(5, make_insert(9)),
        make_write_entry(6, with_client_key(make_insert(1), "k", 5)),
        make_write_entry(7, with_forward_key(make_insert(2), 1, 1, 1)),
        make_write_entry(8, with_forward_key(make_insert(2), 1, 1, 1)),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    assert_eq!(without_timings(replies[0].clone()), without_timings(replies[1].clone()));
    assert_eq!(without_timings(replies[0].clone()), without_timings(replies[4].clone()));
    assert_eq!(replies[5], replies[6]);
    assert_eq!(fixture.query_value("SELECT group_concat(a) FROM t"), "1,2");
}

#[test]
fn errors_are_stored_but_large_replies_are_not() {
    let mut fixture = fixture_with_table();
    let failing = || with_client_key(make_execute_request(&["INSERT INTO nowhere VALUES(1)"]), "w", 1);
    let first = fixture.apply_write(failing());
    fixture.execute("CREATE TABLE nowhere(a)");
    assert_eq!(without_timings(fixture.apply_write(failing())), without_timings(first));

    let large = || {
        let write = make_write_request(
            RequestKind::Request,
            &["INSERT INTO t VALUES(zeroblob(20000)) RETURNING a"],
        );
        with_client_key(write, "l", 1)
    };
    assert_eq!(error_code(&fixture.apply_write(large())), "");
    assert_eq!(error_code(&fixture.apply_write(large())), "reply_not_kept");
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn rows_that_differ_between_nodes_are_not_stored() {
    let mut fixture = fixture_with_table();
    for sql in ["PRAGMA page_count", "EXPLAIN SELECT 1"] {
        let write = || with_client_key(make_write_request(RequestKind::Request, &[sql]), sql, 1);
        assert_eq!(error_code(&fixture.apply_write(write())), "");
        assert_eq!(error_code(&fixture.apply_write(write())), "reply_not_kept", "{sql}");
    }
}

#[test]
fn retried_forwarded_write_runs_once() {
    let mut fixture = fixture_with_table();
    let first = fixture.apply_write(with_forward_key(make_insert(1), 1, 7, 1));
    assert_eq!(fixture.apply_write(with_forward_key(make_insert(1), 1, 7, 1)), first);
    fixture.reopen();
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(1), 1, 7, 1))),
        "reply_not_kept"
    );
    // Sequence numbers may arrive in any order, and each series is numbered independently.
    for (series_id, sequence) in [(1, 3), (1, 8), (2, 7), (1, 4096), (1, 4099)] {
        assert_eq!(
            error_code(&fixture.apply_write(with_forward_key(make_insert(2), series_id, sequence, 1))),
            "",
            "{series_id} {sequence}"
        );
    }
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(2), 1, 3, 1))),
        "key_expired"
    );
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(2), 1, 8, 1))),
        ""
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(6)");
}

#[test]
fn write_forwarded_by_a_lagging_node_runs_once() {
    let mut fixture = fixture_with_table();
    let late = || with_forward_key(make_insert(1), 1, 1, 3);
    for index in [1_000_000, 2_000_000] {
        let before = protocol::Position {
            term: 1,
            index: index - 1,
        };
        let mut transaction = WriteTransaction::begin(fixture.applier().writer_mut()).unwrap();
        transaction.state_mut().applied = Some(before);
        transaction.commit_and_publish().unwrap().unwrap();
        let reply = fixture
            .applier()
            .apply(&[make_write_entry(index, late())])
            .unwrap()
            .remove(0);
        assert_eq!(error_code(&reply), "");
    }
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn least_recently_used_forward_key_window_is_evicted() {
    let mut fixture = fixture_with_table();
    let first = fixture.next_index() - 1;
    for series_id in 0..1025 {
        let now = first + series_id;
        assert_eq!(
            error_code(&fixture.apply_write(with_forward_key(make_insert(series_id), series_id, 1, now))),
            ""
        );
    }
    // The window of series 0 was evicted, so the outcome of this write is unknown.
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(0), 0, 1, first))),
        "key_expired"
    );
    fixture.reopen();
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(0), 0, 1, first))),
        "key_expired"
    );
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(1024), 1024, 1, first))),
        "reply_not_kept"
    );
    let now = fixture.next_index() - 1;
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(5000), 0, 2, now))),
        ""
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1026)");
}

#[test]
fn forward_key_below_the_window_is_rejected() {
    let mut fixture = fixture_with_table();
    fixture.apply_write(with_forward_key(make_insert(1), 1, 10, 1));
    fixture.apply_write(with_forward_key(make_insert(1), 1, 100_000, 1));
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(1), 1, 10, 1))),
        "key_expired"
    );
    // 99,999 reuses a bit in the ring buffer that belonged to an older sequence number.
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(1), 1, 99_999, 1))),
        ""
    );
    assert_eq!(
        error_code(&fixture.apply_write(with_forward_key(make_insert(1), 1, 99_999, 1))),
        ""
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(3)");
}

#[test]
fn key_survives_tens_of_thousands_of_other_keys() {
    let mut fixture = fixture_with_table();
    fixture.apply_write(keyed_write_at(0, client_key("payment-1")));
    let next = fixture.next_index();
    let others = (0..34_100).map(|other| {
        let write = make_execute_request(&[]);
        make_write_entry(next + other, with_client_key(write, &other.to_string(), 1))
    });
    let others: Vec<_> = others.collect();
    for batch in others.chunks(4096) {
        fixture.applier().apply(batch).unwrap();
    }
    fixture.apply_write(keyed_write_at(20, client_key("payment-1")));
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn size_limit_evicts_replies_before_keys() {
    let mut fixture = fixture_with_table();
    // A quarter of the size limit is reserved for replies. The remaining 7,500 bytes are enough for 75 keys.
    let size_limited = |key: u64| ClientKey {
        bytes_max: 10_000,
        ..client_key(&key.to_string())
    };
    let write = |key| {
        let write = make_write_request(
            RequestKind::Request,
            &["INSERT INTO t VALUES(1) RETURNING zeroblob(100)"],
        );
        with_key(write, KeyOrigin::Client(size_limited(key)))
    };
    for key in 1..=100 {
        assert_eq!(error_code(&fixture.apply_write(write(key))), "");
    }
    let known = fixture.applier().database.known_keys();
    assert_eq!((known.count, known.since_index), (75, 26));
    assert_eq!(error_code(&fixture.apply_write(write(100))), "");
    assert_eq!(error_code(&fixture.apply_write(write(26))), "reply_not_kept");
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(100)");
    fixture.apply_write(write(25));
    assert_eq!(
        fixture.query_value("SELECT count(*) FROM t"),
        "Integer(101)",
        "the key was evicted, so the write ran again"
    );
    fixture.reopen();
    let known = fixture.applier().database.known_keys();
    assert_eq!((known.count, known.since_index), (75, 27));
}

#[test]
fn clock_jumps_do_not_expire_keys() {
    let short_lived = |key: &str| ClientKey {
        age_max_us: 300 * SECOND_US as u64,
        ..client_key(key)
    };
    let mut fixture = fixture_with_table();
    fixture.apply_write(keyed_write_at(0, short_lived("k")));
    let year = 365 * 24 * 3600;
    for second in [year, 10, 2 * year, 20] {
        fixture.apply_write(keyed_write_at(second, short_lived(&format!("after {second}"))));
    }
    fixture.apply_write(keyed_write_at(30, short_lived("k")));
    assert_eq!(
        fixture.query_value("SELECT count(*) FROM t"),
        "Integer(5)",
        "the key is still stored, so the write did not run again"
    );
    // The two forward jumps counted as one minute each, and the backward jump as zero.
    for minute in 1..=4 {
        fixture.apply_write(keyed_write_at(
            30 + 60 * minute,
            short_lived(&format!("minute {minute}")),
        ));
    }
    fixture.apply_write(keyed_write_at(280, short_lived("k")));
    assert_eq!(
        fixture.query_value("SELECT count(*) FROM t"),
        "Integer(10)",
        "the key has expired, so the write ran again"
    );
}

#[test]
fn expired_key_that_is_still_stored_is_rejected() {
    let key = ClientKey {
        age_max_us: 300 * SECOND_US as u64,
        ..client_key("k")
    };
    let mut fixture = fixture_with_table();
    let first = fixture.apply_write(keyed_write_at(0, key.clone()));
    assert_eq!(fixture.apply_write(keyed_write_at(299, key.clone())).index, first.index);
    assert_eq!(
        error_code(&fixture.apply_write(keyed_write_at(301, key))),
        "key_expired"
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn write_first_sent_before_the_oldest_key_is_rejected() {
    let mut fixture = fixture_with_table();
    let sent = |second: i64| START_US + second * SECOND_US;
    let size_limited = |key: &str| ClientKey {
        bytes_max: 2_000,
        ..client_key(key)
    };
    // No key has been evicted yet, so any unknown key is new.
    let first = ClientKey {
        since_index: 1,
        ..size_limited("first")
    };
    assert_eq!(error_code(&fixture.apply_write(keyed_write_at(0, first.clone()))), "");
    for second in 1..=30 {
        fixture.apply_write(keyed_write_at(second, size_limited(&second.to_string())));
    }
    let known = fixture.applier().database.known_keys();
    assert_eq!((known.since_index, known.since_us), (17, sent(16)));
    let retried = fixture.apply_write(keyed_write_at(31, first));
    assert_eq!(error_code(&retried), "key_expired");
    for (since_index, expected) in [(16, "key_expired"), (17, ""), (0, "")] {
        let key = ClientKey {
            since_index,
            ..size_limited(&format!("since {since_index}"))
        };
        let reply = fixture.apply_write(keyed_write_at(31, key));
        assert_eq!(error_code(&reply), expected, "{since_index}");
    }
}

#[test]
fn lowered_limits_evict_replies_before_keys_and_keep_the_newest_key() {
    let mut fixture = fixture_with_table();
    let write = |number: u64, bytes_max, since_index| {
        let key = ClientKey {
            bytes_max,
            since_index,
            ..client_key(&number.to_string())
        };
        let insert = make_execute_request(&["INSERT INTO t VALUES(zeroblob(5000)) RETURNING a"]);
        with_key(insert, KeyOrigin::Client(key))
    };
    for number in 0..40 {
        fixture.apply_write(write(number, 0, 0));
    }
    let file_bytes = fixture.applier().database.writer.file_bytes().unwrap();
    let known = fixture.applier().database.known_keys();
    let mut bytes_max = 0;
    for (number, count, code) in [
        (40, 41, "reply_not_kept"),
        (41, 20, "key_expired"),
        (42, 1, "key_expired"),
    ] {
        bytes_max = known.find_lower_limit(bytes_max).unwrap();
        assert_eq!(error_code(&fixture.apply_write(write(number, bytes_max, 0))), "");
        // The statement has reused the pages of the replies.
        assert_eq!(fixture.applier().database.writer.file_bytes().unwrap(), file_bytes);
        fixture.reopen();
        assert_eq!(fixture.applier().database.known_keys().count, count);
        assert_eq!(error_code(&fixture.apply_write(write(0, bytes_max, 1))), code);
        assert_eq!(
            error_code(&fixture.apply_write(write(number, bytes_max, 1))),
            "reply_not_kept"
        );
    }
    assert_eq!(known.find_lower_limit(bytes_max), None);
    assert_eq!(fixture.query_value("SELECT count(*) FROM t"), "Integer(43)");
}
