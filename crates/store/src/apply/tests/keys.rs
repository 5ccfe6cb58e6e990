//! Tests retries: what is remembered, for how long, and what is refused.

use command::request::{ClientKey, ForwardKey, KeyOrigin, Kind, WriteReply, WriteRequest};

use super::{Fixture, entry, execute, keyed, request, timeless};

const SECOND_US: i64 = 1_000_000;
const START_US: i64 = 1_700_000_000 * SECOND_US;

fn insert(value: u64) -> WriteRequest {
    execute(&[&format!("INSERT INTO t VALUES({value})")])
}

fn client(write: WriteRequest, key: &str, body_hash: u64) -> WriteRequest {
    let key = key.to_owned();
    keyed(
        write,
        KeyOrigin::Client(ClientKey {
            key,
            body_hash,
            ..ClientKey::default()
        }),
    )
}

/// A write under the client key `key`, at that second.
fn at(second: i64, key: ClientKey) -> WriteRequest {
    let mut write = keyed(insert(1), KeyOrigin::Client(key));
    write.clock_us = START_US + second * SECOND_US;
    write
}

fn named(key: &str) -> ClientKey {
    ClientKey {
        key: key.to_owned(),
        ..ClientKey::default()
    }
}

fn forward(write: WriteRequest, boot: u64, sequence: u64, issued_at: u64) -> WriteRequest {
    let incarnation = 9;
    keyed(
        write,
        KeyOrigin::Forward(ForwardKey {
            incarnation,
            boot,
            sequence,
            issued_at,
        }),
    )
}

fn code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |failure| failure.code.as_str())
}

fn table() -> Fixture {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it
}

