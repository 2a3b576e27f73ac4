//! Checks that the operations on each overwritten key (a register) are linearizable. The search is
//! Wing and Gong's, with Lowe's memoization of visited states ("Testing for linearizability",
//! 2017).
//!
//! A range of keys that are set and deleted together also counts as one register.
//!
//! An operation with an unknown outcome may have taken effect at any time after its invocation, or
//! never.

use std::collections::{BTreeMap, HashSet};

use resp::Reply;

use super::operation::{Kind, Shape, number, range_keys, range_value, shape};
use super::{Checked, Violation};

/// A register in the linearizability check: one key, or a range of keys that is treated as a single
/// value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Register {
    Key(u32),
    Range(u32),
}

/// Returns the register that an operation accesses, if any.
pub fn register(kind: &Kind) -> Option<Register> {
    match kind {
        Kind::Put { key } | Kind::Read { key } | Kind::Exchange { key } | Kind::Delete { key } => {
            Some(Register::Key(*key))
        }
        Kind::FillRange { key } | Kind::ReadRange { key, .. } | Kind::ClearRange { key, .. } => {
            Some(Register::Range(*key))
        }
        _ => None,
    }
}

/// An operation's effect on a register, and what it observed. A value is the number of the
/// operation that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A write of this value.
    Put(usize),
    /// A read that returned this value.
    Read(Option<usize>),
    /// A write that returns the old value. The fields are the value written and the value returned;
    /// the outer `None` means that the result is unknown.
    Exchange(usize, Option<Option<usize>>),
    /// A deletion. The field says whether the register had a value, and is `None` if that is
    /// unknown.
    Delete(Option<bool>),
}

