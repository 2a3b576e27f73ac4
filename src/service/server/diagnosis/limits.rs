//! The configured limits that are reached or nearly reached, and who holds the most of each.

use super::Cause;
use super::figures::{Figures, Fill, mib};
use super::symptoms::{LASTING_SECONDS, Waits, harmful};
use crate::server::clients::registry::{EVICTED, REFUSED};
use crate::status::diagnosis::{Finding, duration_text};

pub const NEAR_LIMIT: Cause = Cause("near_limit", "");
pub const LIMIT_REACHED: Cause = Cause("limit_reached", "");

pub fn examine(figures: &Figures, waits: &Waits) -> Vec<Finding> {
    let Figures { connections, buffers, store, .. } = figures;
    let mut events = harmful(figures, |it| &it.errors);
    events.extend(harmful(figures, |it| &it.lost_connections));
    let has = |name: &str| events.iter().any(|it| it.name == name && it.age_s < LASTING_SECONDS);
    let mut found = Vec::new();
    // `harms` says that clients suffer from this limit. Only then is its holder named.
    let mut add = |fill: &Fill, harms: bool, evidence: String, next_step: &'static str| {
        if harms || fill.is_near() {
            let kind = if harms || fill.used >= fill.max { LIMIT_REACHED } else { NEAR_LIMIT };
            let client = fill.holder.clone().filter(|_| harms);
            found.push(Finding { client, ..Cause(kind.0, next_step).on(&figures.node, evidence) });
        }
    };
    let of = |fill: &Fill| format!("{} of {}", mib(fill.used), mib(fill.max));

    if figures.is_master && store.data.max > 0 && (!store.can_evict || has("OOM")) {
        add(
            &store.data,
            has("OOM"),
            format!(
                "The data takes {} (`maxmemory`), and eviction cannot free it.",
                of(&store.data)
            ),
            "Delete keys, raise maxmemory, or choose a maxmemory-policy that evicts. \
             `redis-cli --memkeys` finds large keys.",
        );
    }
    add(
        connections,
        has(REFUSED.0),
        format!("It has {} of {} connections (`maxclients`).", connections.used, connections.max),
        "Look for a program that leaks connections, or raise maxclients.",
    );
    add(
        buffers,
        has(EVICTED.0) || figures.awaits_buffers && waits.held.is_some(),
        format!("The buffers of clients take {} of memory (`maxmemory-clients`).", of(buffers)),
        "Make clients read their replies sooner, or raise memory or maxmemory-clients. \
         CLIENT LIST shows each one's tot-mem.",
    );
    if let Some((host, proxy)) = figures.proxies.iter().max_by_key(|it| it.1.clients.0) {
        let (used, max) = proxy.clients;
        add(
            &Fill { used: used.into(), max: max.into(), holder: None },
            proxy.refused_connections > 0,
            format!("The proxy on {host} has {used} of {max} connections (`--max-clients`)."),
            "Look for a program that leaks connections, raise that limit, or add a proxy.",
        );
    }
    if let Some((left_ms, client)) = &figures.pause {
        let left = duration_text(left_ms.saturating_mul(1000));
        add(
            &Fill { used: 1, max: 1, holder: Some(client.clone()) },
            waits.held.is_some(),
            format!("CLIENT PAUSE holds requests back for another {left}."),
            "Send CLIENT UNPAUSE to that node. If all commands are paused, run `arakoon failover`.",
        );
    }
    // Once less is free, the node's note says DISK FULL.
    let (free, needed) = store.disk;
    if (needed..needed.saturating_add(needed / 2)).contains(&free) {
        let evidence = format!("Its disk has {} free, and writes need {}.", mib(free), mib(needed));
        let next_step = "Free or add disk space. `arakoon status --disk` shows where it goes.";
        found.push(Cause(NEAR_LIMIT.0, next_step).on(&figures.node, evidence));
    }
    if let Some(warning) = store.cache_warning.as_ref().filter(|_| waits.held.is_some()) {
        let cause = Cause(LIMIT_REACHED.0, "Raise `cache` and `memory`.");
        found.push(cause.on(&figures.node, format!("Reads wait for the disk: {warning}.")));
    }
    found
}
