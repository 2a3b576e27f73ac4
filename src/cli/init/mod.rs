//! `arakoon init`: writes the config file of a new cluster, and optionally its certificates and its
//! password. It never replaces a file.

mod hosts;
mod template;

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, anyhow, bail};
use clap::{Args, value_parser};

use super::{path_parser, print, table, tls};
use crate::config::{Config, check_name};

const EXAMPLES: &str = "\
Examples:
  arakoon init 10.0.0.1 10.0.0.2 10.0.0.3
  arakoon init --id shop --tls --password-file password.txt db1.example db2.example db3.example
  arakoon init --zones east,west,north a=10.0.0.1 b=10.0.1.1 c=10.0.2.1
  arakoon init --data-dir data localhost localhost localhost";

/// The length of a generated password in random bytes.
const PASSWORD_BYTES: usize = 32;

/// Arguments of `arakoon init`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct InitArgs {
    /// The host name or IP address of each node. Nodes without a name are called n1, n2 and so on.
    /// A host that is repeated gets the next ports.
    #[arg(required = true, value_name = "[NAME=]HOST", value_delimiter = ',')]
    hosts: Vec<String>,
    /// The config file to write. It must not exist.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml", value_parser = path_parser())]
    config: PathBuf,
    /// The cluster's name, which is also the master's name for Sentinel clients.
    #[arg(long, value_name = "NAME", default_value = "arakoon", value_parser = parse_name)]
    id: String,
    /// The data center of each host, in the order of the hosts.
    #[arg(long, value_name = "ZONE,...", value_delimiter = ',', value_parser = parse_name)]
    zones: Vec<String>,
    /// The port for Redis clients.
    #[arg(long, default_value_t = 4000, value_parser = value_parser!(u16).range(1..))]
    port: u16,
    /// The port for the other nodes.
    #[arg(long, value_name = "PORT", default_value_t = 4500, value_parser = value_parser!(u16).range(1..))]
    peer_port: u16,
    /// The port for probes, metrics and the status page.
    #[arg(long, value_name = "PORT", default_value_t = 8000, value_parser = value_parser!(u16).range(1..))]
    http_port: u16,
    /// Serve no probes, metrics or status page.
    #[arg(long, conflicts_with = "http_port")]
    no_http: bool,
    /// Listen on all IPv4 or IPv6 addresses instead of the host's own, as behind NAT or in a container.
    #[arg(long)]
    listen_all: bool,
    /// The directory in which each node gets a data directory with its name, relative to the config file.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/arakoon", value_parser = path_parser())]
    data_dir: PathBuf,
    /// Require TLS from clients and between the nodes, and create the certificates in `tls` beside
    /// the config file, as `arakoon tls init` does.
    #[arg(long)]
    tls: bool,
    /// Require the password in this file. If the file does not exist, it gets a random password.
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    password_file: Option<PathBuf>,
}

fn parse_name(text: &str) -> Result<String, String> {
    check_name(text).map(|()| text.to_owned()).map_err(|why| format!("it {why}"))
}

/// Checks the arguments, writes the files and prints the next steps. The config is written last, so
/// that it never names a file that could not be created.
pub fn run(args: &InitArgs) -> anyhow::Result<ExitCode> {
    let file = &args.config;
    if exists(file) {
        bail!("{} exists; edit it, delete it, or pass another --config", file.display());
    }
    let password_file =
        args.password_file.as_deref().map(|it| as_seen_from(file, it)).transpose()?;
    let text = template::render(args, &hosts::parse(args)?, password_file.as_deref())?;
    let config = Config::parse(file, &text)
        .map_err(|error| anyhow!("the arguments give no valid config: {}", error.message))?;
    let new_password = args.password_file.as_deref().filter(|path| !exists(path));
    if new_password.is_none() {
        config.auth.read_password().map_err(anyhow::Error::msg)?;
    } else if password_file.as_deref() == file.file_name().map(Path::new) {
        bail!("--password-file and --config name the same file; choose another name for one");
    }

    let mut rows = if args.tls { tls::create_first_certificates(&config)? } else { Vec::new() };
    let mut create = |path: &Path, text: &str, mode, purpose: &str| {
        rows.push([&path.display().to_string(), "created", purpose].map(String::from).into());
        write_new(path, text, mode).with_context(|| format!("cannot write {}", path.display()))
    };
    if let Some(path) = new_password {
        create(path, &random_password()?, 0o600, "the password of the user default")?;
    }
    create(file, &text, 0o644, "the config of all nodes")?;

    let mut output = table::render(&["FILE", "STATE", "PURPOSE"], &rows);
    for warning in config.warnings() {
        output += &format!("\nWarning: {warning}.\n");
    }
    print(&format!("{output}\n{}", next_steps(args, &config)))?;
    Ok(ExitCode::SUCCESS)
}

/// Returns whether anything has this path, even a broken symbolic link.
fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Returns the path by which the file `config` names `path`. A relative path below the config's
/// directory stays relative, so that both can be copied together.
fn as_seen_from(config: &Path, path: &Path) -> io::Result<PathBuf> {
    let absolute = std::path::absolute(path)?;
    match absolute.strip_prefix(std::path::absolute(config)?.with_file_name("")) {
        Ok(below) => Ok(below.to_owned()),
        Err(_) => Ok(absolute),
    }
}

fn random_password() -> anyhow::Result<String> {
    let mut bytes = [0; PASSWORD_BYTES];
    getrandom::fill(&mut bytes).map_err(|error| anyhow!("cannot create a password: {error}"))?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>() + "\n")
}

fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    let mut file = File::options().write(true).create_new(true).mode(mode).open(path)?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    written.inspect_err(|_| drop(std::fs::remove_file(path)))
}

fn next_steps(args: &InitArgs, config: &Config) -> String {
    let file = args.config.display();
    let names: Vec<&str> = config.nodes.iter().map(|node| node.name.as_str()).collect();
    let mut files = vec![file.to_string()];
    files.extend(args.password_file.iter().map(|path| path.display().to_string()));
    let mut notes = String::new();
    if args.tls {
        let dir = config.tls.dir.0.display();
        files.extend([format!("{dir}/ca*.crt"), format!("{dir}/*-NAME.*")]);
        notes += "Clients need ca.crt. Keep ca.key and ca-peer.key secret, and off the nodes.\n";
    }
    if !args.tls || args.password_file.is_none() {
        notes += "Without both --tls and --password-file, keep the ports on a private network.\n";
    }
    format!(
        "Next, for each NAME of {names}:

  1. Copy these files to the node's machine, and let the node's user read them:
       {files}
  2. Check the machine as that user, and start the node:
       arakoon check --config {file} --node NAME
       arakoon serve --config {file} --node NAME
     For the package's service, the config is /etc/arakoon/cluster.toml. Set ARAKOON_NODE=NAME
     in /etc/default/arakoon, and run: systemctl enable --now arakoon

The cluster serves once all nodes have started. This shows their state:
       arakoon status --config {file}

{notes}",
        names = names.join(", "),
        files = files.join(" "),
    )
}
