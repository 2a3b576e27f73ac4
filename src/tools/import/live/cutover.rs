//! The last phase of an import by replication: it waits until the source is idle, and compares the
//! copy with it.

use std::time::{Duration, Instant};

use super::Source;
use super::output::Tally;
use super::replica::Replica;
use super::shards::Shard;
use super::upstream::wait_until_current;
use super::verify::{Imported, verify};
use crate::rdb::load::describe_key;
use crate::terminal::progress::print_line;

/// The source counts as idle after this time without a write.
const QUIET: Duration = Duration::from_millis(500);
/// How long a cutover waits for the source to become idle.
const QUIET_WAIT_MAX: Duration = Duration::from_secs(10);

/// Checks that the copy can be opened to clients. Returns what was compared, and what the copy lacks.
/// `replica` must have caught up since it last started again.
pub(super) fn cut_over(replica: &mut Replica, source: &Source) -> anyhow::Result<String> {
    replica.begin_cutover();
    let (mut warned_at, mut unproven) = (None::<Instant>, None);
    // The source's writes are counted for at least `QUIET`, which includes the comparison.
    let (mut before, mut since) = (catch_up(replica, &mut unproven)?, Instant::now());
    let mut report = verify(replica, source.verify_keys)?;
    let is_idle = loop {
        replica.follow(|| since.elapsed() >= QUIET)?;
        let after = catch_up(replica, &mut unproven)?;
        let is_idle = after.writes == before.writes;
        if is_idle || !source.follow || warned_at.is_some_and(|at| at.elapsed() > QUIET_WAIT_MAX) {
            break is_idle;
        }
        if warned_at.is_none() {
            warned_at = Some(Instant::now());
            let time = humantime::format_duration(QUIET_WAIT_MAX);
            print_line(&format!(
                "The source is still being written to. The cutover waits up to {time} for that to \
                 end, and then proceeds. A second signal aborts."
            ));
        }
        (since, before) = (Instant::now(), after);
    };
    if warned_at.is_some() && is_idle {
        report = verify(replica, source.verify_keys)?;
    }
    // The source's replies cover only the time before they were requested.
    let time_ms = since.elapsed().as_millis();
    let end = catch_up(replica, &mut unproven)?;
    replica.parts().0.iter_mut().try_for_each(Shard::check_slots)?;
    let (writes, deletions) = (end.writes - before.writes, end.deletions - before.deletions);
    let offsets = replica.offsets();
    let doubts = replica.parts().1.doubts().keys();
    if let Some((database, key)) = doubts.first() {
        report += &format!(
            "\nWARNING: {} keys may differ from the source's, such as {}. They depend on commands \
             whose result Redis does not define, and changed while they were fetched.",
            doubts.len(),
            describe_key(*database, key)
        );
    }
    if let Some(warning) = &unproven {
        report += &format!("\n{warning}");
    }
    Ok(match writes {
        0 if unproven.is_some() => format!("{report}\nThe copy ends at {offsets}."),
        0 => format!(
            "{report}\nThe copy ends at {offsets}. In the last {time_ms} ms the source had no \
             writes, apart from {deletions} deletions or expirations."
        ),
        _ => format!(
            "{report}\nWARNING: the source is still being written to ({writes} writes in the last \
             {time_ms} ms). The copy ends at {offsets}, and lacks all later writes."
        ),
    })
}

/// Applies every write that was acknowledged before this call, and returns what has been read up to
/// there. If the source is a replica whose master cannot be asked, `unproven` gets a warning.
fn catch_up(replica: &mut Replica, unproven: &mut Option<String>) -> anyhow::Result<Tally> {
    for shard in replica.parts().0 {
        if unproven.is_none() {
            *unproven = wait_until_current(&mut shard.server)?;
        }
    }
    replica.catch_up()?;
    replica.repair()?;
    Ok(replica.parts().1.tally)
}
