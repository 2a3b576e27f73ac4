//! Checks SCAN while keys are created and deleted.
//!
//! A key that exists during the whole scan must be returned exactly once, even if it is
//! overwritten. No key may be returned twice, or if it never existed or was deleted before the
//! scan. From cluster version 1, a key created after the scan began must not be returned either, so
//! a client that renames the keys it gets still finishes.

use std::collections::{BTreeMap, BTreeSet};

use resp::Reply;

use super::history::Outcome;
use super::operation::scanned_member;
use super::{Checked, violation};

#[derive(Clone, Copy, Debug)]
struct KeyHistory {
    set_invoked_us: u64,
    /// The time at which the SET was acknowledged.
    set_us: Option<u64>,
    refused: bool,
    /// Whether an overwrite of the key was invoked. It may take effect late and undo a DEL, so the
    /// workload never deletes such a key.
    overwritten: bool,
    delete_invoked_us: Option<u64>,
    /// The time at which the DEL was acknowledged.
    deleted_us: Option<u64>,
}

impl KeyHistory {
    fn may_be_deleted(&self) -> bool {
        self.set_us.is_some() && self.delete_invoked_us.is_none() && !self.overwritten
    }
}

struct Scan {
    group: u32,
    invoked_us: u64,
    /// The completion time of the first SCAN call, by which the scan had definitely begun.
    began_us: Option<u64>,
    seen: BTreeSet<u32>,
    /// The cursor for the next SCAN call, or `None` once the scan has ended.
    cursor: Option<String>,
    /// The connection that returned the cursor. The node must accept the cursor on that connection.
    cursor_connection: Option<u64>,
}

/// The history of every key that the SCAN workload uses, and the state of every scan.
#[derive(Default)]
pub struct Scans {
    keys: BTreeMap<(u32, u32), KeyHistory>,
    scans: Vec<Scan>,
    /// The number of scans that ran to completion.
    pub completed: usize,
    /// The number of scans that ended because the node did not recognize the cursor.
    pub abandoned: usize,
}

impl Scans {
    /// Begins a scan and returns its number.
    pub fn begin(&mut self, group: u32, now_us: u64) -> usize {
        self.scans.push(Scan {
            group,
            invoked_us: now_us,
            began_us: None,
            seen: BTreeSet::new(),
            cursor: Some("0".to_owned()),
            cursor_connection: None,
        });
        self.scans.len() - 1
    }

    /// Chooses a key that a running scan has returned and that may be renamed. Returns its group
    /// and number.
    pub fn renamable(
        &self,
        scan: usize,
        choose: impl FnOnce(usize) -> usize,
    ) -> Option<(u32, u32)> {
        let Scan { group, seen, cursor: Some(_), .. } = &self.scans[scan] else { return None };
        let is_free = |member: &&u32| {
            self.keys.get(&(*group, **member)).is_some_and(|history| history.may_be_deleted())
        };
        let free: Vec<u32> = seen.iter().filter(is_free).copied().collect();
        if free.is_empty() { None } else { Some((*group, free[choose(free.len())])) }
    }

    /// Returns the group of keys that `scan` iterates over and the cursor for its next SCAN call,
    /// or `None` if the scan has ended.
    pub fn next_step(&self, scan: usize) -> Option<(u32, String)> {
        let Scan { group, cursor, .. } = &self.scans[scan];
        Some((*group, cursor.clone()?))
    }

    /// Returns the next unused key number in a group.
    pub fn new_member(&self, group: u32) -> u32 {
        self.keys.range((group, 0)..=(group, u32::MAX)).next_back().map_or(0, |(key, _)| key.1 + 1)
    }

    /// Chooses a key in the group that may be deleted.
    pub fn deletable(&self, group: u32, choose: impl FnOnce(usize) -> usize) -> Option<u32> {
        let mut members = self.keys.range((group, 0)..=(group, u32::MAX));
        let free: Vec<u32> = members
            .by_ref()
            .filter(|(_, history)| history.may_be_deleted())
            .map(|(key, _)| key.1)
            .collect();
        if free.is_empty() { None } else { Some(free[choose(free.len())]) }
    }

