//! The released functions and types of the tools that take or hold a released config.

#![allow(missing_docs, reason = "the internal items describe those that the documentation hides")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use arakoon_tools::{admin, backup, client, import};

use crate::admin::certificates::Selection;
use crate::admin::failover::Handover;
use crate::admin::members::listing::Listed;
use crate::admin::members::setup::Setup;
use crate::client::{ClientOptions, Cluster, Master};
use crate::config::{Config, TlsDirectory};
use crate::directory::ServerOptions;
use crate::export::output::Output;
use crate::export::{Options, Summary};
use crate::import::Existing;
use crate::paxos::Member;
use crate::status::MemberInfo;

pub fn create_first_certificates(config: &Config) -> Result<Vec<Vec<String>>> {
    admin::certificates::create_first_certificates(&config.into())
}

pub fn ensure_certificates(config: &Config) -> Result<()> {
    admin::certificates::ensure_certificates(&config.into())
}

pub fn issue_selected(
    selection: &Selection,
    config: &Config,
    dir: &TlsDirectory,
) -> Result<Vec<Vec<String>>> {
    admin::certificates::issue_selected(selection, &config.into(), dir)
}

pub fn failover(cluster: &Cluster, to: Option<&str>, timeout: Duration) -> Result<Handover> {
    admin::failover::run(&cluster.into(), to, timeout)
}

pub fn objection(options: &ServerOptions) -> Result<Option<String>> {
    admin::first_start::objection(&options.into())
}

pub fn init(plan: &admin::init::Plan) -> Result<(Config, Vec<Vec<String>>)> {
    admin::init::run(plan).map(|(config, files)| (config.into(), files))
}

pub fn connect(cluster: &Cluster, only_lists: bool) -> Result<Master> {
    admin::members::connect(&cluster.into(), only_lists)
}

pub fn check_without_master(
    cluster: &Cluster,
    wanted: &[Member],
    allows_outage: bool,
) -> Result<()> {
    admin::members::sync::check_without_master(&cluster.into(), wanted, allows_outage)
}

pub fn prepare_rejoin(options: ServerOptions, rejoins: bool) -> Result<ServerOptions> {
    admin::rejoin::prepare((&options).into(), rejoins).map(Into::into)
}

pub fn restore(
    from: &backup::Location,
    keys: &backup::PrivateKeys,
    options: &ServerOptions,
    until: Option<backup::Until>,
    skips_failed_commands: bool,
    resets_users: bool,
) -> Result<backup::restore::Restored> {
    backup::restore::run(from, keys, &options.into(), until, skips_failed_commands, resets_users)
}

/// Exports `cluster` to `output`. It starts again if the master changes.
pub fn export(cluster: &Cluster, options: Options, output: &mut Output) -> Result<Summary> {
    client::export::export(&cluster.into(), options, output)
}

/// Returns the members that a config file lists, in its order.
pub fn config_members(config: &Config) -> Vec<MemberInfo> {
    client::query::config_members(&config.into())
}

pub fn import_file(options: &ImportOptions, path: &Path) -> Result<import::Summary> {
    import::file::run(&options.internal(), path)
}

pub fn import_live(options: &ImportOptions, source: &import::Source) -> Result<import::Summary> {
    import::live::run(&options.internal(), source)
}

pub fn check(
    file: &Path,
    node: Option<&String>,
    adjust: impl Fn(&mut ServerOptions),
) -> Result<crate::check::Report> {
    arakoon_subcommands::check::run(file, node, |options| {
        let mut released = options.clone().into();
        adjust(&mut released);
        *options = (&released).into();
    })
}

#[derive(Clone)]
pub struct ImportOptions {
    pub cluster: Option<Cluster>,
    pub dry_run: bool,
    pub skip_unsupported: bool,
    pub existing: Existing,
    pub spool_dir: PathBuf,
}

impl ImportOptions {
    fn internal(&self) -> import::Options {
        let Self { cluster, dry_run, skip_unsupported, existing, spool_dir } = self.clone();
        let cluster = cluster.as_ref().map(Into::into);
        import::Options { cluster, dry_run, skip_unsupported, existing, spool_dir }
    }
}

pub struct Newcomer<'a> {
    pub member: &'a Listed,
    pub setup: Setup,
    pub old: Option<&'a str>,
    pub contact: &'a str,
    pub needs_certificates: bool,
    pub cluster: &'a Cluster,
    pub client: &'a ClientOptions,
}

impl Newcomer<'_> {
    pub fn steps(&self) -> String {
        use admin::members::instructions::Newcomer as Internal;

        let Self { member, old, contact, needs_certificates, client, .. } = *self;
        let (setup, cluster) = (self.setup.clone(), &self.cluster.into());
        Internal { member, setup, old, contact, needs_certificates, cluster, client }.steps()
    }
}
