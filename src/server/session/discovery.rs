//! CLUSTER, SENTINEL and FAILOVER.

use bytes::Bytes;
use redis_protocol::redis_keyslot;
use resp::Reply;

use super::Session;
use super::help::help;
use super::read::LONG;
use crate::command::connection::Connection;
use crate::command::parse::{SYNTAX, integer, integer_argument, is};
use crate::command::spec::{Kind, Spec};
use crate::keyspace::{Exceeded, KeyRange, ReadError, View};
use crate::server::discovery::cluster::{self, SLOTS};
use crate::server::discovery::sentinel;
use crate::server::discovery::topology::Topology;
use crate::server::{Backend, HandOver, HandOverRefused, NodeRole, Refusal, Target};
use crate::store::{Rows, StoreError};

impl Session {
    /// CLUSTER. The table has checked the subcommand and its arity.
    pub(super) fn cluster(&mut self, args: &[Bytes], backend: &dyn Backend) -> Reply {
        if !self.shared.parameters.cluster_enabled() {
            return Reply::error("ERR This instance has cluster support disabled");
        }
        let rest = &args[2..];
        let subcommand = String::from_utf8_lossy(&args[1]).to_ascii_lowercase();
        match subcommand.as_str() {
            "keyslot" => Reply::Integer(i64::from(redis_keyslot(&rest[0]))),
            "countkeysinslot" => self.count_keys_in_slot(rest, backend),
            "getkeysinslot" => self.keys_in_slot(rest, backend),
            "failover" => cluster_failover(rest, backend),
            "slots" => cluster::slots(&backend.info()),
            "shards" => cluster::shards(&backend.info()),
            "nodes" => cluster::nodes(&backend.info()),
            "info" => cluster::info(&backend.info()),
            "myid" => cluster::my_id(&backend.info()),
            "myshardid" => cluster::my_shard_id(&backend.info()),
            "links" => Reply::Array(Vec::new()),
            "replicas" | "slaves" => cluster::replicas(&backend.info(), &rest[0]),
            "count-failure-reports" => cluster::failure_reports(&backend.info(), &rest[0]),
            _ => help(cluster::HELP),
        }
    }

    fn count_keys_in_slot(&self, rest: &[Bytes], backend: &dyn Backend) -> Reply {
        let slot = match integer_argument(&rest[0]) {
            Err(error) => return error,
            Ok(slot) => u16::try_from(slot).ok().filter(|slot| *slot < SLOTS),
        };
        let Some(slot) = slot else { return Reply::error("ERR Invalid slot") };
        match self.read_slot(slot, usize::MAX, false, backend) {
            Ok((count, _)) => Reply::Integer(count as i64),
            Err(error) => error,
        }
    }

    fn keys_in_slot(&self, rest: &[Bytes], backend: &dyn Backend) -> Reply {
        let (slot, count) = match (integer_argument(&rest[0]), integer_argument(&rest[1])) {
            (Ok(slot), Ok(count)) => (u16::try_from(slot), usize::try_from(count)),
            (Err(error), _) | (_, Err(error)) => return error,
        };
        let (Ok(slot @ 0..SLOTS), Ok(count)) = (slot, count) else {
            return Reply::error("ERR Invalid slot or number of keys");
        };
        match self.read_slot(slot, count, true, backend) {
            Ok((_, keys)) => Reply::Array(keys),
            Err(error) => error,
        }
    }

    /// Counts keys of a slot in one view, up to `count_max`, and returns them if asked. Keys that
    /// are due stay until the log's clock has passed them, as in DBSIZE.
    fn read_slot(
        &self,
        slot: u16,
        count_max: usize,
        with_keys: bool,
        backend: &dyn Backend,
    ) -> Result<(usize, Vec<Reply>), Reply> {
        let (db, killed) = (self.db, &self.signals.killed);
        let mut found = Err(ReadError::Exceeded(Exceeded::Steps));
        let mut read = |rows: &dyn Rows| {
            let (mut count, mut keys) = (0, Vec::new());
            let scanned = View::open(rows, db, 0, 0).map_err(ReadError::Store).and_then(|view| {
                let view = view.until(killed).allowing(LONG);
                view.scan(&KeyRange::all(), false, &mut |key, _, _| {
                    if count < count_max && redis_keyslot(key) == slot {
                        count += 1;
                        if with_keys {
                            keys.push(Reply::Bulk(Bytes::copy_from_slice(key)));
                        }
                    }
                    count < count_max
                })
            });
            found = scanned.map(|()| (count, keys));
        };
        let viewed = backend.with_rows_for_long(&mut |rows| read(rows));
        let permitted = viewed.and_then(|index| {
            if !self.read_only {
                backend.lease(index)?;
            }
            self.check_at_least(index)
        });
        permitted.map_err(|refusal| self.refuse(&super::for_a_read(refusal), None))?;
        found.map_err(|error| match error {
            ReadError::Exceeded(_) => Reply::error("ERR too many keys"),
            ReadError::Store(StoreError::Replaced) => Refusal::Loading.reply(None),
            ReadError::Store(error) => {
                backend.store_failed(error);
                Refusal::Loading.reply(None)
            }
        })
    }
}