    pub fn invoke_set(&mut self, group: u32, member: u32, now_us: u64) {
        let history = KeyHistory {
            set_invoked_us: now_us,
            set_us: None,
            refused: false,
            overwritten: false,
            delete_invoked_us: None,
            deleted_us: None,
        };
        self.keys.insert((group, member), history);
    }

    pub fn invoke_overwrite(&mut self, group: u32, member: u32) {
        if let Some(history) = self.keys.get_mut(&(group, member)) {
            history.overwritten = true;
        }
    }

    pub fn invoke_delete(&mut self, group: u32, member: u32, now_us: u64) {
        if let Some(history) = self.keys.get_mut(&(group, member)) {
            history.delete_invoked_us = Some(now_us);
        }
    }

    pub fn complete_set(
        &mut self,
        group: u32,
        member: u32,
        outcome: &Outcome,
        completed_us: u64,
    ) -> Checked<()> {
        let Some(history) = self.keys.get_mut(&(group, member)) else { return Ok(()) };
        match outcome {
            Outcome::Unknown => {}
            Outcome::Refused => history.refused = true,
            Outcome::Reply(reply) if *reply == Reply::OK => history.set_us = Some(completed_us),
            Outcome::Reply(reply) => return violation("replies", format!("SET got {reply:?}")),
        }
        Ok(())
    }

    pub fn complete_delete(
        &mut self,
        group: u32,
        member: u32,
        outcome: &Outcome,
        completed_us: u64,
    ) -> Checked<()> {
        let Some(history) = self.keys.get_mut(&(group, member)) else { return Ok(()) };
        match outcome {
            Outcome::Unknown => {}
            // The DEL was refused, so the key still exists. The DEL is never retried.
            Outcome::Refused => history.delete_invoked_us = Some(u64::MAX),
            Outcome::Reply(Reply::Integer(1)) => history.deleted_us = Some(completed_us),
            Outcome::Reply(reply) => {
                let what = format!("DEL of scan{group}:{member} got {reply:?}; {history:?}");
                return violation("nothing lost", what);
            }
        }
        Ok(())
    }

    /// Records and checks the outcome of one SCAN call. A call without a reply is retried with the
    /// same cursor, which must resume at the same position.
    pub fn complete_step(
        &mut self,
        scan: usize,
        outcome: &Outcome,
        completed_us: u64,
        connection: u64,
    ) -> Checked<()> {
        let Outcome::Reply(reply) = outcome else { return Ok(()) };
        let group = self.scans[scan].group;
        if let Reply::Error(error) = reply {
            let known = self.scans[scan].cursor_connection == Some(connection);
            if !error.contains("cursor") || known {
                return violation("replies", format!("SCAN got {error}"));
            }
            self.scans[scan].cursor = None;
            self.abandoned += 1;
            return Ok(());
        }
        let (cursor, keys) = match reply {
            Reply::Array(parts) => match &parts[..] {
                [Reply::Bulk(cursor), Reply::Array(keys)] => (cursor, keys),
                _ => return violation("replies", format!("SCAN got {reply:?}")),
            },
            _ => return violation("replies", format!("SCAN got {reply:?}")),
        };
        let began_us = *self.scans[scan].began_us.get_or_insert(completed_us);
        for key in keys {
            let member = match key {
                Reply::Bulk(key) => scanned_member(group, key),
                _ => None,
            };
            let Some(member) = member else {
                return violation("scan", format!("scan {scan} of group {group} saw {key:?}"));
            };
            let history = self.keys.get(&(group, member));
            if history.is_some_and(|history| history.set_invoked_us > began_us) {
                let what = format!("scan {scan}, begun by {began_us}, saw {member}: {history:?}");
                return violation("scan", what);
            }
            if !self.scans[scan].seen.insert(member) {
                return violation("scan", format!("scan {scan} saw {member} twice"));
            }
        }
        let cursor = String::from_utf8_lossy(cursor).into_owned();
        if cursor != "0" {
            self.scans[scan].cursor = Some(cursor);
            self.scans[scan].cursor_connection = Some(connection);
            return Ok(());
        }
        self.scans[scan].cursor = None;
        self.completed += 1;
        self.check(scan, completed_us)
    }

