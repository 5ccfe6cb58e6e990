//! Tests that a thread lowers only its own priority, only once, and to the requested level.

use std::thread;

use rustix::process::getpriority_process;

use crate::read::scheduler::{BackgroundWork, lower_thread_priority};

#[test]
fn priority_is_lowered_once_and_only_for_calling_thread() {
    let niceness = || getpriority_process(None).unwrap();
    let before = niceness();
    let lowered = thread::spawn(move || {
        lower_thread_priority(BackgroundWork::Query);
        lower_thread_priority(BackgroundWork::Transfer);
        niceness()
    });
    assert_eq!(lowered.join().unwrap(), (before + 5).min(19));
    assert_eq!(niceness(), before, "other threads should be unaffected");
}

#[test]
fn inherited_priority_is_not_lowered_twice() {
    let niceness = || getpriority_process(None).unwrap();
    let before = niceness();
    let child_niceness = thread::spawn(move || {
        lower_thread_priority(BackgroundWork::Transfer);
        let child_niceness = |work| {
            let thread = thread::spawn(move || {
                lower_thread_priority(work);
                niceness()
            });
            thread.join().unwrap()
        };
        [
            child_niceness(BackgroundWork::Transfer),
            child_niceness(BackgroundWork::Query),
        ]
    });
    // A thread cannot raise its inherited priority.
    assert_eq!(child_niceness.join().unwrap(), [(before + 10).min(19); 2]);
}
