//! Encodes a [`NodeInfo`] as the section `arakoon` of INFO, and decodes it again.
//!
//! One table defines each field for both encoding and decoding. Field names and formats are a
//! public interface and must not change. Decoding ignores unknown and malformed fields and leaves
//! missing ones at their default, so it also reads the output of older and newer releases.

use std::collections::BTreeMap;

use serde::Serializer;

use super::diagnosis::Finding;
use super::{FollowerInfo, MemberInfo, NodeInfo, NodeRole, NodeState, SnapshotTransfer};
use crate::keyspace::{ClusterOrigin, EventClasses, OriginKind, V1};
use crate::paxos::Rank;

/// The unparsed values of an INFO section, by field name.
pub type RawFields = BTreeMap<String, String>;

struct Field {
    name: &'static str,
    encode: fn(&NodeInfo) -> String,
    decode: fn(&mut NodeInfo, &str),
}

/// Maps the name of an INFO field to a field of [`NodeInfo`]. `or "word"` gives the text for
/// `None`, which is otherwise empty.
macro_rules! field {
    ($name:literal, $($path:ident).+) => { field!($name, $($path).+ or "") };
    ($name:literal, $($path:ident).+ or $none:literal) => {
        Field {
            name: $name,
            encode: |node| {
                let text = node.$($path).+.to_text();
                if text.is_empty() { $none.to_owned() } else { text }
            },
            decode: |node, text| {
                if let Some(value) = InfoValue::from_text(if text == $none { "" } else { text }) {
                    node.$($path).+ = value;
                }
            },
        }
    };
}

/// The INFO fields of a running node, in the order of the reply. The `member` and `follower_` lines
/// are appended after these fields.
const FIELDS: &[Field] = &[
    field!("cluster_id", cluster_id),
    field!("node", name),
    field!("node_role", role),
    field!("ballot", ballot),
    field!("last_index", last_index),
    field!("chosen_index", chosen_index),
    field!("applied_index", applied_index),
    field!("head_index", snapshot_index),
    field!("lease_left_ms", lease_left_ms),
    field!("disk_used_bytes", disk_used_bytes),
    field!("disk_free_bytes", disk_free_bytes),
    field!("notify_keyspace_events", events),
    field!("read_only", health.writes_refused or "no"),
    field!("log_lines_waiting", log_lines_waiting),
    field!("log_lines_dropped", log_lines_dropped),
    field!("part", state),
    field!("trouble", health.trouble),
    field!("cluster_identity", cluster_identity),
    field!("votes", votes),
    field!("quorum", has_quorum),
    field!("master_address", master_address),
    field!("incarnation", incarnation),
    field!("keys", keys),
    field!("log_base_index", log_base_index),
    field!("head_hash", snapshot_hash),
    field!("head_mismatch", health.snapshot_mismatch),
    field!("history_conflict", health.history_conflict or "-1"),
    field!("log_rank", log_rank),
    field!("catch_up", catch_up or "none"),
    field!("queue", queued_submissions),
    field!("clock_off_ms", health.clock_off_ms),
    field!("layers_bytes", memtables_bytes),
    field!("drained_index", flushed_index),
    field!("cluster_version", versions.current),
    field!("cluster_version_max", versions.supported),
    field!("node_versions", versions.members),
    field!("cluster_upgrade", versions.upgrade),
    field!("memory_used_bytes", memory_bytes),
    field!("memory_limit_bytes", memory_limit_bytes),
    field!("cache_limit_bytes", cache_limit_bytes),
    field!("engine_cache_bytes", engine_cache_bytes or "-1"),
    field!("cache_warning", health.cache_warning),
    field!("engine_warning", health.engine_warning),
    field!("job_warning", health.job_warning),
    field!("backlogs", backlogs),
    field!("backup_stalled", health.backup_stalled or "-1"),
];

/// The INFO fields that a node reports before it has opened its transaction log.
const LOADING_FIELDS: &[Field] = &[
    field!("cluster_id", cluster_id),
    field!("node", name),
    field!("loading", loading),
    field!("part", state),
    field!("quorum", has_quorum),
];

