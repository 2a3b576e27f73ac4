//! Running a script or a function: as an item of the log, or on a view.

use std::cell::RefCell;

use bytes::Bytes;
use resp::Reply;

use super::host::{FromLog, OnView, Why};
use crate::command::outcome::{Failure, Outcome};
use crate::keyspace::{Keyspace, ScriptLimits, View};
use crate::lua::{Engine, Limits, Program, Stop};

/// Of the memory that a script may use, the part that it may use in a state that others have used before. The whole
/// decides; the part only has to be reached by whatever reaches the whole, although the state has garbage of others in it
/// or collects it at another moment.
const MEMORY_PART: usize = 4;
/// Instructions for one step of an allowance, about as long.
const INSTRUCTIONS_OF_STEP: u64 = 200;

/// For EVAL_RO and FCALL_RO of what has flags, and not `no-writes`.
pub(super) const MAY_WRITE: &str =
    "ERR Can not execute a script with write flag using *_ro command.";

thread_local! {
    static ENGINE: RefCell<Option<Engine>> = const { RefCell::new(None) };
}

pub(super) fn with_engine<R>(run: impl FnOnce(&mut Engine) -> R) -> R {
    ENGINE.with(|engine| run(engine.borrow_mut().get_or_insert_with(Engine::new)))
}

/// A program with what it is called with.
pub(super) struct Job<'a> {
    pub program: Program<'a>,
    pub keys: &'a [Bytes],
    pub arguments: &'a [Bytes],
    pub read_only: bool,
}

pub(super) fn run_from_log(keyspace: &mut Keyspace, job: &Job) -> Outcome {
    let limits = keyspace.script_limits()?;
    let whole = of_lua(limits);
    let part = Limits { memory_bytes: whole.memory_bytes / MEMORY_PART, ..whole };
    let first = with_engine(|engine| attempt(engine, keyspace, job, part, limits.written_bytes))?;
    let ended = match first {
        Err(Stop::Memory) => {
            attempt(&mut Engine::new(), keyspace, job, whole, limits.written_bytes)?
        }
        ended => ended,
    };
    Ok(ended.unwrap_or_else(|stop| exceeded(stop, limits)))
}

fn of_lua(limits: ScriptLimits) -> Limits {
    Limits { instructions: limits.instructions, memory_bytes: limits.memory_bytes as usize }
}

fn exceeded(stop: Stop, limits: ScriptLimits) -> Reply {
    let ScriptLimits { instructions, memory_bytes, written_bytes } = limits;
    Reply::error(match stop {
        Stop::Instructions => format!(
            "ERR the script took more than {instructions} instructions (script-max-instructions); all of it was undone"
        ),
        Stop::Memory => format!(
            "ERR the script took more than {memory_bytes} bytes of memory (script-max-memory); all of it was undone"
        ),
        Stop::Host => format!(
            "ERR the script's commands wrote more than {written_bytes} bytes (script-max-written-bytes); all of it was undone"
        ),
    })
}

/// Runs it in a part of its own, which is undone if it does not end by itself. What it wrote before an error of its
/// own stays, as in Redis.
fn attempt(
    engine: &mut Engine,
    keyspace: &mut Keyspace,
    job: &Job,
    limits: Limits,
    written_bytes: u64,
) -> Result<Result<Reply, Stop>, Failure> {
    let database = keyspace.selected();
    keyspace.begin_part();
    let mut host = FromLog::new(keyspace, job.read_only, written_bytes);
    let ended = engine.run(job.program, job.keys, job.arguments, limits, &mut host);
    let failure = host.take_failure();
    match ended {
        Err(_) => keyspace.undo_part(),
        Ok(_) => keyspace.keep_part(),
    }
    keyspace.select(database);
    failure.map_or(Ok(ended), Err)
}

/// Runs it on a view; `None`: it is to write.
pub(super) fn run_on_view(view: &View, job: &Job) -> Result<Option<Reply>, Failure> {
    let instructions = view.left().steps.saturating_mul(INSTRUCTIONS_OF_STEP);
    let allowed = view.script_limits()?;
    let whole = of_lua(allowed);
    let limits = Limits { instructions: instructions.min(whole.instructions), ..whole };
    let mut host = OnView::new(view, job.read_only, allowed.written_bytes);
    let (ended, drew_random) = with_engine(|engine| {
        let ended = engine.run(job.program, job.keys, job.arguments, limits, &mut host);
        (ended, engine.drew_random())
    });
    if ended.is_err() {
        view.take_published();
    }
    match (ended, host.why()) {
        // The log draws anew. Were only those runs repeated that write, a write with chance p would have p squared.
        (Ok(reply), _) if drew_random && !job.read_only && !matches!(reply, Reply::Error(_)) => {
            Ok(None)
        }
        (Ok(reply), _) => Ok(Some(reply)),
        (Err(_), Some(Why::Writes)) => Ok(None),
        (Err(_), Some(Why::Failed(failure))) => Err(failure),
        (Err(stop), None) => {
            if stop == Stop::Instructions && limits.instructions < whole.instructions {
                // It was the view's limit: more may be allowed on another thread.
                view.spend(u64::MAX)?;
            }
            Err(exceeded(stop, allowed).into())
        }
    }
}

/// Runs what is read-only.
pub(super) fn run_read_only(view: &View, job: &Job) -> Outcome {
    Ok(run_on_view(view, job)?.expect("the writes of a read-only script are refused"))
}
