//! What a Redis Sentinel publishes, made from what this node sees: who is master, and who can be
//! reached. Channels, messages and their order are Sentinel's.
//!
//! One Sentinel leads a failover, the others hear of it. Here the node that has become the master has
//! led it, and all steps happen at once.

use std::collections::BTreeSet;

use crate::server::NodeInfo;
use crate::server::discovery::sentinel::{majority, names};
use crate::server::discovery::topology::{Member, Topology};

/// To be published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Its name: the channel.
    pub channel: &'static str,
    /// Whom it is about.
    pub message: String,
}

/// What has been published so far.
#[derive(Debug, Default)]
pub struct Observer {
    /// The master's id; `None` before the first look at one.
    master: Option<String>,
    /// It was said to be down.
    master_is_down: bool,
    /// Ids of the other nodes that were said to be down.
    down: BTreeSet<String>,
}

/// Whom a step is about, in the words of its message.
#[derive(Clone, Copy)]
enum About<'a> {
    Epoch,
    Vote(&'a Member<'a>),
    Master(&'a Member<'a>),
    /// With how many nodes see it so, and how many must.
    MasterByQuorum(&'a Member<'a>, usize, usize),
    Switch(&'a Member<'a>, &'a Member<'a>),
    /// Of the second one.
    Replica(&'a Member<'a>, &'a Member<'a>),
    /// Watching the second one.
    Sentinel(&'a Member<'a>, &'a Member<'a>),
}

type Step<'a> = (&'static str, About<'a>);

impl Observer {
    /// What has happened since the last look, under each of the master's names. `lost`: there is no
    /// master, and no other node is about to take over.
    pub fn poll(&mut self, node: &NodeInfo, lost: bool) -> Vec<Event> {
        let topology = Topology::of(node);
        let Some(master) = topology.shown_master() else { return Vec::new() };
        let before = self.master.replace(master.id.clone());
        let find = |id: &String| topology.members.iter().find(|member| member.id == *id);
        let mut steps = Vec::new();
        match before.as_ref().and_then(find) {
            // Whoever connects now can ask.
            None => self.down = ids_of_down(&topology),
            Some(old) if old.id != master.id => {
                if !self.master_is_down && !old.reachable {
                    master_went_down(old, &topology, &mut steps);
                }
                master_switched(old, master, &topology, &mut steps);
                self.master_is_down = false;
            }
            Some(_) if lost && !self.master_is_down => {
                master_went_down(master, &topology, &mut steps);
                self.master_is_down = true;
            }
            Some(_) if self.master_is_down && topology.master.is_some() => {
                steps
                    .extend([("-sdown", About::Master(master)), ("-odown", About::Master(master))]);
                self.master_is_down = false;
            }
            Some(_) => (),
        }
        let down = ids_of_down(&topology);
        for member in topology.replicas() {
            let channel = match (self.down.contains(&member.id), down.contains(&member.id)) {
                (false, true) => "+sdown",
                (true, false) => "-sdown",
                _ => continue,
            };
            steps.push((channel, About::Replica(member, master)));
            steps.push((channel, About::Sentinel(member, master)));
        }
        self.down = down;
        let event = |name: &str, (channel, about): &Step| Event {
            channel,
            message: message(name, *about, node.epoch),
        };
        let named = |name| steps.iter().map(move |step| event(name, step));
        names(&node.cluster_id).flat_map(named).collect()
    }
}

fn ids_of_down(topology: &Topology) -> BTreeSet<String> {
    let down = topology.replicas().filter(|member| !member.reachable);
    down.map(|member| member.id.clone()).collect()
}

fn master_went_down<'a>(
    master: &'a Member<'a>,
    topology: &Topology<'a>,
    steps: &mut Vec<Step<'a>>,
) {
    let others = topology.members.iter().filter(|member| member.id != master.id);
    let agree = others.filter(|member| member.reachable).count();
    steps.push(("+sdown", About::Master(master)));
    steps.push(("+odown", About::MasterByQuorum(master, agree, majority(topology))));
}

fn master_switched<'a>(
    old: &'a Member<'a>,
    new: &'a Member<'a>,
    topology: &'a Topology<'a>,
    steps: &mut Vec<Step<'a>>,
) {
    use About::{Epoch, Master, Replica, Sentinel, Switch, Vote};
    steps.push(("+new-epoch", Epoch));
    if new.own {
        steps.extend([
            ("+try-failover", Master(old)),
            ("+vote-for-leader", Vote(new)),
            ("+elected-leader", Master(old)),
            ("+failover-state-select-slave", Master(old)),
            ("+selected-slave", Replica(new, old)),
            ("+failover-state-send-slaveof-noone", Replica(new, old)),
            ("+failover-state-wait-promotion", Replica(new, old)),
            ("+promoted-slave", Replica(new, old)),
            ("+failover-state-reconf-slaves", Master(old)),
        ]);
        let others = topology.members.iter().filter(|it| it.id != old.id && it.id != new.id);
        for other in others.filter(|other| other.reachable) {
            let steps_of_each =
                ["+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done"];
            steps.extend(steps_of_each.map(|channel| (channel, Replica(other, old))));
        }
        steps.push(("+failover-end", Master(old)));
    } else {
        steps.push(("+config-update-from", Sentinel(new, old)));
    }
    steps.push(("+switch-master", Switch(old, new)));
    steps.extend(topology.replicas().map(|member| ("+slave", Replica(member, new))));
}

