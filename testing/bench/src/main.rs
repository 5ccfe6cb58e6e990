//! Benchmarks Quorlite against baselines measured on the same machine.
//!
//! Absolute numbers depend mostly on the hardware, so each scenario is compared with a baseline: the raw disk, raw
//! SQLite, or a minimal ("bare") server that does only the unavoidable work. For example, durable writes are compared
//! with a server that only appends, fsyncs and inserts.
//!
//! * Without a subcommand, the program produces the tables in docs/concepts/performance.md.
//! * `serve` runs a baseline server. The runner starts each one as a separate process, like `quorlited`.
//! * `transactions` benchmarks interactive transactions against a running node.

mod baselines;
mod options;
mod runner;
mod servers;
mod transactions;
mod values;

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use crate::options::RunnerOptions;

fn main() -> anyhow::Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match args.as_slice() {
        ["serve", "noop"] => servers::noop::run(),
        ["serve", "read", dir] => servers::read::run(Path::new(dir)),
        ["serve", "write", dir] => servers::write::run(Path::new(dir)),
        ["serve", "apart", dir] => servers::disk_thread::run(Path::new(dir)),
        ["serve", "follower", dir] => servers::replicated::run_follower(Path::new(dir)),
        ["serve", "replicated", dir, first, second] => servers::replicated::run(Path::new(dir), [first, second]),
        ["serve", ..] => anyhow::bail!(
            "usage: quorlite-bench serve noop | read DIR | write DIR | apart DIR | follower DIR | replicated DIR \
             FOLLOWER_ADDRESS FOLLOWER_ADDRESS"
        ),
        ["transactions", address, mode, clients, seconds] => {
            let duration = Duration::try_from_secs_f64(seconds.parse()?)?;
            transactions::run(address, mode, clients.parse()?, duration)
        }
        ["transactions", ..] => anyhow::bail!("usage: quorlite-bench transactions ADDRESS MODE CLIENTS SECONDS"),
        ["-h" | "--help", ..] => Ok(std::io::stdout().write_all(options::USAGE.as_bytes())?),
        flags => runner::run(&RunnerOptions::parse(flags)?),
    }
}
