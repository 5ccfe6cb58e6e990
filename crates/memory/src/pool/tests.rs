//! Tests memory reservations. Each test uses its own pool instead of the process-wide pool.

use std::sync::Arc;

use super::{HEADERS_SHARE_BYTES, MemoryPool, Quota, Reservation, SMALL_RESERVATION_BYTES_MAX, Share};

const MB: usize = 1 << 20;

fn reserve(pool: &'static MemoryPool, bytes: usize) -> Result<Reservation, super::Exhausted> {
    let mut reservation = Reservation::in_pool(pool, Share::Requests);
    reservation.try_resize(bytes).map(|()| reservation)
}

#[test]
fn shares_fit_in_the_limit_and_have_the_required_relative_sizes() {
    let pool = MemoryPool::new(128 * MB);
    let total: usize = Share::ALL.iter().map(|share| pool.share_limit(*share)).sum();
    assert!(total <= 128 * MB / 100 * 79 + HEADERS_SHARE_BYTES);
    assert!(pool.large_reservation_limit(Share::Results) > pool.share_limit(Share::Apply));
    assert!(pool.large_reservation_limit(Share::Writes) >= 2 * pool.share_limit(Share::QueuedWrites));
    assert!(pool.large_reservation_limit(Share::Writes) + 7 >= 2 * pool.large_reservation_limit(Share::Transactions));
}

#[test]
fn large_reservations_cannot_starve_small_reservations() {
    static POOL: MemoryPool = MemoryPool::new(80 * MB);
    assert!(reserve(&POOL, 8 * MB).unwrap_err().is_too_large);
    let large = reserve(&POOL, POOL.large_reservation_limit(Share::Requests)).unwrap();
    assert!(
        !reserve(&POOL, SMALL_RESERVATION_BYTES_MAX + 1)
            .unwrap_err()
            .is_too_large
    );
    let small: Vec<Reservation> = std::iter::from_fn(|| reserve(&POOL, SMALL_RESERVATION_BYTES_MAX).ok()).collect();
    assert_eq!(small.len(), 15);
    drop(small);
    let bytes = large.into_bytes(vec![0; 6 * MB]);
    assert!(reserve(&POOL, 2 * MB).is_err());
    drop(bytes);
    assert!(reserve(&POOL, 2 * MB).is_ok());
}

#[test]
fn pressure_rejects_growth_and_cancels_the_largest_reservations_first() {
    static POOL: MemoryPool = MemoryPool::new(80 * MB);
    let mut reservations = [4 * MB, MB, 1000].map(|bytes| reserve(&POOL, bytes).unwrap());
    let mut stages = Vec::new();
    for _ in 0..20 {
        POOL.increase_pressure();
        let is_canceled = reservations.each_ref().map(|each| each.check_canceled().is_err());
        stages.push(is_canceled);
        assert!(reservations[1].try_grow(1).is_err());
        assert!(reservations[2].try_grow(1).is_ok());
    }
    stages.dedup();
    assert_eq!(stages, [[false; 3], [true, false, false], [true, true, false]]);
    POOL.end_pressure();
    assert!(reservations[0].check_canceled().is_ok() && reservations[1].try_grow(1).is_ok());
}

#[test]
fn tiny_result_reservation_succeeds_when_share_is_over_its_limit() {
    static POOL: MemoryPool = MemoryPool::new(80 * MB);
    let [mut unsent, mut result] = [(); 2].map(|()| Reservation::in_pool(&POOL, Share::Results));
    unsent.resize(80 * MB);
    assert!(result.try_resize(100).is_ok() && result.try_resize(SMALL_RESERVATION_BYTES_MAX).is_err());
}

#[test]
fn quota_limits_a_user_to_an_eighth_of_the_share() {
    static POOL: MemoryPool = MemoryPool::new(100 * MB);
    let eighth = POOL.share_limit(Share::Requests) / 8;
    let quota = Arc::<Quota>::default();
    let [mut first, mut second] = [MB, 0].map(|bytes| {
        let mut reservation = reserve(&POOL, bytes).unwrap();
        reservation.set_quota(Some(Arc::clone(&quota)));
        reservation
    });
    second.try_resize(eighth - MB).unwrap();
    let denial = first.try_grow(1).unwrap_err();
    assert!(
        !denial.is_too_large && denial.to_string().contains("this user"),
        "{denial}"
    );
    drop(second);
    // A reservation that the share denies must not use up the quota.
    let others = reserve(&POOL, POOL.large_reservation_limit(Share::Requests) - MB).unwrap();
    assert!(first.try_resize(eighth).unwrap_err().to_string().contains("this node"));
    drop(others);
    first.try_resize(eighth).unwrap();
}