fn message(name: &str, about: About, epoch: u64) -> String {
    let at = |member: &Member| format!("{} {}", member.host, member.port);
    match about {
        About::Epoch => epoch.to_string(),
        About::Vote(member) => format!("{} {epoch}", member.id),
        About::Master(member) => format!("master {name} {}", at(member)),
        About::MasterByQuorum(member, agree, needed) => {
            format!("master {name} {} #quorum {agree}/{needed}", at(member))
        }
        About::Switch(old, new) => format!("{name} {} {}", at(old), at(new)),
        About::Replica(member, master) => {
            format!("slave {} {} @ {name} {}", member.place(), at(member), at(master))
        }
        About::Sentinel(member, master) => {
            format!("sentinel {} {} @ {name} {}", member.id, at(member), at(master))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::PeerInfo;

    /// As node a of the cluster `mymaster` sees it, which so has one name only.
    fn seen(master: Option<&str>, last: &str, reachable: [bool; 2]) -> NodeInfo {
        let peer = |name: &str, reachable| PeerInfo {
            name: name.to_owned(),
            address: format!("{name}:1"),
            reachable,
            ..PeerInfo::default()
        };
        NodeInfo {
            cluster_id: "mymaster".to_owned(),
            name: "a".to_owned(),
            address: "a:1".to_owned(),
            master_address: master.map(|name| format!("{name}:1")),
            last_master_address: Some(format!("{last}:1")),
            epoch: 7,
            peers: vec![peer("b", reachable[0]), peer("c", reachable[1])],
            ..NodeInfo::default()
        }
    }

    fn channels(events: &[Event]) -> Vec<&str> {
        events.iter().map(|event| event.channel).collect()
    }

    #[test]
    fn a_failover_is_told_as_the_sentinel_that_hears_of_it_does() {
        let mut observer = Observer::default();
        assert_eq!(observer.poll(&seen(Some("b"), "b", [true, true]), false), []);
        let events = observer.poll(&seen(None, "b", [false, true]), true);
        assert_eq!(channels(&events), ["+sdown", "+odown"]);
        assert_eq!(events[1].message, "master mymaster b 1 #quorum 2/2");
        assert_eq!(observer.poll(&seen(None, "b", [false, true]), true), []);
        let events = observer.poll(&seen(Some("c"), "c", [false, true]), false);
        let expected = [
            "+new-epoch",
            "+config-update-from",
            "+switch-master",
            "+slave",
            "+slave",
            "+sdown",
            "+sdown",
        ];
        assert_eq!(channels(&events), expected);
        assert_eq!(events[2].message, "mymaster b 1 c 1");
        assert_eq!(events[4].message, "slave b:1 b 1 @ mymaster c 1");
        let events = observer.poll(&seen(Some("c"), "c", [true, true]), false);
        assert_eq!(channels(&events), ["-sdown", "-sdown"]);
        assert!(events[1].message.starts_with("sentinel "), "{events:?}");
    }

    #[test]
    fn the_new_master_tells_it_as_the_leader_does() {
        let mut observer = Observer::default();
        observer.poll(&seen(Some("b"), "b", [true, true]), false);
        // Handed over: nobody was down.
        assert_eq!(observer.poll(&seen(None, "b", [true, true]), false), []);
        let events = observer.poll(&seen(Some("a"), "a", [true, true]), false);
        let channels = channels(&events);
        assert_eq!(channels[..3], ["+new-epoch", "+try-failover", "+vote-for-leader"]);
        let end = ["+slave-reconf-done", "+failover-end", "+switch-master", "+slave", "+slave"];
        assert_eq!(channels[channels.len() - 5..], end);
    }

    #[test]
    fn a_master_that_comes_back_is_up_again() {
        let mut observer = Observer::default();
        observer.poll(&seen(Some("b"), "b", [true, true]), false);
        observer.poll(&seen(None, "b", [true, true]), true);
        let events = observer.poll(&seen(Some("b"), "b", [true, true]), false);
        assert_eq!(channels(&events), ["-sdown", "-odown"]);
    }

    #[test]
    fn a_master_that_is_replaced_before_it_is_missed_was_down_all_the_same() {
        let mut observer = Observer::default();
        observer.poll(&seen(Some("b"), "b", [true, true]), false);
        let events = observer.poll(&seen(Some("c"), "c", [false, true]), false);
        assert_eq!(channels(&events)[..3], ["+sdown", "+odown", "+new-epoch"]);
    }
}
