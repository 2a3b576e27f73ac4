//! The availability report that is printed at the end of a run.

use std::collections::BTreeMap;

use crate::load::Record;
use crate::timeline::{Gap, Timeline, longest_gap};

/// The statistics of a run, for the printed report and the HTML page.
pub struct Report {
    pub acknowledged_us: Vec<u64>,
    /// One row for each kind of fault that was injected.
    pub rows: Vec<Row>,
    pub longest: Gap,
    pub calm: Gap,
    pub summary: String,
}

pub struct Row {
    pub name: &'static str,
    pub injected: usize,
    pub alone: Option<Gap>,
    pub any: Gap,
}

impl Report {
    pub fn new(timeline: &Timeline, record: &Record) -> Report {
        let mut acknowledged_us: Vec<u64> = record.acknowledged.iter().map(|(us, _)| *us).collect();
        acknowledged_us.sort_unstable();
        let rows = timeline
            .gaps(&acknowledged_us)
            .into_iter()
            .map(|(kind, gaps)| Row {
                name: kind.name(),
                injected: gaps.injected,
                alone: gaps.alone,
                any: gaps.any,
            })
            .collect();
        let span_us = match (acknowledged_us.first(), acknowledged_us.last()) {
            (Some(first), Some(last)) => (last - first).max(1),
            _ => 1,
        };
        let writes = acknowledged_us.len();
        let summary = format!(
            "{} operations by all clients; {writes} writes acknowledged, {:.0}/s; {} operations \
             refused, {} with an unknown outcome",
            record.history.ops.len(),
            writes as f64 * 1e6 / span_us as f64,
            record.refused,
            record.unknown,
        );
        Report {
            longest: longest_gap(&acknowledged_us),
            calm: timeline.calm_gap(&acknowledged_us),
            acknowledged_us,
            rows,
            summary,
        }
    }

    pub fn print(&self) {
        println!("\n{}", self.summary);
        println!("\nLongest time without an acknowledged write, in seconds");
        println!("{:<24}{:>8}{:>12}{:>20}", "fault", "count", "alone", "including overlaps");
        for row in &self.rows {
            let alone = row.alone.map_or("-".to_string(), seconds);
            let any = seconds(row.any);
            println!("{:<24}{:>8}{alone:>12}{any:>20}", row.name, row.injected);
        }
        println!("{:<24}{:>8}{:>12}", "no fault", "", seconds(self.calm));
        println!("{:<24}{:>8}{:>12}{:>20}", "whole run", "", "", seconds(self.longest));
    }
}

pub fn seconds(gap: Gap) -> String {
    format!("{:.2}", gap.length_us() as f64 / 1e6)
}

/// Returns the periods in which each node acknowledged writes, as start, end and node. Consecutive
/// writes on one node form one period.
pub fn masters(record: &Record) -> Vec<(u64, u64, u8)> {
    let in_order: BTreeMap<(u64, u8), ()> =
        record.acknowledged.iter().map(|acknowledged| (*acknowledged, ())).collect();
    let mut spans: Vec<(u64, u64, u8)> = Vec::new();
    for (us, node) in in_order.into_keys() {
        match spans.last_mut() {
            Some((_, until_us, of)) if *of == node => *until_us = us,
            _ => spans.push((us, us, node)),
        }
    }
    spans
}
