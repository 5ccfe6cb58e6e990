//! End-to-end tests of the `quorlited` binary: its command line, single nodes and three-node clusters. Tests that
//! take several seconds belong in `../slow`.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod access;
mod activity;
mod backup_and_load;
mod blocked_log;
mod check;
mod cli;
mod cluster;
mod divergence;
mod docker_entrypoint;
mod extensions;
mod frozen_formats;
mod large_results;
mod live_queries;
mod maintenance;
mod monitoring;
mod node;
mod optimize;
mod outside_readers;
mod peer_authentication;
mod pragmas;
mod read_replicas;
mod reads;
mod reference;
mod remedies;
mod resource_exhaustion;
mod schema_restriction;
mod script_routes;
mod slow_writes;
mod stream_values;
mod system_tables;
mod table_grants;
mod telemetry;
mod time_zone;
mod tls;
mod transactions;
mod user_commands;
mod users;
mod websockets;
mod withheld_rowids;

#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support"]
mod support {
    pub mod cluster;
    pub mod extension;
    pub mod server;
    pub mod streams;
}
