//! Tests that only checkpoints write to the database file, and that they copy only frames below the WAL floor. The
//! floor is the number of WAL frames that is durably recorded in the floor file before a checkpoint starts copying.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::Fixture;
use crate::storage::disk;
use crate::storage::disk::{FaultAction, FileFaults};

const PAGE_BYTES: usize = 4096;
/// Size of the WAL header, which is followed by frames. Each frame is a frame header and a page.
const WAL_HEADER_BYTES: usize = 32;
const FRAME_HEADER_BYTES: usize = 24;

/// Validates every page that is written to the database file.
struct PageValidator {
    dir: PathBuf,
    pages_copied: AtomicU64,
    /// Validation errors. They are collected here because a panic inside a SQLite callback would not reach the test.
    errors: Mutex<Vec<String>>,
}

impl PageValidator {
    /// Checks that `page`, which is being written at `offset`, matches the newest WAL frame for that page below the WAL
    /// floor.
    fn validate_page(&self, offset: u64, page: &[u8]) -> Result<(), String> {
        let read = |name: &str| std::fs::read(self.dir.join(name)).map_err(|error| format!("{name}: {error}"));
        let wal = read("db.sqlite-wal")?;
        let floor = read("db.floor")?;
        if wal[16..24] != floor[16..24] {
            return Err("the WAL floor predates the last WAL restart".to_owned());
        }
        let frames = floor[24] as usize | (floor[25] as usize) << 8;
        let number = (offset / PAGE_BYTES as u64 + 1) as u32;
        let (all_frames, _) = wal[WAL_HEADER_BYTES..].as_chunks::<{ FRAME_HEADER_BYTES + PAGE_BYTES }>();
        let mut below = all_frames.iter().take(frames);
        let newest = below.rfind(|frame| frame[..4] == number.to_be_bytes());
        match newest {
            Some(frame) if &frame[FRAME_HEADER_BYTES..] == page => Ok(()),
            Some(_) => Err(format!("page {number} does not match its newest frame below {frames}")),
            None => Err(format!("page {number} has no frame below {frames}")),
        }
    }
}

impl FileFaults for PageValidator {
    fn on_write(&self, path: &Path, offset: u64, data: &[u8]) -> FaultAction {
        if path.ends_with("db.sqlite") {
            self.pages_copied.fetch_add(1, Ordering::Relaxed);
            self.errors.lock().extend(self.validate_page(offset, data).err());
        }
        FaultAction::Proceed
    }
}

#[test]
fn checkpoint_copies_no_frames_above_the_wal_floor() {
    let fixture = Fixture::new();
    let validator = Arc::new(PageValidator {
        dir: fixture.dir.path().to_owned(),
        pages_copied: AtomicU64::new(0),
        errors: Mutex::default(),
    });
    disk::install_faults(fixture.dir.path(), Arc::clone(&validator) as Arc<dyn FileFaults>);
    let mut db = fixture.reopen();
    let mut checkpointer = db.writer.open_checkpointer().unwrap();
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, x)");
    for round in 0..6 {
        let reader = rusqlite::Connection::open(db.path()).unwrap();
        db.execute("INSERT INTO t(x) SELECT randomblob(3000) FROM json_each('[1,2,3,4,5,6,7]')");
        db.execute("CREATE INDEX IF NOT EXISTS t_x ON t(x)");
        // In every other round, a reader prevents the checkpoint from completing.
        if round % 2 == 0 {
            reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
        }
        db.execute("UPDATE t SET x=randomblob(100) WHERE id%5=0");
        checkpointer.backfill(db.writer.published_index()).unwrap().unwrap();
        db.execute("DELETE FROM t WHERE id%3=0");
        db.execute("VACUUM");
        db.writer.checkpoint().unwrap().unwrap();
        db.execute("DROP INDEX t_x");
        if round == 3 {
            db = db.reopen();
        }
    }
    disk::remove_faults(db.dir.path());
    assert_eq!(*validator.errors.lock(), Vec::<String>::new());
    assert!(validator.pages_copied.load(Ordering::Relaxed) > 50);
}
