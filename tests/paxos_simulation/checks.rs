//! What must hold at any time: each entry is chosen once, one node serves, and it has all that was
//! acknowledged.

use arakoon::paxos::{Ballot, Index};

use crate::node::Node;

#[derive(Default)]
pub struct Checks {
    /// By index, the ballot of what is chosen there; `None`: nobody has shown it yet.
    chosen: Vec<Option<Ballot>>,
    /// Some master had applied everything up to here.
    pub acknowledged: Index,
    /// The first check that failed, and how.
    pub failure: Option<(&'static str, String)>,
}

impl Checks {
    pub fn fail(&mut self, check: &'static str, what: impl FnOnce() -> String) {
        if self.failure.is_none() {
            self.failure = Some((check, what()));
        }
    }

    /// Something happened to this node.
    pub fn after(&mut self, nodes: &mut [Node], node: usize, now_us: u64) {
        self.chosen_once(&mut nodes[node], node);
        if !nodes[node].serves(now_us) {
            return;
        }
        let serving = |other: &usize| *other == node || nodes[*other].serves(now_us);
        let serving: Vec<usize> = (0..nodes.len()).filter(serving).map(|node| node + 1).collect();
        if serving.len() > 1 {
            self.fail("one master", || format!("nodes {serving:?} serve at once"));
        }
        let Some(replica) = &nodes[node].replica else { return };
        let chosen = replica.chosen();
        if chosen < self.acknowledged {
            let acknowledged = self.acknowledged;
            self.fail("old reads", || {
                format!("n{} serves {chosen}, {acknowledged} was acknowledged", node + 1)
            });
        }
        self.acknowledged = chosen;
    }

    fn chosen_once(&mut self, seat: &mut Node, node: usize) {
        let Some(replica) = &seat.replica else { return };
        let chosen = replica.chosen();
        if chosen <= seat.checked {
            return;
        }
        let first = seat.checked.next().max(replica.base().index);
        self.chosen.resize(self.chosen.len().max(chosen.0 as usize + 1), None);
        for index in first.0..=chosen.0 {
            let Some(position) = replica.position_at(Index(index)) else { continue };
            let known = *self.chosen[index as usize].get_or_insert(position.ballot);
            if known != position.ballot {
                self.fail("chosen once", || {
                    format!("at {index} n{} has {}, others {known}", node + 1, position.ballot)
                });
            }
        }
        seat.checked = chosen;
    }
}
