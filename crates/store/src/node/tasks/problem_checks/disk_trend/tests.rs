//! Tests the prediction of a full disk.

use tokio::time::Instant;

use super::{DiskTrend, SAMPLE_INTERVAL};

#[test]
fn only_steady_growth_predicts_a_full_disk() {
    let cases: [(&[u64], bool); 5] = [
        (&[260, 250, 240, 230, 220, 210, 200], true),
        (&[999, 260, 250, 240, 230, 220, 210, 900], false),
        (&[250, 240, 230, 220, 210, 200], false),
        (&[360, 350, 340, 330, 320, 310, 300], false),
        (&[900, 899, 898, 203, 202, 201, 200], false),
    ];
    for (samples, expected) in cases {
        let mut trend = DiskTrend::default();
        let mut now = Instant::now();
        for headroom_bytes in samples {
            trend.observe(now, *headroom_bytes);
            now += SAMPLE_INTERVAL;
        }
        assert_eq!(
            trend.predicts_full_disk(samples[samples.len() - 1]),
            expected,
            "{samples:?}"
        );
    }
}
