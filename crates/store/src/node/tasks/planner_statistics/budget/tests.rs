//! Tests the limit on the time for planner statistics.

use std::time::Duration;

use tokio::time::Instant;

use super::TimeBudget;

#[test]
fn continuous_work_takes_at_most_one_percent_of_five_minutes() {
    let window = Duration::from_mins(5);
    for cost in [1, 40, 700, 2500].map(Duration::from_millis) {
        let mut now = Instant::now();
        let mut budget = TimeBudget::new(now);
        now += Duration::from_hours(1);
        let end = now + window;
        let mut spent = Duration::ZERO;
        while now < end {
            now += cost;
            spent += cost;
            budget.spend(cost, now);
            now += budget.delay_for(cost, now);
        }
        assert!(
            (window / 200..=window / 100).contains(&spent),
            "{spent:?} in steps of {cost:?}"
        );
    }
}
