//! The kinds of fault, each defined as a script of steps.
//!
//! Every script ends by undoing its fault. The cluster can therefore be healed at any time by
//! running the active scripts to their ends without waiting.

use std::collections::VecDeque;
use std::time::Duration;

use fastrand::Rng;

use crate::cluster::{DISK_RESERVE_BYTES, LEASE_MS};
use crate::network::{Endpoint, Link, both_ways};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Kill,
    KillMaster,
    KillAll,
    Pause,
    PauseMaster,
    Isolate,
    IsolateMaster,
    OneWay,
    Bridge,
    LargePackets,
    HungDisk,
    HungDiskMaster,
    CutClients,
    FullDisk,
    FullDiskMaster,
    WallClock,
    RollingRestart,
    Wipe,
    /// This fault and the next occur only with `--zones`.
    LoseZone,
    HungZone,
}

impl Kind {
    pub const ALL: [Kind; 18] = [
        Kind::Kill,
        Kind::KillMaster,
        Kind::KillAll,
        Kind::Pause,
        Kind::PauseMaster,
        Kind::Isolate,
        Kind::IsolateMaster,
        Kind::OneWay,
        Kind::Bridge,
        Kind::LargePackets,
        Kind::HungDisk,
        Kind::HungDiskMaster,
        Kind::CutClients,
        Kind::FullDisk,
        Kind::FullDiskMaster,
        Kind::WallClock,
        Kind::RollingRestart,
        Kind::Wipe,
    ];

    /// Returns the name used in reports.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Kill => "kill a replica",
            Kind::KillMaster => "kill the master",
            Kind::KillAll => "kill all",
            Kind::Pause => "pause a replica",
            Kind::PauseMaster => "pause the master",
            Kind::Isolate => "isolate a replica",
            Kind::IsolateMaster => "isolate the master",
            Kind::OneWay => "one way",
            Kind::Bridge => "bridge",
            Kind::LargePackets => "large packets",
            Kind::HungDisk => "hung disk, a replica",
            Kind::HungDiskMaster => "hung disk, the master",
            Kind::HungZone => "hung disks in a zone",
            Kind::CutClients => "cut clients off",
            Kind::FullDisk => "full disk, a replica",
            Kind::FullDiskMaster => "full disk, the master",
            Kind::WallClock => "wall clock jumps",
            Kind::RollingRestart => "rolling restart",
            Kind::Wipe => "wipe",
            Kind::LoseZone => "lose a zone",
        }
    }

    /// Returns the name used by `--only`. For example, "kill the master" becomes `kill-master`.
    pub fn option(self) -> String {
        self.name().replace(',', "").replace(" the ", "-").replace(" a ", "-").replace(' ', "-")
    }

    /// Returns whether the program under test supports the fault.
    pub fn is_available(self) -> bool {
        let hangs = matches!(self, Kind::HungDisk | Kind::HungDiskMaster | Kind::HungZone);
        !hangs || test_support::program() == test_support::planted_program()
    }

    /// Returns whether the fault affects every node. Other faults normally spare a majority.
    fn is_for_all(self) -> bool {
        matches!(self, Kind::KillAll | Kind::RollingRestart)
    }

    /// Returns whether the fault acts on processes or disks. Two such faults must not affect the
    /// same node at once.
    fn reserves_nodes(self) -> bool {
        !matches!(
            self,
            Kind::Isolate
                | Kind::IsolateMaster
                | Kind::OneWay
                | Kind::Bridge
                | Kind::LargePackets
                | Kind::CutClients
                | Kind::WallClock
                | Kind::LoseZone
        )
    }
}

/// An action or a wait in a fault's script.
#[derive(Clone, Debug)]
pub enum Step {
    Kill(usize),
    Terminate(usize),
    AwaitExit(usize),
    /// Starts a node, unless it is already running.
    Start(usize),
    Pause(usize),
    Resume(usize),
    Cut(Vec<Link>),
    Restore(Vec<Link>),
    /// Makes these links drop large packets, or carry them again.
    DropLarge(Vec<Link>, bool),
    /// Makes a node's disk hang, or work again.
    Hang(usize, bool),
    /// Fills a node's disk until this many bytes are free.
    Fill(usize, u64),
    Free(usize),
    /// Sets the offset of a node's wall clock, in milliseconds.
    SetWall(usize, i64),
    /// Removes a node's data.
    Wipe(usize),
    /// Allows other faults to target this node before this fault has ended.
    Release(usize),
    /// Waits until a node is voting and up to date. Restarts it if it stopped because its disk was
    /// full.
    AwaitCurrent(usize),
    /// Waits until a write is acknowledged, which must happen while the fault lasts, unless another
    /// fault overlaps it.
    AwaitWrite,
    /// Waits until the master requires every zone again.
    AwaitAllZones,
    /// Marks the end of the fault in the timeline. The remaining steps are recovery.
    Over,
    /// Waits for the duration of the fault, or until all faults are ended early.
    Wait(Duration),
    /// Waits for the fault's effects to appear. Unlike `Wait`, this continues even if all faults
    /// are ended early.
    Settle(Duration),
}

