//! Looks up node addresses in DNS.
//!
//! Nodes come and go while a cluster forms, so each lookup rereads the system's resolver configuration and bypasses
//! caching.
//!
//! Name servers are queried in the order of resolv.conf(5). The first is often the only one that knows a private zone, so
//! a public fallback is used only if the first fails or times out.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, SystemTime};

use cluster::search::TargetSource;
use cluster::search_status::{ClusterSearchStatus, DiscoverySource};
use common::config_file::{ConfigObject, ConfigResult};
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{
    ConnectionConfig, LookupIpStrategy, NameServerConfig, ProtocolConfig, ResolverConfig, ResolverOpts,
};
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::RData;
use hickory_resolver::system_conf::read_system_conf;
use net::BoxFuture;
use tokio::task::JoinSet;

#[cfg(test)]
mod tests;

/// Minimum timeout for a query to the last name server. With the usual 5 s, a server that takes that long would never be
/// usable.
const QUERY_TIMEOUT_MIN: Duration = Duration::from_secs(8);

/// The default for both the `name` and `service` settings. It matches rqlite's default.
const DEFAULT_NAME: &str = "rqlite";

/// Looks up nodes in DNS.
pub(crate) struct Dns {
    query: DnsQuery,
    server: Option<SocketAddr>,
    status: ClusterSearchStatus,
}

enum DnsQuery {
    /// Query the A and AAAA records of `name`, and combine each IP address with `port`.
    Name { name: String, port: u16 },
    /// Query the SRV records of `service` in the domain `name`.
    Service { name: String, service: String },
    /// A fixed list of addresses, which needs no DNS query.
    Static(Vec<String>),
}

impl Dns {
    /// Creates a lookup that resolves one DNS name to the addresses of all nodes, which must use the same port. `port`
    /// is used if `config` does not specify one. If `hosts` is not empty, it is a comma-separated list of addresses to
    /// use instead of querying DNS.
    pub(crate) fn from_address_records(
        config: &ConfigObject,
        port: u16,
        hosts: &str,
        status: &ClusterSearchStatus,
    ) -> ConfigResult<Self> {
        let name = name_or_default(config, "name")?;
        let configured_port = config.field("port", "a port number", |value| u16::try_from(value.as_u64()?).ok())?;
        let port = configured_port.unwrap_or(port);
        status.set_discovery_source(DiscoverySource::Dns {
            name: name.clone(),
            port,
        });
        let static_addresses: Vec<String> = hosts.split(',').map(|host| host.trim().to_owned()).collect();
        let query = if hosts.trim().is_empty() {
            DnsQuery::Name { name, port }
        } else if let Some(invalid) = static_addresses.iter().find(|host| !host.contains(':')) {
            return Err(format!(
                "RQLITE_DISCO_DNS_HOSTS must be a list of host:port, but contains \"{invalid}\""
            ));
        } else {
            DnsQuery::Static(static_addresses)
        };
        Self::new(query, config, status)
    }

    /// Creates a lookup that uses SRV records.
    pub(crate) fn from_srv_records(config: &ConfigObject, status: &ClusterSearchStatus) -> ConfigResult<Self> {
        let name = name_or_default(config, "name")?;
        let service_name = name_or_default(config, "service")?;
        status.set_discovery_source(DiscoverySource::DnsSrv {
            name: name.clone(),
            service: service_name.clone(),
        });
        let query = DnsQuery::Service {
            name,
            service: service_name,
        };
        Self::new(query, config, status)
    }

    /// Creates a lookup for `query`. If `config` has a `server` field, the lookup uses that name server instead of the
    /// system's resolver.
    fn new(query: DnsQuery, config: &ConfigObject, status: &ClusterSearchStatus) -> ConfigResult<Self> {
        let server = config.raw_string("server")?.map(|text| {
            let invalid = |_| format!("`server` must be the IP address and port of a name server, not \"{text}\"");
            text.parse().map_err(invalid)
        });
        Ok(Self {
            query,
            server: server.transpose()?,
            status: status.clone(),
        })
    }

    fn read_resolver_config(&self) -> Result<(ResolverConfig, ResolverOpts), NetError> {
        let Some(server) = self.server else {
            return Ok(read_system_conf().map_err(io::Error::other)?);
        };
        let config = ResolverConfig::from_name_servers(vec![configure_name_server(server)]);
        Ok((config, ResolverOpts::default()))
    }

