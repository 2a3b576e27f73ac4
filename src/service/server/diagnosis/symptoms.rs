//! The first step: whether requests fail or wait, or connections are lost, on this node and its proxies.

use std::collections::BTreeSet;

use super::Cause;
use super::figures::{Figures, Second, WINDOW_SECONDS};
use crate::command::spec::Kind;
use crate::command::table;
use crate::proxy::symptoms::Symptoms;
use crate::server::clients::tally::{Event, Events, Harm};
use crate::server::statistics::experience::{Wait, Waited};
use crate::status::diagnosis::{Finding, SYMPTOMS, duration_text};

pub const FAILING_REQUESTS: Cause = Cause(SYMPTOMS[0], "");
pub const WAITING_REQUESTS: Cause = Cause(SYMPTOMS[1], "");
pub const LOST_CONNECTIONS: Cause = Cause(SYMPTOMS[2], "");

/// Something lasts if it happens in this many seconds of the window.
pub const LASTING_SECONDS: usize = 3;
/// See [`Harm`].
const FREQUENT_COUNT: u64 = 12;
const COMMON_PERCENT: u64 = 2;
/// The commands that load a script.
const LOADS: [&str; 3] = ["eval", "eval_ro", "script|load"];
/// A second is slow with this mean wait, or with one wait of [`STALL_US`].
const SLOW_US: u64 = 25_000;
const STALL_US: u64 = 100_000;
/// Stalls that add up to this time need not last.
const STALLS_US: u64 = 400_000;
/// Only some reads are long or held back, so a second is slow only if their waits add up to this time.
const READS_US: u64 = 400_000;
/// The least commands per second of the clients that a flood delays.
const DELAYED_RATE: u64 = 10;
/// A rolling restart of three nodes causes fewer elections in a minute.
const ELECTIONS: usize = 4;

/// The waits of one kind that clients suffer from.
#[derive(Clone, Copy)]
pub struct Delay {
    /// The waits in the slow seconds.
    waited: Waited,
    /// The longest wait of each slow second, added up. A cause must account for a good part of it.
    pub stalled_us: u64,
    age_s: usize,
}

pub struct Waits {
    pub writes: Option<Delay>,
    pub long_reads: Option<Delay>,
    pub held: Option<Delay>,
    pub io_thread: Option<Delay>,
    /// Whether a few connections use up an I/O thread, so that all other requests wait for their time slices.
    pub is_crowded: bool,
    /// Whether requests have waited in the last second.
    pub are_current: bool,
}

impl Waits {
    pub fn of(figures: &Figures) -> Waits {
        let all =
            [Wait::Write, Wait::LongRead, Wait::Held, Wait::IoThread].map(|it| delay(figures, it));
        let floods = figures.by_calls.as_ref().is_some_and(|it| {
            it.connections <= it.other_connections && it.other_rate >= DELAYED_RATE
        });
        let is_crowded = floods && figures.used_up().is_some();
        let are_current = is_crowded || all.iter().flatten().any(|it| it.age_s == 0);
        let [writes, long_reads, held, io_thread] = all;
        Waits { writes, long_reads, held, io_thread, is_crowded, are_current }
    }

    pub fn any(&self) -> bool {
        self.is_crowded
            || self.writes.or(self.long_reads).or(self.held).or(self.io_thread).is_some()
    }
}

fn delay(figures: &Figures, kind: Wait) -> Option<Delay> {
    // A write may wait for the entry before its own, and each needs a round trip.
    let distance_us = 3 * figures.peers.values().map(|it| it.distance_us).max().unwrap_or(0);
    // Each request waits several times for a thread that is used up.
    let thread_us = if figures.used_up().is_some() { SLOW_US / 3 } else { SLOW_US };
    let slow = figures.seconds.iter().enumerate().filter_map(|(age_s, second)| {
        let it = second.waits[kind as usize];
        let is_slow = match kind {
            Wait::Write => {
                it.mean_us() >= SLOW_US + distance_us || it.longest_us >= STALL_US + distance_us
            }
            Wait::LongRead => it.us >= READS_US && it.mean_us() >= SLOW_US,
            // A replica does not know how far its master is, whose answer a consistent read needs.
            Wait::Held if !figures.is_master => it.us >= READS_US && it.mean_us() >= 3 * STALL_US,
            Wait::Held => it.us >= READS_US && it.mean_us() >= SLOW_US + distance_us,
            Wait::IoThread | Wait::Processor => {
                second.is_serving && (it.mean_us() >= thread_us || it.longest_us >= STALL_US)
            }
        };
        is_slow.then_some(Delay { waited: it, stalled_us: it.longest_us.min(second.us), age_s })
    });
    let slow: Vec<Delay> = slow.collect();
    let sum = slow.iter().copied().reduce(|sum, it| Delay {
        waited: sum.waited.plus(it.waited),
        stalled_us: sum.stalled_us + it.stalled_us,
        ..sum
    })?;
    // One long read delays only the client that has asked for it.
    let is_stall = kind != Wait::LongRead && sum.stalled_us >= STALLS_US;
    (slow.len() >= LASTING_SECONDS || is_stall).then_some(sum)
}