/// A fault that is ready to be injected.
pub struct Script {
    pub kind: Kind,
    /// The description for the timeline.
    pub text: String,
    /// The nodes that this fault reserves. No other process or disk fault may target them.
    pub reserved: Vec<usize>,
    /// The nodes that the fault impairs. They are a minority, unless the fault affects all nodes.
    pub disturbed: Vec<usize>,
    /// The nodes on whose timelines the HTML report shows the fault.
    pub shown_on: Vec<usize>,
    pub steps: VecDeque<Step>,
}

/// The cluster state on which the choice of a fault's target depends.
pub struct Situation {
    /// The number of machines, including the spare one.
    pub machines: usize,
    /// The machines that are members. Only they are targets.
    pub members: Vec<usize>,
    /// The members in each zone that has data.
    pub zones: Vec<Vec<usize>>,
    pub master: usize,
    /// The nodes that active faults have reserved, so that other faults do not target them.
    pub reserved: Vec<usize>,
    pub disturbed: Vec<usize>,
    /// The nodes that were wiped and are not yet known to be voting again.
    pub wiped: Vec<usize>,
}

impl Situation {
    fn other_machines(&self, victim: usize) -> impl Iterator<Item = usize> {
        (0..self.machines).filter(move |member_id| *member_id != victim)
    }

    fn other_member(&self, than: usize, rng: &mut Rng) -> usize {
        let others: Vec<usize> = self.members.iter().copied().filter(|it| *it != than).collect();
        others[rng.usize(..others.len())]
    }
}

/// How long to wait after freeing a full disk. By then, a node that exits because of the full disk
/// has exited, and its earlier status reports have expired.
const DISK_SETTLES: Duration = Duration::from_secs(3);
/// The free space that a lasting fault leaves. It is below the reserve, but lets the node run on.
pub const NEARLY_FULL_BYTES: u64 = DISK_RESERVE_BYTES * 3 / 4;
/// On average, one fault in this many is allowed to impair a majority of the nodes.
const BEYOND_A_MINORITY_IN: u8 = 10;

fn seconds(rng: &mut Rng, from: f64, to: f64) -> Duration {
    Duration::from_secs_f64(from + (to - from) * rng.f64())
}

fn name(member_id: usize) -> String {
    format!("n{}", member_id + 1)
}

/// Returns a fault that spares the witness and a majority, and that only the caller ends. No other
/// fault may be active.
pub fn lasting(kind: Kind, now: &Situation, rng: &mut Rng) -> Script {
    let has_data = |victim: &usize| now.zones.is_empty() || now.zones.concat().contains(victim);
    let mut scripts = std::iter::repeat_with(|| script(kind, now, rng)).flatten();
    let mut script = scripts.find(|it| it.disturbed.iter().all(has_data)).expect("it never ends");
    for step in &mut script.steps {
        match step {
            Step::Wait(time) => *time = Duration::MAX,
            Step::Fill(_, left_bytes) => *left_bytes = NEARLY_FULL_BYTES,
            _ => {}
        }
    }
    let names: Vec<String> = script.disturbed.iter().map(|victim| name(*victim)).collect();
    script.text = format!("{}, until the operator is done", names.join(" and "));
    script
}

/// Returns the steps that inject and then undo a fault of type `kind`, or `None` if such a fault
/// cannot be injected now.
pub fn script(kind: Kind, now: &Situation, rng: &mut Rng) -> Option<Script> {
    let beyond = rng.u8(..BEYOND_A_MINORITY_IN) == 0;
    let victims: Vec<usize> = match kind {
        Kind::KillMaster | Kind::PauseMaster | Kind::IsolateMaster | Kind::FullDiskMaster => {
            vec![now.master]
        }
        Kind::CutClients | Kind::LargePackets | Kind::HungDiskMaster => vec![now.master],
        Kind::LoseZone | Kind::HungZone if !now.disturbed.is_empty() => return None,
        Kind::LoseZone | Kind::HungZone => now.zones[rng.usize(..now.zones.len())].clone(),
        Kind::KillAll | Kind::RollingRestart => now.members.clone(),
        Kind::OneWay | Kind::WallClock | Kind::Wipe => {
            vec![now.members[rng.usize(..now.members.len())]]
        }
        _ => vec![now.other_member(now.master, rng)],
    };
    let mut script = script_for(kind, &victims, now, rng);
    script.reserved = if kind.reserves_nodes() { victims } else { Vec::new() };
    if script.reserved.iter().any(|member_id| now.reserved.contains(member_id)) {
        return None;
    }
    let minority = (now.members.len() - 1) / 2;
    let together = |more: &[usize], old: &[usize]| {
        let mut all = [more, old].concat();
        all.sort_unstable();
        all.dedup();
        all.len()
    };
    if kind == Kind::Wipe && together(&script.reserved, &now.wiped) > minority {
        return None;
    }
    let disturbed = together(&script.disturbed, &now.disturbed);
    let allowed = kind.is_for_all() || beyond || disturbed <= minority;
    allowed.then_some(script)
}

