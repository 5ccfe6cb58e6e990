//! Deliberate bugs that `tests/robustness/test_sanitizers.py` must detect. Only that program compiles and runs them.
//!
//! In both tests, the invalid access happens in SQLite's own code and not in a function of the C library, which the
//! sanitizers would intercept anyway. A report therefore proves that the C code is instrumented.

use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;
use std::{ptr, thread};

use rusqlite::{Connection, ffi};

#[test]
fn use_after_free() {
    let connection = Connection::open_in_memory().unwrap();
    let blob = vec![7_u8; 100];
    let mut statement = ptr::null_mut();
    // SAFETY: none. `SQLITE_STATIC` requires that `blob` outlives the execution of the statement.
    unsafe {
        let sql = c"SELECT hex(?)".as_ptr();
        ffi::sqlite3_prepare_v2(connection.handle(), sql, -1, &raw mut statement, ptr::null_mut());
        ffi::sqlite3_bind_blob(statement, 1, blob.as_ptr().cast(), 100, ffi::SQLITE_STATIC());
        drop(blob);
        ffi::sqlite3_step(statement);
        ffi::sqlite3_finalize(statement);
    }
}

#[test]
fn data_race() {
    let connection = Connection::open_in_memory().unwrap();
    // SAFETY: the connection outlives both threads.
    let address = unsafe { connection.handle() }.expose_provenance();
    // SAFETY: none. The connection has no mutex, so only one thread at a time may use it.
    let set_rowid = || unsafe { ffi::sqlite3_set_last_insert_rowid(ptr::with_exposed_provenance_mut(address), 1) };
    // Starting and ending a thread synchronizes, which could order the two calls. These steps keep both calls away from
    // those moments. Relaxed accesses do not synchronize, so the race is reported however the threads are scheduled.
    let step = AtomicU8::new(0);
    let wait_for_step = |expected| {
        while step.load(Relaxed) != expected {
            thread::yield_now();
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            wait_for_step(1);
            set_rowid();
            step.store(2, Relaxed);
            wait_for_step(3);
        });
        step.store(1, Relaxed);
        wait_for_step(2);
        set_rowid();
        step.store(3, Relaxed);
    });
}