/// The events of one kind in the window.
pub struct Harmful<'a> {
    pub name: &'static str,
    count: u64,
    pub age_s: usize,
    example: Option<&'a String>,
}

/// Returns the events that show harm, the most frequent first.
pub fn harmful(figures: &Figures, events: fn(&Second) -> &Events) -> Vec<Harmful<'_>> {
    let kinds: BTreeSet<&Event> = figures.seconds.iter().flat_map(|it| events(it).keys()).collect();
    let all = kinds.into_iter().filter_map(|event| {
        let seconds = figures.seconds.iter().enumerate();
        let seconds: Vec<_> =
            seconds.filter_map(|(age, it)| Some((age, events(it).get(event)?))).collect();
        let count: u64 = seconds.iter().map(|(_, it)| it.0).sum();
        let (age_s, (_, example)) = *seconds.first()?;
        let lasts = seconds.len() >= LASTING_SECONDS && age_s < LASTING_SECONDS;
        let is_harmful = match event.1 {
            Harm::Always => true,
            Harm::IfLasting => lasts,
            Harm::IfFrequent => lasts && count >= FREQUENT_COUNT,
            // A library answers NOSCRIPT by sending the script.
            Harm::IfCommon
                if event.0 == "NOSCRIPT" && LOADS.iter().any(|it| figures.calls(it) > 0) =>
            {
                false
            }
            Harm::IfCommon => {
                let commands: BTreeSet<_> = seconds.iter().map(|(_, it)| it.1.as_deref()).collect();
                lasts && count >= common_count(figures, &commands)
            }
        };
        is_harmful.then_some(Harmful { name: event.0, count, age_s, example: example.as_ref() })
    });
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|it| std::cmp::Reverse(it.count));
    all
}

/// Returns how many errors of `commands` show harm. The traffic of other programs must not hide a command that
/// mostly fails, unless it is one with which libraries and monitors probe a server.
fn common_count(figures: &Figures, commands: &BTreeSet<Option<&str>>) -> u64 {
    let calls = commands.iter().map(|name| {
        let (_, spec) = table::find_with_index((*name)?.as_bytes())?;
        let uses_data = spec.runs_commands() || !matches!(spec.kind, Kind::Connection(_));
        uses_data.then(|| figures.calls(spec.name))
    });
    let of_own = calls.sum::<Option<u64>>().map_or(u64::MAX, |calls| calls / 2);
    let of_all = figures.sum(|it| it.commands) * COMMON_PERCENT / 100;
    of_all.min(of_own).max(FREQUENT_COUNT / 2)
}

fn advice(code: &str) -> &'static str {
    match code {
        "OOM" | "BUSY" => "",
        "NOSCRIPT" => "A program does not send its script again. Load it with SCRIPT LOAD.",
        "MISCONF" => "Free disk space, or delete keys.",
        "IMPORTING" => "Let the import finish, or end it with AK.IMPORT FINISH or AK.IMPORT ABORT.",
        "NOAUTH" | "WRONGPASS" | "NOPERM" => {
            "Correct the program's login or the user's rights. ACL LOG on that node shows what it refused."
        }
        "MOVED" | "REDIRECT" | "READONLY" => {
            "A program keeps using a node that is not the master. Connect it to the proxy."
        }
        "CLUSTERDOWN" | "NOREPLICAS" | "TRYAGAIN" | "UNCERTAIN" | "LOADING" => {
            "Start or repair the nodes that have a note in `arakoon status`."
        }
        _ => "Read the error in the program's log. INFO commandstats counts the failed calls.",
    }
}

