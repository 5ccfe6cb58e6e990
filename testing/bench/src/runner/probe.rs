//! Reads process and server statistics from `/proc` and over HTTP, outside the measurement interval.

use anyhow::Context;
use launcher::http_get;
use serde_json::Value;

#[cfg(test)]
mod tests;

/// Endpoints that may report a server's fsync count.
const FSYNC_COUNTER_ENDPOINTS: [&str; 2] = ["/status", "/debug/vars"];
/// A JSON field whose name ends in one of these suffixes is treated as the fsync counter.
const FSYNC_COUNTER_SUFFIXES: [&str; 2] = ["flushes", "num_flushes"];

/// Fetches the number of log fsyncs from the server at `address`. Returns `None` if the server does not report it.
pub fn fetch_fsync_count(address: &str) -> Option<u64> {
    FSYNC_COUNTER_ENDPOINTS.iter().find_map(|path| {
        let (_, body) = http_get(address, path).ok()?;
        find_fsync_count(&serde_json::from_slice(&body).ok()?)
    })
}

/// Requests the member list from `nodes`, a list of HTTP addresses, and returns the leader's address. Returns `None` if
/// no node reports one of these addresses as the leader.
pub fn find_leader(nodes: &[String]) -> Option<String> {
    nodes.iter().find_map(|node| {
        let (_, body) = http_get(node, "/nodes?ver=2").ok()?;
        let list: Value = serde_json::from_slice(&body).ok()?;
        let leader = list["nodes"].as_array()?.iter().find(|node| node["leader"] == true)?;
        let url = leader["api_addr"].as_str()?;
        nodes.iter().find(|node| url.ends_with(node.as_str())).cloned()
    })
}

/// Returns the resident memory of a process in bytes.
pub fn read_resident_bytes(pid: u32) -> anyhow::Result<u64> {
    Ok(read_proc_field(&format!("/proc/{pid}/status"), "VmRSS:")? * 1024)
}

/// Returns the number of bytes that a process has written to disk since it started.
pub fn read_written_bytes(pid: u32) -> anyhow::Result<u64> {
    read_proc_field(&format!("/proc/{pid}/io"), "write_bytes:")
}

fn read_proc_field(path: &str, name: &str) -> anyhow::Result<u64> {
    let text = std::fs::read_to_string(path).with_context(|| format!("could not read {path}"))?;
    parse_field_value(&text, name).with_context(|| format!("could not find the field {name} in {path}"))
}

fn parse_field_value(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

/// Searches `value` recursively for the first fsync counter.
fn find_fsync_count(value: &Value) -> Option<u64> {
    let members = value.as_object()?;
    let counter = members
        .iter()
        .find(|(name, _)| FSYNC_COUNTER_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)));
    counter
        .and_then(|(_, number)| number.as_u64())
        .or_else(|| members.values().find_map(find_fsync_count))
}
