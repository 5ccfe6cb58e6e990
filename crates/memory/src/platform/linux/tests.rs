//! Tests the detection of cgroup memory limits.

use std::path::PathBuf;

use super::cgroup_limit_paths;

#[test]
fn finds_cgroup_v1_and_v2_memory_limits() {
    let found = |groups: &str| cgroup_limit_paths(groups);
    let paths = |paths: &[&str]| paths.iter().map(PathBuf::from).collect::<Vec<_>>();
    assert_eq!(
        found("0::/system.slice/quorlited.service\n"),
        paths(&[
            "/sys/fs/cgroup/system.slice/quorlited.service/memory.max",
            "/sys/fs/cgroup/system.slice/memory.max",
            "/sys/fs/cgroup/memory.max",
        ])
    );
    assert_eq!(
        found("12:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n"),
        paths(&[
            "/sys/fs/cgroup/memory/docker/a/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/docker/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes",
        ])
    );
    assert_eq!(found("0::/\n"), paths(&["/sys/fs/cgroup/memory.max"]));
}