fn ago(age_s: usize) -> String {
    if age_s < 2 { String::new() } else { format!(", last {age_s} s ago") }
}

/// Returns a finding for each kind of symptom. It has no next step if that depends on the cause.
pub fn describe(figures: &Figures, waits: &Waits) -> Vec<Finding> {
    let window_s = figures.sum(|it| it.us) / 1_000_000;
    let of_proxies = |figure: fn(&Symptoms) -> u32, before: &str, after: &str| {
        let all = || figures.proxies.iter().filter(|it| figure(&it.1) > 0);
        let (host, worst) = all().max_by_key(|it| figure(&it.1))?;
        let others = if all().count() > 1 { " Other proxies report the same." } else { "" };
        Some(format!("The proxy on {host} {before} {} {after}.{others}", figure(worst)))
    };
    let finding = |cause: Cause, next_step: &'static str, sentences: Vec<String>| {
        (!sentences.is_empty())
            .then(|| Cause(cause.0, next_step).on(&figures.node, sentences.join(" ")))
    };
    let check_proxy =
        "Read that proxy's log, and check its machine and its network path to the master.";

    let errors = harmful(figures, |it| &it.errors);
    let mut failing = Vec::from_iter(errors.iter().map(|it| {
        let total = figures.sum(|it| it.commands).max(it.count);
        let command = it.example.map(|it| format!(", such as {it}")).unwrap_or_default();
        format!(
            "In {window_s} s, {} of {total} requests got {}{command}{}.",
            it.count,
            it.name,
            ago(it.age_s)
        )
    }));
    failing.extend(of_proxies(
        |it| it.failed_requests,
        "has failed",
        "requests for lack of a master",
    ));
    let failing = finding(
        FAILING_REQUESTS,
        errors.first().map_or(check_proxy, |it| advice(it.name)),
        failing,
    );

    let kinds = [
        (waits.writes, "Writes waited"),
        (waits.long_reads, "Long reads took"),
        (waits.held, "Requests were held back for"),
        (waits.io_thread, "Before they were read, requests waited"),
    ];
    let mut waiting = Vec::from_iter(kinds.into_iter().filter_map(|(delay, subject)| {
        let Delay { waited, age_s, .. } = delay?;
        let [longest, mean] = [waited.longest_us, waited.mean_us()].map(duration_text);
        Some(format!("{subject} up to {longest}, and {mean} on average{}.", ago(age_s)))
    }));
    if waiting.is_empty() && waits.is_crowded {
        waiting.push("Requests wait for their turn on an I/O thread that is used up.".to_owned());
    }
    let next_step = if waiting.is_empty() { check_proxy } else { "" };
    waiting.extend(of_proxies(|it| it.masterless_s, "has not reached the master for", "s"));
    waiting.extend(of_proxies(|it| it.round_trip_ms, "waits", "ms for each answer of the master"));
    waiting.extend(of_proxies(|it| it.stall_ms, "lacks processor time, and stalls for", "ms"));
    let waiting = finding(WAITING_REQUESTS, next_step, waiting);

    let losses = harmful(figures, |it| &it.lost_connections);
    let mut lost = Vec::from_iter(losses.iter().map(|it| {
        let times = if it.count == 1 { "Once".to_owned() } else { format!("{} times", it.count) };
        format!(
            "{times} in {window_s} s{}, a client lost its connection because {}.",
            ago(it.age_s),
            it.name
        )
    }));
    lost.extend(of_proxies(|it| it.refused_connections, "has refused", "connections"));
    lost.extend(of_proxies(
        |it| it.closed_connections,
        "has closed",
        "connections, for lack of memory or in a failover",
    ));
    lost.extend(of_proxies(
        |it| it.unopened_connections,
        "has failed",
        "times to accept a client or to establish TLS",
    ));
    let elections = &figures.elections;
    if figures.is_master && elections.len() >= ELECTIONS && elections[0] < 2 * WINDOW_SECONDS {
        let count = elections.len();
        lost.push(format!(
            "A master was elected {count} times in a minute, which interrupts all clients."
        ));
    }
    let lost = finding(
        LOST_CONNECTIONS,
        "Read the log of that node or proxy, unless a cause follows.",
        lost,
    );
    let client = losses.iter().find_map(|it| it.example.cloned());
    [failing, waiting, lost.map(|it| Finding { client, ..it })].into_iter().flatten().collect()
}
