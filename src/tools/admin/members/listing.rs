//! The reply to `AK.MEMBER LIST`.

use std::time::Instant;

use anyhow::{bail, ensure};
use resp::Reply;

use super::setup::Setup;
use super::{PATIENCE, POLL_INTERVAL};
use crate::client::Master;

/// A member that has been silent for this long is shown as not responding.
const SILENT_MS_MAX: i64 = 1000;

/// One member, as a node has listed it.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// Its name, which no other member has.
    pub name: String,
    /// Whether it is a voter, a witness, a learner or a standby.
    pub role: String,
    /// Whether it is active, joining, leaving or yielding.
    pub state: String,
    /// Its zone, if the cluster has zones.
    pub zone: Option<String>,
    /// Its address for clients.
    pub client: String,
    /// Its address for the other nodes.
    pub peer: String,
    /// The member that leaves once this one has joined.
    pub replaces: Option<String>,
    /// Whether the listing node takes it for the master.
    pub is_master: bool,
    /// The chosen entries that the member lacks. Only the master knows this and the next two fields.
    pub lag: Option<i64>,
    /// The time since its last reply.
    pub silent_ms: Option<i64>,
    /// Whether the member's votes count at present. A node that has lost its data has none at first.
    pub has_vote: Option<bool>,
    /// What is wrong with the member's addresses.
    pub problem: Option<String>,
    /// A node knows only its own setup.
    pub setup: Setup,
}

impl Listed {
    fn parse(reply: &Reply) -> Listed {
        let mut listed = Listed::default();
        let Reply::Array(fields) = reply else { return listed };
        for [name, value] in fields.as_chunks::<2>().0 {
            let Reply::Bulk(name) = name else { continue };
            let (text, number) = match value {
                Reply::Bulk(text) => (Some(String::from_utf8_lossy(text).into_owned()), None),
                Reply::Integer(number) => (None, Some(*number)),
                _ => continue,
            };
            match &name[..] {
                b"name" => listed.name = text.unwrap_or_default(),
                b"role" => listed.role = text.unwrap_or_default(),
                b"state" => listed.state = text.unwrap_or_default(),
                b"zone" => listed.zone = text,
                b"client" => listed.client = text.unwrap_or_default(),
                b"peer" => listed.peer = text.unwrap_or_default(),
                b"replaces" => listed.replaces = text,
                b"master" => listed.is_master = number == Some(1),
                b"lag" => listed.lag = number,
                b"silent_ms" => listed.silent_ms = number,
                b"votes" => listed.has_vote = number.map(|it| it == 1),
                b"problem" => listed.problem = text,
                b"client_listen" => listed.setup.client_listen = text,
                b"peer_listen" => listed.setup.peer_listen = text,
                b"http" => listed.setup.http = text,
                b"proxy" => listed.setup.proxy = text,
                b"sentinel" => listed.setup.sentinel = text,
                b"engine" => listed.setup.engine = text,
                b"dir" => listed.setup.dir = text,
                _ => {}
            }
        }
        listed
    }

    /// Returns whether the master has not heard from the member for a while.
    pub fn is_silent(&self) -> bool {
        self.silent_ms.is_some_and(|silent_ms| silent_ms > SILENT_MS_MAX)
    }

    /// Returns whether the member is a standby.
    pub fn is_standby(&self) -> bool {
        self.role == "standby"
    }

    /// Returns whether the member's role has no vote.
    pub fn is_learner(&self) -> bool {
        self.role == "learner" || self.is_standby()
    }

    /// Returns whether the member list gives the member a vote.
    pub fn votes(&self) -> bool {
        !self.is_learner() && self.state != "joining"
    }

    /// Returns whether a quorum can include the member now, as far as that is known.
    pub fn counts(&self) -> bool {
        self.votes() && !self.is_silent() && self.has_vote != Some(false)
    }

    /// Returns what the member is doing, or which of `members` it waits for.
    pub fn note(&self, members: &[Listed]) -> String {
        let is_switching = members.iter().any(|it| it.state == "yielding");
        let mut notes = Vec::new();
        notes.extend(self.is_master.then(|| "master".to_owned()));
        notes.extend(self.replaces.as_ref().map(|old| format!("replaces {old}")));
        notes.extend(match (self.state.as_str(), self.lag) {
            ("joining", _) if self.is_silent() && !self.is_standby() && !is_switching => {
                Some("does not respond; start it with --join".to_owned())
            }
            _ if self.is_silent() => Some("does not respond".to_owned()),
            ("joining", Some(lag)) => Some(format!("catching up, {lag} entries behind")),
            ("leaving", _) => Some("is removed once the others form a quorum".to_owned()),
            ("yielding", _) => Some("becomes a standby once the other region votes".to_owned()),
            _ if self.votes() && !self.counts() => Some(
                "its vote does not count, because it is catching up or stores no entries"
                    .to_owned(),
            ),
            _ => None,
        });
        notes.extend(self.obstacle(members));
        notes.extend(self.problem.clone());
        notes.join("; ")
    }

