//! The test network. Each node has a network namespace, and one bridge connects the nodes and the
//! clients. Each direction of a link can be cut separately.
//!
//! A cut silently drops packets, like a broken cable. Delay and random loss are not injected,
//! because they need a kernel module that is not always available.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};

use anyhow::{Context, bail};

use crate::namespaces::run;

/// The host part of the clients' IP address. The nodes are numbered from 1.
const CLIENTS_HOST: usize = 254;
const CLIENT_PORT: u16 = 4000;
const PEER_PORT: u16 = 4500;
/// The largest packet that passes a link that drops large ones. Heartbeats are smaller.
const PACKET_BYTES: usize = 576;

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Endpoint {
    Node(usize),
    Clients,
}

/// One direction of a link: the sender and the receiver.
pub type Link = (Endpoint, Endpoint);

/// Returns both directions of a link.
pub fn both_ways(a: Endpoint, b: Endpoint) -> [Link; 2] {
    [(a, b), (b, a)]
}

fn ip(end: Endpoint) -> String {
    let host = match end {
        Endpoint::Node(member_id) => member_id + 1,
        Endpoint::Clients => CLIENTS_HOST,
    };
    format!("10.77.0.{host}")
}

/// Returns the address on which a node accepts clients.
pub fn client_address(member_id: usize) -> String {
    format!("{}:{CLIENT_PORT}", ip(Endpoint::Node(member_id)))
}

/// Returns the address on which a node accepts peers.
pub fn peer_address(member_id: usize) -> String {
    format!("{}:{PEER_PORT}", ip(Endpoint::Node(member_id)))
}

/// Returns an address in the run's own namespace at which nothing listens.
pub fn closed_address() -> String {
    format!("{}:{CLIENT_PORT}", ip(Endpoint::Clients))
}

/// Returns the path of a node's network namespace.
pub fn namespace_file(member_id: usize) -> String {
    format!("/run/netns/{}", namespace(member_id))
}

fn namespace(member_id: usize) -> String {
    format!("n{}", member_id + 1)
}

/// The bridge and the nodes' network namespaces. They disappear with the run's own namespaces.
pub struct Network {
    /// The number of active faults that cut each one-way link.
    cut: BTreeMap<Link, usize>,
    /// The one-way links that drop large packets, once for each active fault.
    narrow: Vec<Link>,
}

impl Network {
    pub fn create(nodes: usize) -> anyhow::Result<Network> {
        run(&["ip", "link", "set", "lo", "up"])?;
        run(&["ip", "link", "add", "bridge", "type", "bridge"])?;
        let clients = format!("{}/24", ip(Endpoint::Clients));
        run(&["ip", "address", "add", &clients, "dev", "bridge"])?;
        run(&["ip", "link", "set", "bridge", "up"])?;
        for member_id in 0..nodes {
            let name = namespace(member_id);
            let cable = format!("to-{name}");
            let address = format!("{}/24", ip(Endpoint::Node(member_id)));
            run(&["ip", "netns", "add", &name])?;
            run(&[
                "ip", "link", "add", &cable, "type", "veth", "peer", "name", "eth0", "netns", &name,
            ])?;
            run(&["ip", "link", "set", &cable, "master", "bridge", "up"])?;
            run(&["ip", "-n", &name, "address", "add", &address, "dev", "eth0"])?;
            run(&["ip", "-n", &name, "link", "set", "eth0", "up"])?;
            run(&["ip", "-n", &name, "link", "set", "lo", "up"])?;
            filter(
                member_id,
                "add table ip chaos\n\
                 add chain ip chaos arrives { type filter hook input priority 0; }\n\
                 add chain ip chaos leaves { type filter hook output priority 0; }\n",
            )?;
        }
        Ok(Network { cut: BTreeMap::new(), narrow: Vec::new() })
    }

    /// Returns whether a fault keeps clients from reaching a node.
    pub fn hides_from_clients(&self, member_id: usize) -> bool {
        self.cut.contains_key(&(Endpoint::Clients, Endpoint::Node(member_id)))
    }

    /// Cuts these one-way links on behalf of one injected fault.
    pub fn cut(&mut self, links: &[Link]) -> anyhow::Result<()> {
        for link in links {
            *self.cut.entry(*link).or_default() += 1;
        }
        self.apply(links)
    }

    /// Undoes one fault's cut of the one-way `links`. A link is restored once no other fault cuts
    /// it.
    pub fn restore(&mut self, links: &[Link]) -> anyhow::Result<()> {
        for link in links {
            let faults = self.cut.get_mut(link).expect("only a cut link is restored");
            *faults -= 1;
            if *faults == 0 {
                self.cut.remove(link);
            }
        }
        self.apply(links)
    }

    /// Makes these one-way links drop large packets, as a path with a wrong MTU does, or undoes that.
    pub fn drop_large(&mut self, links: &[Link], drops: bool) -> anyhow::Result<()> {
        for link in links {
            match self.narrow.iter().position(|narrow| narrow == link).filter(|_| !drops) {
                Some(at) => drop(self.narrow.remove(at)),
                None => self.narrow.push(*link),
            }
        }
        self.apply(links)
    }

    fn apply(&self, changed: &[Link]) -> anyhow::Result<()> {
        let mut ends: Vec<Endpoint> = changed.iter().flat_map(|(from, to)| [*from, *to]).collect();
        ends.sort_unstable();
        ends.dedup();
        for end in ends {
            let Endpoint::Node(member_id) = end else { continue };
            // Replace the rules in one transaction, so that no packet can slip through a link that
            // is already cut.
            let mut rules =
                "flush chain ip chaos arrives\nflush chain ip chaos leaves\n".to_string();
            for (from, _) in self.cut.keys().filter(|(_, to)| *to == end) {
                rules += &format!("add rule ip chaos arrives ip saddr {} drop\n", ip(*from));
            }
            for (from, _) in self.narrow.iter().filter(|(_, to)| *to == end) {
                let rule = format!("ip saddr {} meta length > {PACKET_BYTES} drop", ip(*from));
                rules += &format!("add rule ip chaos arrives {rule}\n");
            }
            // The clients' namespace has no filter, so packets to them are dropped as they leave
            // the node.
            if self.cut.contains_key(&(end, Endpoint::Clients)) {
                let clients = ip(Endpoint::Clients);
                rules += &format!("add rule ip chaos leaves ip daddr {clients} drop\n");
            }
            filter(member_id, &rules)?;
        }
        Ok(())
    }
}

/// Applies nftables rules atomically in a node's namespace.
fn filter(member_id: usize, rules: &str) -> anyhow::Result<()> {
    let mut nft = Command::new("ip")
        .args(["netns", "exec", &namespace(member_id), "nft", "-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot start nft")?;
    nft.stdin.take().expect("stdin is piped").write_all(rules.as_bytes())?;
    let output = nft.wait_with_output()?;
    if !output.status.success() {
        bail!("nft: {}\n{rules}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}
