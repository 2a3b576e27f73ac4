//! Which failed requests and lost connections show harm, and what is known of their reasons.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::figures::{Figures, Second, WINDOW_SECONDS};
use super::symptoms::{FAILING_REQUESTS, LASTING_SECONDS, LOST_CONNECTIONS, ago};
use crate::server::clients::registry::{EVICTED, REFUSED};
use crate::server::clients::tally::{
    Event, Events, Harm, IDLE, KILLED, OUT_OF_FILES, Occurrences, STEPPED_DOWN,
};
use crate::server::statistics::experience::{CONFLICT, REDIRECTED, RETRIED, TOO_FEW_COPIES};
use crate::status::diagnosis::Finding;

/// See [`Harm`].
const LASTING_COUNT: u64 = 3;
const FREQUENT_COUNT: u64 = 12;
const COMMON_PERCENT: u64 = 2;
const CONSTANT_SECONDS: usize = 7;
/// The commands that load a script.
const LOADS: [&str; 3] = ["eval", "eval_ro", "script|load"];
/// The commands with which libraries and monitors probe a server, and whose errors they may expect.
const PROBES: &str = "acl ak.top auth client cluster command config debug hello info latency \
    memory module ping role sentinel slowlog";
/// A rolling restart of three nodes causes fewer elections in a minute.
const ELECTIONS: usize = 4;
/// It also takes more seconds for three.
const RAPID_ELECTIONS: (usize, usize) = (3, 20);
const ELECTIONS_STEP: &str = "The cause is unknown. The logs of the former masters show whether they restarted, \
    lost their majority, or were asked for a failover.";

/// The events of one kind in the window, of one command or of all.
#[derive(Default)]
struct Series<'a> {
    count: u64,
    repeated: u64,
    ages: BTreeSet<usize>,
    client: Option<&'a String>,
}

impl<'a> Series<'a> {
    fn add(&mut self, age_s: usize, more: &'a Occurrences) {
        self.count += more.count;
        self.repeated += more.repeated;
        self.ages.insert(age_s);
        self.client = self.client.or(more.client.as_ref());
    }

    /// Returns whether the events are spread over some seconds, and the next one is not overdue.
    fn lasts(&self) -> bool {
        let (Some(&newest), Some(&oldest)) = (self.ages.first(), self.ages.last()) else {
            return false;
        };
        let span = oldest - newest + 1;
        self.count >= LASTING_COUNT
            && span >= LASTING_SECONDS
            && newest < LASTING_SECONDS.max(span / (self.ages.len() - 1))
    }

    /// `command` is set if all are calls of that command, and it is no probe. Other traffic cannot hide those.
    fn harms(&self, figures: &Figures, event: Event, command: Option<&str>) -> bool {
        let Series { count, repeated, .. } = *self;
        let loads = || LOADS.iter().map(|it| figures.calls(it)).sum::<u64>();
        match event.1 {
            Harm::Always => true,
            _ if !self.lasts() => false,
            Harm::IfLasting => true,
            Harm::IfFrequent => count >= FREQUENT_COUNT || command.is_some_and(|it| !it.is_empty()),
            Harm::IfConstant => self.ages.len() >= CONSTANT_SECONDS,
            // A library answers NOSCRIPT by sending the script.
            Harm::IfCommon if event.0 == "NOSCRIPT" && 2 * loads() >= count => false,
            Harm::IfCommon => {
                let of_all = figures.sum(|it| it.commands) * COMMON_PERCENT / 100;
                count >= of_all.max(FREQUENT_COUNT / 2)
                    || command
                        .is_some_and(|it| 2 * repeated > count || 2 * count >= figures.calls(it))
            }
            Harm::IfNearlyAll => command.is_some_and(|it| {
                let guarded = if event == CONFLICT { "watch" } else { it };
                repeated >= LASTING_COUNT
                    || 10 * count >= 9 * figures.calls(it).min(figures.calls(guarded))
            }),
        }
    }
}

/// The events of one kind that show harm, with the command and a client that they hit the most.
pub struct Harmful<'a> {
    pub name: &'static str,
    event: Event,
    count: u64,
    pub age_s: usize,
    command: &'static str,
    client: Option<&'a String>,
}

fn is_probe(command: &str) -> bool {
    PROBES.split(' ').any(|it| command.split('|').next() == Some(it))
}

/// Returns the events that show harm, the most frequent first.
pub fn harmful(figures: &Figures, events: fn(&Second) -> &Events) -> Vec<Harmful<'_>> {
    let mut kinds = BTreeMap::<Event, (Series, BTreeMap<&'static str, Series>)>::new();
    for (age_s, second) in figures.seconds.iter().enumerate() {
        for (&(event, command), occurrences) in events(second) {
            let (all, by_command) = kinds.entry(event).or_default();
            all.add(age_s, occurrences);
            by_command.entry(command).or_default().add(age_s, occurrences);
        }
    }
    let found = kinds.into_iter().filter_map(|(event, (all, by_command))| {
        let judged = by_command.into_iter().map(|(command, series)| {
            let harms = !is_probe(command) && series.harms(figures, event, Some(command));
            (harms, series.count, command, series.client)
        });
        let (harms, _, command, client) = judged.max()?;
        let (name, count, age_s) = (event.0, all.count, *all.ages.first()?);
        (harms || all.harms(figures, event, None)).then_some(Harmful {
            name,
            event,
            count,
            age_s,
            command,
            client,
        })
    });
    let mut found: Vec<_> = found.collect();
    found.sort_by_key(|it| Reverse(it.count));
    found
}

