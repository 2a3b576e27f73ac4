//! The Redis modules whose commands this server has, for the libraries that probe for them.

use resp::Reply;

use crate::command::spec::Group;
use crate::status::NodeInfo;

/// The version that the modules of Redis 8.0.1 report. Libraries expect more commands from later ones.
const VERSION: i64 = 80001;

/// Returns the cluster version, or a higher one to which the first write that needs it would raise it.
pub fn usable_version(node: &NodeInfo) -> u16 {
    let of_members = node.versions.members.iter().map(|(_, highest)| *highest).min().flatten();
    node.versions.current.max(of_members).unwrap_or(0)
}

fn names(node: &NodeInfo) -> impl Iterator<Item = &'static str> {
    let version = usable_version(node);
    let groups = Group::ALL.iter().filter(move |group| group.module_version() <= version);
    groups.filter_map(|group| group.module())
}

/// Returns the reply to MODULE LIST, which is also a part of the reply to HELLO.
pub fn list(node: &NodeInfo) -> Reply {
    let describe = |name: &'static str| {
        let fields = [
            ("name", Reply::bulk(name)),
            ("ver", Reply::Integer(VERSION)),
            ("path", Reply::bulk("")),
            ("args", Reply::Array(Vec::new())),
        ];
        Reply::Map(fields.map(|(name, value)| (Reply::bulk(name), value)).to_vec())
    };
    Reply::Array(names(node).map(describe).collect())
}

/// Returns the values of the fields `module` of INFO.
pub fn info_values(node: &NodeInfo) -> impl Iterator<Item = String> {
    names(node).map(|name| {
        format!("name={name},ver={VERSION},api=1,filters=0,usedby=[],using=[],options=[]")
    })
}
