//! The reply to `AK.MEMBER LIST`, and its presentation.

use anyhow::bail;
use resp::Reply;

use crate::cli::client::Master;
use crate::cli::table;

/// A member that has been silent for this long is shown as not responding.
const SILENT_MS_MAX: i64 = 1000;

/// One member, as a node has listed it.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    pub name: String,
    pub role: String,
    pub state: String,
    zone: Option<String>,
    pub client: String,
    peer: String,
    replaces: Option<String>,
    pub is_master: bool,
    /// The chosen entries that the member lacks. Only the master knows this and the next field.
    lag: Option<i64>,
    silent_ms: Option<i64>,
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
                _ => {}
            }
        }
        listed
    }

    fn is_silent(&self) -> bool {
        self.silent_ms.is_some_and(|silent_ms| silent_ms > SILENT_MS_MAX)
    }

    fn votes(&self) -> bool {
        self.role != "learner" && self.state != "joining"
    }

    /// Returns what the member is doing, or what it waits for.
    pub fn note(&self) -> String {
        let mut notes = Vec::new();
        notes.extend(self.is_master.then(|| "master".to_owned()));
        notes.extend(self.replaces.as_ref().map(|old| format!("replaces {old}")));
        notes.extend(match (self.state.as_str(), self.lag) {
            ("joining", _) if self.is_silent() => {
                Some("does not respond; start it with --join".to_owned())
            }
            _ if self.is_silent() => Some("does not respond".to_owned()),
            ("joining", Some(lag)) => Some(format!("catching up, {lag} entries behind")),
            ("leaving", _) => Some("is removed once the others form a quorum".to_owned()),
            _ => None,
        });
        notes.join("; ")
    }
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

/// Formats the members as a table, followed by how many of them may fail.
pub fn table(members: &[Listed]) -> String {
    let row = |it: &Listed| {
        let (zone, lag) = (it.zone.clone(), it.lag.map(|lag| lag.to_string()));
        let [zone, lag] = [zone, lag].map(|text| text.unwrap_or("-".to_owned()));
        let [name, role, state, client, peer] =
            [&it.name, &it.role, &it.state, &it.client, &it.peer].map(String::clone);
        vec![name, role, state, zone, client, peer, lag, it.note()]
    };
    let heading = ["NAME", "ROLE", "STATE", "ZONE", "CLIENT", "PEER", "LAG", "NOTE"];
    let rows: Vec<Vec<String>> = members.iter().map(row).collect();
    let voters = members.iter().filter(|member| member.votes()).count();
    let zones = match members.iter().any(|member| member.zone.is_some()) {
        true => " Writes also need a voter in each zone, unless on_zone_loss lets them continue.",
        false => "",
    };
    format!("{}\nThe cluster has {}.{zones}\n", table::render(&heading, &rows), tolerance(voters))
}

fn tolerance(voters: usize) -> String {
    let votes = if voters == 1 { "1 vote".to_owned() } else { format!("{voters} votes") };
    match voters.saturating_sub(1) / 2 {
        0 => format!("{votes}, and stops if any member with a vote fails"),
        failures => format!(
            "{votes}, and continues if {failures} of them fail{}",
            if failures == 1 { "s" } else { "" }
        ),
    }
}

/// Describes the cluster without the member `name`.
pub fn consequences(members: &[Listed], name: &str) -> String {
    let others = || members.iter().filter(|member| member.name != name && member.votes());
    let mut text = format!("Without {name}, the cluster has {}.", tolerance(others().count()));
    let holds = |member: &Listed| member.role == "voter" && member.votes();
    let zone =
        members.iter().find(|it| it.name == name && holds(it)).and_then(|it| it.zone.as_ref());
    if let Some(zone) =
        zone.filter(|zone| !others().any(|it| holds(it) && it.zone.as_ref() == Some(zone)))
    {
        text += &format!(" No write will be on disk in zone {zone} any more.");
    }
    text
}
