//! The consensus loop's part in users: it seeds them from the config, and tells empty nodes that
//! the cluster has some.

use bytes::BytesMut;

use super::Driver;
use crate::command::batch;
use crate::keyspace::V2;
use crate::node::environment::Environment;
use crate::node::message::NodeMessage;
use crate::paxos::{NodeId, Value};

impl Driver {
    /// Proposes the config's users unless they are seeded, after the upgrade that they need. The
    /// caller has checked that this node is the master.
    ///
    /// Returns whether client writes may be proposed. They wait while that upgrade is in flight,
    /// because sessions name these users in the log as soon as it is applied.
    pub(super) fn propose_seed(&mut self, environment: &mut dyn Environment) -> bool {
        let has_proposed = self.lead.is_some_and(|lead| lead.has_seeded);
        if has_proposed || self.applied.seeded.covers(self.seed_parts) {
            return true;
        }
        if !self.require_version(V2, environment) {
            return self.now_us >= self.cluster_proposed_until_us;
        }
        tracing::info!(users = self.user_seed.users().len(), "seeding the users from [auth]");
        let mut items = BytesMut::new();
        batch::encode_seed_users(&mut items, &self.user_seed.rows());
        let payload = batch::seal(self.stamp_ms(), self.random.u64(..), 1, &[items]);
        self.replica.propose(Value::Batch(payload)).expect("the caller has checked leadership");
        self.lead.iter_mut().for_each(|lead| lead.has_seeded = true);
        self.flush(environment);
        true
    }

    /// Tells `node`, which has lost its data or never had any, if the cluster has users.
    pub(super) fn announce_users(&self, node: NodeId, environment: &mut dyn Environment) {
        if self.applied.has_users {
            environment.send(node, NodeMessage::HasUsers);
        }
    }

    /// Tells the followers that do not vote yet if the cluster has users.
    pub(super) fn announce_users_to_learners(&self, environment: &mut dyn Environment) {
        if self.applied.has_users {
            let followers = self.replica.followers();
            let learners = followers.iter().filter(|follower| !follower.votes);
            learners.for_each(|learner| self.announce_users(learner.node, environment));
        }
    }
}
