//! The processor time that an idle cluster uses.

use std::path::Path;
use std::time::{Duration, Instant};

use rustix::param::clock_ticks_per_second;
use test_support::{Cluster, run_alone};

/// Returns the processor time that a process or thread has used, given its directory in `/proc`.
pub fn processor_time(directory: impl AsRef<Path>) -> Duration {
    let stat = std::fs::read_to_string(directory.as_ref().join("stat")).expect("it is running");
    let (_, rest) = stat.rsplit_once(") ").expect("the name is in parentheses");
    let field = |number: usize| -> u64 {
        let text = rest.split_whitespace().nth(number - 3).expect("a process has these fields");
        text.parse().expect("times are numbers")
    };
    let (user, system) = (field(14), field(15));
    Duration::from_secs(user + system) / clock_ticks_per_second() as u32
}

#[test]
fn an_idle_node_hardly_uses_the_processor() {
    run_alone();
    let cluster = Cluster::start();
    // Give the nodes time to finish their startup work: the first snapshot, flush and log segment.
    std::thread::sleep(Duration::from_secs(1));
    let used = || -> Vec<Duration> {
        (0..3)
            .map(|member_id| processor_time(format!("/proc/{}", cluster.pid(member_id))))
            .collect()
    };
    let (before, started) = (used(), Instant::now());
    std::thread::sleep(Duration::from_secs(5));
    let (after, elapsed) = (used(), started.elapsed());
    for (before, after) in before.into_iter().zip(after) {
        let share = (after - before).as_secs_f64() / elapsed.as_secs_f64();
        eprintln!("idle: {:.1} % of a processor", share * 100.0);
        // This limit is lenient. The real target is 2 %, for a release build on an otherwise idle
        // machine.
        assert!(share < 0.06, "an idle node uses {:.1} % of a processor", share * 100.0);
    }
}
