//! Tests which parts of the log can be corrupted.

use std::sync::Arc;

use protocol::Position;
use raft_log::testing::MemDisk;
use raft_log::{FlushStep, LogDisk, LogOptions, LogRecord};

use super::{BLOCK_BYTES, CorruptionKind, INTACT_TAIL_BYTES, corrupt_segments, used_segments};
use crate::rng::SeededRng;

/// Corrupts the disk, treating each file as a segment that ends at its last nonzero byte.
fn corrupt_files(disk: &MemDisk, kind: CorruptionKind, rng: &mut SeededRng) -> bool {
    let names = disk.files().into_iter().map(|(name, _)| name);
    let segments: Vec<_> = names
        .map(|name| {
            let used = disk
                .file_content(&name)
                .iter()
                .rposition(|byte| *byte != 0)
                .map_or(0, |last| last + 1);
            (name, used)
        })
        .collect();
    corrupt_segments(disk, &segments, kind, rng)
}

#[test]
fn stale_data_in_a_recycled_segment_is_ignored() {
    let disk = MemDisk::new();
    let options = LogOptions {
        segment_bytes: 16 * 1024,
        ..LogOptions::default()
    };
    let (log, mut flusher) = raft_log::open(Arc::new(disk.clone()), options).unwrap();
    for index in 0..3 {
        let record = LogRecord {
            position: Position { term: 1, index },
            bytes: vec![1; 100].into(),
        };
        log.append(vec![record], Box::new(|_| {})).unwrap();
        while flusher.step() == FlushStep::Progress {}
    }
    let before = used_segments(&disk);
    let [(name, used)] = &before[..] else {
        panic!("{before:?}")
    };
    disk.overwrite(name, 8192, &[7; 8192]);
    assert!(*used < 8192 && used_segments(&disk) == before, "{before:?}");
}

#[test]
fn bit_flips_spare_the_log_tail() {
    let mut rng = SeededRng::new(1, "rot");
    let disk = MemDisk::new();
    disk.put_file("1.seg", vec![1; 2000]);
    assert!(!corrupt_files(&disk, CorruptionKind::BitFlips, &mut rng));
    let mut second = vec![1; INTACT_TAIL_BYTES];
    second.resize(3 * INTACT_TAIL_BYTES, 0);
    disk.put_file("2.seg", second.clone());
    let mut flipped = 0;
    for _ in 0..50 {
        assert!(corrupt_files(&disk, CorruptionKind::BitFlips, &mut rng));
        flipped += usize::from(disk.file_content("1.seg") != vec![1; 2000]);
        assert_eq!(disk.file_content("2.seg"), second);
    }
    assert!(flipped > 25, "{flipped}");
}

#[test]
fn bit_flips_spare_the_last_batch_regardless_of_its_size() {
    let disk = MemDisk::new();
    let file = disk.create("1.seg", 8 * INTACT_TAIL_BYTES as u64).unwrap();
    let batches = [1, 4 * INTACT_TAIL_BYTES];
    let mut offset = 0;
    for length in batches.map(|length| length.next_multiple_of(BLOCK_BYTES)) {
        file.write_at(&vec![1; length], offset as u64).unwrap();
        file.sync().unwrap();
        offset += length;
    }
    let before = disk.file_content("1.seg");
    for seed in 0..50 {
        assert!(corrupt_files(
            &disk,
            CorruptionKind::BitFlips,
            &mut SeededRng::new(seed, "rot")
        ));
        assert_eq!(disk.file_content("1.seg")[BLOCK_BYTES..], before[BLOCK_BYTES..]);
    }
}

#[test]
fn misdirected_write_overwrites_exactly_one_block() {
    let mut rng = SeededRng::new(1, "rot");
    let first: Vec<u8> = [1, 2, 3].iter().flat_map(|byte| [*byte; BLOCK_BYTES]).collect();
    let second = vec![4; INTACT_TAIL_BYTES];
    for _ in 0..50 {
        let disk = MemDisk::new();
        disk.put_file("1.seg", first.clone());
        disk.put_file("2.seg", second.clone());
        assert!(corrupt_files(&disk, CorruptionKind::MisdirectedWrite, &mut rng));
        assert_eq!(disk.file_content("2.seg"), second);
        let found = disk.file_content("1.seg");
        let changed: Vec<usize> = (0..3)
            .filter(|at| found[at * BLOCK_BYTES] != first[at * BLOCK_BYTES])
            .collect();
        let [at] = changed[..] else { panic!("{changed:?}") };
        let block = &found[at * BLOCK_BYTES..(at + 1) * BLOCK_BYTES];
        assert!(block.iter().all(|byte| *byte == block[0]));
    }
}