/// SENTINEL. The table has checked the subcommand and its arity.
pub(super) fn sentinel(args: &[Bytes], backend: &dyn Backend) -> Reply {
    let rest = &args[2..];
    let subcommand = String::from_utf8_lossy(&args[1]).to_ascii_lowercase();
    let info = backend.info();
    match subcommand.as_str() {
        "get-master-addr-by-name" => sentinel::master_address(&info, &rest[0]),
        "masters" => sentinel::masters(&info),
        "master" => sentinel::master(&info, &rest[0]),
        "replicas" | "slaves" => sentinel::replicas(&info, &rest[0]),
        "sentinels" => sentinel::sentinels(&info, &rest[0]),
        "ckquorum" => sentinel::check_quorum(&info, &rest[0]),
        "is-master-down-by-addr" => sentinel::is_master_down(&info, rest),
        "myid" => sentinel::my_id(&info),
        "reset" => sentinel::reset(&info, &rest[0]),
        "failover" => match sentinel::check_name(&info, &rest[0]) {
            Err(unknown) => unknown,
            Ok(()) => {
                let order = HandOver::default();
                let done = match backend.hand_over(order.clone()) {
                    // Any Sentinel may be asked. Here only the master can hand over, and a replica
                    // ask it to.
                    Err(HandOverRefused::NotMaster) => {
                        backend.hand_over(HandOver { target: Target::Own, ..order })
                    }
                    done => done,
                };
                match done {
                    Ok(()) => Reply::OK,
                    Err(HandOverRefused::UnderWay) => {
                        Reply::error("INPROG Failover already in progress")
                    }
                    Err(refused) => sentinel::no_good_replica(&refused.to_string()),
                }
            }
        },
        _ => help(sentinel::HELP),
    }
}

/// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT ms]
pub(super) fn failover(args: &[Bytes], backend: &dyn Backend) -> Reply {
    let mut order = HandOver::default();
    let (mut abort, mut place) = (false, None);
    let mut options = &args[1..];
    while let [option, rest @ ..] = options {
        options = match rest {
            [host, port, rest @ ..] if is(option, "TO") && place.is_none() => {
                place = Some((host, port));
                rest
            }
            [timeout, rest @ ..] if is(option, "TIMEOUT") && order.timeout_ms.is_none() => {
                let timeout_ms = match integer_argument(timeout) {
                    Ok(timeout_ms) => u64::try_from(timeout_ms).ok().filter(|it| *it > 0),
                    Err(error) => return error,
                };
                if timeout_ms.is_none() {
                    return Reply::error("ERR FAILOVER timeout must be greater than 0");
                }
                order.timeout_ms = timeout_ms;
                rest
            }
            rest if is(option, "FORCE") && !order.force => {
                order.force = true;
                rest
            }
            rest if is(option, "ABORT") && !abort => {
                abort = true;
                rest
            }
            _ => return SYNTAX,
        };
    }
    if abort {
        if order != HandOver::default() || place.is_some() {
            return SYNTAX;
        }
        return match backend.abort_hand_over() {
            true => Reply::OK,
            false => Reply::error("ERR No failover in progress."),
        };
    }
    if order.force && (place.is_none() || order.timeout_ms.is_none()) {
        return Reply::error(
            "ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
        );
    }
    let info = backend.info();
    if info.role != NodeRole::Master {
        return Reply::error("ERR FAILOVER is not valid when server is a replica.");
    }
    if let Some((host, port)) = place {
        let topology = Topology::of(&info);
        let port = integer(port);
        let mut members = topology.members.iter().filter(|member| !member.own);
        let found = members
            .find(|member| member.host.as_bytes() == host && Some(i64::from(member.port)) == port);
        match found {
            Some(member) => order.target = Target::Node(member.id.clone()),
            None => return not_a_replica(),
        }
    }
    match backend.hand_over(order) {
        Ok(()) => Reply::OK,
        Err(HandOverRefused::UnderWay) => Reply::error("ERR FAILOVER already in progress."),
        Err(HandOverRefused::NotMaster) => {
            Reply::error("ERR FAILOVER is not valid when server is a replica.")
        }
        Err(HandOverRefused::NoReplica) => {
            Reply::error("ERR FAILOVER requires connected replicas.")
        }
        Err(HandOverRefused::NotReplica) => not_a_replica(),
        Err(HandOverRefused::NoMaster) => Reply::error("ERR FAILOVER needs a master."),
    }
}

fn not_a_replica() -> Reply {
    Reply::error("ERR FAILOVER target HOST and PORT is not a replica.")
}

/// CLUSTER FAILOVER [FORCE|TAKEOVER]. A mastership can only be had by a majority, so both words
/// mean: try also when no master is known.
fn cluster_failover(options: &[Bytes], backend: &dyn Backend) -> Reply {
    let force = match options {
        [] => false,
        [option] if is(option, "FORCE") || is(option, "TAKEOVER") => true,
        _ => return SYNTAX,
    };
    match backend.hand_over(HandOver { target: Target::Own, force, timeout_ms: None }) {
        Ok(()) => Reply::OK,
        Err(HandOverRefused::NoMaster) => {
            Reply::error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE")
        }
        Err(HandOverRefused::NotReplica) => {
            Reply::error("ERR You should send CLUSTER FAILOVER to a replica")
        }
        Err(refused) => Reply::error(format!("ERR {refused}")),
    }
}

/// Commands of this node alone that scan: CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT.
pub(super) fn looks_at_all_keys(spec: &Spec, args: &[Bytes]) -> bool {
    matches!(spec.kind, Kind::Connection(Connection::Cluster))
        && args.get(1).is_some_and(|it| is(it, "COUNTKEYSINSLOT") || is(it, "GETKEYSINSLOT"))
}
