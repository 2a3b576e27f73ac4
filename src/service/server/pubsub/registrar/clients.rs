//! How a client's subscriptions change, end, and continue on another connection.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::roster::Subscriber;
use super::{GRACE_US, Local, Registrar};
use crate::keyspace::subscribers::{
    Change, Edit, Group, Kind, Name, Span, TransactionChange, stored_name,
};
use crate::planted::{Fault, has_fault};
use crate::proxy::resumption::{Place, Position};
use crate::server::clients::mailbox::{Changing, Mailbox};
use crate::server::clients::state::ClientState;
use crate::server::pubsub::sequence::NotResumed;
use crate::server::pubsub::subscriptions::is_for_clients;

/// A proxy whose connection has broken opens another within this time.
const RECONNECT_US: u64 = 500_000;

const NOT_COUNTED: NotResumed =
    NotResumed::Inexact("the cluster has not counted it all the time since then");

/// Whether a client's changes have taken effect.
pub(in crate::server) enum Confirmation {
    Done,
    /// The client is woken when they have.
    Pending,
    /// The connection must end without a reply.
    Failed,
}

/// Why a session has ended.
pub(in crate::server) enum Departure {
    /// The client has gone.
    Final,
    /// The connection to its proxy has ended without a reason.
    Unexplained,
    /// Its proxy will bring it back.
    Temporary,
}

fn edit_of(group: Group, subscribes: bool) -> Edit {
    match (subscribes, group) {
        (true, _) => Edit::Add,
        (false, Group::Node(_)) => Edit::Delete,
        (false, Group::Proxies) => Edit::End,
    }
}

impl Registrar {
    /// Returns a client's group and its id there. The ids of direct clients begin again at each start.
    fn id_of(&self, client: u64, mailbox: &Mailbox) -> (Group, u64) {
        match mailbox.is_resumable() {
            true => (Group::Proxies, client),
            false => (Group::Node(self.own_id), client.wrapping_add(self.seed)),
        }
    }

    /// Returns whether a client has or had subscriptions in the table.
    pub fn knows(&self, client: &ClientState) -> bool {
        let (group, id) = self.id_of(client.id(), client.mailbox());
        self.rosters.get(&group).is_some_and(|it| it.subscribers.contains_key(&id))
    }

    /// Reports subscriptions that a client already has.
    pub(super) fn add_missing(&mut self, client: u64, mailbox: &Arc<Mailbox>, names: Vec<Name>) {
        let (group, id) = self.id_of(client, mailbox);
        let roster = self.roster(group);
        for name in names.into_iter().filter(|it| is_for_clients(it.0, &it.1)) {
            let new = || Subscriber::new(client, mailbox);
            let missing = roster.count_queued(id) + 1;
            roster.subscribers.entry(id).or_insert_with(new).missing = missing;
            roster.push(id, name, Edit::Add);
        }
    }

    /// Begins or ends a subscription. If that needs the log, the mailbox is [`Changing`] afterwards, and
    /// the session must hold its replies until [`Registrar::confirm`] succeeds.
    pub fn change(
        &mut self,
        local: Local,
        client: &ClientState,
        (kind, name): (Kind, &[u8]),
        subscribes: bool,
    ) {
        let (client, mailbox) = (client.id(), client.mailbox_for_subscribing());
        if !self.needs_log(mailbox, kind, name) {
            return match subscribes {
                true => local.subscriptions().subscribe(kind, name, client, mailbox),
                false => local.subscriptions().unsubscribe(kind, name, client, mailbox),
            };
        }
        if mailbox.has(kind, name) == subscribes {
            return;
        }
        let is_first = mailbox.changing().is_none();
        mailbox.begin_change(if subscribes {
            Changing::Subscribing
        } else {
            Changing::Unsubscribing
        });
        if mailbox.is_cut_off() {
            return;
        }
        let name = (kind, Bytes::copy_from_slice(name));
        if subscribes {
            mailbox.add(kind, name.1.clone());
        } else if mailbox.remove(kind, &name.1) && has_fault(Fault::UnsubscribedBeforeLog) {
            local.subscriptions().set_listening(&name, client, mailbox, false);
        }
        let (group, id) = self.id_of(client, mailbox);
        let roster = self.roster(group);
        let subscriber =
            roster.subscribers.entry(id).or_insert_with(|| Subscriber::new(client, mailbox));
        let mut outdated =
            if is_first { std::mem::take(&mut subscriber.ended) } else { Vec::new() };
        outdated.retain(|it| !subscriber.unclaimed.contains_key(it));
        let edit = edit_of(group, subscribes);
        if edit == Edit::End {
            subscriber.ended.push(name.clone());
        }
        if !subscriber.claim(&name) {
            roster.push(id, name, edit);
        } else if subscriber.unclaimed.is_empty() {
            roster.deadlines_us.remove(&id);
            mailbox.withhold(false);
            if !subscribes && !roster.has_queued(id) {
                // The index forgets a resumable subscriber only once its mailbox has no name.
                local.subscriptions().set_listening(&name, client, mailbox, false);
            }
        }
        for name in outdated.into_iter().filter(|it| !mailbox.has(it.0, &it.1)) {
            roster.push(id, name, Edit::Delete);
        }
    }

