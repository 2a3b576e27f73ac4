//! Decides what becomes of the keys of a group. The survey and each attempt to write use these rules.

use std::collections::BTreeSet;

use super::groups::Group;
use super::parts::Key;
use super::record::{Later, Record};
use crate::keyspace::Version;

/// A key as it is now.
pub(super) struct Observed<'k> {
    pub key: &'k Key,
    pub record: Record,
    pub version: Version,
    pub later: Later,
    /// The type and the expiry time, or 0, of the old value, unless there is none or it has expired.
    pub old_value: Option<(&'static str, u64)>,
    /// Whether it is the stream of a feed.
    pub is_feed: bool,
}

impl Observed<'_> {
    pub fn exists(&self) -> bool {
        self.version != Version::ABSENT
    }

    pub fn is_written(&self) -> bool {
        self.later != Later::Nothing
    }

    pub fn has_expired(&self) -> bool {
        self.record.old.is_some() && self.old_value.is_none()
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Step {
    /// The key is not the undo's to change.
    Ignore,
    /// The key is missing, as it should be.
    StayAbsent,
    /// The key gets its old value, or is deleted. With `saves`, its present value gets another name.
    SetBack {
        saves: bool,
    },
    /// The key stays, and its old value gets another name.
    Copy,
    Leave(Reason),
}

impl Step {
    pub fn writes(self) -> bool {
        matches!(self, Step::SetBack { .. } | Step::Copy)
    }
}

/// Why an undo leaves a key as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// An earlier run has set it back.
    Undone,
    /// A client has deleted it since.
    Deleted,
    /// Its old value would be gone by now even without the selected writes.
    Superseded,
    /// The operator keeps both states, and its old value, if it had one, has another name.
    KeptBoth,
    /// Others have built on what the selected writes left.
    InUse,
    /// Another key of its group is in use.
    PartnerInUse,
    /// The selection leaves out another key of its group.
    PartnerNotSelected,
    /// The old value of a key of its group has expired, so data that came from there cannot go back.
    PartnerExpired,
    /// Its group holds a copy of data that its source may have lost.
    SourceLost,
    /// Its group may have moved data and needs several transactions, so clients would see it partly set back.
    TooLarge,
}

impl Reason {
    /// Returns whether the key still shows the selected writes against the operator's wish.
    pub fn is_incomplete(self) -> bool {
        self >= Reason::InUse
    }
}

/// Something that holds for at least one key of a group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fact {
    InUse,
    Exists,
    Expired,
    SourceLost,
    /// The key needs another transaction than the first.
    Divided,
}

pub(super) type Facts = BTreeSet<Fact>;

/// What the operator has asked for.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    pub replaces: bool,
    pub keeps_both: bool,
    /// Whether clients must never see moved data partly set back.
    pub is_strict: bool,
}

impl Policy {
    /// Returns whether later writes are discarded.
    pub fn discards(self) -> bool {
        self.replaces && !self.keeps_both
    }

    pub fn facts(self, group: Group, keys: &[Observed]) -> Facts {
        let mut facts = Facts::new();
        for key in keys.iter().filter(|key| !key.is_feed) {
            if key.record.is_source {
                let is_lost = !key.exists() || key.later > Later::Edited;
                facts.extend(is_lost.then_some(Fact::SourceLost));
            } else if !key.record.is_undone {
                // A value that was moved may have been read, so even a SET can depend on it.
                let is_in_use = match group.moves {
                    true => key.is_written(),
                    false => self.step(group, &Facts::new(), key) == Step::Leave(Reason::InUse),
                };
                facts.extend(is_in_use.then_some(Fact::InUse));
                facts.extend(key.exists().then_some(Fact::Exists));
                facts.extend(key.has_expired().then_some(Fact::Expired));
            }
        }
        facts
    }

    pub fn step(self, group: Group, facts: &Facts, key: &Observed) -> Step {
        if key.record.is_source || key.is_feed {
            return Step::Ignore;
        }
        let loss = loss(group, facts);
        let is_too_large = self.is_strict && group.moves && facts.contains(&Fact::Divided);
        let obstacle = match () {
            () if group.is_cut => Some(Reason::PartnerNotSelected),
            () if self.replaces => None,
            () if facts.contains(&Fact::InUse) => Some(Reason::PartnerInUse),
            () => loss.or(is_too_large.then_some(Reason::TooLarge)),
        };
        if key.old_value.is_none() && !key.exists() {
            return Step::StayAbsent;
        } else if key.record.is_undone && !(self.discards() && key.is_written()) {
            return Step::Leave(Reason::Undone);
        }
        // A deleted key does not return with its group. Its old value may be the only copy of moved data.
        if group.moves && key.later >= Later::Deleted && key.old_value.is_some() {
            if key.record.is_copied && !self.discards() {
                return Step::Leave(Reason::KeptBoth);
            } else if self.replaces && self.keeps_both && !group.is_cut {
                return Step::Copy;
            }
        }
        let reason = match key.later {
            Later::Nothing => obstacle,
            _ if group.moves && obstacle != Some(Reason::PartnerInUse) => obstacle,
            _ if group.moves => Some(Reason::InUse),
            Later::Deleted if self.discards() => None,
            Later::Deleted | Later::DeletedAgain => return Step::Leave(Reason::Deleted),
            _ if self.replaces => None,
            _ if key.record.is_copied => Some(Reason::KeptBoth),
            Later::Edited if !key.has_expired() => Some(Reason::InUse),
            Later::Edited | Later::Overwritten => Some(Reason::Superseded),
        };
        let has_unique_data = key.exists() && (key.is_written() || loss.is_some());
        let lacks_copy =
            key.old_value.is_some() && !key.record.is_copied && key.later < Later::Deleted;
        match reason {
            None => Step::SetBack { saves: self.keeps_both && has_unique_data },
            Some(Reason::TooLarge) => Step::Leave(Reason::TooLarge),
            Some(reason) if !self.keeps_both || self.replaces => Step::Leave(reason),
            Some(_) if lacks_copy => Step::Copy,
            Some(_) => Step::Leave(Reason::KeptBoth),
        }
    }
}

/// Returns why setting a group back could remove the only live copy of some data.
pub(super) fn loss(group: Group, facts: &Facts) -> Option<Reason> {
    match () {
        () if !facts.contains(&Fact::Exists) => None,
        () if facts.contains(&Fact::SourceLost) => Some(Reason::SourceLost),
        () => {
            (group.mixes_ttls && facts.contains(&Fact::Expired)).then_some(Reason::PartnerExpired)
        }
    }
}
