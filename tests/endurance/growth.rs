//! Decides whether a measure keeps growing.
//!
//! The first third of a run fills caches and logs, so only the other two are compared. Their medians
//! are used, because flushes, snapshots and faults make every measure jump.

use std::collections::BTreeMap;
use std::time::Duration;

/// The last third may exceed the second by this factor, besides the slack.
const FACTOR: f64 = 1.25;

#[derive(Clone, Copy)]
pub struct Limits {
    /// The growth that is no sign of a fault.
    pub slack: f64,
    /// What the median of no third may exceed.
    pub ceiling: f64,
}

impl Limits {
    pub fn slack(slack: f64) -> Limits {
        Limits { slack, ceiling: f64::INFINITY }
    }
}

/// The samples of one measure, with their times.
pub struct Series {
    limits: Limits,
    pub samples: Vec<(Duration, f64)>,
}

impl Series {
    pub fn new(limits: Limits) -> Series {
        Series { limits, samples: Vec::new() }
    }

    fn median_of_third(&self, third: u32, length: Duration) -> Option<f64> {
        let is_within = |at: Duration| ((at * 3).div_duration_f64(length) as u32).min(2) == third;
        let mut values: Vec<f64> =
            self.samples.iter().filter(|it| is_within(it.0)).map(|it| it.1).collect();
        values.sort_unstable_by(f64::total_cmp);
        values.get(values.len() / 2).copied()
    }
}

/// Prints all measures, and returns a sentence for each that is too high or keeps growing.
pub fn judge(all: &BTreeMap<String, Series>, length: Duration) -> Vec<String> {
    let mut failures = Vec::new();
    println!(
        "{:<42}{:>10}{:>10}{:>10}{:>10}",
        "The median of each third", "first", "second", "last", "peak"
    );
    for (name, series) in all {
        let thirds = [0, 1, 2].map(|third| series.median_of_third(third, length));
        let peak = series.samples.iter().map(|it| it.1).reduce(f64::max);
        let cell =
            |value: Option<f64>| value.map_or(format!("{:>10}", "-"), |it| format!("{it:>10.0}"));
        println!("{name:<42}{}{}", thirds.map(cell).concat(), cell(peak));
        let Limits { slack, ceiling } = series.limits;
        let highest = thirds.into_iter().flatten().fold(0.0, f64::max);
        match thirds {
            _ if highest > ceiling => {
                failures.push(format!("{name}: {highest:.0} is above {ceiling}"))
            }
            [_, Some(second), Some(last)] if last > FACTOR * second + slack => {
                failures.push(format!("{name}: {second:.0} has grown to {last:.0}"));
            }
            [_, Some(_), Some(_)] => (),
            _ => failures.push(format!("{name}: a third of the run has no sample")),
        }
    }
    failures
}
