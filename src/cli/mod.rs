//! The `arakoon` program: its subcommands and what `--help` teaches.
//!
//! Here are the arguments; what they do is in a module per subcommand. An error ends the program
//! with exit code 1 and one line on stderr; wrong arguments end it with 2.

use std::io::Write;
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Args, Parser, Subcommand};

use crate::config::path_without_shell;

mod allocator;
mod background_writer;
pub mod bench;
pub mod client;
pub mod dev;
pub mod logging;
mod open_files;
mod recover;
pub mod serve;
pub mod status;
mod table;

const EXAMPLES: &str = "\
Examples:
  Three nodes on this machine, clients on ports 4000 to 4002:
    arakoon dev
    redis-cli -p 4000 set greeting hello
    redis-cli -c -p 4001 get greeting        (-c follows MOVED to the master)

  One node, clients on 127.0.0.1:4000, data in ./arakoon-data:
    arakoon serve

  One node of a cluster; the same file on every machine:
    arakoon serve --config cluster.toml --node n1

  How is the cluster? Exit code 0 only with a master and a quorum:
    arakoon status --config cluster.toml
    arakoon status --connect 127.0.0.1:4000 --json

  How fast is it?
    arakoon bench --connect 127.0.0.1:4000 --clients 50 --mix set=50,get=50

The smallest config file for three nodes:
    [cluster]
    id = \"demo\"

    [[node]]
    name = \"n1\"
    client = \"10.0.0.1:4000\"   # where Redis clients connect
    peer = \"10.0.0.1:4500\"     # where the other nodes connect
    dir = \"data/n1\"            # relative to this file
    # ... and the same for n2 and n3";

/// A replicated, strictly serializable key-value store that speaks the Redis protocol.
#[derive(Parser, Debug)]
#[command(name = "arakoon", version, after_help = EXAMPLES, arg_required_else_help = true)]
struct Program {
    /// What to log: error, warn, info, debug, trace, or a filter such as `arakoon::node=debug`.
    /// Without it, RUST_LOG decides; without that, info.
    #[arg(long, global = true, value_name = "LEVEL")]
    log: Option<String>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Run one node: alone, or a node of the cluster in a config file.
    Serve(ServeArgs),
    /// Run a whole cluster on this machine, each node a process of its own.
    Dev(DevArgs),
    /// Show each node's role and progress; exit code 0 only with a master, a quorum and equal data.
    Status(StatusArgs),
    /// Make a new cluster from what one node has left, after a majority was lost for good.
    Recover(RecoverArgs),
    /// Put load on a server and measure throughput and latency.
    Bench(bench::BenchArgs),
}

/// Arguments of `arakoon serve`.
#[derive(Args, Debug)]
pub struct ServeArgs {
    /// The cluster's config file.
    #[arg(long, value_name = "FILE", requires = "node", value_parser = path_parser())]
    pub config: Option<PathBuf>,
    /// Which node of the config file this is.
    #[arg(long, value_name = "NAME", requires = "config")]
    pub node: Option<String>,
    /// Address for clients of a node that runs alone.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1", conflicts_with = "config")]
    pub bind: IpAddr,
    /// Port for clients of a node that runs alone.
    #[arg(long, default_value_t = 4000, conflicts_with = "config")]
    pub port: u16,
    /// Data directory of a node that runs alone.
    #[arg(
        long,
        default_value = "arakoon-data",
        conflicts_with = "config",
        value_parser = path_parser()
    )]
    pub dir: PathBuf,
    /// Answer as Redis does without a cluster, like `redis_cluster = false` in the config file.
    #[arg(long)]
    pub no_redis_cluster: bool,
    /// Let the cluster continue without commands that panic on a majority of its nodes, even though they may have
    /// been acknowledged. Use it on one node, and only when the log asks for it.
    #[arg(long)]
    pub skip_failed_commands: bool,
    /// End when this process, the parent, is gone; how `dev` keeps nodes from staying behind.
    #[arg(long, value_name = "PID", hide = true)]
    pub exit_with_parent: Option<i32>,
}

/// Arguments of `arakoon recover`.
#[derive(Args, Debug)]
pub struct RecoverArgs {
    /// The config file of the new cluster; it may list other nodes than the old one.
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    pub config: PathBuf,
    /// The node whose data is left.
    #[arg(long, value_name = "NAME")]
    pub node: String,
    /// Nodes to leave out of the comparison, because they are lost or their writes are given up.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub without: Vec<String>,
    /// Go on without commands that panic while the log is replayed, even though they may have been acknowledged.
    #[arg(long)]
    pub skip_failed_commands: bool,
    /// Do it; without this, only say what would be lost.
    #[arg(long)]
    pub yes: bool,
}

