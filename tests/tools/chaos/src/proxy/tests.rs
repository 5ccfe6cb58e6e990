//! Tests how faults affect a chunk.

use std::time::Duration;

use checkers::rng::SeededRng;
use tokio::time::Instant;

use super::RouteFaults;

fn apply_faults_and_measure_delay(route: &RouteFaults, chunk: &mut [u8]) -> Duration {
    let begin = Instant::now();
    route.apply_faults(chunk, &mut SeededRng::new(1, "chunk")) - begin
}

#[tokio::test(start_paused = true)]
async fn healthy_route_changes_nothing() {
    let mut chunk = [7; 100];
    let delay = apply_faults_and_measure_delay(&RouteFaults::new(), &mut chunk);
    assert_eq!(delay, Duration::ZERO);
    assert_eq!(chunk, [7; 100]);
}

#[test]
fn slow_or_lossy_route_delays_chunks() {
    let route = RouteFaults::new();
    route.set_delay(5_000);
    assert!(apply_faults_and_measure_delay(&route, &mut [0]) >= Duration::from_secs(5));
    route.set_delay(0);
    route.set_loss(1000);
    assert!(apply_faults_and_measure_delay(&route, &mut [0]) >= Duration::from_millis(200));
}

#[test]
fn bit_flip_affects_one_bit_of_one_chunk() {
    let route = RouteFaults::new();
    route.flip_bit();
    let mut chunks = [[0_u8; 64]; 2];
    for chunk in &mut chunks {
        apply_faults_and_measure_delay(&route, chunk);
    }
    let flipped = |chunk: &[u8; 64]| chunk.iter().map(|byte| byte.count_ones()).sum::<u32>();
    assert_eq!((flipped(&chunks[0]), flipped(&chunks[1])), (1, 0));
}
