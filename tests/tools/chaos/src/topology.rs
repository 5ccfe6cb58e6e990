//! Sets up the network: assigns addresses to nodes and creates partitions.
//!
//! ```text
//!   namespace n1                  the suite's namespace                    namespace n2
//!   10.66.1.1 ──── 10.66.1.254        proxies, clients        10.66.2.254 ──── 10.66.2.1
//!                    10.77.0.2: n2's advertised address, either its proxy or a direct route
//!                    10.78.1.2: the proxy's source address for connections from n1 to n2
//! ```
//!
//! Node N advertises the address 10.77.0.N. That address belongs either to the proxy, which identifies the caller by
//! its source address, or directly to the node. A partition is a routing rule that drops packets, so it can be one-way.
//! Without namespaces, the nodes use loopback addresses and only the proxy can inject network faults.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use anyhow::Result;
use checkers::rng::SeededRng;
use parking_lot::Mutex;

use crate::sandbox::{self, Sandbox};
use crate::shell;

const HTTP_PORT: u16 = 4001;
const RAFT_PORT: u16 = 4002;

/// Offset between a node's ports and the ports of the process that runs on a copy of its data directory.
const COPY_PORT_OFFSET: u16 = 100;

/// A node's index, starting at 0.
pub type NodeIndex = usize;

/// The network of a suite.
pub struct Topology {
    nodes: usize,
    has_network: bool,
    /// The second byte of the loopback addresses that are used without namespaces. The byte is random to avoid
    /// conflicts with other programs.
    loopback_subnet: u8,
    /// The active routing rules that drop packets, each with a reference count, because overlapping partitions can need
    /// the same rule.
    rules: Mutex<BTreeMap<String, usize>>,
}

impl Topology {
    /// Creates the namespaces and links, if the sandbox allows it.
    pub fn new(nodes: usize, sandbox: Sandbox, rng: &mut SeededRng) -> Result<Topology> {
        let topology = Topology {
            nodes,
            has_network: sandbox.has_network(),
            loopback_subnet: u8::try_from(rng.between(10, 250)).unwrap_or(10),
            rules: Mutex::default(),
        };
        if topology.has_network {
            sandbox::prepare_namespaces()?;
            topology.create_links()?;
        }
        Ok(topology)
    }

    fn create_links(&self) -> Result<()> {
        // Lower the priority of the kernel's routing rule for local addresses, so that the drop rules take precedence.
        let mut lines = vec![
            "rule add prio 100 lookup local".to_owned(),
            "rule del prio 0".to_owned(),
        ];
        for node in 0..self.nodes {
            let name = namespace_name(node);
            let number = node + 1;
            shell::run(&["ip", "netns", "add", &name])?;
            lines.extend([
                format!("link add v{number} type veth peer name eth0 netns {name}"),
                format!("addr add 10.66.{number}.254/24 dev v{number}"),
                format!("link set v{number} up"),
                format!("addr add {}/32 dev lo", self.advertised_ip(node)),
            ]);
            lines.extend((0..self.nodes).map(|to| format!("addr add {}/32 dev lo", source_ip(node, to))));
        }
        shell::run_with_input(&["ip", "-batch", "-"], &lines.join("\n"))?;
        for node in 0..self.nodes {
            let lines = [
                "link set lo up".to_owned(),
                format!("addr add {}/32 dev lo", self.advertised_ip(node)),
                format!("addr add {}/24 dev eth0", self.node_ip(node)),
                "link set eth0 up".to_owned(),
                format!("route add default via 10.66.{}.254", node + 1),
            ];
            shell::run_with_input(&["ip", "-n", &namespace_name(node), "-batch", "-"], &lines.join("\n"))?;
        }
        std::fs::write("/proc/sys/net/ipv4/ip_forward", "1")?;
        Ok(())
    }

    /// Returns whether network namespaces are available. They are required to create partitions and to bypass the
    /// proxy.
    pub fn has_network(&self) -> bool {
        self.has_network
    }

    fn node_ip(&self, node: NodeIndex) -> Ipv4Addr {
        let number = to_octet(node + 1);
        if self.has_network {
            Ipv4Addr::new(10, 66, number, 1)
        } else {
            Ipv4Addr::new(127, self.loopback_subnet, number, 1)
        }
    }

    fn advertised_ip(&self, node: NodeIndex) -> Ipv4Addr {
        let number = to_octet(node + 1);
        if self.has_network {
            Ipv4Addr::new(10, 77, 0, number)
        } else {
            Ipv4Addr::new(127, self.loopback_subnet, 0, number)
        }
    }

    /// Returns the HTTP address of a node.
    pub fn http_address(&self, node: NodeIndex) -> SocketAddrV4 {
        SocketAddrV4::new(self.node_ip(node), HTTP_PORT)
    }

    /// Returns the Raft address that a node listens on.
    pub fn raft_listen_address(&self, node: NodeIndex) -> SocketAddrV4 {
        let ip = if self.has_network {
            Ipv4Addr::UNSPECIFIED
        } else {
            self.node_ip(node)
        };
        SocketAddrV4::new(ip, RAFT_PORT)
    }