fn script_for(kind: Kind, victims: &[usize], now: &Situation, rng: &mut Rng) -> Script {
    let victim = victims[0];
    let target = name(victim);
    let longer_than_a_lease = (LEASE_MS as f64 / 1000.0 * 1.3, 4.0);
    let mut disturbed = vec![victim];
    let mut shown_on = victims.to_vec();
    let (text, steps): (String, Vec<Step>) = match kind {
        Kind::Kill | Kind::KillMaster => {
            let down = seconds(rng, 0.1, 5.0);
            let steps = vec![Step::Kill(victim), Step::Wait(down), Step::Start(victim)];
            (format!("kill -9 of {target}, down for {:.1} s", down.as_secs_f64()), steps)
        }
        Kind::KillAll => {
            let mut steps: Vec<Step> =
                victims.iter().map(|member_id| Step::Kill(*member_id)).collect();
            let mut order = victims.to_vec();
            rng.shuffle(&mut order);
            for member_id in &order {
                steps.push(Step::Wait(seconds(rng, 0.0, 1.0)));
                steps.push(Step::Start(*member_id));
            }
            disturbed = victims.to_vec();
            ("kill -9 of all nodes".to_string(), steps)
        }
        Kind::Pause | Kind::PauseMaster => {
            let stopped = seconds(rng, longer_than_a_lease.0, longer_than_a_lease.1);
            let steps = vec![Step::Pause(victim), Step::Wait(stopped), Step::Resume(victim)];
            (format!("SIGSTOP of {target} for {:.1} s", stopped.as_secs_f64()), steps)
        }
        Kind::Isolate | Kind::IsolateMaster => {
            let with_clients = rng.bool();
            let mut links: Vec<Link> = now
                .other_machines(victim)
                .flat_map(|member_id| both_ways(Endpoint::Node(victim), Endpoint::Node(member_id)))
                .collect();
            if with_clients {
                links.extend(both_ways(Endpoint::Node(victim), Endpoint::Clients));
            }
            let others = if with_clients { "peers and clients" } else { "peers" };
            cut(format!("{target} is isolated from {others}"), links, seconds(rng, 1.0, 6.0))
        }
        Kind::OneWay => {
            let others = now.other_machines(victim).map(Endpoint::Node);
            let me = Endpoint::Node(victim);
            let (text, links): (String, Vec<Link>) = match rng.u8(..3) {
                0 => (
                    format!("all peer traffic to {target} is dropped"),
                    others.map(|end| (end, me)).collect(),
                ),
                1 => (
                    format!("all peer traffic from {target} is dropped"),
                    others.map(|end| (me, end)).collect(),
                ),
                _ => {
                    let other = now.other_member(victim, rng);
                    let link = (me, Endpoint::Node(other));
                    (format!("traffic from {target} to {} is dropped", name(other)), vec![link])
                }
            };
            partial(text, vec![Step::Cut(links.clone())], vec![Step::Restore(links)], rng)
        }
        Kind::Bridge => {
            // The master may be the other end of the cut link, or a node that still reaches both
            // ends.
            let other = now.other_member(victim, rng);
            shown_on.push(other);
            let links = both_ways(Endpoint::Node(victim), Endpoint::Node(other)).to_vec();
            let text = format!("{target} and {} cannot reach each other", name(other));
            partial(text, vec![Step::Cut(links.clone())], vec![Step::Restore(links)], rng)
        }
        Kind::LargePackets => {
            let others = now.other_machines(victim);
            let links: Vec<Link> =
                others.map(|other| (Endpoint::Node(victim), Endpoint::Node(other))).collect();
            let steps = |drops| vec![Step::DropLarge(links.clone(), drops)];
            partial(
                format!("large packets from {target} are dropped"),
                steps(true),
                steps(false),
                rng,
            )
        }
        Kind::HungDisk | Kind::HungDiskMaster | Kind::HungZone => {
            let steps = |hangs| victims.iter().map(|victim| Step::Hang(*victim, hangs)).collect();
            let names: Vec<String> = victims.iter().map(|victim| name(*victim)).collect();
            disturbed = victims.to_vec();
            let mut end: Vec<Step> = steps(false);
            end.extend([Step::Over, Step::AwaitAllZones].into_iter().filter(|_| victims.len() > 1));
            partial(format!("the disk hangs on {}", names.join(" and ")), steps(true), end, rng)
        }
        Kind::CutClients => {
            let links = both_ways(Endpoint::Node(victim), Endpoint::Clients).to_vec();
            cut(format!("clients cannot reach {target}"), links, seconds(rng, 0.5, 3.0))
        }
        Kind::FullDisk | Kind::FullDiskMaster => {
            let left_bytes = if rng.bool() { 0 } else { rng.u64(..DISK_RESERVE_BYTES) };
            let time = seconds(rng, 1.5, 5.0);
            let steps = vec![
                Step::Fill(victim, left_bytes),
                Step::Wait(time),
                Step::Free(victim),
                Step::Over,
                Step::Settle(DISK_SETTLES),
                Step::AwaitCurrent(victim),
            ];
            let left = left_bytes >> 20;
            let text =
                format!("{target} has {left} MiB of disk left, for {:.1} s", time.as_secs_f64());
            (text, steps)
        }
        Kind::WallClock => {
            let scale_ms = [300, 5_000, 60_000, 3_600_000, 86_400_000][rng.usize(..5)];
            let offset_ms = if rng.u8(..4) == 0 { 0 } else { rng.i64(-scale_ms..=scale_ms) };
            let text = match offset_ms {
                0 => format!("the wall clock of {target} is correct"),
                _ => format!("the wall clock of {target} is {:+.1} s off", offset_ms as f64 / 1e3),
            };
            disturbed = Vec::new();
            (text, vec![Step::SetWall(victim, offset_ms), Step::Wait(seconds(rng, 1.0, 3.0))])
        }
        Kind::RollingRestart => {
            let mut order = victims.to_vec();
            rng.shuffle(&mut order);
            let each = |member_id: usize| {
                [
                    Step::Terminate(member_id),
                    Step::AwaitExit(member_id),
                    Step::Start(member_id),
                    Step::AwaitCurrent(member_id),
                ]
            };
            let names: Vec<String> = order.iter().map(|member_id| name(*member_id)).collect();
            disturbed = Vec::new();
            let steps = order.into_iter().flat_map(each).collect();
            (format!("SIGTERM and restart of {}", names.join(", then ")), steps)
        }
        Kind::Wipe => {
            let down = seconds(rng, 0.1, 3.0);
            let steps = vec![
                Step::Kill(victim),
                Step::Wipe(victim),
                Step::Wait(down),
                Step::Start(victim),
                Step::Release(victim),
                Step::AwaitCurrent(victim),
            ];
            (format!("{target} loses its data directory"), steps)
        }
        Kind::LoseZone => {
            let others = || (0..now.machines).filter(|member_id| !victims.contains(member_id));
            let links: Vec<Link> = victims
                .iter()
                .flat_map(|victim| others().map(move |other| (*victim, other)))
                .flat_map(|(victim, other)| {
                    both_ways(Endpoint::Node(victim), Endpoint::Node(other))
                })
                .collect();
            let steps = vec![
                Step::Cut(links.clone()),
                // A write that was chosen before the cut must not count as the first one after it.
                Step::Settle(Duration::from_millis(2 * LEASE_MS)),
                Step::AwaitWrite,
                Step::Wait(seconds(rng, 0.5, 2.0)),
                Step::Restore(links),
                Step::Over,
                Step::AwaitAllZones,
            ];
            disturbed = victims.to_vec();
            let master = if victims.contains(&now.master) { "with" } else { "without" };
            (
                format!(
                    "the zone of {target} and {} is isolated, {master} the master",
                    name(victims[1])
                ),
                steps,
            )
        }
    };
    Script { kind, text, reserved: Vec::new(), disturbed, shown_on, steps: steps.into() }
}

/// Returns the script of a failure that leaves a working quorum, so that writes must continue during it.
fn partial(what: String, begin: Vec<Step>, end: Vec<Step>, rng: &mut Rng) -> (String, Vec<Step>) {
    // A write that was chosen before the failure must not count as the first one after it.
    let settle = Step::Settle(Duration::from_millis(2 * LEASE_MS));
    let during = vec![settle, Step::AwaitWrite, Step::Wait(seconds(rng, 0.0, 4.0))];
    (what, [begin, during, end].concat())
}

fn cut(what: String, links: Vec<Link>, time: Duration) -> (String, Vec<Step>) {
    let text = format!("{what}, for {:.1} s", time.as_secs_f64());
    (text, vec![Step::Cut(links.clone()), Step::Wait(time), Step::Restore(links)])
}
