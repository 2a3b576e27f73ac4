//! The timeline of a run: its faults, its printed events, and the gaps in which no write was
//! acknowledged.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::faults::Kind;

/// How long after a fault ends a pause in writes is still attributed to it, because the cluster is
/// recovering.
const AFTERMATH_US: u64 = 2_000_000;

/// The runner's clock, in microseconds since the run began. No fault affects it.
#[derive(Clone, Copy)]
pub struct Clock(Instant);

impl Clock {
    pub fn start() -> Clock {
        Clock(Instant::now())
    }

    pub fn now_us(self) -> u64 {
        self.0.elapsed().as_micros() as u64
    }
}

/// A fault that was injected.
pub struct Fault {
    pub kind: Kind,
    pub text: String,
    pub nodes: Vec<usize>,
    pub began_us: u64,
    /// The end time, or `None` while the fault is active.
    pub ended_us: Option<u64>,
}

impl Fault {
    /// Returns whether the period from `from_us` to `until_us` overlaps this fault or the recovery
    /// time after it.
    fn overlaps(&self, from_us: u64, until_us: u64) -> bool {
        let end_us = self.ended_us.map_or(u64::MAX, |us| us + AFTERMATH_US);
        self.began_us <= until_us && from_us <= end_us
    }
}

/// A period without an acknowledged write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Gap {
    pub from_us: u64,
    pub until_us: u64,
}

impl Gap {
    pub fn length_us(self) -> u64 {
        self.until_us - self.from_us
    }

    fn longer(self, other: Gap) -> Gap {
        if other.length_us() > self.length_us() { other } else { self }
    }
}

/// The longest periods without an acknowledged write around one kind of fault.
#[derive(Clone, Copy, Debug, Default)]
pub struct Gaps {
    pub injected: usize,
    /// The longest write outage during a fault that overlapped no other fault, or `None` if there
    /// was no such fault.
    pub alone: Option<Gap>,
    /// The longest write outage around any fault of this kind.
    pub any: Gap,
}

/// The faults and events of a run.
pub struct Timeline {
    pub clock: Clock,
    pub faults: Vec<Fault>,
    /// The printed events with their times.
    pub lines: Vec<(u64, String)>,
}

impl Timeline {
    pub fn new(clock: Clock) -> Timeline {
        Timeline { clock, faults: Vec::new(), lines: Vec::new() }
    }

    /// Prints an event and records it.
    pub fn log(&mut self, text: impl Into<String>) {
        let (at_us, text) = (self.clock.now_us(), text.into());
        println!("{:>8.2} s  {text}", at_us as f64 / 1e6);
        self.lines.push((at_us, text));
    }

    pub fn begin(&mut self, kind: Kind, text: &str, nodes: Vec<usize>) -> usize {
        self.log(format!("{:<22} {text}", kind.name()));
        let began_us = self.clock.now_us();
        self.faults.push(Fault { kind, text: text.to_string(), nodes, began_us, ended_us: None });
        self.faults.len() - 1
    }

    /// Records the end of a fault. Later calls for the same fault are ignored.
    pub fn end(&mut self, fault: usize) {
        if self.faults[fault].ended_us.is_some() {
            return;
        }
        self.log(format!(
            "{:<22} ended: {}",
            self.faults[fault].kind.name(),
            self.faults[fault].text
        ));
        self.faults[fault].ended_us = Some(self.clock.now_us());
    }

    /// Returns the longest write outages for each kind of fault. `acknowledged_us` holds the times
    /// of the acknowledged writes, sorted.
    pub fn gaps(&self, acknowledged_us: &[u64]) -> BTreeMap<Kind, Gaps> {
        let mut gaps: BTreeMap<Kind, Gaps> = BTreeMap::new();
        for fault in &self.faults {
            let around = all_gaps(acknowledged_us)
                .filter(|gap| fault.overlaps(gap.from_us, gap.until_us))
                .fold(Gap::default(), Gap::longer);
            let known = gaps.entry(fault.kind).or_default();
            known.injected += 1;
            known.any = known.any.longer(around);
            if self.is_alone(fault) {
                known.alone = Some(known.alone.unwrap_or_default().longer(around));
            }
        }
        gaps
    }

    /// Returns whether no other fault overlapped `fault`. The recovery time after a fault counts as
    /// part of that fault.
    fn is_alone(&self, fault: &Fault) -> bool {
        let until_us = fault.ended_us.map_or(u64::MAX, |us| us + AFTERMATH_US);
        let meets = |other: &&Fault| other.overlaps(fault.began_us, until_us);
        self.faults.iter().filter(meets).count() == 1
    }

    /// Returns the longest period without an acknowledged write that overlaps no fault.
    pub fn calm_gap(&self, acknowledged_us: &[u64]) -> Gap {
        let injected =
            |gap: &Gap| self.faults.iter().any(|f| f.overlaps(gap.from_us, gap.until_us));
        all_gaps(acknowledged_us).filter(|gap| !injected(gap)).fold(Gap::default(), Gap::longer)
    }
}

fn all_gaps(acknowledged_us: &[u64]) -> impl Iterator<Item = Gap> {
    acknowledged_us.windows(2).map(|pair| Gap { from_us: pair[0], until_us: pair[1] })
}

/// Returns the longest period without an acknowledged write in the whole run.
pub fn longest_gap(acknowledged_us: &[u64]) -> Gap {
    all_gaps(acknowledged_us).fold(Gap::default(), Gap::longer)
}
