//! Checks strict serializability by searching for a cycle in the dependency graph of the
//! operations.
//!
//! For each object, the writer of a version precedes its readers, and both precede the writer of
//! the next version. In real time, an operation precedes every operation that was invoked after it
//! completed. Real-time edges go through a chain of auxiliary nodes, which keeps their number
//! linear.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checked, Violation};

/// A versioned object: a letter for its kind, and its number.
pub type Object = (char, u32);

/// An operation's access to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The operation read this version.
    Read(u64),
    /// The operation wrote this version.
    Write(u64),
}

#[derive(Default)]
struct Versions {
    writers: BTreeMap<u64, usize>,
    readers: Vec<(u64, usize)>,
}

/// The known ordering constraints of a history.
#[derive(Default)]
pub struct Graph {
    objects: BTreeMap<Object, Versions>,
    written: BTreeMap<(usize, Object), u64>,
    /// Each operation's invocation time and, if known, its completion time.
    times: BTreeMap<usize, (u64, Option<u64>)>,
    /// Additional edges, as pairs of an earlier and a later operation.
    orders: Vec<(usize, usize)>,
    /// The invocation time of each read from a client's cache.
    cached: BTreeMap<usize, u64>,
}

impl Graph {
    pub fn access(&mut self, op: usize, object: Object, access: Access) -> Checked<()> {
        let versions = self.objects.entry(object).or_default();
        match access {
            Access::Read(version) => versions.readers.push((version, op)),
            Access::Write(version) => {
                let known = *versions.writers.entry(version).or_insert(op);
                let first = *self.written.entry((op, object)).or_insert(version);
                if known != op || first != version {
                    let what = format!(
                        "version {version} of {object:?} was written by {known} and by {op}, \
                         which first wrote version {first}"
                    );
                    return Err(Violation { check: "each version written once", what });
                }
            }
        }
        Ok(())
    }

    pub fn wrote(&self, op: usize, object: Object) -> bool {
        self.written.contains_key(&(op, object))
    }

    /// Counts the versions of `object` that have no known writer. Only versions up to the latest
    /// one that was read or written are considered.
    pub fn unaccounted(&self, object: Object) -> u64 {
        let Some(Versions { writers, readers }) = self.objects.get(&object) else { return 0 };
        let seen = readers.iter().map(|(version, _)| *version).max().unwrap_or(0);
        let latest = writers.keys().next_back().copied().unwrap_or(0).max(seen);
        latest.saturating_sub(writers.len() as u64)
    }

    /// Returns whether the operation is part of the graph.
    pub fn knows(&self, op: usize) -> bool {
        self.times.contains_key(&op)
    }

    /// Adds an operation with its invocation and completion times. Only the first call for an
    /// operation counts.
    pub fn time(&mut self, op: usize, invoked_us: u64, completed_us: Option<u64>) {
        self.times.entry(op).or_insert((invoked_us, completed_us));
    }

    /// Adds a read from a client's cache. It must see the writes that were acknowledged before its
    /// invocation, but not those that clients have only read: a write becomes visible a moment
    /// before its invalidations are queued.
    pub fn time_cached(&mut self, op: usize, invoked_us: u64, completed_us: u64) {
        self.time(op, 0, Some(completed_us));
        self.cached.insert(op, invoked_us);
    }