/// The INFO fields that a node adds if either of its ports can use TLS.
const TLS_FIELDS: &[Field] = &[
    field!("tls_clients", tls.clients),
    field!("tls_client_certificates", tls.client_certificates),
    field!("tls_client_connections", tls.client_port.tls_connections),
    field!("plain_client_connections", tls.client_port.plain_connections),
    field!("tls_cert_expires", tls.client_port.expires_s),
    field!("tls_cert_warning", tls.client_port.warning),
    field!("tls_peers", tls.peers),
    field!("tls_peer_connections", tls.peer_port.tls_connections),
    field!("plain_peer_connections", tls.peer_port.plain_connections),
    field!("tls_peer_cert_expires", tls.peer_port.expires_s),
    field!("tls_peer_cert_warning", tls.peer_port.warning),
];

/// The INFO fields that a node adds if other machines can use a port without authentication.
const EXPOSURE_FIELDS: &[Field] = &[
    field!("unauthenticated_clients", unauthenticated.clients),
    field!("unauthenticated_peers", unauthenticated.peers),
];

/// The INFO fields that a node adds if something is wrong with its users.
const USER_FIELDS: &[Field] = &[
    field!("open_to_certificates", user_warnings.open_to_certificates),
    field!("open_despite_config", user_warnings.open_despite_config),
    field!("no_administrator", user_warnings.no_administrator),
];

/// The INFO fields that a node adds once the log defines the members, or if it is a witness.
const MEMBER_FIELDS: &[Field] = &[
    field!("list_epoch", list_epoch),
    field!("witness", is_witness),
    field!("config_differs", config_differs),
    field!("suspended_zones", suspended_zones),
];

/// The INFO fields that a node adds while they are not empty.
const OPTIONAL_FIELDS: &[Field] = &[
    field!("settings_differ", health.disagreements.settings),
    field!("address_problems", health.disagreements.addresses),
    field!("claimed_by", health.disagreements.claimed_by),
    field!("disk_parts", disk_parts),
    field!("log_held_by", log_held_by),
    field!("log_held_bytes", log_held_bytes),
    field!("write_stages_us", write_stages_us),
    field!("findings", findings),
    field!("origin", origin),
];

/// The numeric fields that are -1 while they are unknown. Monitoring tools would take an empty value
/// for a text, and databases refuse a field that changes its type.
pub const OPTIONAL_NUMBERS: [&str; 3] =
    ["history_conflict", "engine_cache_bytes", "backup_stalled"];

/// Returns the field names and values of the `arakoon` section of INFO, in order.
pub fn encode(node: &NodeInfo) -> Vec<(String, String)> {
    let table = if node.has_opened_log() { FIELDS } else { LOADING_FIELDS };
    let table = table.iter().chain(if node.tls.is_on() { TLS_FIELDS } else { &[] });
    let table = table.chain(if node.unauthenticated.any() { EXPOSURE_FIELDS } else { &[] });
    let has_user_warnings = node.user_warnings != Default::default();
    let table = table.chain(if has_user_warnings { USER_FIELDS } else { &[] });
    let has_list = node.list_epoch > 0 || node.is_witness;
    let table = table.chain(if has_list { MEMBER_FIELDS } else { &[] });
    let table = table.chain(OPTIONAL_FIELDS.iter().filter(|it| !(it.encode)(node).is_empty()));
    let fields = table.map(|field| (field.name.to_owned(), (field.encode)(node)));
    let members = (1..).zip(&node.members).map(|(number, member)| {
        let MemberInfo { name, client, peer, zone, role, state, replaces } = member;
        let mut value = format!("name={name},client={client},peer={peer}");
        let zone = if has_list { zone } else { &None };
        for (key, text) in
            [("zone", zone), ("role", role), ("state", state), ("replaces", replaces)]
        {
            value.extend(text.iter().map(|text| format!(",{key}={text}")));
        }
        (format!("member{number}"), value)
    });
    let followers = node.followers.iter().map(|follower| {
        let FollowerInfo { name, matched_index, silent_ms, .. } = follower;
        let (votes, behind) = (u8::from(follower.votes), u8::from(follower.needs_snapshot));
        let value =
            format!("matched={matched_index},votes={votes},silent_ms={silent_ms},behind={behind}");
        (format!("follower_{name}"), value)
    });
    fields.chain(members).chain(followers).collect()
}