    /// Returns the Raft address that a node advertises, which normally belongs to its proxy.
    pub fn advertised_address(&self, node: NodeIndex) -> SocketAddrV4 {
        SocketAddrV4::new(self.advertised_ip(node), RAFT_PORT)
    }

    /// Returns the address at which the proxy reaches a node.
    pub fn backend_address(&self, node: NodeIndex) -> SocketAddrV4 {
        SocketAddrV4::new(self.node_ip(node), RAFT_PORT)
    }

    /// Returns the HTTP and Raft addresses of the process that runs on a copy of a node's directory.
    pub fn copy_addresses(&self, node: NodeIndex) -> (SocketAddrV4, SocketAddrV4) {
        let ip = self.node_ip(node);
        (
            SocketAddrV4::new(ip, HTTP_PORT + COPY_PORT_OFFSET),
            SocketAddrV4::new(ip, RAFT_PORT + COPY_PORT_OFFSET),
        )
    }

    /// Returns the source address that the proxy uses for connections from `from` to `to`. Returns `None` if network
    /// namespaces are unavailable, or if `from` is the index for connections from an unidentified source.
    pub fn proxy_source_ip(&self, from: NodeIndex, to: NodeIndex) -> Option<Ipv4Addr> {
        (self.has_network && from < self.nodes).then(|| source_ip(from, to))
    }

    /// Returns the index of the node that has the source address `ip`. If no node has that address, returns the number
    /// of nodes, which the proxy uses as the index of unidentified callers.
    pub fn identify_caller(&self, ip: Ipv4Addr) -> NodeIndex {
        let found = (0..self.nodes).find(|node| self.has_network && self.node_ip(*node) == ip);
        found.unwrap_or(self.nodes)
    }

    /// Returns the command prefix that runs a node in its network namespace. Without namespaces, the prefix instead
    /// ensures that the node is killed when the suite exits.
    pub fn command_prefix(&self, node: NodeIndex) -> Vec<String> {
        if self.has_network {
            vec![
                "nsenter".to_owned(),
                format!("--net={}/{}", sandbox::NETNS_DIR, namespace_name(node)),
            ]
        } else {
            ["setpriv", "--pdeathsig", "KILL"].map(str::to_owned).into()
        }
    }

    /// Drops the packets that `from` sends to `to`, on all connections between them.
    pub fn block(&self, from: NodeIndex, to: NodeIndex) -> Result<()> {
        let mut active = self.rules.lock();
        let mut lines = Vec::new();
        for rule in self.packet_drop_rules(from, to) {
            let count = active.entry(rule.clone()).or_default();
            *count += 1;
            if *count == 1 {
                lines.push(format!("rule add {rule}"));
            }
        }
        shell::run_with_input(&["ip", "-batch", "-"], &lines.join("\n")).map(drop)
    }

    /// Reverts one call to [`Topology::block`].
    pub fn unblock(&self, from: NodeIndex, to: NodeIndex) -> Result<()> {
        let mut active = self.rules.lock();
        let mut lines = Vec::new();
        for rule in self.packet_drop_rules(from, to) {
            let count = active.entry(rule.clone()).or_default();
            *count = count.saturating_sub(1);
            if *count == 0 {
                active.remove(&rule);
                lines.push(format!("rule del {rule}"));
            }
        }
        shell::run_with_input(&["ip", "-batch", "-"], &lines.join("\n")).map(drop)
    }

    fn packet_drop_rules(&self, from: NodeIndex, to: NodeIndex) -> Vec<String> {
        let rule = |one: Ipv4Addr, other: Ipv4Addr| format!("prio 10 from {one} to {other} blackhole");
        vec![
            // The three rules drop, in order: packets on connections that `from` opened (direct or proxied), replies on
            // proxied connections that `to` opened, and replies on direct connections that `to` opened.
            rule(self.node_ip(from), self.advertised_ip(to)),
            rule(self.node_ip(from), source_ip(to, from)),
            rule(self.advertised_ip(from), self.node_ip(to)),
        ]
    }

    /// Routes packets directly between nodes if `is_bypassed` is true, and through the proxy otherwise. Switching
    /// breaks existing connections.
    pub fn set_proxy_bypass(&self, is_bypassed: bool) -> Result<()> {
        let lines = |node: NodeIndex| {
            let public = self.advertised_ip(node);
            let own = self.node_ip(node);
            if is_bypassed {
                [
                    format!("addr del {public}/32 dev lo"),
                    format!("route add {public}/32 via {own}"),
                ]
            } else {
                [
                    format!("route del {public}/32 via {own}"),
                    format!("addr add {public}/32 dev lo"),
                ]
            }
        };
        let lines: Vec<String> = (0..self.nodes).flat_map(lines).collect();
        shell::run_with_input(&["ip", "-batch", "-"], &lines.join("\n")).map(drop)
    }
}

fn namespace_name(node: NodeIndex) -> String {
    format!("n{}", node + 1)
}

fn source_ip(from: NodeIndex, to: NodeIndex) -> Ipv4Addr {
    Ipv4Addr::new(10, 78, to_octet(from + 1), to_octet(to + 1))
}

fn to_octet(number: usize) -> u8 {
    u8::try_from(number).unwrap_or(u8::MAX)
}

#[cfg(test)]
mod tests;