    /// Returns a change as a logged transaction holds it, if it belongs there. [`Registrar::change`] must
    /// follow once that transaction is applied.
    pub fn prepare_change(
        &mut self,
        client: &ClientState,
        name: Name,
        subscribes: bool,
    ) -> Option<TransactionChange> {
        let (client, mailbox) = (client.id(), client.mailbox_for_subscribing());
        if !self.is_counting() || !self.needs_log(mailbox, name.0, &name.1) {
            return None;
        }
        let (group, id) = self.id_of(client, mailbox);
        self.roster(group)
            .subscribers
            .entry(id)
            .or_insert_with(|| Subscriber::new(client, mailbox));
        let change = Change { subscriber: id, name, edit: edit_of(group, subscribes) };
        Some(TransactionChange { group, change })
    }

    /// Logs a change before a replica runs its transaction. The client's messages wait until
    /// [`Registrar::change`] claims it, and the client is closed if that does not happen. Returns whether
    /// the change is new.
    pub fn change_ahead(
        &mut self,
        client: &ClientState,
        (kind, name): (Kind, &[u8]),
        subscribes: bool,
    ) -> bool {
        let (client, mailbox, now_us) =
            (client.id(), client.mailbox_for_subscribing(), self.now_us);
        if !self.needs_log(mailbox, kind, name)
            || mailbox.has(kind, name) == subscribes
            || mailbox.is_cut_off()
        {
            return false;
        }
        let (group, id) = self.id_of(client, mailbox);
        let (roster, name) = (self.roster(group), (kind, Bytes::copy_from_slice(name)));
        roster.deadlines_us.insert(id, now_us + GRACE_US);
        mailbox.withhold(true);
        let subscriber =
            roster.subscribers.entry(id).or_insert_with(|| Subscriber::new(client, mailbox));
        let is_new = subscriber.unclaimed.insert(name.clone(), 1).is_none();
        if is_new {
            roster.push(id, name, edit_of(group, subscribes));
        }
        is_new
    }

    fn needs_log(&self, mailbox: &Mailbox, kind: Kind, name: &[u8]) -> bool {
        self.summary.is_some() && !mailbox.is_exempt() && is_for_clients(kind, name)
    }

    /// Sends a client's changes to the log, and returns whether they have taken effect.
    pub fn confirm(&mut self, local: Local, client: &ClientState) -> Confirmation {
        self.advance(local);
        let (group, id) = self.id_of(client.id(), client.mailbox());
        if client.mailbox().is_cut_off() {
            Confirmation::Failed
        } else if self.roster(group).has_queued(id) && !has_fault(Fault::SubscriptionConfirmedEarly)
        {
            Confirmation::Pending
        } else {
            Confirmation::Done
        }
    }

    /// Ends the subscriptions of a session that has ended.
    pub fn leave(&mut self, local: Local, client: &ClientState, departure: Departure) {
        let (client, mailbox, now_us) = (client.id(), client.mailbox(), self.now_us);
        local.subscriptions().unsubscribe_all(client, mailbox);
        let (group, id) = self.id_of(client, mailbox);
        let Some(roster) = self.rosters.get_mut(&group) else { return };
        let own = roster.subscribers.get_mut(&id).filter(|it| Arc::ptr_eq(&it.mailbox, mailbox));
        let Some(subscriber) = own else { return };
        (subscriber.is_absent, subscriber.missing) = (true, 0);
        for name in &subscriber.rows {
            local.subscriptions().set_listening(name, client, mailbox, false);
        }
        match (group, departure) {
            (Group::Proxies, Departure::Unexplained) => {
                roster.deadlines_us.insert(id, now_us + RECONNECT_US);
            }
            (Group::Proxies, Departure::Temporary) => {
                roster.deadlines_us.insert(id, now_us + GRACE_US);
            }
            _ => roster.remove(local, id, Edit::Delete),
        }
        self.advance(local);
    }

    /// Takes over a client of a proxy of 0.3.0, which cannot say what a subscriber has missed.
    pub fn resume_without_position(&mut self, client: &ClientState) -> Result<(), NotResumed> {
        let mailbox = client.mailbox();
        mailbox.end_resumable();
        if self.is_counting() && client.is_subscribed() {
            return Err(NotResumed::Inexact("its proxy runs 0.3.0"));
        }
        mailbox.set_exempt(false);
        if self.summary.is_some() {
            self.add_missing(client.id(), mailbox, mailbox.all_names());
        }
        Ok(())
    }