    /// Returns a write in `writers` that was acknowledged before `read`, if that is a cached read.
    fn acknowledged_before<'a>(
        &self,
        read: usize,
        mut writers: impl Iterator<Item = &'a usize>,
    ) -> Option<usize> {
        let invoked_us = self.cached.get(&read)?;
        writers.find(|op| self.times[op].1.is_some_and(|us| us < *invoked_us)).copied()
    }

    /// Requires one operation to precede another, regardless of their times.
    pub fn order(&mut self, before: usize, after: usize) {
        self.orders.push((before, after));
    }

    /// Checks that some serial order of the operations satisfies all constraints.
    pub fn check(&self, describe: impl Fn(usize) -> String) -> Checked<()> {
        let ops: Vec<usize> = self.times.keys().copied().collect();
        let index: BTreeMap<usize, usize> =
            ops.iter().enumerate().map(|(index, op)| (*op, index)).collect();
        let mut after: Vec<Vec<usize>> = vec![Vec::new(); ops.len()];
        for (object, Versions { writers, readers }) in &self.objects {
            for (version, reader) in readers {
                let missed = writers.range(version + 1..).map(|(_, writer)| writer);
                if let Some(writer) = self.acknowledged_before(*reader, missed) {
                    after[index[&writer]].push(index[reader]);
                }
            }
            let known = |(version, writer): (&u64, &usize)| (*version, index[writer]);
            let mut writers: BTreeMap<u64, usize> = writers.iter().map(known).collect();
            // A version that was read has a writer, even if that write was never acknowledged. Add
            // a placeholder node for the writer, ordered before the version's readers and after the
            // readers of the previous version.
            for (version, _) in readers {
                if *version > 0 && !writers.contains_key(version) {
                    writers.insert(*version, after.len());
                    after.push(Vec::new());
                }
            }
            if writers.contains_key(&0) {
                let what = format!("version 0 of {object:?} was written");
                return Err(Violation { check: "each version written once", what });
            }
            let in_order: Vec<usize> = writers.values().copied().collect();
            in_order.windows(2).for_each(|pair| after[pair[0]].push(pair[1]));
            for (version, reader) in readers {
                if let Some((_, writer)) = writers.range(..=*version).next_back() {
                    after[*writer].push(index[reader]);
                }
                if let Some((_, next)) = writers.range(version + 1..).next() {
                    after[index[reader]].push(*next);
                }
            }
        }
        for (first, second) in &self.orders {
            after[index[first]].push(index[second]);
        }
        self.add_time(&ops, &mut after);
        match find_cycle(&after) {
            None => Ok(()),
            Some(cycle) => {
                let text: Vec<String> = cycle
                    .iter()
                    .filter_map(|index| ops.get(*index))
                    .map(|op| format!("{op}: {}", describe(*op)))
                    .collect();
                let what =
                    format!("these operations form a dependency cycle:\n{}", text.join("\n"));
                Err(Violation { check: "strict serializability", what })
            }
        }
    }

    fn add_time(&self, ops: &[usize], after: &mut Vec<Vec<usize>>) {
        let mut moments: Vec<(u64, bool, usize)> = Vec::new();
        for (index, op) in ops.iter().enumerate() {
            let (invoked_us, completed_us) = self.times[op];
            // At equal times, invocations sort before completions, so the operations count as
            // concurrent.
            moments.push((invoked_us, false, index));
            moments.extend(completed_us.map(|us| (us, true, index)));
        }
        moments.sort_unstable();
        let mut now = None;
        for (_, is_completion, index) in moments {
            if is_completion {
                let next = after.len();
                after.push(Vec::new());
                after[index].push(next);
                if let Some(now) = now.replace(next) {
                    let now: usize = now;
                    after[now].push(next);
                }
            } else if let Some(now) = now {
                after[now].push(index);
            }
        }
    }
}

/// Returns a cycle, if the graph has one. It first removes nodes without predecessors, as in a
/// topological sort.
fn find_cycle(after: &[Vec<usize>]) -> Option<Vec<usize>> {
    let mut before = vec![0u32; after.len()];
    after.iter().flatten().for_each(|next| before[*next] += 1);
    let mut free: Vec<usize> = (0..after.len()).filter(|node| before[*node] == 0).collect();
    let mut taken = 0;
    while let Some(node) = free.pop() {
        taken += 1;
        for next in &after[node] {
            before[*next] -= 1;
            if before[*next] == 0 {
                free.push(*next);
            }
        }
    }
    if taken == after.len() {
        return None;
    }
    // Every remaining node has a remaining predecessor, so following predecessors leads into a
    // cycle.
    let mut previous = vec![usize::MAX; after.len()];
    for (node, nexts) in after.iter().enumerate() {
        if before[node] > 0 {
            nexts.iter().for_each(|next| previous[*next] = node);
        }
    }
    let mut node = (0..after.len()).find(|node| before[*node] > 0)?;
    let mut seen = BTreeSet::new();
    while seen.insert(node) {
        node = previous[node];
    }
    let mut cycle = vec![node];
    let mut at = previous[node];
    while at != node {
        cycle.push(at);
        at = previous[at];
    }
    cycle.reverse();
    Some(cycle)
}

