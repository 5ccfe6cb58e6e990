//! Encodes random page changes and applies them to the old pages.

use super::{DeltaEncoder, decode_delta, decompress};

/// Returns a pseudorandom number below `limit`.
fn random_below(state: &mut u64, limit: usize) -> usize {
    *state = state
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) as usize % limit
}

#[test]
fn applying_a_delta_yields_the_new_page() {
    for seed in 0..300 {
        let mut state = seed;
        let page_size = [512, 4096, 65536][random_below(&mut state, 3)];
        let old: Vec<u8> = (0..page_size).map(|_| random_below(&mut state, 256) as u8).collect();
        let mut new = old.clone();
        for _ in 0..random_below(&mut state, 20) {
            let from = random_below(&mut state, page_size);
            let to = page_size.min(from + random_below(&mut state, page_size / 4));
            for byte in &mut new[from..to] {
                *byte = random_below(&mut state, 256) as u8;
            }
        }
        let mut encoder = DeltaEncoder::new(Some(page_size as u64));
        assert_eq!(encoder.add_page(7, Some(&old), &new), old != new, "seed {seed}");
        let content = decompress(&encoder.finish().unwrap()).unwrap();
        let (length, changes) = decode_delta(&content, page_size).unwrap();
        assert_eq!(length, Some(page_size as u64));
        let mut page = old;
        for change in changes {
            assert_eq!(change.page, 7);
            let at = usize::from(change.offset);
            page[at..at + change.bytes.len()].copy_from_slice(change.bytes);
        }
        assert!(page == new, "seed {seed}");
    }
}

#[test]
fn corrupt_body_is_rejected() {
    let mut encoder = DeltaEncoder::new(None);
    encoder.add_page(0, None, &[1; 512]);
    let content = decompress(&encoder.finish().unwrap()).unwrap();
    assert_eq!(
        decode_delta(&content, 512).unwrap().0,
        None,
        "the file must be marked as deleted"
    );
    assert!(decode_delta(&content[..content.len() - 1], 512).is_err());
    assert!(decompress(&[]).is_err());
    assert!(decompress(&[2, 0]).is_err());
}
