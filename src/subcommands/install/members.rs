//! What an installation asks of the cluster: it adds its node, and waits until that serves.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};

use super::files::Files;
use super::services::CONFIG_DIR;
use crate::admin::init::bundle::{AUTHORITY, Bundle, CONFIG, PASSWORD};
use crate::admin::join::{self, Join};
use crate::admin::members::listing::{self, Listed};
use crate::admin::members::{change, wait_until};
use crate::client::{ClientError, ClientOptions, Cluster, Master, Origin, Report};
use crate::config::NodeConfig;
use crate::terminal::progress::print_line;

const REPLY_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long running nodes may take to elect a master.
const PATIENCE: Duration = Duration::from_secs(90);

pub struct Members {
    client: ClientOptions,
    cluster: Cluster,
}

impl Members {
    /// Uses the bundle's files where they are now. It contacts no node.
    pub fn new(bundle: &Bundle, files: &Files) -> anyhow::Result<Members> {
        let mut client = ClientOptions {
            user: bundle.user.clone(),
            password_file: Some(files.path(PASSWORD)),
            ..ClientOptions::default()
        };
        client.tls.ca = Some(files.path(AUTHORITY));
        let cluster = Cluster::of_servers(&bundle.servers, &client, Origin::Option("the bundle"))?;
        Ok(Members { client, cluster })
    }

    pub fn contact(&self) -> anyhow::Result<Master> {
        Ok(self.cluster.master()?.with_patience(PATIENCE))
    }

    /// Returns whether a node answers that is not its cluster's only member.
    pub fn are_several(&self) -> bool {
        self.cluster.contact(REPLY_TIMEOUT).is_ok_and(|contact| contact.status.members.len() > 1)
    }

    /// Returns whether a master answers. Fails if nodes refuse the bundle's login, and none accepts it.
    fn has_master(&self) -> anyhow::Result<bool> {
        let (mut refusal, mut is_accepted) = (None, false);
        for address in self.cluster.addresses() {
            match self.report(&address) {
                Ok(report) if report.status.is_master() => return Ok(true),
                Ok(_) => is_accepted = true,
                Err(ClientError::Refused(reason)) => refusal = Some((address, reason)),
                Err(_) => {}
            }
        }
        if let Some((address, reason)) = refusal.filter(|_| !is_accepted) {
            bail!(
                "{address} refuses the bundle's login. If the password has changed since `init`, add the \
                 old one again with ACL SETUSER. The error is: {reason}"
            );
        }
        Ok(false)
    }

    fn report(&self, address: &str) -> Result<Report, ClientError> {
        Report::fetch(&self.cluster.connector, address, REPLY_TIMEOUT)
    }

    /// Adds `node`, and stores the members in its directory, so that it cannot bootstrap a second cluster.
    pub fn join(&self, node: &NodeConfig) -> anyhow::Result<()> {
        let mut master = self.contact()?;
        if listing::fetch_from_master(&mut master)?.iter().all(|member| member.name != node.name) {
            change(&mut master, &request("ADD", node))?;
        }
        join::prepare(&Join {
            server: &self.cluster.addresses().join(","),
            client: self.client.clone(),
            name: &node.name,
            config: Some(&Path::new(CONFIG_DIR).join(CONFIG)),
            dir: &node.dir,
            tls_dir: None,
        })
    }

    pub fn await_master(&self) -> anyhow::Result<()> {
        let began = Instant::now();
        print_line("Waiting for a master.");
        while !self.has_master()? {
            ensure!(
                began.elapsed() < PATIENCE,
                "the cluster has no master; check that all nodes run, and reach each other's peer ports"
            );
            std::thread::sleep(POLL_INTERVAL);
        }
        listing::fetch_from_master(&mut self.contact()?).map(drop)
    }

    /// Waits until a new cluster serves, unless it still lacks a node.
    pub fn await_bootstrap(&self) -> anyhow::Result<()> {
        for address in self.cluster.addresses() {
            if let Err(ClientError::Unreachable(_)) = self.report(&address) {
                print_line(&format!(
                    "A new cluster serves once all nodes run. The next is {address}."
                ));
                return Ok(());
            }
        }
        self.await_master()
    }

    /// Waits until `node` has the data of a growing cluster, and votes.
    pub fn await_vote(&self, node: &NodeConfig) -> anyhow::Result<()> {
        self.await_master()?;
        let mut master = self.contact()?;
        let members = listing::fetch(&mut master)?;
        ensure!(
            members.iter().any(|member| member.name == node.name),
            "{} was removed from its cluster",
            node.name
        );
        // After an earlier change of its members, the log has the single node's old addresses.
        if members.len() == 1 && master.first_status().list_epoch > 0 {
            change(&mut master, &request("UPDATE", node))?;
        }
        if members.len() > 1 {
            let NodeConfig { name, peer, .. } = node;
            print_line(&format!(
                "Waiting until {name} has the data. The other nodes must reach {peer}."
            ));
        }
        wait_until(&mut master, &node.name, |member| member.is_some_and(Listed::counts))
    }
}

fn request<'a>(subcommand: &'a str, node: &'a NodeConfig) -> Vec<&'a str> {
    let mut words = vec![subcommand, &node.name, "CLIENT", node.advertised(), "PEER", &node.peer];
    words.extend(node.zone.iter().flat_map(|zone| ["ZONE", zone]));
    words
}