    /// Names the silent voters, if this member is joining and they may keep it from getting its vote.
    fn obstacle(&self, members: &[Listed]) -> Option<String> {
        let is_missing = |other: &&Listed| {
            other.votes() && other.is_silent() && self.replaces.as_ref() != Some(&other.name)
        };
        let missing: Vec<&str> = members.iter().filter(is_missing).map(|it| &*it.name).collect();
        let awaits_vote = self.state == "joining" && !self.is_learner() && !self.is_silent();
        (awaits_vote && !missing.is_empty()).then(|| {
            format!("it may get no vote until you start, replace or remove {}", missing.join(", "))
        })
    }
}

/// Returns the member that a new one should join through: one that responds and has data, and if
/// possible not `old`, which the new one replaces.
pub fn contact<'a>(members: &'a [Listed], old: Option<&str>) -> Option<&'a Listed> {
    let stays = |it: &&Listed| {
        it.role != "witness" && it.state == "active" && !it.is_silent() && Some(&*it.name) != old
    };
    let master = members.iter().find(|it| it.is_master);
    members.iter().filter(stays).max_by_key(|it| it.is_master).or(master)
}

/// Returns the members, according to the master if one is known and can be reached.
pub fn fetch(master: &mut Master) -> anyhow::Result<Vec<Listed>> {
    let members = fetch_once(master)?;
    match members.iter().find(|member| member.is_master && member.lag.is_none()) {
        Some(member) => {
            master.redirect(member.client.clone());
            fetch_once(master)
        }
        None => Ok(members),
    }
}

/// Like [`fetch`], but waits for a master, which alone knows which members work.
pub fn fetch_from_master(master: &mut Master) -> anyhow::Result<Vec<Listed>> {
    let began = Instant::now();
    loop {
        let members = fetch(master)?;
        if members.iter().any(|member| member.is_master && member.lag.is_some()) {
            return Ok(members);
        }
        ensure!(began.elapsed() < PATIENCE, "the cluster has no master; see `arakoon status`");
        // The node that was asked may be the only one without a master.
        let mut others = members.iter().filter(|member| member.role != "witness").cycle();
        if let Some(next) = others.nth(began.elapsed().as_secs() as usize) {
            master.redirect(next.client.clone());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Adds the problems that the other members have found, because the master does not see the links
/// between them.
pub fn add_problems_of_replicas(master: &Master, members: &mut [Listed]) {
    let answers = |it: &&Listed| !it.is_master && it.role != "witness" && it.counts();
    let found =
        Vec::from_iter(members.iter().filter(answers).flat_map(|it| ask(master, &it.client)));
    for listed in found {
        if let Some(member) = members.iter_mut().find(|it| it.name == listed.name) {
            member.problem = member.problem.take().or(listed.problem);
        }
    }
}

/// Returns the members as the node at `address` lists them, or none if it does not reply.
pub(crate) fn ask(master: &Master, address: &str) -> Vec<Listed> {
    match master.ask(address, &["AK.MEMBER", "LIST"]) {
        Some(Reply::Array(members)) => members.iter().map(Listed::parse).collect(),
        _ => Vec::new(),
    }
}

fn fetch_once(master: &mut Master) -> anyhow::Result<Vec<Listed>> {
    match master.call(&["AK.MEMBER", "LIST"])? {
        Reply::Array(members) => {
            let members: Vec<Listed> = members.iter().map(Listed::parse).collect();
            let has_data = members.iter().filter(|member| member.role != "witness");
            master.add_addresses(has_data.map(|member| member.client.clone()));
            Ok(members)
        }
        Reply::Error(text) => Err(master.explain(&text)),
        other => bail!("unexpected reply to AK.MEMBER LIST: {other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the master n1, the silent voter n2, a witness, and n4, which replaces `old`.
    fn members(old: &str) -> Vec<Listed> {
        let member = |name: &str, role: &str, state: &str| Listed {
            name: name.into(),
            role: role.into(),
            state: state.into(),
            lag: Some(0),
            ..Listed::default()
        };
        vec![
            Listed { is_master: true, ..member("n1", "voter", "active") },
            Listed { silent_ms: Some(5_000), ..member("n2", "voter", "active") },
            member("n3", "witness", "active"),
            Listed { replaces: Some(old.into()), ..member("n4", "voter", "joining") },
        ]
    }

    #[test]
    fn a_new_member_joins_through_one_that_responds() {
        let name = |members: &[Listed]| contact(members, Some("n1")).map(|it| it.name.clone());
        let mut members = members("n1");
        assert_eq!(name(&members).as_deref(), Some("n1"));
        members[1].silent_ms = Some(0);
        assert_eq!(name(&members).as_deref(), Some("n2"));
    }

    #[test]
    fn a_joining_member_names_the_silent_voters_that_it_does_not_replace() {
        let note = |members: &[Listed]| members[3].note(members);
        assert!(note(&members("n1")).ends_with("until you start, replace or remove n2"));
        assert_eq!(note(&members("n2")), "replaces n2; catching up, 0 entries behind");
    }
}