#[test]
fn a_client_key_answers_its_first_reply_for_ever_after() {
    let mut it = table();
    let first = it.write(client(insert(1), "k", 5));
    assert_eq!(timeless(it.write(client(insert(1), "k", 5))), timeless(first.clone()));
    it.reopen();
    assert_eq!(timeless(it.write(client(insert(1), "k", 5))), timeless(first));
    assert_eq!(code(&it.write(client(insert(2), "k", 6))), "key_reused");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn a_retry_in_the_same_batch_is_answered_too() {
    let mut it = table();
    let batch = [
        entry(2, client(insert(1), "k", 5)),
        entry(3, client(insert(1), "k", 5)),
        // Makes the whole batch be undone and run entry by entry.
        entry(
            4,
            execute(&["CREATE TRIGGER r BEFORE INSERT ON t WHEN new.a=9 BEGIN SELECT RAISE(ROLLBACK,'r'); END"]),
        ),
        entry(5, insert(9)),
        entry(6, client(insert(1), "k", 5)),
        entry(7, forward(insert(2), 1, 1, 1)),
        entry(8, forward(insert(2), 1, 1, 1)),
    ];
    let replies = it.applier().apply(&batch).unwrap();
    assert_eq!(timeless(replies[0].clone()), timeless(replies[1].clone()));
    assert_eq!(timeless(replies[0].clone()), timeless(replies[4].clone()));
    assert_eq!(replies[5], replies[6]);
    assert_eq!(it.ask("SELECT group_concat(a) FROM t"), "1,2");
}

#[test]
fn failures_are_kept_as_well_and_large_replies_are_not() {
    let mut it = table();
    let wrong = || client(execute(&["INSERT INTO nowhere VALUES(1)"]), "w", 1);
    let first = it.write(wrong());
    it.execute("CREATE TABLE nowhere(a)");
    assert_eq!(timeless(it.write(wrong())), timeless(first));

    let large = || {
        let write = request(Kind::Request, &["INSERT INTO t VALUES(zeroblob(20000)) RETURNING a"]);
        client(write, "l", 1)
    };
    assert_eq!(code(&it.write(large())), "");
    assert_eq!(code(&it.write(large())), "reply_not_kept");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn a_forwarded_write_runs_once() {
    let mut it = table();
    let first = it.write(forward(insert(1), 1, 7, 1));
    assert_eq!(it.write(forward(insert(1), 1, 7, 1)), first);
    it.reopen();
    assert_eq!(code(&it.write(forward(insert(1), 1, 7, 1))), "reply_not_kept");
    // Sequences may arrive in any order, and a new boot counts from the start again.
    for (boot, sequence) in [(1, 3), (1, 8), (2, 7), (1, 4096), (1, 4099)] {
        assert_eq!(
            code(&it.write(forward(insert(2), boot, sequence, 1))),
            "",
            "{boot} {sequence}"
        );
    }
    assert_eq!(code(&it.write(forward(insert(2), 1, 3, 1))), "unknown");
    assert_eq!(code(&it.write(forward(insert(2), 1, 8, 1))), "");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(6)");
}

#[test]
fn a_key_of_a_node_that_has_missed_much_runs_once() {
    let mut it = table();
    let late = || forward(insert(1), 1, 1, 3);
    for index in [1_000_000, 2_000_000] {
        let before = command::Position {
            term: 1,
            index: index - 1,
        };
        it.applier().as_open_mut().writer.state_mut().applied = Some(before);
        let reply = it.applier().apply(&[entry(index, late())]).unwrap().remove(0);
        assert_eq!(code(&reply), "");
    }
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn of_too_many_series_of_keys_the_one_unused_longest_is_forgotten() {
    let mut it = table();
    let first = it.next_index() - 1;
    for boot in 0..1025 {
        let now = first + boot;
        assert_eq!(code(&it.write(forward(insert(boot), boot, 1, now))), "");
    }
    // Series 0 is forgotten, and with it whether this has run.
    assert_eq!(code(&it.write(forward(insert(0), 0, 1, first))), "unknown");
    it.reopen();
    assert_eq!(code(&it.write(forward(insert(0), 0, 1, first))), "unknown");
    assert_eq!(code(&it.write(forward(insert(1024), 1024, 1, first))), "reply_not_kept");
    let now = it.next_index() - 1;
    assert_eq!(code(&it.write(forward(insert(5000), 0, 2, now))), "");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(1026)");
}

#[test]
fn a_window_forgets_what_it_has_moved_past() {
    let mut it = table();
    it.write(forward(insert(1), 1, 10, 1));
    it.write(forward(insert(1), 1, 100_000, 1));
    assert_eq!(code(&it.write(forward(insert(1), 1, 10, 1))), "unknown");
    // The ring has a place for 99,999 that an older sequence had before.
    assert_eq!(code(&it.write(forward(insert(1), 1, 99_999, 1))), "");
    assert_eq!(code(&it.write(forward(insert(1), 1, 99_999, 1))), "");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(3)");
}

#[test]
fn tens_of_thousands_of_other_keys_push_none_out() {
    let mut it = table();
    it.write(at(0, named("payment-1")));
    let next = it.next_index();
    let others = (0..34_100).map(|other| {
        let write = execute(&[]);
        entry(next + other, client(write, &other.to_string(), 1))
    });
    let others: Vec<_> = others.collect();
    for batch in others.chunks(4096) {
        it.applier().apply(batch).unwrap();
    }
    it.write(at(20, named("payment-1")));
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(1)");
}

#[test]
fn where_bytes_are_short_replies_go_first() {
    let mut it = table();
    // Room for a quarter of this in replies, and for 75 keys.
    let short = |key: u64| ClientKey {
        bytes_max: 10_000,
        ..named(&key.to_string())
    };
    let write = |key| {
        let write = request(Kind::Request, &["INSERT INTO t VALUES(1) RETURNING zeroblob(100)"]);
        keyed(write, KeyOrigin::Client(short(key)))
    };
    for key in 1..=100 {
        assert_eq!(code(&it.write(write(key))), "");
    }
    let known = it.applier().known_keys();
    assert_eq!((known.count, known.since_index), (75, 26));
    assert_eq!(code(&it.write(write(100))), "");
    assert_eq!(code(&it.write(write(26))), "reply_not_kept");
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(100)");
    it.write(write(25));
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(101)", "it is forgotten");
    it.reopen();
    let known = it.applier().known_keys();
    assert_eq!((known.count, known.since_index), (75, 27));
}

#[test]
fn keys_grow_old_with_the_entries_and_not_with_a_clock_that_jumps() {
    let brief = |key: &str| ClientKey {
        age_max_us: 300 * SECOND_US as u64,
        ..named(key)
    };
    let mut it = table();
    it.write(at(0, brief("k")));
    let year = 365 * 24 * 3600;
    for second in [year, 10, 2 * year, 20] {
        it.write(at(second, brief(&format!("after {second}"))));
    }
    it.write(at(30, brief("k")));
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(5)", "it is known");
    // Two jumps forth have counted for a minute each, one back for nothing.
    for minute in 1..=4 {
        it.write(at(30 + 60 * minute, brief(&format!("minute {minute}"))));
    }
    it.write(at(280, brief("k")));
    assert_eq!(it.ask("SELECT count(*) FROM t"), "Integer(10)", "it is forgotten");
}

#[test]
fn a_write_that_says_when_it_was_first_sent_is_refused_once_keys_of_that_time_are_gone() {
    let mut it = table();
    let sent = |second: i64| START_US + second * SECOND_US;
    let short = |key: &str| ClientKey {
        bytes_max: 2_000,
        ..named(key)
    };
    // Nothing was forgotten yet: whatever is not known is new.
    let first = ClientKey {
        sent_us: sent(-1000),
        ..short("first")
    };
    assert_eq!(code(&it.write(at(0, first.clone()))), "");
    for second in 1..=30 {
        it.write(at(second, short(&second.to_string())));
    }
    let known = it.applier().known_keys();
    assert_eq!((known.since_index, known.since_us), (17, sent(16)));
    assert_eq!(code(&it.write(at(31, first))), "unknown");
    for (key, expected) in [
        // A client's clock may be ahead by ten seconds.
        (
            ClientKey {
                sent_us: sent(25),
                ..short("a")
            },
            "unknown",
        ),
        (
            ClientKey {
                sent_us: sent(27),
                ..short("b")
            },
            "",
        ),
        (
            ClientKey {
                since_index: 16,
                ..short("c")
            },
            "unknown",
        ),
        (
            ClientKey {
                since_index: 18,
                sent_us: sent(0),
                ..short("d")
            },
            "",
        ),
    ] {
        assert_eq!(code(&it.write(at(31, key.clone()))), expected, "{key:?}");
    }
    // The leader's clock is ahead for a while: what it says of a client's time is safe, and the time of what was kept
    // then shuts nobody out when the clock is right again.
    let year = 365 * 24 * 3600;
    for other in 0..30 {
        it.write(at(year, short(&format!("ahead {other}"))));
    }
    for second in [500, 520, 540] {
        assert_eq!(code(&it.write(at(second, short(&format!("right {second}"))))), "");
    }
    let new = ClientKey {
        sent_us: sent(539),
        ..short("new")
    };
    assert_eq!(code(&it.write(at(541, new))), "");
}
