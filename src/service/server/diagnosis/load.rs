//! The rules for what clients do: long calls, a hot key, and a flood.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use super::Cause;
use crate::server::Shared;
use crate::server::statistics::findings::Found;
use crate::server::statistics::long_calls::LongCall;
use crate::status::diagnosis::{Finding, duration_text};

pub const COSTLY_WRITE: Cause = Cause(
    "costly_write",
    "Split the command or its transaction into smaller ones. SLOWLOG GET shows its arguments.",
);
pub const COSTLY_READ: Cause = Cause(
    "costly_read",
    "Read in pages, as SCAN does, or on a replica. SLOWLOG GET shows the arguments.",
);
pub const LONG_SCRIPT: Cause =
    Cause("long_script", "Make the script do less in each call. SLOWLOG GET shows its arguments.");
pub const HOT_KEY: Cause = Cause(
    "hot_key",
    "Cache the key in the clients, or spread it over several keys. `arakoon top` lists the clients.",
);
pub const FLOODING_CLIENT: Cause = Cause(
    "flooding_client",
    "Slow that program down, or end its connection with CLIENT KILL ADDR. \
     `arakoon top --sort calls` lists all such connections.",
);

/// The long calls of one command or script are a cause if they took this long within a minute. One write is
/// enough if it took [`STALL_US`].
const LONG_CALLS_US: u64 = 1_000_000;
const STALL_US: u64 = 100_000;
const LONG_CALLS_NAMED_MAX: usize = 3;

/// A key is hot if it is in half of the calls of this many seconds, at this rate, in this many samples.
const HOT_KEY_SECONDS: usize = 10;
const HOT_KEY_RATE: u64 = 2000;
const HOT_KEY_SAMPLES: u64 = 20;

/// A connection floods if it sends this many commands a second, and this many times as much as any normal one.
/// A pool also uses its connections unevenly, but without such a gap.
const CONNECTION_RATE: f64 = 1000.0;
const FLOOD_FACTOR: f64 = 10.0;
/// The least commands per second of such connections, and of all others. Without others, no one suffers.
const FLOOD_RATE: f64 = 5000.0;
const OTHERS_RATE: f64 = 20.0;
/// The weight of the last second in a connection's rate.
const LAST_SECOND_WEIGHT: f64 = 0.3;

pub fn long_calls(shared: &Shared, node: &str, now_us: u64) -> Vec<Found> {
    let calls = shared.stats.long_calls.recent(now_us);
    let mut groups = BTreeMap::<_, Vec<&LongCall>>::new();
    for call in &calls {
        let name = call.script.as_deref().ok_or(call.command);
        groups.entry((name, call.is_logged)).or_default().push(call);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| Reverse((group[0].is_logged, total_us(group))));
    let described = groups.iter().filter_map(|group| describe(group, node, now_us));
    let mut found: Vec<_> = described.take(LONG_CALLS_NAMED_MAX).collect();
    if shared.scripts.running.in_log.busy(LONG_CALLS_US / 1000, || now_us).is_some()
        && found.iter().all(|(it, _)| it.cause != LONG_SCRIPT.0)
    {
        let evidence =
            "A script has been running for over a second. The master names it when it ends.";
        found.push((LONG_SCRIPT.on(node, evidence.to_owned()), None));
    }
    found
}

fn total_us(calls: &[&LongCall]) -> u64 {
    calls.iter().map(|call| call.us).sum()
}

/// Judges the calls of one command or script, which are in the order of time.
fn describe(calls: &[&LongCall], node: &str, now_us: u64) -> Option<Found> {
    let longest = calls.iter().max_by_key(|call| call.us)?;
    if total_us(calls) < LONG_CALLS_US && !(longest.is_logged && longest.us >= STALL_US) {
        return None;
    }
    let (cause, subject) = match &longest.script {
        Some(script) => (LONG_SCRIPT, format!("The script {script}")),
        None if longest.is_logged => (COSTLY_WRITE, longest.command.to_uppercase()),
        None => (COSTLY_READ, longest.command.to_uppercase()),
    };
    let verb = if longest.is_logged { "held up all writes" } else { "ran" };
    let (time, age_s) =
        (duration_text(longest.us), now_us.saturating_sub(calls.last()?.ended_us) / 1_000_000);
    let evidence = match calls.len() {
        1 => format!("{subject} {verb} for {time}, {age_s} s ago."),
        count => format!(
            "{subject} {verb} {count} times within a minute, for up to {time}, last {age_s} s ago."
        ),
    };
    let client = Some(longest.client.clone());
    Some((Finding { client, ..cause.on(node, evidence) }, longest.first_key.clone()))
}

pub fn hot_key(shared: &Shared, node: &str) -> Option<Found> {
    let period = shared.stats.profile.recent(HOT_KEY_SECONDS);
    let (key, cost) = *period.keys.ranked(|it| it.calls).first()?;
    let rate = cost.calls.saturating_mul(1_000_000) / period.us.max(1);
    let percent = (cost.calls * 100 / period.total.calls.max(1)).min(100);
    (percent >= 50 && rate >= HOT_KEY_RATE && cost.samples >= HOT_KEY_SAMPLES).then(|| {
        let evidence = format!("One key is in {percent}% of all commands, about {rate} a second.");
        (HOT_KEY.on(node, evidence), Some(key.clone()))
    })
}

/// The total and the smoothed rate of each connection's commands, by id.
#[derive(Default)]
pub struct ClientRates(HashMap<u64, (u64, f64)>);

impl ClientRates {
    /// Updates the rates, and looks for a flood.
    pub fn examine(&mut self, shared: &Shared, node: &str, elapsed_us: u64) -> Option<Finding> {
        let before = std::mem::take(&mut self.0);
        let mut active: Vec<(f64, _)> = Vec::new();
        for client in shared.clients.all() {
            let (seen, rate) = before.get(&client.id()).copied().unwrap_or_default();
            let total = client.traffic.commands.get();
            let last = total.saturating_sub(seen) as f64 * 1e6 / elapsed_us as f64;
            let rate = rate + (last - rate) * LAST_SECOND_WEIGHT;
            self.0.insert(client.id(), (total, rate));
            active.extend((rate >= 1.0).then_some((rate, client)));
        }
        active.sort_by(|one, other| other.0.total_cmp(&one.0));
        let is_gap =
            |at: &usize| active[at - 1].0 >= CONNECTION_RATE.max(active[*at].0 * FLOOD_FACTOR);
        let (heavy, rest) = active.split_at((1..=active.len() / 2).find(is_gap)?);
        let [flood, others] = [heavy, rest].map(|part| part.iter().map(|it| it.0).sum::<f64>());
        if flood < FLOOD_RATE.max(2.0 * others) || others < OTHERS_RATE {
            return None;
        }
        let subject = match heavy.len() {
            1 => "One connection sends".to_owned(),
            count => format!("{count} connections send"),
        };
        let evidence = format!(
            "{subject} {flood:.0} commands a second, and the other {} together {others:.0}.",
            rest.len()
        );
        Some(Finding {
            client: Some(heavy.first()?.1.description()),
            ..FLOODING_CLIENT.on(node, evidence)
        })
    }
}