#[test]
fn a_stale_read_after_an_acknowledged_write_is_a_cycle() {
    let check = |read: Access, invoked_us: u64| {
        let mut graph = Graph::default();
        let object = ('l', 0);
        for (op, access, times) in [
            (0, Access::Write(1), (0, 1)),
            (1, Access::Write(2), (2, 3)),
            (2, read, (invoked_us, 9)),
        ] {
            graph.access(op, object, access).expect("each version has one writer");
            graph.time(op, times.0, Some(times.1));
        }
        graph.check(|op| op.to_string()).map_err(|violation| violation.check)
    };
    assert_eq!(check(Access::Read(2), 4), Ok(()));
    assert_eq!(check(Access::Read(1), 4), Err("strict serializability"));
    // A read that was invoked before the write of version 2 completed may still see version 1.
    assert_eq!(check(Access::Read(1), 3), Ok(()));
}

#[test]
fn a_cached_read_may_miss_a_write_only_until_it_is_acknowledged() {
    let check = |acknowledged_us: u64| {
        let mut graph = Graph::default();
        for (op, access) in [Access::Write(1), Access::Read(1), Access::Read(0)].iter().enumerate()
        {
            graph.access(op, ('l', 0), *access).expect("each version has one writer");
        }
        graph.time(0, 1, Some(acknowledged_us));
        graph.time(1, 2, Some(3));
        graph.time_cached(2, 5, 6);
        graph.check(|op| op.to_string()).is_ok()
    };
    assert!(check(5) && !check(4));
}

#[test]
fn a_read_of_two_objects_must_be_atomic() {
    let check = |first: u64, second: u64| {
        let mut graph = Graph::default();
        for (op, accesses) in [
            (0, [(('l', 0), Access::Write(1)), (('l', 1), Access::Write(1))]),
            (1, [(('l', 0), Access::Write(2)), (('l', 1), Access::Write(2))]),
            (2, [(('l', 0), Access::Read(first)), (('l', 1), Access::Read(second))]),
        ] {
            for (object, access) in accesses {
                graph.access(op, object, access).expect("each version has one writer");
            }
            graph.time(op, 0, None);
        }
        graph.check(|op| op.to_string()).is_ok()
    };
    assert!(check(0, 0) && check(1, 1) && check(2, 2));
    assert!(!check(1, 2) && !check(2, 1) && !check(0, 1));
}

#[test]
fn reads_are_monotonic_even_if_the_writer_is_unknown() {
    let check = |versions: [u64; 2]| {
        let mut graph = Graph::default();
        for (op, version) in versions.into_iter().enumerate() {
            graph
                .access(op, ('o', 0), Access::Read(version))
                .expect("recording a read cannot fail");
            graph.time(op, 10 * op as u64, Some(10 * op as u64 + 1));
        }
        assert_eq!(graph.unaccounted(('o', 0)), *versions.iter().max().expect("two"));
        graph.check(|op| op.to_string()).is_ok()
    };
    assert!(check([0, 1]) && check([1, 1]) && check([4, 5]));
    assert!(!check([1, 0]) && !check([5, 4]));
}

#[test]
fn explicit_orders_are_enforced_and_no_version_is_written_twice() {
    let mut graph = Graph::default();
    for (op, version) in [(0, 2), (1, 1)] {
        graph.access(op, ('l', 0), Access::Read(version)).expect("recording a read cannot fail");
        graph.time(op, 0, None);
    }
    graph.access(2, ('l', 0), Access::Write(2)).expect("this is the version's first writer");
    graph.time(2, 0, None);
    assert!(graph.check(|op| op.to_string()).is_ok());
    // A connection that saw the second version must not see the first one afterwards.
    graph.order(0, 1);
    assert!(graph.check(|op| op.to_string()).is_err());
    assert!(graph.access(3, ('l', 0), Access::Write(2)).is_err());
}