    /// Checks that no scan returned a key whose SET was refused.
    pub fn check_refused(&self) -> Checked<()> {
        for (number, Scan { group, seen, .. }) in self.scans.iter().enumerate() {
            let refused = |member: &&u32| {
                self.keys.get(&(*group, **member)).is_some_and(|history| history.refused)
            };
            if let Some(member) = seen.iter().find(refused) {
                let what = format!("scan {number} saw {member}, whose SET was refused");
                return violation("refused is not applied", what);
            }
        }
        Ok(())
    }

    fn check(&self, scan: usize, ended_us: u64) -> Checked<()> {
        let Scan { group, invoked_us, seen, .. } = &self.scans[scan];
        for (key, history) in self.keys.range((*group, 0)..=(*group, u32::MAX)) {
            let member = key.1;
            let existed_before = history.set_us.is_some_and(|us| us < *invoked_us);
            let existed_after = history.delete_invoked_us.is_none_or(|us| us > ended_us);
            if existed_before && existed_after && !seen.contains(&member) {
                let what = format!(
                    "scan {scan}, {invoked_us} to {ended_us}, missed {member}, which existed: \
                     {history:?}"
                );
                return violation("scan", what);
            }
            let gone = history.deleted_us.is_some_and(|us| us < *invoked_us)
                || history.refused
                || history.set_invoked_us > ended_us;
            if seen.contains(&member) && gone {
                let what = format!("scan {scan} saw {member}, which did not exist: {history:?}");
                return violation("scan", what);
            }
        }
        let unknown = seen.iter().find(|member| !self.keys.contains_key(&(*group, **member)));
        match unknown {
            None => Ok(()),
            Some(member) => violation("scan", format!("scan {scan} saw unknown key {member}")),
        }
    }
}

#[test]
fn a_scan_returns_existing_keys_once_and_no_others() {
    let reply = |cursor: &str, members: &[u32]| {
        let keys = members.iter().map(|member| Reply::bulk(format!("scan0:{member}"))).collect();
        Outcome::Reply(Reply::Array(vec![Reply::bulk(cursor.to_owned()), Reply::Array(keys)]))
    };
    // Keys 0 and 1 exist throughout. Key 2 is deleted before the scan, and key 3 during it.
    let scan = |steps: &[(&str, &[u32])]| {
        let mut scans = Scans::default();
        for member in 0..4 {
            scans.invoke_set(0, member, 0);
            scans.complete_set(0, member, &Outcome::Reply(Reply::OK), 1)?;
        }
        scans.invoke_delete(0, 2, 2);
        scans.complete_delete(0, 2, &Outcome::Reply(Reply::Integer(1)), 3)?;
        let scan = scans.begin(0, 4);
        scans.invoke_delete(0, 3, 5);
        for (cursor, members) in steps {
            scans.complete_step(scan, &reply(cursor, members), 6, 1)?;
        }
        Checked::Ok(())
    };
    assert!(scan(&[("7", &[0]), ("0", &[1])]).is_ok());
    assert!(scan(&[("0", &[0, 1, 3])]).is_ok());
    assert!(scan(&[("7", &[0])]).is_ok(), "the scan has not ended");
    assert!(scan(&[("0", &[0])]).is_err(), "key 1 is missing");
    assert!(scan(&[("7", &[0, 1]), ("0", &[1])]).is_err(), "key 1 is returned twice");
    assert!(scan(&[("0", &[0, 1, 2])]).is_err(), "key 2 was deleted");
    assert!(scan(&[("0", &[0, 1, 9])]).is_err(), "key 9 was never set");
}
