//! `arakoon install`: gives a bundle of `arakoon init` to the package's services, and starts them.
//!
//! All checks come before the first change, so a refusal leaves a running single node alone. Each later
//! step can be repeated, so the same command completes an installation that was interrupted.

mod data;
mod files;
mod members;
mod services;

use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use rustix::process::geteuid;

use self::data::Data;
use self::files::Files;
use self::members::Members;
use self::services::{Account, NODE_UNIT, PROXY_UNIT, is_active, systemctl};
use crate::admin::init::bundle::{Bundle, CONFIG};
use crate::check::{self, Finding};
use crate::config::Config;
use crate::directory::ServerOptions;
use crate::status::description::Ports;
use crate::terminal::print;
use crate::terminal::progress::print_line;

/// What the operator allows.
pub struct Options<'a> {
    /// The unit that runs the single node whose data this machine's node takes over.
    pub stop: Option<&'a str>,
    /// Whether other files and arguments of the services may be replaced.
    pub replaces: bool,
    /// Whether the machine may lack the bundle's address.
    pub is_behind_nat: bool,
}

/// Installs `bundle` on this machine.
pub fn run(bundle: &Bundle, options: &Options) -> anyhow::Result<()> {
    let (account, files, data) = prepare(bundle, options).context("nothing was changed")?;
    apply(bundle, options, &account, &files, data.as_ref())
        .context("the installation is incomplete, so repeat it once this is corrected")?;
    print(&format!("{} runs {}.\n", bundle.host, bundle.purpose()))
}

fn prepare<'a>(
    bundle: &'a Bundle,
    options: &Options,
) -> anyhow::Result<(Account, Files, Option<Data<'a>>)> {
    let host = bundle.host.as_str();
    ensure!(
        options.is_behind_nat || TcpListener::bind((host, 0)).is_ok(),
        "the bundle is for {host}, which is no address of this machine; install it there, or pass \
         --behind-nat"
    );
    ensure!(
        options.stop.is_none() || bundle.predecessor().is_some(),
        "this bundle takes over no running node; leave out --stop"
    );
    ensure!(geteuid().is_root(), "only root can install a bundle");
    let account = Account::find()?;
    systemctl(&["cat", NODE_UNIT]).context("a bundle needs systemd and the package")?;
    let files = Files::stage(bundle, &account)?;
    let mut data = None;
    if let Some(name) = &bundle.node {
        let config = Config::load(&files.staged().join(CONFIG))?;
        let node = config.node(name).context("the bundle's config lacks its node")?;
        let is_installed = files.has(&node.tls.for_peers.key);
        let has_grown = || Members::new(bundle, &files).is_ok_and(|members| members.are_several());
        data = Some(Data::examine(bundle, node.clone(), is_installed, &account, has_grown)?);
    }
    if !options.replaces {
        files.refuse_conflicts(bundle)?;
    }
    if data.is_some() {
        check_machine(bundle, &files.staged())?;
    }
    check_services(bundle, options, data.as_ref().is_some_and(Data::has_running_predecessor))?;
    if bundle.has_backup || data.as_ref().is_some_and(Data::must_join) {
        let members = Members::new(bundle, &files)?;
        members.contact().context("install the bundles in the order that `init` has printed")?;
    }
    Ok((account, files, data))
}

/// Fails if a program that runs now is in the way of the bundle's services.
fn check_services(
    bundle: &Bundle,
    options: &Options,
    is_single_running: bool,
) -> anyhow::Result<()> {
    if is_active(PROXY_UNIT) {
        ensure!(
            !is_single_running || bundle.has_proxy || options.replaces,
            "the clients of {PROXY_UNIT} would lose their address; repeat `arakoon init` in an empty \
             directory with --proxy {}, or pass --replace",
            bundle.host
        );
    } else {
        services::check_proxy_addresses(bundle, is_single_running)?;
    }
    if is_single_running {
        let unit = options.stop.context(
            "the checks have passed, but the single node still runs; name its service with --stop, or \
             stop it for good and repeat this command"
        )?;
        ensure!(is_active(unit), "the single node runs, but {unit} is not active; correct --stop");
    }
    Ok(())
}

/// Runs `arakoon check` with the files in `dir`.
fn check_machine(bundle: &Bundle, dir: &Path) -> anyhow::Result<()> {
    let adjust = |options: &mut ServerOptions| {
        if let Some(single) = bundle.predecessor() {
            avoid_ports(options, &single.description.ports);
        }
    };
    for (subject, finding) in check::run(&dir.join(CONFIG), bundle.node.as_ref(), adjust)?.findings
    {
        match finding {
            Finding::Error(text) => bail!(text),
            // The service has its own limit on files, and stored users protect the ports without `[auth]`.
            Finding::Warning(text) if subject != "open files" && !subject.ends_with(" ports") => {
                print_line(&format!("Warning: {text}."));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Lets the system choose those ports that become free only when the single node stops.
fn avoid_ports(options: &mut ServerOptions, held: &Ports) {
    for node in &mut options.config.nodes {
        let peer = node.peer_listen.as_mut().unwrap_or(&mut node.peer);
        for address in node.http.iter_mut().chain([peer]) {
            let Some((host, port)) = address.rsplit_once(':') else { continue };
            if held.http.iter().chain([&held.peer]).any(|old| old.ends_with(&format!(":{port}"))) {
                *address = format!("{host}:0");
            }
        }
    }
}

fn apply(
    bundle: &Bundle,
    options: &Options,
    account: &Account,
    files: &Files,
    data: Option<&Data>,
) -> anyhow::Result<()> {
    if let Some(data) = data {
        data.create_parents()?;
        data.take_over(options.stop)?;
    }
    let services = services::of(bundle);
    if files.differ() {
        // A service that ran on would keep its old arguments.
        services.iter().try_for_each(|service| systemctl(&["stop", service.unit]))?;
        files.install()?;
    }
    files.protect_secrets(account)?;
    if data.is_none() && !bundle.has_backup {
        return services::start(&services);
    }
    let members = Members::new(bundle, files)?;
    let Some(data) = data else {
        members.await_master()?;
        return services::start(&services);
    };
    if data.must_join() {
        members.join(&data.node)?;
    }
    data.give_to(account)?;
    services::allow_writes(&data.node.dir)?;
    services::start(&services)?;
    if bundle.single.is_some() { members.await_vote(&data.node) } else { members.await_bootstrap() }
}
