//! The clients that write as fast as they can. Each keeps its live data constant, and leaves another kind
//! of work to the background.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use fastrand::Rng;
use parking_lot::Mutex;
use resp::Reply;
use test_support::Client;

use crate::{REPLY_TIMEOUT, Run};

const SESSION_TTL: Duration = Duration::from_secs(2);
const SESSIONS_PER_ROUND: usize = 500;
/// The jobs in the queue whose elements are keys.
const QUEUED_JOBS: usize = 1000;
const DOCUMENTS: usize = 2000;
/// The rows of a report, which is deleted by its prefix and written again.
const REPORT_ROWS: usize = 2000;
/// The most keys that the loads other than the sessions have alive.
const OTHER_KEYS: usize = QUEUED_JOBS + DOCUMENTS + REPORT_ROWS + 2000;

/// Returns the pipeline of a load's round with this number.
type Round = fn(usize, &mut Rng) -> Vec<String>;

const LOADS: [(&str, Round); 8] = [
    ("sessions", sessions),
    ("sessions", sessions),
    ("fields", fields),
    ("queues", queues),
    ("job keys", job_keys),
    ("results", results),
    ("reports", reports),
    ("documents", documents),
];

fn sessions(_: usize, random: &mut Rng) -> Vec<String> {
    let ttl_ms = SESSION_TTL.as_millis();
    let set = |_| format!("SET session:{:x} {:0100} PX {ttl_ms}", random.u128(..), random.u64(..));
    (0..SESSIONS_PER_ROUND).map(set).collect()
}

fn fields(round: usize, random: &mut Rng) -> Vec<String> {
    let fields: String = (0..100).map(|_| format!(" {:x} 1", random.u64(..))).collect();
    vec![format!("HSETEX visitors:{} PX 2000 FIELDS 100{fields}", round % 4)]
}

fn queues(round: usize, _: &mut Rng) -> Vec<String> {
    let add = |it| [format!("RPUSH tasks {round}:{it:080}"), format!("XADD events * n {it:080}")];
    let mut commands: Vec<String> = (0..50).flat_map(add).collect();
    // A rare large trim leaves its rows to the background.
    if round.is_multiple_of(100) {
        commands.extend(["LTRIM tasks -1000 -1", "XTRIM events MAXLEN 1000"].map(String::from));
    }
    commands.push("LPOP tasks 10".to_owned());
    commands
}

fn job_keys(round: usize, _: &mut Rng) -> Vec<String> {
    let numbers = round * 100..(round + 1) * 100;
    let mut commands: Vec<String> =
        numbers.clone().map(|it| format!("SET job:{it:012} 1")).collect();
    commands.extend(
        numbers.filter_map(|it| Some(format!("DEL job:{:012}", it.checked_sub(QUEUED_JOBS)?))),
    );
    commands.push("AK.PREFIX job: LIMIT 1".to_owned());
    commands
}

fn results(round: usize, _: &mut Rng) -> Vec<String> {
    match round {
        0 => (0..5000).map(|it| format!("ZADD scores {it} player:{it:040}")).collect(),
        _ => vec!["COPY scores ranking REPLACE".to_owned(), "ZRANGE ranking 0 9".to_owned()],
    }
}

fn reports(round: usize, _: &mut Rng) -> Vec<String> {
    let (report, part) = (round / 4, round % 4);
    let rows = (0..REPORT_ROWS / 4).map(|it| format!(" report:{report}:{part}:{it} 1"));
    let deletion = (part == 0).then(|| "AK.DELPREFIX report:".to_owned());
    deletion.into_iter().chain([format!("MSET{}", rows.collect::<String>())]).collect()
}

fn documents(round: usize, random: &mut Rng) -> Vec<String> {
    if round == 0 {
        return vec!["FT.CREATE texts PREFIX 1 doc: SCHEMA body TEXT year NUMERIC".to_owned()];
    }
    let mut write = |_| {
        let body: Vec<String> = (0..12).map(|_| format!("w{}", random.u32(..3000))).collect();
        format!(
            "HSET doc:{} body {} year {}",
            random.usize(..DOCUMENTS),
            body.join(","),
            random.u8(..)
        )
    };
    let mut commands: Vec<String> = (0..5).map(&mut write).collect();
    commands.push(format!("FT.SEARCH texts w{} LIMIT 0 5", random.u32(..3000)));
    commands
}

