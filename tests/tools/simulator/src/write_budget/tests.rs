//! Tests that writes beyond the limit are rejected and reported.

use super::{BYTES_MAX, DiskWriteBudget};

#[tokio::test]
async fn exceeding_the_limit_is_reported() {
    let budget = DiskWriteBudget::default();
    assert!(budget.spend(BYTES_MAX));
    assert!(!budget.spend(1));
    assert_eq!(
        budget.wait_exhausted().await,
        format!("the run exceeded its limit of {BYTES_MAX} bytes written to disk")
    );
}
