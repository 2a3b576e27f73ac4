//! Running a script or a function: as an item of the log, or on a view.

use std::cell::RefCell;

use bytes::Bytes;
use resp::Reply;

use super::host::{FromLog, OnView, STEP_COST, Why};
use crate::command::limits::ENTRY_STEPS_MAX;
use crate::command::outcome::{Failure, Outcome};
use crate::keyspace::{Allowance, Budget, Exceeded, Keyspace, ScriptLimits, V2, View};
use crate::lua::{Engine, Limits, Program, Stop};

/// Instructions that a view allows for one step: so many of the quickest take as long.
const INSTRUCTIONS_OF_STEP: u64 = 200;

/// For EVAL_RO and FCALL_RO of what has flags, and not `no-writes`.
pub(super) const MAY_WRITE: &str =
    "ERR Can not execute a script with write flag using *_ro command.";

thread_local! {
    static ENGINE: RefCell<Option<Box<Engine>>> = const { RefCell::new(None) };
}

pub(super) fn with_engine<R>(run: impl FnOnce(&mut Engine) -> R) -> R {
    // The engine is out of its cell while it runs, so a panic drops it.
    let mut engine = ENGINE.take().unwrap_or_default();
    let result = run(&mut engine);
    ENGINE.set(Some(engine));
    result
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
    let whole = Limits::new(limits.instructions, limits.memory_bytes as usize);
    let seed = keyspace.next_script_seed();
    let first_step = admit(keyspace.budget(), job, limits);
    // What it wrote before an error of its own stays, as in Redis.
    let mut attempt = |engine: &mut Engine, of_lua| {
        keyspace.attempt(|keyspace| {
            let mut host = FromLog::new(keyspace, job.read_only, limits, seed);
            let ended = engine.run(job.program, job.keys, job.arguments, of_lua, &mut host);
            let ended = ended.map(|reply| (reply, engine.instructions_used()));
            ended.map_err(|stop| (stop, host.take_failure())).inspect(|_| host.finish())
        })
    };
    let ended = match with_engine(|engine| attempt(engine, whole.cautious())) {
        Err((Stop::Memory, None)) => attempt(&mut Engine::new(), whole),
        ended => ended,
    };
    if keyspace.is_at_least(V2) {
        charge(keyspace.budget(), first_step, ended.as_ref().ok().map(|(_, used)| *used));
    }
    match ended {
        Ok((reply, _)) => Ok(reply),
        Err((stop, None)) => Ok(exceeded(stop, limits)),
        Err((_, Some(Failure::Exceeded(Exceeded::Steps)))) => {
            Ok(exceeded(Stop::Instructions, limits))
        }
        Err((_, Some(Failure::Exceeded(Exceeded::ReplyBytes)))) => {
            Ok(exceeded(Stop::Memory, limits))
        }
        Err((_, Some(failure))) => Err(failure),
    }
}

/// Makes sure that a single script meets its own configurable limits before those of its item, and charges for
/// compiling it, whether this node has it cached or not. Returns the steps of the budget so far.
fn admit(budget: &Budget, job: &Job, limits: ScriptLimits) -> u64 {
    const TEXT_BYTES_OF_STEP: u64 = 256;
    let (Program::Script { text, .. } | Program::Function { library: text, .. }) = job.program;
    let bytes = limits.written_bytes + limits.written_bytes / 2;
    budget.raise_limits(2 * limits.instructions / STEP_COST, bytes);
    budget.spend(text.len() as u64 / TEXT_BYTES_OF_STEP);
    budget.steps()
}

/// Charges a script's instructions to its item, which bounds a transaction of many scripts. The instructions include
/// the steps of the script's commands, which the budget has already counted.
///
/// `instructions` is `None` for a script that was stopped. Its count can differ between nodes, so it is charged a
/// constant that ends the entry, and its item is rolled back.
fn charge(budget: &Budget, first_step: u64, instructions: Option<u64>) {
    if instructions.is_none() {
        budget.note_stopped_script();
    }
    let steps = instructions.map_or(ENTRY_STEPS_MAX, |instructions| instructions / STEP_COST);
    budget.spend(steps.saturating_sub(budget.steps() - first_step));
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

/// Runs it on a view; `None`: it is to write.
pub(super) fn run_on_view(view: &View, job: &Job) -> Result<Option<Reply>, Failure> {
    let steps = view.left().steps;
    let instructions = steps.saturating_mul(INSTRUCTIONS_OF_STEP);
    let allowed = view.script_limits()?;
    let limits = Limits::new(instructions.min(allowed.instructions), allowed.memory_bytes as usize);
    let is_brief = instructions < allowed.instructions;
    let limits = if is_brief { limits.brief() } else { limits };
    let mut host = OnView::new(view, job.read_only, allowed.written_bytes);
    let (ended, used) = with_engine(|engine| {
        let ended = engine.run(job.program, job.keys, job.arguments, limits, &mut host);
        (ended, engine.instructions_used())
    });
    // For the scripts behind it in a transaction.
    let steps = view.left().steps.min(steps.saturating_sub(used / INSTRUCTIONS_OF_STEP));
    view.allow(Allowance { steps, ..view.left() });
    if ended.is_err() {
        view.take_published();
    }
    match (ended, host.why()) {
        (Ok(reply), _) => Ok(Some(reply)),
        (Err(_), Some(Why::Writes)) => Ok(None),
        (Err(_), Some(Why::Failed(failure))) => Err(failure),
        (Err(stop), None) => {
            if stop == Stop::Instructions && is_brief {
                // It was the view's limit: more may be allowed on another thread.
                view.spend(u64::MAX)?;
            }
            Err(exceeded(stop, allowed).into())
        }
    }
}

/// Runs what is read-only.
pub(super) fn run_read_only(view: &View, job: &Job) -> Outcome {
    if let Some(budget) = view.item_budget() {
        return run_read_only_from_log(view, budget, job);
    }
    Ok(run_on_view(view, job)?.expect("the writes of a read-only script are refused"))
}

/// Runs a read-only script in a transaction that writes. Hitting a limit rolls that transaction back, so the outcome
/// must not depend on the state of this thread's engine; see [`Limits::cautious`].
fn run_read_only_from_log(view: &View, budget: &Budget, job: &Job) -> Outcome {
    let limits = view.script_limits()?;
    let whole = Limits::new(limits.instructions, limits.memory_bytes as usize);
    let first_step = admit(budget, job, limits);
    let (checkpoint, allowance) = (budget.checkpoint(), view.left());
    let attempt = |engine: &mut Engine, of_lua| {
        let mut host = OnView::new(view, true, limits.written_bytes);
        let ended = engine.run(job.program, job.keys, job.arguments, of_lua, &mut host);
        if ended.is_err() {
            budget.restore(&checkpoint);
            view.allow(allowance);
        }
        ended.map(|reply| (reply, engine.instructions_used())).map_err(|stop| (stop, host.why()))
    };
    let ended = match with_engine(|engine| attempt(engine, whole.cautious())) {
        Err((Stop::Memory, None)) => attempt(&mut Engine::new(), whole),
        ended => ended,
    };
    charge(budget, first_step, ended.as_ref().ok().map(|(_, used)| *used));
    match ended {
        Ok((reply, _)) => Ok(reply),
        Err((_, Some(Why::Failed(failure)))) => Err(failure),
        Err((stop, _)) => Ok(exceeded(stop, limits)),
    }
}