/// Splits the text of an INFO reply into its fields.
pub fn split(text: &str) -> RawFields {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|line| line.trim_end().split_once(':'));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Decodes a node's status from the fields of its INFO reply. The followers in the result are
/// sorted by name.
pub fn decode(fields: &RawFields) -> NodeInfo {
    let mut node = NodeInfo::default();
    // Releases that support at most cluster version 0 or 1 do not report their highest supported
    // version. Infer it from `cluster_identity`, which only the version 1 release reports.
    if fields.contains_key("cluster_identity") {
        node.versions.supported = V1;
    }
    for field in [
        FIELDS,
        LOADING_FIELDS,
        TLS_FIELDS,
        EXPOSURE_FIELDS,
        USER_FIELDS,
        OPTIONAL_FIELDS,
        MEMBER_FIELDS,
    ]
    .into_iter()
    .flatten()
    {
        if let Some(text) = fields.get(field.name) {
            (field.decode)(&mut node, text);
        }
    }
    let members: BTreeMap<u64, MemberInfo> = fields.iter().filter_map(decode_member).collect();
    node.members = members.into_values().collect();
    node.followers = fields.iter().filter_map(decode_follower).collect();
    node
}

fn decode_member((name, value): (&String, &String)) -> Option<(u64, MemberInfo)> {
    let number = name.strip_prefix("member")?.parse().ok()?;
    let (name, client) = (attribute(value, "name")?, attribute(value, "client")?);
    let [peer, zone, role, state, replaces] =
        ["peer", "zone", "role", "state", "replaces"].map(|key| attribute::<String>(value, key));
    Some((
        number,
        MemberInfo { name, client, peer: peer.unwrap_or_default(), zone, role, state, replaces },
    ))
}

fn decode_follower((name, value): (&String, &String)) -> Option<FollowerInfo> {
    Some(FollowerInfo {
        name: name.strip_prefix("follower_")?.to_owned(),
        matched_index: attribute(value, "matched")?,
        votes: attribute(value, "votes")?,
        silent_ms: attribute(value, "silent_ms")?,
        needs_snapshot: attribute(value, "behind")?,
        is_stalled: false,
    })
}

/// Returns one value from a list such as `name=n1,client=10.0.0.1:4000`.
fn attribute<T: InfoValue>(list: &str, name: &str) -> Option<T> {
    let mut pairs = list.split(',').filter_map(|pair| pair.split_once('='));
    T::from_text(pairs.find(|(key, _)| *key == name)?.1)
}

/// Serializes a value as the text that INFO shows for it.
pub(super) fn serialize_as_text<S: Serializer>(
    value: &impl InfoValue,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&value.to_text())
}

/// A value with a text form in INFO.
pub(super) trait InfoValue: Sized {
    fn to_text(&self) -> String;

    /// Parses the value of an INFO field. Returns `None` if `text` is malformed.
    fn from_text(text: &str) -> Option<Self>;
}

macro_rules! info_value_from_display {
    ($($type:ty),+) => {$(
        impl InfoValue for $type {
            fn to_text(&self) -> String {
                self.to_string()
            }

            fn from_text(text: &str) -> Option<Self> {
                text.parse().ok()
            }
        }
    )+};
}

info_value_from_display!(u16, u64, i64, String);

impl InfoValue for bool {
    fn to_text(&self) -> String {
        u8::from(*self).to_string()
    }

    fn from_text(text: &str) -> Option<bool> {
        Some(text == "1")
    }
}

impl<T: InfoValue> InfoValue for Option<T> {
    fn to_text(&self) -> String {
        self.as_ref().map(T::to_text).unwrap_or_default()
    }

    fn from_text(text: &str) -> Option<Option<T>> {
        if text.is_empty() { Some(None) } else { T::from_text(text).map(Some) }
    }
}

impl InfoValue for NodeRole {
    fn to_text(&self) -> String {
        self.name().to_owned()
    }

