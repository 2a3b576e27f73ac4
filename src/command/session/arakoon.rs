//! The log and the nodes, as Arakoon shows them.

use super::CONNECTION;
use crate::command::connection::Connection;
use crate::command::spec::Flag::{Admin, Fast, Loading, NoMulti, NoScript, Stale};
use crate::command::spec::{Group, More, Spec};
use crate::keyspace::CLUSTER_VERSION;

/// The rows of this file.
pub static COMMANDS: &[Spec] = &[
    Spec::of_session(
        "ak.txid",
        1,
        Connection::TxId,
        &[Fast],
        (Group::Arakoon, "0.1.0"),
        "",
        "Answers the index in the log of a state that has all this connection has seen.",
    )
    .in_categories(CONNECTION),
    Spec::of_session(
        "ak.atleast",
        2,
        Connection::AtLeast,
        &[Fast],
        (Group::Arakoon, "0.1.0"),
        "index",
        "From now on this connection reads only states of at least this index; 0: any.",
    )
    .in_categories(CONNECTION),
    Spec::of_session(
        "ak.master",
        1,
        Connection::Master,
        &[Loading, Stale, Fast],
        (Group::Arakoon, "0.1.0"),
        "",
        "Answers the name and address of the master, or null when none is known.",
    )
    .in_categories(CONNECTION),
    Spec::of_session(
        "ak.progress",
        1,
        Connection::Progress,
        &[Loading, Stale, Fast],
        (Group::Arakoon, "0.1.0"),
        "",
        "Answers whether this node is master and reaches a quorum now: 1 or 0.",
    )
    .in_categories(CONNECTION),
    Spec::of_session(
        "ak.stats",
        1,
        Connection::Stats,
        &[Loading, Stale],
        (Group::Arakoon, "0.1.0"),
        "",
        "Answers numbers about this node and its log, as names and values.",
    )
    .in_categories(CONNECTION),
    // The session raises the cluster version for any command that needs a higher one, so this has nothing else to do.
    Spec {
        more: More { min_version: |_| CLUSTER_VERSION, ..More::NONE },
        ..Spec::of_session(
            "ak.upgrade",
            1,
            Connection::Upgrade,
            &[Admin, NoScript, NoMulti],
            (Group::Arakoon, "0.2.0"),
            "",
            "Raises the cluster version to this node's highest and returns it; no rollback is possible afterwards.",
        )
    },
];