fn step_after_failure(event: Event) -> &'static str {
    match event {
        CONFLICT | ("ASSERTFAILED", _) => {
            "The node does not know which client changes those keys. `arakoon top --sort calls` lists \
            the busy clients and keys. A script needs no second attempt."
        }
        TOO_FEW_COPIES => {
            "Compare the number and the timeout in that command with the replicas in `arakoon status`."
        }
        REDIRECTED => {
            "A program keeps connecting to this node, which cannot see whether it follows redirects. \
            Connect it to the proxy."
        }
        ("OOM", _) => "Delete keys, or raise maxmemory.",
        ("BUSY", _) => "Wait for the running script, or end it with SCRIPT KILL or FUNCTION KILL.",
        ("NOSCRIPT", _) => {
            "The node lacks a script, and the program does not send it again. Load it with SCRIPT LOAD."
        }
        ("IMPORTING", _) => {
            "Let the import finish, or end it with AK.IMPORT FINISH or AK.IMPORT ABORT."
        }
        ("NOAUTH" | "WRONGPASS", _) => {
            "Correct the program's login or its user. ACL LOG on that node names the users of failed logins."
        }
        ("NOPERM", _) => {
            "Compare that user's rights (ACL GETUSER) with what the node has refused (ACL LOG)."
        }
        ("MOVED" | "REDIRECT" | "READONLY", _) => {
            "A program keeps using a node that is not the master. Connect it to the proxy."
        }
        RETRIED
        | ("MISCONF" | "CLUSTERDOWN" | "NOREPLICAS" | "TRYAGAIN" | "UNCERTAIN" | "LOADING", _) => {
            "Read the error and the nodes' notes, which `arakoon status` shows."
        }
        _ => {
            "The node knows no cause beyond the text of the error, which `arakoon status` shows. Correct the \
            request, or the data or limit that it names."
        }
    }
}

fn step_after_loss(event: Event) -> &'static str {
    match event {
        KILLED => "Stop the program that sends CLIENT KILL, or take that right from its user.",
        IDLE => {
            "Raise `timeout` above the time for which pools keep idle connections, or set it to 0."
        }
        OUT_OF_FILES => "Raise that limit (ulimit -n, LimitNOFILE), or close connections.",
        STEPPED_DOWN => ELECTIONS_STEP,
        REFUSED => "Close connections, or raise maxclients.",
        EVICTED => "Repair the clients that stall, or raise memory or maxmemory-clients.",
        _ => {
            "The node knows no further cause. Look for that client in the node's log and in its own."
        }
    }
}

/// Returns a finding for each kind of event, so that each has its own client and next step.
pub fn describe(figures: &Figures) -> Vec<Finding> {
    let (node, window_s) = (&figures.node, figures.sum(|it| it.us) / 1_000_000);
    let mut found = Vec::new();
    for Harmful { name, event, count, age_s, command, client } in harmful(figures, |it| &it.errors)
    {
        let total = figures.sum(|it| it.commands).max(count);
        let such_as = if command.is_empty() { "" } else { ", such as " };
        let (command, ago) = (command.to_uppercase(), ago(age_s));
        let evidence = format!(
            "In {window_s} s, {count} of {total} requests got {name}{such_as}{command}{ago}."
        );
        let finding = FAILING_REQUESTS.with_step(step_after_failure(event)).on(node, evidence);
        found.push(Finding { client: client.cloned(), ..finding });
    }
    for Harmful { name, event, count, age_s, client, .. } in
        harmful(figures, |it| &it.lost_connections)
    {
        let times = if count == 1 { "Once".to_owned() } else { format!("{count} times") };
        let evidence = format!(
            "{times} in {window_s} s{}, a client lost its connection because {name}.",
            ago(age_s)
        );
        let finding = LOST_CONNECTIONS.with_step(step_after_loss(event)).on(node, evidence);
        found.push(Finding { client: client.cloned(), ..finding });
    }
    let elections = &figures.elections;
    // Every node reports them, because a master that keeps crashing forgets them.
    let are_rapid =
        elections.get(RAPID_ELECTIONS.0 - 1).is_some_and(|age_s| *age_s < RAPID_ELECTIONS.1);
    if are_rapid || elections.len() >= ELECTIONS && elections[0] < 2 * WINDOW_SECONDS {
        let evidence = format!(
            "A master was elected {} times in a minute, which interrupts the clients without a proxy.",
            elections.len()
        );
        found.push(LOST_CONNECTIONS.with_step(ELECTIONS_STEP).on(node, evidence));
    }
    found
}