/// What the writers have measured.
#[derive(Default)]
struct Measured {
    /// When each recent round of sessions was acknowledged.
    session_rounds: VecDeque<Instant>,
    /// The name of each load with the duration of its rounds since the last sample.
    rounds: Vec<(&'static str, Duration)>,
    /// The longest single write since the last fault began.
    longest_pause: Duration,
}

pub struct Writers {
    threads: Vec<JoinHandle<()>>,
    measured: Arc<Mutex<Measured>>,
}

/// Starts a client that writes one key every few milliseconds, and all loads if `has_loads`.
pub(crate) fn start(run: &Arc<Run>, has_loads: bool) -> Writers {
    let measured = Arc::<Mutex<Measured>>::default();
    let probe: Round = |_, _| {
        std::thread::sleep(Duration::from_millis(5));
        vec!["INCR probe".to_owned()]
    };
    let loads = LOADS.into_iter().filter(|_| has_loads).chain([("probe", probe)]);
    let threads = loads.zip(1..).map(|((name, round), seed)| {
        let (run, measured) = (run.clone(), measured.clone());
        std::thread::spawn(move || {
            if let Err(error) = write(&run, name, round, seed, &measured) {
                run.fail(format!("the client for {name} got {error}"));
            }
        })
    });
    Writers { threads: threads.collect(), measured }
}

fn write(
    run: &Run,
    name: &'static str,
    round: Round,
    seed: u64,
    measured: &Mutex<Measured>,
) -> std::io::Result<()> {
    let (mut client, mut random) =
        (Client::connect(&run.address, REPLY_TIMEOUT)?, Rng::with_seed(seed));
    for number in (0..).take_while(|_| !run.is_ending()) {
        let lines = round(number, &mut random);
        let commands: Vec<Vec<&str>> = lines.iter().map(|line| line.split(' ').collect()).collect();
        client.set_timeout(REPLY_TIMEOUT);
        let began = Instant::now();
        let replies = client.pipeline(&commands)?;
        // The count of a large range deletion is the one reply that a failover may lose.
        let is_error = |(command, reply): &(&Vec<&str>, &Reply)| matches!(reply, Reply::Error(text) if command[0] != "AK.DELPREFIX" || !text.starts_with("APPLIED"));
        if let Some((command, reply)) = commands.iter().zip(&replies).find(is_error) {
            return Err(std::io::Error::other(format!("{reply:?} for {}", command[0])));
        }
        let mut measured = measured.lock();
        measured.rounds.push((name, began.elapsed()));
        match name {
            "sessions" => measured.session_rounds.push_back(Instant::now()),
            "probe" if replies != [Reply::Integer(number as i64 + 1)] => {
                return Err(std::io::Error::other(format!(
                    "{replies:?} for increment {}",
                    number + 1
                )));
            }
            "probe" => measured.longest_pause = measured.longest_pause.max(began.elapsed()),
            _ => (),
        }
    }
    Ok(())
}

impl Writers {
    /// Returns about how many keys are alive.
    pub fn live_keys(&self) -> usize {
        let rounds = &mut self.measured.lock().session_rounds;
        while rounds.pop_front_if(|at| at.elapsed() > SESSION_TTL).is_some() {}
        rounds.len() * SESSIONS_PER_ROUND + OTHER_KEYS
    }

    /// Takes the durations of the rounds since the last call.
    pub fn take_rounds(&self) -> Vec<(&'static str, Duration)> {
        std::mem::take(&mut self.measured.lock().rounds)
    }

    pub fn take_longest_pause(&self) -> Duration {
        std::mem::take(&mut self.measured.lock().longest_pause)
    }

    pub fn join(self) {
        self.threads.into_iter().for_each(|thread| thread.join().expect("a writer has panicked"));
    }
}
