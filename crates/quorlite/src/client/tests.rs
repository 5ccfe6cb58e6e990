//! Tests for the failover list.

use super::*;

fn make_host_list(hosts: &[&str]) -> Vec<String> {
    hosts.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn discovered_hosts_follow_configured_hosts_and_are_removed_when_they_leave() {
    let hosts = HostList::new(make_host_list(&["a:1", "b:1"]));
    hosts.set_discovered(make_host_list(&["b:1", "c:1", "d:1"]));
    assert_eq!(*hosts.all.borrow(), ["a:1", "b:1", "c:1", "d:1"]);
    hosts.switch_to_next();
    hosts.switch_to_next();
    assert_eq!(hosts.current(), "c:1");
    hosts.set_discovered(make_host_list(&["c:1", "e:1"]));
    assert_eq!((hosts.current().as_str(), hosts.count()), ("c:1", 4));
    hosts.switch_to_next();
    assert_eq!(hosts.current(), "e:1");
    hosts.switch_to_next();
    assert_eq!(hosts.current(), "a:1");
}