    fn from_text(text: &str) -> Option<NodeRole> {
        let roles = [NodeRole::Master, NodeRole::Replica, NodeRole::Learner];
        roles.into_iter().find(|role| role.name() == text)
    }
}

impl InfoValue for NodeState {
    fn to_text(&self) -> String {
        self.name().to_owned()
    }

    fn from_text(text: &str) -> Option<NodeState> {
        use NodeState::{
            Joining, Leader, Leaderless, Learner, Loading, Master, Other, Replica, Witness,
        };
        let states = [Loading, Joining, Learner, Leaderless, Replica, Witness, Leader, Master];
        let known = states.into_iter().find(|state| state.name() == text);
        Some(known.unwrap_or_else(|| Other(text.to_owned())))
    }
}

impl InfoValue for EventClasses {
    fn to_text(&self) -> String {
        self.to_string()
    }

    fn from_text(text: &str) -> Option<EventClasses> {
        EventClasses::parse(text.as_bytes())
    }
}

impl InfoValue for Rank {
    fn to_text(&self) -> String {
        self.encode()
    }

    fn from_text(text: &str) -> Option<Rank> {
        Rank::decode(text)
    }
}

impl InfoValue for SnapshotTransfer {
    fn to_text(&self) -> String {
        format!("head, {} of {} bytes", self.received_bytes, self.total_bytes)
    }

    fn from_text(text: &str) -> Option<SnapshotTransfer> {
        let numbers = text.strip_prefix("head, ")?.strip_suffix(" bytes")?;
        let (received, total) = numbers.split_once(" of ")?;
        let (received_bytes, total_bytes) = (received.parse().ok()?, total.parse().ok()?);
        Some(SnapshotTransfer { received_bytes, total_bytes })
    }
}

impl InfoValue for ClusterOrigin {
    fn to_text(&self) -> String {
        let ClusterOrigin { kind, made_ms, data_ms, index, ids_ms } = self;
        let command = if *kind == OriginKind::Restore { "restore" } else { "recover" };
        format!(
            "command={command},time_ms={made_ms},data_ms={data_ms},index={index},ids_ms={ids_ms}"
        )
    }

    fn from_text(text: &str) -> Option<ClusterOrigin> {
        let is_restore = attribute::<String>(text, "command")? == "restore";
        Some(ClusterOrigin {
            kind: if is_restore { OriginKind::Restore } else { OriginKind::Recover },
            made_ms: attribute(text, "time_ms")?,
            data_ms: attribute(text, "data_ms")?,
            index: attribute(text, "index")?,
            ids_ms: attribute(text, "ids_ms")?,
        })
    }
}

/// A JSON array. Libraries split a value that has an equals sign, so that is escaped.
impl InfoValue for Vec<Finding> {
    fn to_text(&self) -> String {
        let json = serde_json::to_string(self).ok().filter(|_| !self.is_empty());
        json.unwrap_or_default().replace('=', "\\u003d")
    }

    fn from_text(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }
}

/// Sentences, separated by ` | `.
impl InfoValue for Vec<String> {
    fn to_text(&self) -> String {
        self.join(" | ")
    }

    fn from_text(text: &str) -> Option<Self> {
        Some(text.split_terminator(" | ").map(str::to_owned).collect())
    }
}

/// The members' versions, as in `n1=2,n2=unknown`.
impl InfoValue for Vec<(String, Option<u16>)> {
    fn to_text(&self) -> String {
        let pairs = self.iter().map(|(name, version)| match version {
            Some(version) => format!("{name}={version}"),
            None => format!("{name}=unknown"),
        });
        pairs.collect::<Vec<_>>().join(",")
    }

    fn from_text(text: &str) -> Option<Self> {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        Some(pairs.map(|(name, version)| (name.to_owned(), version.parse().ok())).collect())
    }
}

/// Named numbers, as in `expiry_ms=20,indexing=1`.
impl InfoValue for Vec<(String, u64)> {
    fn to_text(&self) -> String {
        self.iter().map(|(name, number)| format!("{name}={number}")).collect::<Vec<_>>().join(",")
    }