    /// Takes over a proxy's client with its rows, and gives it the messages for which it was counted.
    pub(in crate::server::pubsub) fn resume(
        &mut self,
        local: Local,
        client: &ClientState,
        user: &[u8],
        from: Option<Position>,
        subscribing_since: Option<u64>,
    ) -> Result<(), NotResumed> {
        let (id, mailbox, start) = (client.id(), client.mailbox(), local.sequence.start());
        let spans = self.read_spans(local, id)?;
        if let Some(since) = subscribing_since.filter(|_| self.is_counting())
            && since < local.links.read(|it| it.abandoned_at()).ok_or(NotResumed::Behind)?
        {
            return Err(NotResumed::Inexact("its unconfirmed SUBSCRIBE may have been counted"));
        }
        if spans.is_empty() && !client.is_subscribed() {
            mailbox.begin_resumable(start);
            mailbox.set_exempt(false);
            return Ok(());
        }
        if self.has_counted_alone && spans.is_empty() {
            // With the table, its next subscriptions survive a reconnection.
            self.open_table(local);
            return Err(NOT_COUNTED);
        }
        let mailbox = client.mailbox_for_subscribing();
        let counts_after = self.summary.as_ref().and_then(|it| it.counts_after);
        let Comparison { subscriber, toggled, missing } =
            compare(client, spans, from, counts_after)?;
        let first = toggled.first().map(|(index, _)| *index);
        let at = |entry| Position { entry, direct: Place::of_entry(entry), ..start };
        let from = from.or(first.map(at)).unwrap_or(start);
        if let Err(error) = local.sequence.resume((id, mailbox), user, from, &toggled) {
            toggled
                .iter()
                .for_each(|it| local.subscriptions().set_listening(&it.1, id, mailbox, false));
            return Err(error);
        }
        mailbox.set_exempt(false);
        self.follow_master(local);
        let now_us = self.now_us;
        self.leadership.iter_mut().for_each(|it| it.returned_us = now_us);
        if self.summary.is_some() {
            // No message may precede the reply to its SUBSCRIBE.
            mailbox.withhold(toggled.iter().any(|(_, it)| !mailbox.has(it.0, &it.1)));
            let roster = self.roster(Group::Proxies);
            roster.subscribers.insert(id, subscriber);
            roster.deadlines_us.remove(&id);
            roster.deadlines_us.extend(first.map(|_| (id, now_us + GRACE_US)));
            self.add_missing(id, mailbox, missing);
        }
        Ok(())
    }

    /// Returns the rows of a proxy's client, once its last connection's changes have taken effect.
    fn read_spans(&mut self, local: Local, id: u64) -> Result<BTreeMap<Name, Span>, NotResumed> {
        let Some(roster) = self.rosters.get_mut(&Group::Proxies) else {
            return Ok(BTreeMap::new());
        };
        if roster.has_queued(id) {
            return Err(NotResumed::Behind);
        }
        let spans =
            local.links.read(|it| it.spans(Group::Proxies, id)).ok_or(NotResumed::Behind)?;
        if spans.is_empty() {
            roster.subscribers.remove(&id);
            roster.deadlines_us.remove(&id);
        }
        Ok(spans)
    }
}

/// How the subscriptions that a proxy has restored differ from the client's rows.
struct Comparison {
    subscriber: Subscriber,
    /// The logged changes whose replies the proxy lacks, in order, with their log indexes.
    toggled: Vec<(u64, Name)>,
    /// The subscriptions without rows.
    missing: Vec<Name>,
}

fn compare(
    client: &ClientState,
    mut spans: BTreeMap<Name, Span>,
    from: Option<Position>,
    counts_after: Option<u64>,
) -> Result<Comparison, NotResumed> {
    let mut subscriber = Subscriber::new(client.id(), client.mailbox());
    let (mut toggled, mut missing) = (Vec::new(), Vec::new());
    let counts_after = counts_after.filter(|_| !has_fault(Fault::ReturningSubscriberNotCounted));
    let needed_after = counts_after.map(|index| index.max(from.map_or(0, |it| it.entry)));
    for name in client.mailbox().all_names().into_iter().filter(|it| is_for_clients(it.0, &it.1)) {
        match spans.remove(&stored_name(&name)) {
            Some(span) if needed_after.is_none_or(|index| span.after <= index) => {
                toggled.extend(span.last.map(|index| (index, name.clone())));
                subscriber.rows.insert(name);
            }
            None if counts_after.is_none() => missing.push(name),
            _ => return Err(NOT_COUNTED),
        }
    }
    let has_ended_any = !toggled.is_empty();
    for (name, span) in spans {
        match span.last {
            Some(_) => subscriber.ended.push(name.clone()),
            // The messages would have to precede one reply and follow another.
            None if has_ended_any => return Err(NOT_COUNTED),
            None => toggled.push((span.after, name.clone())),
        }
        subscriber.rows.insert(name);
    }
    toggled.sort_unstable();
    subscriber.unclaimed = toggled.iter().map(|(_, name)| (name.clone(), 1)).collect();
    Ok(Comparison { subscriber, toggled, missing })
}
