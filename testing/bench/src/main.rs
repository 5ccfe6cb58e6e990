//! Measures the machine without Quorlite, and Quorlite beside it.
//!
//! Without a sub-command it runs the whole table of docs/concepts/performance.md. `serve` is how it starts its own bare servers,
//! each in a process of its own, as the product's server is. `transactions` puts clients with transactions on a node.

mod floors;
mod options;
mod runner;
mod servers;
mod transactions;
mod values;

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use crate::options::Options;

fn main() -> anyhow::Result<()> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["serve", "noop"] => servers::noop::run(),
        ["serve", "read", dir] => servers::read::run(Path::new(dir)),
        ["serve", "write", dir] => servers::write::run(Path::new(dir)),
        ["serve", "apart", dir] => servers::apart::run(Path::new(dir)),
        ["serve", "follower", dir] => servers::replicated::follow(Path::new(dir)),
        ["serve", "replicated", dir, first, second] => servers::replicated::run(Path::new(dir), [first, second]),
        ["serve", ..] => anyhow::bail!(
            "serve noop, serve read DIR, serve write DIR, serve apart DIR, serve follower DIR or serve replicated DIR FOLLOWER FOLLOWER"
        ),
        ["transactions", address, mode, clients, seconds] => {
            let time = Duration::try_from_secs_f64(seconds.parse()?)?;
            transactions::run(address, mode, clients.parse()?, time)
        }
        ["transactions", ..] => anyhow::bail!("transactions ADDRESS MODE CLIENTS SECONDS"),
        ["-h" | "--help", ..] => Ok(std::io::stdout().write_all(options::USAGE.as_bytes())?),
        flags => runner::run(&Options::parse(flags)?),
    }
}
