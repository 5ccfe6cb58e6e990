//! Tests of the registration of the fork VFS.

use std::path::Path;
use std::thread;

use crate::ffi::vfs::VfsClock;
use crate::ffi::{fork_vfs, vfs};

/// One registration copies the unix VFS, while another links a new VFS behind it. Only ThreadSanitizer reports a race
/// between them.
#[test]
fn fork_vfs_and_reader_vfs_can_be_registered_concurrently() {
    const DIRECTORY_COUNT: usize = 200;
    thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0..DIRECTORY_COUNT {
                fork_vfs::ensure_registered(Path::new(&format!("forks-{number}/db.sqlite"))).unwrap();
            }
        });
        for number in 0..DIRECTORY_COUNT {
            vfs::ensure_registered(Path::new(&format!("readers-{number}/db.sqlite")), VfsClock::Wall).unwrap();
        }
    });
}