/// Converts the reply to operation `op` into a register action for the checker. Returns `None` if
/// the reply is malformed.
pub fn action(kind: &Kind, op: usize, reply: &Reply) -> Option<Action> {
    let value = |reply: &Reply| match reply {
        Reply::Null => Some(None),
        Reply::Bulk(_) => Some(Some(number(reply)? as usize)),
        _ => None,
    };
    match (kind, reply) {
        (Kind::Put { .. }, reply) if *reply == Reply::OK => Some(Action::Put(op)),
        (Kind::Put { key }, Reply::Array(replies))
            if shape(*key) == Shape::List && replies.len() == 2 =>
        {
            Some(Action::Put(op))
        }
        (Kind::Put { key }, Reply::Integer(0..=1)) if shape(*key) == Shape::Field => {
            Some(Action::Put(op))
        }
        (Kind::Read { .. }, reply) => Some(Action::Read(value(reply)?)),
        (Kind::Exchange { .. }, reply) => Some(Action::Exchange(op, Some(value(reply)?))),
        (Kind::Delete { .. }, Reply::Integer(count @ 0..=1)) => {
            Some(Action::Delete(Some(*count == 1)))
        }
        (Kind::FillRange { .. }, reply) if *reply == Reply::OK => Some(Action::Put(op)),
        (Kind::ReadRange { key, whole }, reply) => {
            let seen = range_value(*key, *whole, reply)?;
            Some(Action::Read(seen.map(|op| op as usize)))
        }
        // The deletion must have found either all keys of the range or none.
        (Kind::ClearRange { key, .. }, Reply::Integer(count)) => match *count {
            0 => Some(Action::Delete(Some(false))),
            count if count == i64::from(range_keys(*key)) => Some(Action::Delete(Some(true))),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the write that an operation with an unknown outcome may have performed.
pub fn unanswered(kind: &Kind, op: usize) -> Option<(Register, Action)> {
    let action = match kind {
        Kind::Put { .. } | Kind::FillRange { .. } => Action::Put(op),
        Kind::Exchange { .. } => Action::Exchange(op, None),
        Kind::Delete { .. } | Kind::ClearRange { .. } => Action::Delete(None),
        _ => return None,
    };
    Some((register(kind)?, action))
}

impl Action {
    /// Returns the register's value after this action, or `None` if the action contradicts the
    /// value `before`.
    fn apply(self, before: Option<usize>) -> Option<Option<usize>> {
        match self {
            Action::Put(value) => Some(Some(value)),
            Action::Read(seen) => (seen == before).then_some(before),
            Action::Exchange(value, seen) => {
                seen.is_none_or(|seen| seen == before).then_some(Some(value))
            }
            Action::Delete(found) => {
                found.is_none_or(|found| found == before.is_some()).then_some(None)
            }
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct RecordedOp {
    op: usize,
    action: Action,
    invoked_us: u64,
    /// The completion time, or `None` if the outcome is unknown.
    completed_us: Option<u64>,
}

/// The number of states after which the search gives up on a register, which happens when many
/// outcomes are unknown. Such a register is reported as undecided.
const STATES_MAX: usize = 300_000;

/// The operations on all registers.
#[derive(Default)]
pub struct Registers {
    keys: BTreeMap<Register, Vec<RecordedOp>>,
    /// The number of registers for which the search gave up.
    pub undecided: usize,
}

impl Registers {
    pub fn add(
        &mut self,
        key: Register,
        op: usize,
        action: Action,
        invoked_us: u64,
        completed_us: Option<u64>,
    ) {
        self.keys.entry(key).or_default().push(RecordedOp { op, action, invoked_us, completed_us });
    }

    pub fn check(&mut self, describe: impl Fn(usize) -> String) -> Checked<()> {
        for (key, recorded) in &mut self.keys {
            recorded.sort_by_key(|recorded| (recorded.invoked_us, recorded.op));
            match search(recorded) {
                Search::Found => {}
                Search::GivenUp => self.undecided += 1,
                Search::Impossible(fits) => {
                    let text: Vec<String> = recorded
                        .iter()
                        .map(|recorded| format!("{}: {}", recorded.op, describe(recorded.op)))
                        .collect();
                    let what = format!(
                        "register {key:?}: at most {fits} of these operations are linearizable:\n{}",
                        text.join("\n")
                    );
                    return Err(Violation { check: "linearizable register", what });
                }
            }
        }
        Ok(())
    }
}

enum Search {
    Found,
    GivenUp,
    /// No linearization exists. The longest valid prefix has this many completed operations.
    Impossible(usize),
}

/// A search state: the operations linearized so far and the resulting value. The linearized
/// operations are those with an index below `placed_below`, plus those in `beyond`.
#[derive(Clone, PartialEq, Eq, Hash)]
struct SearchState {
    placed_below: usize,
    beyond: Vec<usize>,
    register: Option<usize>,
}

impl SearchState {
    fn has(&self, index: usize) -> bool {
        index < self.placed_below || self.beyond.binary_search(&index).is_ok()
    }

    fn with(&self, index: usize, register: Option<usize>) -> SearchState {
        let mut next = SearchState { register, ..self.clone() };
        if let Err(at) = next.beyond.binary_search(&index) {
            next.beyond.insert(at, index);
        }
        while next.beyond.first() == Some(&next.placed_below) {
            next.beyond.remove(0);
            next.placed_below += 1;
        }
        next
    }
}

/// Searches depth-first for a linearization. The operations must be sorted by invocation time.
fn search(recorded: &[RecordedOp]) -> Search {
    let completed = recorded.iter().filter(|recorded| recorded.completed_us.is_some()).count();
    let start = SearchState { placed_below: 0, beyond: Vec::new(), register: None };
    let mut seen = HashSet::from([start.clone()]);
    let mut stack = vec![(start, 0)];
    let mut most = 0;
    while let Some((placed, count)) = stack.pop() {
        most = most.max(count);
        if count == completed {
            return Search::Found;
        }
        if seen.len() > STATES_MAX {
            return Search::GivenUp;
        }
        // An operation may come next in the linearization unless it was invoked after another
        // remaining operation completed.
        let left = || (placed.placed_below..recorded.len()).filter(|index| !placed.has(*index));
        let first_completed_us =
            left().filter_map(|index| recorded[index].completed_us).min().unwrap_or(u64::MAX);
        let next: Vec<usize> =
            left().take_while(|index| recorded[*index].invoked_us <= first_completed_us).collect();
        // The earliest operation should be tried first, so it is pushed onto the stack last.
        for index in next.into_iter().rev() {
            let RecordedOp { action, completed_us, .. } = recorded[index];
            let Some(register) = action.apply(placed.register) else { continue };
            if completed_us.is_none() && register == placed.register {
                continue; // This is equivalent to the write never taking effect.
            }
            let next = placed.with(index, register);
            if seen.insert(next.clone()) {
                stack.push((next, count + usize::from(completed_us.is_some())));
            }
        }
    }
    Search::Impossible(most)
}

#[test]
fn the_search_accepts_only_linearizable_histories() {
    let check = |steps: &[(Action, u64, Option<u64>)]| {
        let mut registers = Registers::default();
        for (op, (action, invoked_us, completed_us)) in steps.iter().enumerate() {
            registers.add(Register::Key(0), op, *action, *invoked_us, *completed_us);
        }
        registers.check(|op| op.to_string()).map_err(|violation| violation.check)
    };
    use Action::{Delete, Exchange, Put, Read};
    let no = Err("linearizable register");
    assert_eq!(check(&[(Put(0), 0, Some(1)), (Read(Some(0)), 2, Some(3))]), Ok(()));
    // A read of an old value after a newer write was acknowledged is rejected.
    let old = [(Put(0), 0, Some(1)), (Put(1), 2, Some(3)), (Read(Some(0)), 4, Some(5))];
    assert_eq!(check(&old), no);
    // Overlapping writes may take effect in either order, but only in one.
    let either = |first, second| {
        check(&[
            (Put(0), 0, Some(9)),
            (Put(1), 0, Some(9)),
            (Read(Some(first)), 10, Some(11)),
            (Read(Some(second)), 12, Some(13)),
        ])
    };
    assert_eq!((either(0, 0), either(1, 1)), (Ok(()), Ok(())));
    assert_eq!((either(0, 1), either(1, 0)), (no, no));
    // A write with an unknown outcome may take effect late, but only once.
    let late = [
        (Put(0), 0, None),
        (Put(1), 1, Some(2)),
        (Read(Some(1)), 3, Some(4)),
        (Read(Some(0)), 5, Some(6)),
    ];
    assert_eq!(check(&late), Ok(()));
    let twice = [late[0], late[1], late[3], (Read(Some(1)), 7, Some(8)), late[3]];
    assert_eq!(check(&twice), no);
    // Two atomic exchanges cannot both return the same old value, and a delete must find the value
    // that was written before it.
    let exchanges = |seen| {
        check(&[
            (Put(0), 0, Some(1)),
            (Exchange(1, Some(Some(0))), 2, Some(5)),
            (Exchange(2, Some(Some(seen))), 2, Some(5)),
        ])
    };
    assert_eq!((exchanges(1), exchanges(0)), (Ok(()), no));
    let delete = |found| check(&[(Put(0), 0, Some(1)), (Delete(Some(found)), 2, Some(3))]);
    assert_eq!((delete(true), delete(false)), (Ok(()), no));
}

#[test]
fn malformed_replies_are_rejected() {
    assert_eq!(action(&Kind::Put { key: 0 }, 1, &Reply::Null), None);
    assert_eq!(action(&Kind::Delete { key: 0 }, 1, &Reply::Integer(2)), None);
}
