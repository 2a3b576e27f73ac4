//! `arakoon bench`: a load generator for any server that speaks the Redis protocol.
//!
//! The load is a closed loop. Each client sends one pipeline and waits for all replies, so the
//! latency is that of the whole pipeline. With `--rate`, each pipeline has a scheduled time, and
//! latency counts from that time even if it is sent late. Clients follow the master: after MOVED or
//! a lost connection they switch to another address, and the commands in flight count as errors.
//! Keys are always chosen uniformly.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::Args;

use super::client::{ClientArgs, ClientError, Connector, Report, ServerUrl};
use crate::server::NodeInfo;

mod fill;
mod load;
mod mix;
mod replies;
mod summary;

use load::{Plan, Shared, Totals};
use mix::Mix;

/// The timeout of the initial INFO request.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments of `arakoon bench`.
#[derive(Args, Debug, Clone)]
pub struct BenchArgs {
    /// Any node of the cluster, or a Redis server: HOST:PORT, or a redis:// or rediss:// URL. The
    /// URL may end in the number of a database.
    #[arg(long, short_alias = 'u', value_name = "SERVER", default_value = "127.0.0.1:4000")]
    pub connect: String,
    /// The number of concurrent connections.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub clients: u32,
    /// The number of commands that each client sends before it waits for the replies.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub pipeline: u32,
    /// The total rate in commands per second, sent at random intervals. By default there is no
    /// limit.
    #[arg(long, value_name = "PER_SECOND", value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
    /// The size of each value.
    #[arg(long, value_name = "BYTES", default_value_t = 100)]
    pub value_size: usize,
    /// The number of distinct keys, which are chosen uniformly.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub keys: u64,
    /// The commands to send and their weights, such as set=50,get=50. Available: set, get, incr,
    /// mset10.
    #[arg(long, default_value = "set=100")]
    pub mix: Mix,
    /// The duration of the measurement in seconds.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub seconds: u64,
    /// How long to run the load before measuring.
    #[arg(long, value_name = "SECONDS", default_value_t = 1)]
    pub warmup: u64,
    /// Skip writing all keys before the benchmark starts. GET may then find keys missing.
    #[arg(long)]
    pub no_fill: bool,
    /// The random seed. The same seed produces the same sequence of keys.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// The number of threads that generate the load.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub threads: u16,
    /// Print the result as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// The credentials and TLS settings.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The results of one run.
pub struct Outcome {
    /// The duration of the measurement.
    pub elapsed: Duration,
    /// The latencies of all clients.
    pub totals: Totals,
    /// The longest time without an acknowledged write, or `None` if the workload has no writes.
    pub write_gap_max: Option<Duration>,
    /// The number of failed commands by the first word of the error. Lost connections count as
    /// `closed` or `timeout`, and connections whose login or TLS handshake failed as `refused`.
    pub errors: BTreeMap<String, u64>,
}

/// Runs the load and prints the results. The exit code is a failure if no command succeeded.
pub fn run(args: &BenchArgs) -> anyhow::Result<ExitCode> {
    if args.value_size > 16 * 1024 * 1024 {
        bail!("--value-size {}: the maximum is 16 MiB", args.value_size);
    }
    let url = ServerUrl::parse(&args.connect).context("--connect")?;
    let connector = args.client.for_url(&url)?;
    let addresses = find_addresses(&connector, &url.address)?;
    let shared = Shared::new(connector.in_database(url.database), addresses, args.threads.into());
    let mut runtime = if args.threads == 1 {
        tokio::runtime::Builder::new_current_thread()
    } else {
        tokio::runtime::Builder::new_multi_thread()
    };
    let runtime = runtime
        .worker_threads(usize::from(args.threads))
        .enable_all()
        .build()
        .context("cannot start the load generator")?;
    let outcome = runtime.block_on(measure(args, Arc::new(shared)))?;
    super::print(&if args.json {
        format!("{:#}\n", summary::json(args, &outcome))
    } else {
        summary::text(args, &outcome)
    })?;
    let answered = outcome.totals.count() > 0;
    Ok(if answered { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Returns the addresses to connect to, with the master first. For a server other than Arakoon this
/// is only `connect`.
fn find_addresses(connector: &Connector, connect: &str) -> anyhow::Result<Vec<String>> {
    let status = match Report::fetch(connector, connect, REPLY_TIMEOUT) {
        Ok(report) => report.status,
        // A user that may not run INFO finds the master through redirects.
        Err(ClientError::Refused(why)) if why.starts_with("NOPERM") => NodeInfo::default(),
        Err(error @ ClientError::Refused(_)) => bail!("cannot use {connect}: {error}"),
        Err(error) => bail!("cannot reach {connect}; check that the server is running: {error}"),
    };
    let master = status.master_address.clone().filter(|_| !status.is_master());
    let mut addresses: Vec<String> = master.into_iter().chain([connect.to_owned()]).collect();
    addresses.extend(status.members.into_iter().map(|member| member.client));
    let mut seen = std::collections::HashSet::new();
    addresses.retain(|address| seen.insert(address.clone()));
    Ok(addresses)
}

async fn measure(args: &BenchArgs, shared: Arc<Shared>) -> anyhow::Result<Outcome> {
    if args.mix.reads() && !args.no_fill {
        print_progress(&format!("filling {} keys ...", args.keys));
        fill::fill(&shared, args).await?;
    }
    let begin = Instant::now() + Duration::from_secs(args.warmup);
    let plan = Arc::new(Plan::new(args, begin, begin + Duration::from_secs(args.seconds)));
    let clients: Vec<_> = (0..args.clients)
        .map(|number| tokio::spawn(load::client(plan.clone(), shared.clone(), number)))
        .collect();
    show_progress(&plan, &shared).await;
    for client in clients {
        client.await.context("a client failed")?;
    }
    if let Some(refusal) = shared.first_refusal() {
        print_progress(refusal);
    }
    let writes = args.mix.writes();
    Ok(Outcome {
        elapsed: plan.end - plan.begin,
        totals: shared.totals(),
        write_gap_max: writes.then(|| shared.write_gap_max(&plan)),
        errors: shared.errors(),
    })
}

async fn show_progress(plan: &Plan, shared: &Shared) {
    let mut answered_before = 0;
    let mut next = Instant::now();
    while next < plan.end {
        next = (next + Duration::from_secs(1)).min(plan.end);
        let since = Instant::now();
        tokio::time::sleep_until(next.into()).await;
        let answered = shared.answered.load(Ordering::Relaxed);
        let rate = (answered - answered_before) as f64 / since.elapsed().as_secs_f64().max(1e-9);
        answered_before = answered;
        let phase = if since < plan.begin { "warm-up" } else { "measuring" };
        let errors: u64 = shared.errors().values().sum();
        print_progress(&format!("{phase}: {rate:.0} commands/s, {errors} errors"));
    }
}

fn print_progress(progress: &str) {
    // A closed stderr does not stop the load.
    let _ = writeln!(std::io::stderr(), "{progress}");
}
