//! Tests which file contents can survive a power loss.

use super::FileImage;
use crate::bit_rot::CorruptionKind;
use crate::corruption::Trust;
use crate::rng::SeededRng;

/// Returns the contents of `image` after each of 400 independent power losses.
fn contents_after_power_losses(image: &FileImage) -> Vec<Vec<u8>> {
    let mut rng = SeededRng::new(1, "image");
    let lose = |_| {
        let mut image = image.clone();
        image.lose_power(&mut rng);
        image.current().to_vec()
    };
    (0..400).map(lose).collect()
}

#[test]
fn synced_bytes_survive_power_loss() {
    let mut image = FileImage::default();
    image.write(0, &[1; 2000]);
    image.sync();
    assert!(
        contents_after_power_losses(&image)
            .iter()
            .all(|bytes| bytes == &[1; 2000])
    );
}

#[test]
fn unsynced_writes_are_dropped_kept_or_torn_at_sector_boundaries() {
    let mut image = FileImage::synced(vec![1; 1024]);
    image.write(0, &[2; 1024]);
    let survivors = contents_after_power_losses(&image);
    let mixed = [vec![1; 512], vec![2; 512]].concat();
    for expected in [vec![1; 1024], vec![2; 1024], mixed] {
        assert!(survivors.contains(&expected));
    }
    let halves = survivors.iter().flat_map(|bytes| [&bytes[..512], &bytes[512..]]);
    assert!(halves.into_iter().all(|half| half.iter().all(|byte| *byte == half[0])));
}

#[test]
fn unsynced_truncation_can_be_lost_and_growth_is_zeroed_or_written() {
    let mut image = FileImage::synced(vec![1; 512]);
    image.resize(0);
    image.write(512, &[3; 512]);
    let survivors = contents_after_power_losses(&image);
    assert!(survivors.contains(&vec![1; 512]));
    assert!(survivors.contains(&vec![]));
    assert!(survivors.contains(&[vec![0; 512], vec![3; 512]].concat()));
    assert!(survivors.contains(&vec![0; 1024]));
}

#[test]
fn sync_after_a_failed_sync_does_not_make_data_durable() {
    let mut image = FileImage::synced(vec![1; 512]);
    image.write(0, &[2; 512]);
    image.fail_sync();
    image.sync();
    assert!(contents_after_power_losses(&image).contains(&vec![1; 512]));
}

#[test]
fn corruption_reappears_if_power_loss_drops_the_overwrite() {
    let mut image = FileImage::synced((0..8192).map(|at| u8::from(at >= 4096)).collect());
    assert_eq!(image.trust(), Trust::Full);
    assert!(image.corrupt(CorruptionKind::MisdirectedWrite, &mut SeededRng::new(1, "scar")));
    let corrupted = image.synced.clone();
    let new = [7; 8192];
    image.write(0, &new);
    let mut still_corrupt = 0;
    let mut overwritten = 0;
    for seed in 0..300 {
        let mut survivor = image.clone();
        survivor.lose_power(&mut SeededRng::new(seed, "scar"));
        if survivor.synced == corrupted {
            assert_eq!(survivor.trust(), Trust::Successes, "seed {seed}");
            still_corrupt += 1;
        } else if survivor.synced == new {
            assert_eq!(survivor.trust(), Trust::Full, "seed {seed}");
            overwritten += 1;
        }
    }
    assert!(still_corrupt > 0 && overwritten > 0, "{still_corrupt} {overwritten}");
    image.sync();
    assert_eq!(image.trust(), Trust::Full);
}
