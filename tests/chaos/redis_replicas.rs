//! The real Redis servers that follow the nodes through all faults.

use anyhow::{Context, bail, ensure};
use test_support::{Access, Client, Redis, content};

use crate::arguments::Arguments;
use crate::checker::Violation;
use crate::injector::{FaultInjector, RunResult};
use crate::master::on_master;
use crate::network::client_address;

/// The setting with which the nodes serve these replicas. It must end the `[cluster]` table.
pub const SETTINGS: &str = "\n[cluster.settings]\narakoon-replica-target = \"redis-8\"\n";

/// One server for each machine that may hold data, with the number of that machine.
pub struct RedisReplicas(Vec<(usize, Redis)>);

impl RedisReplicas {
    pub fn start(arguments: &Arguments) -> anyhow::Result<RedisReplicas> {
        let program = std::env::var_os("ARAKOON_REDIS_8")
            .context("set ARAKOON_REDIS_8 to what `.ci/find-server redis-8` prints")?;
        let start = |machine| {
            let master = client_address(machine).replace(':', " ");
            // A command that fails on a replica ends it, so that no later copy hides the failure.
            let settings =
                format!("replicaof {master}\nrepl-timeout 10\npropagation-error-behavior panic");
            (machine, Redis::start_program(&program, &settings, Access::default()))
        };
        Ok(RedisReplicas(arguments.servers().into_iter().map(start).collect()))
    }

    /// Waits until the replica of each member has the master's data. The clients must have stopped.
    pub fn compare(self, injector: &mut FaultInjector) -> RunResult {
        // The nodes' clocks are wrong on purpose, so a replica may hide a key with an expiry time.
        let lasting = |client: &mut Client| {
            let mut content = content::read(client)?;
            content.retain(|_, (deadline_ms, _)| *deadline_ms == -1);
            anyhow::Ok(content)
        };
        let members = injector.cluster.servers();
        for (machine, redis) in self.0.iter().filter(|(machine, _)| members.contains(machine)) {
            let compared = on_master(&injector.cluster.addresses(), |master| {
                let theirs = Client::connect(&redis.address(), test_support::WAIT_TIMEOUT);
                let (ours, theirs) = (lasting(master)?, lasting(&mut theirs?)?);
                ensure!(!ours.is_empty(), "the cluster holds no keys");
                content::difference(&ours, &theirs).map_or(Ok(ours.len()), |it| bail!("{it}"))
            });
            let (name, log) = (format!("the Redis replica of n{}", machine + 1), redis.log());
            let keys = compared.map_err(|error| Violation {
                check: "Redis replicas",
                what: format!("{name}: {error:#}\n{log}"),
            })?;
            let [copies, breaks] = ["Finished with success", "Successful partial"]
                .map(|text| log.matches(text).count());
            injector.timeline.log(format!(
                "{name} has all {keys} keys, after {copies} copies and {breaks} continuations"
            ));
        }
        Ok(())
    }
}