    async fn resolve(&self) -> Result<Vec<String>, NetError> {
        match &self.query {
            DnsQuery::Static(addresses) => Ok(addresses.clone()),
            DnsQuery::Name { name, port } => {
                let query = |resolver| async move { resolve_host(&resolver, name, *port).await };
                Ok(format_sorted_addresses(
                    query_in_order(self.read_resolver_config()?, query).await?,
                ))
            }
            DnsQuery::Service { name, service } => {
                let query = |resolver: TokioResolver| async move {
                    Ok((resolver.srv_lookup(format!("_{service}._tcp.{name}")).await?, resolver))
                };
                let (lookup, resolver) = query_in_order(self.read_resolver_config()?, query).await?;
                let mut all = Vec::new();
                let mut unresolved = Vec::new();
                // Resolve the hosts concurrently, so that a slow name server delays the result only once.
                let mut lookups = JoinSet::new();
                for record in lookup.answers() {
                    let RData::SRV(srv) = &record.data else { continue };
                    let resolver = resolver.clone();
                    let host = srv.target.to_string();
                    let port = srv.port;
                    lookups.spawn(async move { (resolve_host(&resolver, &host, port).await, host, port) });
                }
                for (resolved, host, port) in lookups.join_all().await {
                    match resolved {
                        Ok(found) => all.extend(found),
                        // Keep this host in the list even though its name did not resolve. A bootstrap needs more than
                        // half of the listed addresses, so shortening the list could let a minority of the nodes form a
                        // cluster.
                        Err(_) => unresolved.push(format!("{}:{port}", host.trim_end_matches('.'))),
                    }
                }
                unresolved.sort_unstable();
                Ok(format_sorted_addresses(all).into_iter().chain(unresolved).collect())
            }
        }
    }
}

fn configure_name_server(address: SocketAddr) -> NameServerConfig {
    let connection = |protocol| {
        let mut connection = ConnectionConfig::new(protocol);
        connection.port = address.port();
        connection
    };
    let connections = vec![connection(ProtocolConfig::Udp), connection(ProtocolConfig::Tcp)];
    NameServerConfig::new(address.ip(), true, connections)
}

/// Runs `query` with one name server after the other, until a server returns records or reports that there are none.
///
/// Hickory can keep the order too, but its timeout covers all servers, so it never gets past an unresponsive server.
async fn query_in_order<T, F: Future<Output = Result<T, NetError>>>(
    (config, mut options): (ResolverConfig, ResolverOpts),
    query: impl Fn(TokioResolver) -> F,
) -> Result<T, NetError> {
    let fallback_timeout = options.timeout;
    options.cache_size = 0;
    options.timeout = options.timeout.max(QUERY_TIMEOUT_MIN);
    // Use IPv6 only as a fallback. Otherwise a node with both an IPv4 and an IPv6 address would be counted twice.
    options.ip_strategy = LookupIpStrategy::Ipv4thenIpv6;
    let (domain, search, mut servers) = config.into_parts();
    let build_resolver = |server| {
        let config = ResolverConfig::from_parts(domain.clone(), search.clone(), vec![server]);
        let builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        builder.with_options(options.clone()).build()
    };
    let last = servers.pop().ok_or(NetError::NoConnections)?;
    for server in servers {
        match tokio::time::timeout(fallback_timeout, query(build_resolver(server)?)).await {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(error)) if error.is_no_records_found() => return Err(error),
            Ok(Err(_)) | Err(_) => {}
        }
    }
    query(build_resolver(last)?).await
}

fn format_sorted_addresses(mut addresses: Vec<SocketAddr>) -> Vec<String> {
    addresses.sort_unstable();
    addresses.dedup();
    addresses.iter().map(SocketAddr::to_string).collect()
}

async fn resolve_host(resolver: &TokioResolver, name: &str, port: u16) -> Result<Vec<SocketAddr>, NetError> {
    let found = resolver.lookup_ip(name).await?;
    let address = |ip: IpAddr| SocketAddr::new(ip, port);
    Ok(found.iter().map(address).collect())
}

impl TargetSource for Dns {
    fn resolve_addresses(&self) -> BoxFuture<'_, io::Result<Vec<String>>> {
        Box::pin(async {
            let search = &self.status;
            match self.resolve().await {
                Ok(addresses) => {
                    let used_dns = !matches!(self.query, DnsQuery::Static(_));
                    search.record_addresses(used_dns.then(SystemTime::now), &addresses);
                    Ok(addresses)
                }
                Err(error) => {
                    search.record_error(error.to_string());
                    Err(io::Error::other(error))
                }
            }
        })
    }

    fn location(&self) -> String {
        let server = self.server.map_or(String::new(), |server| format!(" at {server}"));
        match &self.query {
            DnsQuery::Name { name, .. } => format!("DNS name {name}{server}"),
            DnsQuery::Service { name, service } => format!("DNS name _{service}._tcp.{name}{server}"),
            DnsQuery::Static(addresses) => addresses.join(", "),
        }
    }

    fn is_fixed(&self) -> bool {
        matches!(self.query, DnsQuery::Static(_))
    }
}

fn name_or_default(config: &ConfigObject, field: &str) -> ConfigResult<String> {
    Ok(config.raw_string(field)?.unwrap_or_else(|| DEFAULT_NAME.to_owned()))
}
