//! Tests request generation and the tracking of acknowledged keys.

use super::super::*;

fn new_workload(line: &str, first_key: u64) -> WorkloadGenerator {
    let words = ["bench"].into_iter().chain(line.split_whitespace());
    WorkloadGenerator::new(&<BenchOptions as clap::Parser>::parse_from(words), first_key)
}

fn generate_request(workload: &mut WorkloadGenerator) -> (WorkloadRequest, ExpectedResponse) {
    let mut job = WorkloadRequest::default();
    let expected = workload.next_request(&mut job);
    (job, expected)
}

fn parse_request_body(job: &WorkloadRequest) -> serde_json::Value {
    serde_json::from_slice(&job.request.body).unwrap()
}

#[test]
fn write_workload_inserts_one_row_with_a_new_key() {
    let mut workload = new_workload("write", 41);
    let (first, expected) = generate_request(&mut workload);
    let (second, _) = generate_request(&mut workload);
    let value = String::from_utf8(value_for_key(41).to_vec()).unwrap();
    assert_eq!(
        parse_request_body(&first),
        serde_json::json!([["INSERT INTO bench_write(k,v) VALUES(?,?)", 41, value]])
    );
    assert_eq!(
        (first.request.path, expected),
        ("/db/execute", ExpectedResponse::Written { rows: 1 })
    );
    assert_eq!((first.keys, second.keys), (Some((41, 1)), Some((42, 1))));
}

#[test]
fn bulk_workload_inserts_rows_in_one_transaction() {
    let mut workload = new_workload("bulk -b 1000", 1);
    let (first, expected) = generate_request(&mut workload);
    let (second, _) = generate_request(&mut workload);
    assert_eq!(
        (first.request.path, expected),
        ("/db/execute?transaction", ExpectedResponse::Written { rows: 1000 })
    );
    assert_eq!(parse_request_body(&first).as_array().map(Vec::len), Some(1000));
    assert_eq!(parse_request_body(&first)[999][1], 1000);
    assert_eq!(parse_request_body(&second)[0][1], 1001);
}

#[test]
fn reads_use_existing_keys_and_the_configured_level() {
    let mut workload = new_workload("read -l linearizable --keys 50", 1);
    for _ in 0..200 {
        let (job, expected) = generate_request(&mut workload);
        let ExpectedResponse::ValueOf { key } = expected else {
            panic!("{expected:?}");
        };
        assert!((1..=50).contains(&key));
        assert_eq!(
            parse_request_body(&job),
            serde_json::json!([["SELECT v FROM bench_read WHERE k=?", key]])
        );
        assert_eq!((job.request.path, job.keys), ("/db/query?level=linearizable", None));
    }
}

#[test]
fn mixed_workload_respects_the_read_percentage() {
    let mut workload = new_workload("mixed --reads 75", 1);
    let reads = (0..4000)
        .map(|_| generate_request(&mut workload).0)
        .filter(|request| request.keys.is_none())
        .count();
    assert!((2900..3100).contains(&reads), "{reads} reads of 4000");
}

#[test]
fn queued_and_big_workloads_generate_the_expected_requests() {
    let (job, expected) = generate_request(&mut new_workload("queued", 1));
    assert_eq!(
        (job.request.path, expected, job.keys),
        ("/db/execute?queue", ExpectedResponse::Queued, Some((1, 1)))
    );
    let (job, expected) = generate_request(&mut new_workload("big --rows 9", 1));
    assert_eq!(
        (job.request.path, expected),
        ("/db/query?level=weak", ExpectedResponse::BigRows { rows: 9 })
    );
    assert!(
        parse_request_body(&job)[0]
            .as_str()
            .unwrap()
            .starts_with("SELECT id,name,weight,born,note")
    );
}

#[test]
fn rows_of_the_big_table_have_five_columns() {
    let mut body = Vec::new();
    write_big_table_inserts(1, 3, &mut body);
    let rows: serde_json::Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(rows.as_array().map(Vec::len), Some(3));
    assert_eq!(rows[2].as_array().map(Vec::len), Some(6));
    assert_eq!(rows[2][1], 3);
}

#[test]
fn acknowledged_ranges_skip_unacknowledged_keys() {
    let mut workload = new_workload("write", 10);
    let jobs: Vec<WorkloadRequest> = (0..8).map(|_| generate_request(&mut workload).0).collect();
    for job in [&jobs[5], &jobs[0], &jobs[1], &jobs[4], &jobs[7]] {
        workload.mark_acknowledged(job);
    }
    assert_eq!(workload.acknowledged_ranges(), [(10, 11), (14, 15), (17, 17)]);
    assert_eq!(workload.sent_key_range(), (10, 18));
}

#[test]
#[should_panic(expected = "acknowledged twice")]
fn acknowledging_a_key_twice_panics() {
    let mut workload = new_workload("bulk -b 3", 1);
    let (job, _) = generate_request(&mut workload);
    workload.mark_acknowledged(&job);
    workload.mark_acknowledged(&job);
}

#[test]
fn write_decimal_matches_to_string() {
    for sample in [0, 7, 10, 1_234_567_890, u64::MAX] {
        let mut body = Vec::new();
        write_decimal(sample, &mut body);
        assert_eq!(String::from_utf8(body).unwrap(), sample.to_string());
    }
}
