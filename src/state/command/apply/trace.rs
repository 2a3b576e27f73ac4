//! Tries a log entry out, and reports what each of its writes changes. Only tools do that.

use std::cell::RefCell;
use std::sync::Arc;

use bytes::Bytes;
use resp::Reply;

use super::{
    ApplyError, Applying, Ending, Extras, Mode, Observer, Progress, Replies, apply_batch_traced,
};
use crate::command::batch::{Batch, BatchError, Item};
use crate::command::logged_writes::WritePosition;
use crate::command::scripting::trace::{self as script_calls, Calls};
use crate::command::users::UserTable;
use crate::keyspace::{Baseline, Difference, Keyspace, TracedRows};
use crate::store::Store;

/// A point in the work on a client's item. Evictions and background work lie outside of any item.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Boundary {
    Start,
    /// A command of a transaction has ended. A later one may still roll it back.
    Command,
    /// The item has run, and is kept.
    Kept,
    /// The item is rolled back, or has not run.
    Dropped,
}

impl Boundary {
    #[inline]
    pub(super) fn after(item: &Item, ending: &Ending) -> Boundary {
        match (item, ending) {
            (Item::Transaction { .. }, Ending::Applied(Reply::NullArray)) => Boundary::Dropped,
            (_, Ending::Applied(_)) => Boundary::Kept,
            _ => Boundary::Dropped,
        }
    }
}

pub(super) type Tracer<'a> = Option<&'a dyn Fn(&Keyspace, Boundary, WritePosition)>;

impl Applying<'_> {
    #[inline]
    pub(super) fn trace(&mut self, boundary: Boundary) {
        if let Some(tracer) = self.tracer
            && self.keyspace.effects().item.is_some()
        {
            tracer(
                &self.keyspace,
                boundary,
                WritePosition { item: self.position, call: self.part },
            );
        }
    }
}

/// Runs `batch`, the payload of the entry that `store` would apply next, and discards its changes.
/// `users` must be the users in `store`, and become those after the entry.
///
/// `visit` is called after each item of a client. If `splits_transactions` is set, it is also called
/// after each command of a transaction that is kept, for which the entry runs twice.
pub fn trace_batch<E: From<ApplyError>>(
    batch: &Bytes,
    store: &Store,
    users: &mut Arc<UserTable>,
    splits_transactions: bool,
    visit: &mut dyn FnMut(WritePosition, &Difference) -> Result<(), E>,
) -> Result<(), E> {
    trace(batch, store, users, splits_transactions, &|_| (), &mut |position, _, difference| {
        visit(position, difference)
    })
}

/// Is called with the position of an item, the commands that it has run, and its changes.
type VisitItem<'a, E> = &'a mut dyn FnMut(usize, &Calls, &Difference) -> Result<(), E>;
type Visit<'a, E> = &'a mut dyn FnMut(WritePosition, Boundary, &Difference) -> Result<(), E>;

/// Like [`trace_batch`] for whole items. The commands of an item are followed by those of its scripts.
pub fn trace_items<E: From<ApplyError> + From<BatchError>>(
    batch: &Bytes,
    store: &Store,
    users: &mut Arc<UserTable>,
    visit: VisitItem<E>,
) -> Result<(), E> {
    let (mut reader, mut items) = (Batch::open(batch)?, Vec::new());
    while let Some(item) = reader.next_item()? {
        let calls = match item {
            Item::Command(call) => vec![call],
            Item::Transaction { calls, .. } => calls,
            _ => Vec::new(),
        };
        let calls: Calls = calls.into_iter().map(|call| (call.db, call.args)).collect();
        items.push((calls, reader.once().is_some()));
        reader.take_round();
    }
    let of_scripts = RefCell::new(Calls::new());
    let on_script = |begins: bool| match begins {
        true => script_calls::begin(),
        false => of_scripts.borrow_mut().extend(script_calls::end()),
    };
    trace(batch, store, users, false, &on_script, &mut |position, boundary, difference| {
        let item = items.get_mut(position.item).map(std::mem::take);
        let (mut calls, runs_once) = item.unwrap_or_default();
        calls.extend(of_scripts.take());
        // The first run of an AK.ONCE stores its reply, and a retry writes nothing.
        if boundary == Boundary::Dropped || runs_once && !difference.has_rows() {
            calls.clear();
        }
        visit(position.item, &calls, difference)
    })
}

fn trace<E: From<ApplyError>>(
    batch: &Bytes,
    store: &Store,
    users: &mut Arc<UserTable>,
    splits_transactions: bool,
    on_script: &dyn Fn(bool),
    visit: Visit<E>,
) -> Result<(), E> {
    let (index, baseline) = (store.applied() + 1, RefCell::<Baseline>::default());
    let run = |tracer: Tracer| {
        let mut rows = TracedRows { rows: &mut store.entry(), baseline: &baseline };
        let mode = Mode { undo_each_command: true, ..Mode::read(&rows, Replies::Unwanted)? };
        let observer = Observer {
            on_script: &|call| on_script(call.is_some()),
            progress: &Progress::default(),
        };
        apply_batch_traced(
            index,
            batch,
            &mut rows,
            mode,
            users,
            observer,
            Extras { tracer, debts: None },
        )
    };
    let outcomes = if splits_transactions { run(None)?.outcomes } else { Vec::new() };
    let is_split =
        |item: usize| outcomes.get(item).is_some_and(|it| matches!(it.ending, Ending::Applied(_)));
    let (visit, failure) = (RefCell::new(visit), RefCell::new(None));
    let effects = run(Some(&|keyspace: &Keyspace,
                             boundary: Boundary,
                             position: WritePosition| {
        if failure.borrow().is_some() || boundary == Boundary::Command && !is_split(position.item) {
            return;
        }
        let next =
            matches!(boundary, Boundary::Start | Boundary::Command).then(|| Baseline::of(keyspace));
        let ended = baseline.replace(next.unwrap_or_default());
        if boundary != Boundary::Start {
            let difference = ended.compare(keyspace).map_err(|it| E::from(ApplyError::Store(it)));
            failure.replace(
                difference.and_then(|it| (*visit.borrow_mut())(position, boundary, &it)).err(),
            );
        }
    }))?;
    if let Some(changed) = effects.users {
        *users = changed;
    }
    failure.into_inner().map_or(Ok(()), Err)
}