    fn from_text(text: &str) -> Option<Self> {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, number)| Some((name.to_owned(), number.parse().ok()?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reply of a master, with a value other than the default in every field.
    const RUNNING: &str = "cluster_id:demo\nnode:n1\nnode_role:master\nballot:3.n1\nlast_index:12\n\
        chosen_index:11\napplied_index:10\nhead_index:9\nlease_left_ms:480\ndisk_used_bytes:100\n\
        disk_free_bytes:200\nnotify_keyspace_events:AK\nread_only:the disk is full\nlog_lines_waiting:1\n\
        log_lines_dropped:2\npart:master\ntrouble:follows no master: n2 cannot be reached\n\
        cluster_identity:00ff\nvotes:1\nquorum:1\nmaster_address:[::1]:4000\nincarnation:1f\nkeys:3\n\
        log_base_index:4\nhead_hash:abcd\nhead_mismatch:at index 9, seen with n2\nhistory_conflict:5\n\
        log_rank:3.0.31.12\ncatch_up:head, 6 of 7 bytes\nqueue:8\nclock_off_ms:-2000\nlayers_bytes:300\n\
        drained_index:6\ncluster_version:1\ncluster_version_max:2\nnode_versions:n1=2,n2=unknown\n\
        cluster_upgrade:version 2 is blocked\nmemory_used_bytes:400\nmemory_limit_bytes:900\n\
        cache_limit_bytes:250\nengine_cache_bytes:50\ncache_warning:too small\nengine_warning:too many\n\
        job_warning:paused\nbacklogs:expiry_ms=20,indexing=1\nbackup_stalled:0\n\
        member1:name=n1,client=[::1]:4000,peer=h:1\n\
        member2:name=n2,client=h:4001,peer=h:2\nfollower_n2:matched=7,votes=1,silent_ms=20,behind=1\n";

    fn text(node: &NodeInfo) -> String {
        encode(node).iter().map(|(name, value)| format!("{name}:{value}\n")).collect()
    }

    #[test]
    fn decoding_and_encoding_keeps_names_values_and_order() {
        let loading = "cluster_id:demo\nnode:n1\nloading:1\npart:loading\nquorum:0\n\
            member1:name=n1,client=h:4000,peer=\n";
        let changed = "cluster_id:demo\nnode:w\nloading:1\npart:loading\nquorum:0\nlist_epoch:4\nwitness:1\n\
            config_differs:1\nsuspended_zones:a,b\nsettings_differ:one | two\nclaimed_by:x\n\
            member1:name=w,client=h:1,peer=h:2,zone=c,role=witness,state=joining,replaces=v\n";
        for reply in [RUNNING, loading, changed] {
            assert_eq!(text(&decode(&split(reply))), reply);
        }
    }

    #[test]
    fn absent_values_have_their_released_text() {
        let node = NodeInfo { ballot: "1.n1".to_owned(), ..NodeInfo::default() };
        let reply = text(&node);
        for line in ["read_only:no", "catch_up:none", "trouble:"] {
            assert!(reply.lines().any(|it| it == line), "{line} is not in {reply}");
        }
        for name in OPTIONAL_NUMBERS {
            assert!(reply.lines().any(|it| it == format!("{name}:-1")), "{name} in {reply}");
        }
        assert_eq!(decode(&split(&reply)), node);
    }

    #[test]
    fn other_releases_are_decoded() {
        let decoded = |reply| decode(&split(reply));
        let first = decoded("# Arakoon\r\npart:master\r\nquorum:1\r\n");
        assert!(first.is_master() && first.has_quorum);
        assert_eq!((first.versions.current, first.versions.supported), (None, 0));
        assert_eq!(decoded("cluster_identity:\n").versions.supported, 1);
        let later = decoded("part:observer\nnew_field:1\nkeys:many\n");
        assert_eq!((later.state, later.keys), (Some(NodeState::Other("observer".into())), 0));
    }

    #[test]
    fn the_status_serializes_with_serde() {
        let json = serde_json::to_value(decode(&split(RUNNING))).expect("a status is plain data");
        assert_eq!(json["state"], "master");
        assert_eq!(json["health"]["clock_off_ms"], -2000);
        assert_eq!(json["followers"][0]["matched_index"], 7);
    }
}