/// Arguments of `arakoon dev`.
#[derive(Args, Debug)]
pub struct DevArgs {
    /// How many nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub nodes: u16,
    /// Client port of the first node; the others follow. Peer ports are 500 above.
    #[arg(long, default_value_t = 4000)]
    pub port: u16,
    /// Where config and data are; kept when the cluster stops.
    #[arg(long, default_value = "arakoon-dev", value_parser = path_parser())]
    pub dir: PathBuf,
    /// Answer as Redis does without a cluster, like `redis_cluster = false` in the config file.
    #[arg(long)]
    pub no_redis_cluster: bool,
}

/// Arguments of `arakoon status`.
#[derive(Args, Debug)]
#[group(required = true, multiple = false, id = "target")]
pub struct StatusTarget {
    /// The cluster's config file.
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    pub config: Option<PathBuf>,
    /// Any node of the cluster; it names the others.
    #[arg(long, value_name = "HOST:PORT")]
    pub connect: Option<String>,
}

/// Arguments of `arakoon status`.
#[derive(Args, Debug)]
pub struct StatusArgs {
    /// Which cluster.
    #[command(flatten)]
    pub target: StatusTarget,
    /// For programs: one JSON object.
    #[arg(long)]
    pub json: bool,
}

/// Runs the program.
pub fn main() -> ExitCode {
    let program = Program::parse();
    if matches!(program.command, Command::Serve(_)) {
        allocator::keep_freed_memory();
    }
    let result = match program.command {
        Command::Serve(args) => {
            logging::start(program.log.as_deref()).and_then(|()| serve::run(&args))
        }
        Command::Dev(args) => dev::run(&args, program.log.as_deref()),
        Command::Status(args) => status::run(&args),
        Command::Recover(args) => {
            logging::start(program.log.as_deref()).and_then(|()| recover::run(&args))
        }
        Command::Bench(args) => bench::run(&args),
    };
    let code = result.unwrap_or_else(|error| {
        logging::last_words(&format!("arakoon: {}", one_line(&error)));
        ExitCode::FAILURE
    });
    logging::finish();
    code
}

/// An error with its causes, each of them once: some tell of their cause themselves.
fn one_line(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        match text.is_empty() {
            true => text = cause,
            false if text.contains(&cause) => {}
            false => text += &format!(": {cause}"),
        }
    }
    text
}

/// A path from the command line. `--dir=~/data` is one that shells leave alone.
fn path_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| match path.to_str().map(path_without_shell) {
        Some(Err(why)) => Err(why),
        _ => Ok(path),
    })
}

/// Writes to stdout. Whoever has read enough of it and closed it still gets the exit code that
/// belongs to the answer.
fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("cannot write the output"),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn arguments_are_consistent() {
        Program::command().debug_assert();
    }

    #[test]
    fn a_node_of_a_cluster_takes_no_settings_of_a_single_node() {
        let parse = |line: &str| Program::try_parse_from(line.split(' ')).map(|_| ());
        assert!(parse("arakoon serve").is_ok());
        assert!(parse("arakoon serve --config c.toml --node n1").is_ok());
        assert!(parse("arakoon serve --config c.toml").is_err());
        assert!(parse("arakoon serve --node n1").is_err());
        assert!(parse("arakoon serve --config c.toml --node n1 --port 4000").is_err());
        assert!(parse("arakoon status").is_err());
        assert!(parse("arakoon status --config c.toml --connect h:1").is_err());
        assert!(parse("arakoon dev --nodes 8").is_err());
    }

    #[test]
    fn a_path_that_a_shell_did_not_expand_is_refused() {
        for line in ["serve --dir=~/data", "dev --dir=~ann/data", "status --config=$HOME/c.toml"] {
            let error = Program::try_parse_from(format!("arakoon {line}").split(' '))
                .expect_err("it names no directory");
            assert!(error.to_string().contains("only a shell expands"), "{error}");
        }
        assert!(Program::try_parse_from(["arakoon", "serve", "--dir=./~"]).is_ok());
    }

    #[test]
    fn a_cause_is_told_once() {
        let cause = || std::io::Error::other("no room");
        let told = anyhow::Error::new(cause()).context("cannot write a: no room").context("b");
        assert_eq!(one_line(&told), "b: cannot write a: no room");
        assert_eq!(one_line(&anyhow::Error::new(cause()).context("a")), "a: no room");
    }
}
