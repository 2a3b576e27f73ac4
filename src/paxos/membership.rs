//! The members of a cluster, and which of them this node is.

use super::types::NodeId;

/// One member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The node's name, which is unique in the cluster.
    pub name: String,
    /// The node's data center. Either all members have a zone or none has.
    pub zone: Option<String>,
    /// The `host:port` that is advertised to clients, for example in MOVED replies.
    pub client_address: String,
    /// The `host:port` that other nodes connect to. It is empty for a node that runs without a
    /// config file.
    pub peer_address: String,
}

/// The cluster's name and members, as seen by one node.
///
/// A member's id is its index in the list. Ballots and votes refer to these ids, so all nodes must
/// use the same order. The cluster stores the order at bootstrap; until then, the order of the
/// config file applies.
///
/// A node builds its membership once at startup and shares it between all components.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    cluster_name: String,
    members: Vec<Member>,
    own_id: NodeId,
}

impl Membership {
    /// Creates a membership that numbers `members` in the given order.
    ///
    /// # Panics
    /// If `own_id` is not the id of one of the members.
    pub fn new(cluster_name: String, members: Vec<Member>, own_id: NodeId) -> Membership {
        let count = members.len();
        assert!(usize::from(own_id.0) < count, "{own_id} is not one of {count} members");
        Membership { cluster_name, members, own_id }
    }

    /// Returns the same members, numbered in the order of `names`. Returns `None` unless `names`
    /// lists exactly the names of these members.
    pub fn reordered(&self, names: &[String]) -> Option<Membership> {
        let position = |member: &Member| names.iter().position(|name| *name == member.name);
        if names.len() != self.count() || self.members.iter().any(|it| position(it).is_none()) {
            return None;
        }
        let mut members = self.members.clone();
        members.sort_by_key(position);
        let own_id = NodeId(position(self.own())? as u8);
        Some(Membership::new(self.cluster_name.clone(), members, own_id))
    }

    /// Returns the cluster's name, which is the `id` in the config file.
    pub fn cluster_name(&self) -> &str {
        &self.cluster_name
    }

    /// Returns this node's member id.
    pub fn own_id(&self) -> NodeId {
        self.own_id
    }

    /// Returns the member that this node is.
    pub fn own(&self) -> &Member {
        &self.members[usize::from(self.own_id.0)]
    }

    /// Returns the number of members, including this node.
    pub fn count(&self) -> usize {
        self.members.len()
    }

    /// Returns the member with the id `id`, if there is one.
    pub fn get(&self, id: NodeId) -> Option<&Member> {
        self.members.get(usize::from(id.0))
    }

    /// Returns a member's name, or `"unknown"` if no member has this id.
    pub fn name(&self, id: NodeId) -> &str {
        self.get(id).map_or("unknown", |member| &member.name)
    }

    /// Returns the names of all members, ordered by id.
    pub fn names(&self) -> Vec<String> {
        self.members.iter().map(|member| member.name.clone()).collect()
    }

    /// Iterates over all members, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.ids().zip(&self.members)
    }

    /// Iterates over the ids of all members, in ascending order.
    pub fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.count() as u8).map(NodeId)
    }

    /// Iterates over the ids of all members except this node, in ascending order.
    pub fn other_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        let own_id = self.own_id;
        self.ids().filter(move |id| *id != own_id)
    }

    /// Returns a hash of the members' names and zones, in order. Nodes of cluster version 0 compare
    /// this value in the handshake, so the algorithm must not change.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = blake3::Hasher::new();
        for member in &self.members {
            for part in [member.name.as_str(), member.zone.as_deref().unwrap_or("")] {
                hasher.update(&(part.len() as u64).to_le_bytes());
                hasher.update(part.as_bytes());
            }
        }
        let hash = hasher.finalize();
        u64::from_le_bytes(hash.as_bytes()[..8].try_into().expect("a hash has 32 bytes"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| name.to_string()).collect()
    }

    fn membership(names: &[&str]) -> Membership {
        let member = |name: String| Member {
            client_address: format!("{name}:4000"),
            name,
            ..Member::default()
        };
        Membership::new("demo".into(), strings(names).into_iter().map(member).collect(), NodeId(0))
    }

    #[test]
    fn reordering_changes_ids_and_keeps_addresses() {
        let stored = strings(&["a", "b", "c"]);
        let reordered = membership(&["c", "a", "b"]).reordered(&stored).expect("the same members");
        assert_eq!(reordered.names(), stored);
        assert_eq!((reordered.own_id(), &*reordered.own().client_address), (NodeId(2), "c:4000"));
        assert_eq!(reordered.other_ids().collect::<Vec<_>>(), [NodeId(0), NodeId(1)]);
    }

    #[test]
    fn reordering_requires_the_same_members() {
        for names in [&["a"][..], &["a", "a"], &["a", "c"], &["a", "b", "c"]] {
            assert_eq!(membership(&["a", "b"]).reordered(&strings(names)), None, "{names:?}");
        }
    }
}
