//! `/metrics`. Each scrape reads the counters that INFO reads, so metrics add no work to requests.
//!
//! A label's value is a command of the table, a member's name or a word of this file. No client can
//! choose one, except that a Redis replica announces its port.

use std::collections::BTreeMap;
use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet, prometheus_text};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;

use crate::node::check::CheckStatus;
use crate::node::timings::Timing;
use crate::paxos::MemberRole;
use crate::proxy;
use crate::server::diagnosis::CAUSES;
use crate::server::http::reports::Reporter;
use crate::server::statistics::histogram::{Histogram, coarse_bound_us};
use crate::server::{Backend, Shared};
use crate::status::NodeInfo;
use crate::status::diagnosis::SYMPTOMS;
use crate::status::probes::{self, Observation};

/// The error codes that have a label value of their own. Scripts can invent further codes, even from
/// keys, so those count as `other`.
const ERROR_CODES: [&str; 18] = [
    "BUSY",
    "CLUSTERDOWN",
    "ERR",
    "EXECABORT",
    "LOADING",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOGROUP",
    "NOPERM",
    "NOREPLICAS",
    "NOSCRIPT",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "UNCERTAIN",
    "WRONGPASS",
    "WRONGTYPE",
];

/// The labels of a series, and its value.
type Series = (Vec<(&'static str, String)>, Value);

#[derive(Debug)]
enum Value {
    Gauge(f64),
    Counter(f64),
    /// The sum in seconds, and each bucket's upper bound in seconds with its own count.
    Histogram(f64, Vec<(f64, u64)>),
}

/// The metrics of one scrape: the name, the help text and the series of each.
#[derive(Debug, Default)]
struct Metrics(Vec<(&'static str, &'static str, Vec<Series>)>);

/// Returns the metrics in Prometheus' text format, or `None` while the node is loading.
pub(super) fn text(node: &Reporter, elections: u64) -> Option<String> {
    let info = NodeInfo { tls: node.shared.tls.info(), ..node.backend.info_with_process() };
    let mut metrics = Metrics::default();
    metrics.add_health(&info, &node.backend.observe()?);
    metrics.add(
        "elections",
        "Elections whose winner this node has known as the master.",
        count(elections),
    );
    metrics.add_replication(&info, node);
    metrics.add_redis_replicas(&node.shared);
    metrics.add_commands(&node.shared);
    metrics.add_clients(&info, &node.shared);
    metrics.add_storage(&info, node);
    metrics.add_check(node.shared.snapshots.get().map(CheckStatus::of).unwrap_or_default());
    metrics.add_backlogs(&info);
    metrics.add_causes(&info, node);
    metrics.add_process(&info);
    let mut registry = Registry::with_prefix("arakoon");
    registry.register_collector(Box::new(metrics));
    if let Some(counters) = node.shared.proxy.get() {
        registry.register_collector(Box::new(proxy::metrics::Metrics(counters.clone())));
    }
    let mut text = String::new();
    prometheus_text::encode(&mut text, &registry).ok()?;
    Some(text)
}

fn gauge(value: u64) -> Value {
    Value::Gauge(value as f64)
}

fn flag(value: bool) -> Value {
    gauge(value.into())
}

fn seconds(ms: u64) -> Value {
    Value::Gauge(ms as f64 / 1e3)
}

fn count(value: u64) -> Value {
    Value::Counter(value as f64)
}

fn durations(histogram: &Histogram, sum_us: u64) -> Value {
    let bound = |bucket| coarse_bound_us(bucket).map_or(f64::INFINITY, |us| us as f64 / 1e6);
    let buckets = histogram.coarse().into_iter().enumerate();
    Value::Histogram(sum_us as f64 / 1e6, buckets.map(|(at, count)| (bound(at), count)).collect())
}

impl Metrics {
    fn add(&mut self, name: &'static str, help: &'static str, value: Value) {
        self.0.push((name, help, vec![(Vec::new(), value)]));
    }

    /// Adds a metric with one series for each value of `label`.
    fn add_by<'a>(
        &mut self,
        (name, label): (&'static str, &'static str),
        help: &'static str,
        series: impl IntoIterator<Item = (&'a str, Value)>,
    ) {
        let labelled = |(text, value): (&str, Value)| (vec![(label, text.to_owned())], value);
        self.0.push((name, help, series.into_iter().map(labelled).collect()));
    }

    fn add_health(&mut self, info: &NodeInfo, node: &Observation) {
        let (own, health) = (node.status.membership.own(), &info.health);
        let labels = vec![
            ("cluster_id", info.cluster_id.clone()),
            ("name", info.name.clone()),
            ("zone", own.zone.clone().unwrap_or_default()),
            ("role", own.role.name().to_owned()),
            ("version", env!("CARGO_PKG_VERSION").to_owned()),
        ];
        self.0.push(("node_info", "The node's identity and release.", vec![(labels, gauge(1))]));
        self.add("ready", "Whether /readyz passes.", flag(probes::readiness(Some(node)).is_ok()));
        self.add("master", "Whether /master passes.", flag(probes::mastership(Some(node)).is_ok()));
        self.add(
            "lag_entries",
            "Chosen entries that this node has not both synced and applied.",
            gauge(node.status.lag_entries()),
        );
        self.add(
            "suspended_zones",
            "Zones without which writes are acknowledged.",
            gauge(node.status.suspended_zones.len() as u64),
        );
        self.add("trouble", "Whether INFO reports trouble.", flag(health.trouble.is_some()));
        self.add(
            "writes_refused",
            "Whether writes are refused for lack of disk space or nodes.",
            flag(health.writes_refused.is_some()),
        );
        self.add(
            "disk_full",
            "Whether too little is free for disk_reserve and the next snapshot.",
            flag(node.status.disk.is_short()),
        );
        self.add(
            "divergences",
            "Times that this node's data was found to differ from the majority's.",
            count(node.status.divergences),
        );
        self.add(
            "snapshot_mismatch",
            "Whether the snapshots of two nodes differ.",
            flag(health.snapshot_mismatch.is_some()),
        );
        self.add(
            "history_conflict",
            "Whether the master's log contradicts this node's.",
            flag(health.history_conflict.is_some()),
        );
        self.add(
            "engine_outgrown",
            "Whether the data approaches the limit of the engine sled-rows.",
            flag(health.engine_warning.is_some()),
        );
        self.add(
            "clock_offset_seconds",
            "The system clock minus the cluster's time; 0 if that is small.",
            Value::Gauge(health.clock_off_ms as f64 / 1e3),
        );
        let ports = [("client", &info.tls.client_port), ("peer", &info.tls.peer_port)];
        let ports = ports.into_iter().filter(|(_, port)| port.expires_s > 0);
        self.add_by(
            ("certificate_expiry_timestamp_seconds", "port"),
            "When the certificate or one of its issuers expires.",
            ports.map(|(name, port)| (name, gauge(port.expires_s))),
        );
    }

    fn add_replication(&mut self, info: &NodeInfo, node: &Reporter) {
        let membership = node.backend.membership();
        let members = |role| membership.iter().filter(|(_, it)| it.role == role).count() as u64;
        let roles = [MemberRole::Voter, MemberRole::Witness, MemberRole::Learner];
        self.add_by(
            ("members", "role"),
            "Members of the cluster.",
            roles.map(|role| (role.name(), gauge(members(role)))),
        );
        self.add_by(
            ("peer_connected", "peer"),
            "Whether the connections to and from a member are established.",
            membership
                .other_ids()
                .map(|id| (membership.name(id), flag(node.backend.is_connected(id)))),
        );
        self.add_by(
            ("follower_lag_entries", "peer"),
            "Chosen entries that a member has not synced. Only the master reports it.",
            info.followers
                .iter()
                .map(|it| (&*it.name, gauge(info.chosen_index.saturating_sub(it.matched_index)))),
        );
        self.add("ballot_round", "The round of the highest promised ballot.", gauge(info.epoch));
        self.add("lease_seconds", "The configured lease.", seconds(info.lease_ms));
        self.add(
            "lease_remaining_seconds",
            "The time left on this node's lease.",
            seconds(info.lease_left_ms),
        );
        self.add("log_last_index", "The last entry in the log.", gauge(info.last_index));
        self.add(
            "log_chosen_index",
            "The last entry known to be chosen.",
            gauge(info.chosen_index),
        );
        self.add("log_applied_index", "The last applied entry.", gauge(info.applied_index));
        self.add(
            "queued_writes",
            "Batches of writes that are waiting or in flight.",
            gauge(info.queued_submissions),
        );
        self.add(
            "cluster_version",
            "The cluster version in effect.",
            gauge(info.versions.current.unwrap_or(0).into()),
        );
        self.add(
            "cluster_version_supported",
            "The highest cluster version that this node supports.",
            gauge(info.versions.supported.into()),
        );
    }

    fn add_commands(&mut self, shared: &Shared) {
        let counters = shared.stats.counters();
        let (commands, histograms) = (counters.commands(), counters.histograms());
        let each = || commands.iter().map(|(name, counts)| (name.as_str(), counts));
        self.add_by(
            ("commands", "command"),
            "Commands that ran.",
            each().map(|(name, it)| (name, count(it.calls))),
        );
        self.add_by(
            ("commands_failed", "command"),
            "Commands that ran and returned an error.",
            each().map(|(name, it)| (name, count(it.failed))),
        );
        self.add_by(
            ("commands_rejected", "command"),
            "Commands that were refused before they ran.",
            each().map(|(name, it)| (name, count(it.rejected))),
        );
        let sums = counters.latency_sums();
        let sum_us = |name: &str| sums.get(name).copied().unwrap_or(0);
        self.add_by(
            ("command_execution_seconds", "command"),
            "The time for which commands ran, without waiting.",
            each().map(|(name, it)| (name, Value::Counter(it.us as f64 / 1e6))),
        );
        self.add_by(
            ("command_duration_seconds", "command"),
            "The time that commands took, including the replication of writes.",
            histograms.iter().map(|(name, it)| (name.as_str(), durations(it, sum_us(name)))),
        );
        let mut errors = counters.errors();
        let known = ERROR_CODES.map(|code| (code, count(errors.remove(code).unwrap_or(0))));
        let other = ("other", count(errors.values().sum()));
        self.add_by(("errors", "code"), "Error replies.", known.into_iter().chain([other]));
    }

    fn add_clients(&mut self, info: &NodeInfo, shared: &Shared) {
        let (stats, clients) = (&shared.stats, &shared.clients);
        let limit = clients.registry().map_or(info.clients_max, |it| it.clients_max() as u64);
        let (received, sent) = stats.counters().bytes();
        self.add("clients", "Connected clients.", gauge(clients.connected() as u64));
        self.add(
            "clients_blocked",
            "Clients that wait in a blocking command.",
            gauge(clients.totals().blocked as u64),
        );
        self.add("clients_limit", "The most clients that the node accepts.", gauge(limit));
        self.add("connections", "Accepted client connections.", count(stats.connections()));
        self.add("login_failures", "Failed logins.", count(stats.acl_log().total(None)));
        self.add("client_received_bytes", "Bytes received from clients.", count(received));
        self.add("client_sent_bytes", "Bytes sent to clients.", count(sent));
    }

    fn add_check(&mut self, check: CheckStatus) {
        self.add(
            "check_bytes",
            "What the background check has verified.",
            count(check.checked_bytes),
        );
        self.add("check_passes", "Its passes over all files.", count(check.passes));
        self.add_by(
            ("damage_found", "part"),
            "Damaged log segments, snapshots and stores.",
            check.findings().map(|(part, found)| (part, count(found))),
        );
        self.add(
            "repair_pending",
            "Whether a damaged snapshot or log is still to be replaced.",
            flag(check.is_repairing),
        );
    }

    fn add_storage(&mut self, info: &NodeInfo, node: &Reporter) {
        let (syncs, sync_us) = node.shared.stats.log_syncs();
        let backup = node.backup_report();
        self.add(
            "log_sync_duration_seconds",
            "The time that syncs of the log took.",
            durations(syncs, sync_us),
        );
        self.add("keys", "Keys in all databases.", gauge(info.keys));
        self.add("expired_keys", "Keys that have expired.", count(info.expired_keys));
        self.add("evicted_keys", "Keys that maxmemory has evicted.", count(info.evicted_keys));
        self.add(
            "maxmemory_bytes",
            "The limit on the data, or 0.",
            gauge(info.data.maxmemory_bytes),
        );
        self.add(
            "maxmemory_used_bytes",
            "The data that counts towards that limit.",
            gauge(info.data.used_bytes),
        );
        self.add("disk_used_bytes", "The size of the data directory.", gauge(info.disk_used_bytes));
        self.add(
            "disk_free_bytes",
            "The free space on its file system.",
            gauge(info.disk_free_bytes),
        );
        self.add(
            "disk_reserve_bytes",
            "The free space below which a master refuses writes.",
            gauge(node.backend.disk_reserve_bytes()),
        );
        self.add(
            "snapshot_timestamp_seconds",
            "The time of the newest snapshot, or 0.",
            seconds(info.snapshot_stamp_ms),
        );
        self.add(
            "snapshot_failures",
            "Failed attempts to write a snapshot.",
            count(info.snapshot_failures),
        );
        self.add(
            "dump_failing",
            "Whether the last attempt of `arakoon redis-server` to write its RDB file has failed.",
            flag(node.shared.dumps.get().is_some_and(|dumps| dumps.failure().is_some())),
        );
        self.add(
            "backup_timestamp_seconds",
            "The last moment that a backup has saved from this node since it started, or 0.",
            seconds(backup.saved_ms),
        );
        self.add(
            "backup_damaged",
            "1 while the backup reports that it has lost files which its latest moments need.",
            flag(backup.is_damaged),
        );
        self.add(
            "backup_following",
            "1 if a backup with --follow is expected, or has reported to this node within 26 hours.",
            flag(info.health.backup_stalled.is_some()),
        );
        self.add(
            "backup_stalled",
            "1 while a backup with --follow saves nothing.",
            flag(info.health.backup_stalled == Some(true)),
        );
    }

    fn add_causes(&mut self, info: &NodeInfo, node: &Reporter) {
        let total = |timing: &Timing| {
            let (histogram, sum_us) = timing.total();
            durations(histogram, sum_us)
        };
        self.add_by(
            ("write_stage_duration_seconds", "stage"),
            "The time of log entries in each stage on this node.",
            node.backend.timings().stages().map(|(name, it)| (name, total(it))),
        );
        let peers = node.backend.peer_timings();
        self.add_by(
            ("peer_entry_duration_seconds", "peer"),
            "The time from a proposal until a member has reported it as synced.",
            peers.iter().map(|(name, it)| (name.as_str(), total(&it.entry))),
        );
        self.add_by(
            ("peer_heartbeat_duration_seconds", "peer"),
            "The round trip of the master's heartbeats, which need no disk.",
            peers.iter().map(|(name, it)| (name.as_str(), total(&it.heartbeat))),
        );
        self.add_by(
            ("disk_part_bytes", "part"),
            "The parts of the data directory.",
            info.disk_parts.iter().map(|(name, bytes)| (name.as_str(), gauge(*bytes))),
        );
        self.add_by(
            ("log_held_bytes", "holder"),
            "The log that cannot be removed, by what needs the most of it.",
            info.log_held_bytes.map(|bytes| (info.log_held_by.as_str(), gauge(bytes))),
        );
        let findings = node.shared.stats.findings.anonymous();
        let found = |cause| findings.iter().filter(|it| it.cause == cause).count() as u64;
        self.add_by(
            ("findings", "cause"),
            "The symptoms and likely causes of an incident that this node names now.",
            CAUSES.map(|cause| (cause.0, gauge(found(cause.0)))),
        );
        self.add_by(
            ("clients_suffering", "symptom"),
            "Whether the clients of this node or of a proxy have this symptom now.",
            SYMPTOMS.map(|symptom| (symptom, flag(found(symptom) > 0))),
        );
        self.add(
            "limits_near",
            "The limits that are nearly or fully reached, such as maxmemory.",
            gauge(found("near_limit") + found("limit_reached")),
        );
    }

    fn add_redis_replicas(&mut self, shared: &Shared) {
        let mut report = shared.replicas.report();
        // Replicas behind one NAT can share an address, which then stands for the slowest.
        report.replicas.sort_by_key(|it| it.bytes);
        let lags: BTreeMap<_, _> =
            report.replicas.iter().map(|it| (it.address.to_string(), it)).collect();
        let connected = gauge(report.replicas.len() as u64);
        self.add("stream_replicas", "The Redis replicas that follow this node.", connected);
        self.add(
            "stream_refused",
            "Whether Redis replicas are refused, because their target cannot hold the data.",
            flag(report.refuses),
        );
        self.add("stream_copies", "Full copies begun for Redis replicas.", count(report.copies));
        self.add_by(
            ("stream_lag_bytes", "replica"),
            "The writes that a Redis replica has not acknowledged.",
            lags.iter().map(|(address, it)| (address.as_str(), gauge(it.bytes))),
        );
        self.add_by(
            ("stream_lag_seconds", "replica"),
            "The age of the oldest write that a Redis replica has not acknowledged.",
            lags.iter()
                .map(|(address, it)| (address.as_str(), Value::Gauge(it.time.as_secs_f64()))),
        );
    }

    fn add_backlogs(&mut self, info: &NodeInfo) {
        let all = || info.backlogs.iter().map(|(name, value)| (name.as_str(), *value));
        let with = |unit| all().filter_map(move |(name, it)| Some((name.strip_suffix(unit)?, it)));
        self.add_by(
            ("backlog_seconds", "kind"),
            "How long ago the oldest work of a background job became due.",
            with("_ms").map(|(job, ms)| (job, seconds(ms))),
        );
        self.add_by(
            ("backlog_bytes", "kind"),
            "The data that a background job has yet to delete.",
            with("_bytes").map(|(job, bytes)| (job, gauge(bytes))),
        );
        let counted = all().filter(|(name, _)| !name.ends_with("_ms") && !name.ends_with("_bytes"));
        self.add_by(
            ("backlog_items", "kind"),
            "The tasks or rows that wait for a background job.",
            counted.map(|(job, count)| (job, gauge(count))),
        );
        self.add(
            "jobs_paused",
            "Whether background work waits for disk space. Only the master reports it.",
            flag(info.health.job_warning.is_some()),
        );
    }

    fn add_process(&mut self, info: &NodeInfo) {
        let cpu_us = info.cpu_user_us + info.cpu_system_us;
        self.add("memory_used_bytes", "The resident memory.", gauge(info.memory_bytes));
        self.add(
            "memory_limit_bytes",
            "The setting memory, or its default.",
            gauge(info.memory_limit_bytes),
        );
        self.add("cpu_seconds", "The processor time used.", Value::Counter(cpu_us as f64 / 1e6));
        self.add("start_time_seconds", "When the node started.", seconds(info.started_ms));
    }
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        for (name, help, series) in &self.0 {
            let metric_type = match series.first() {
                None => continue,
                Some((_, Value::Gauge(_))) => MetricType::Gauge,
                Some((_, Value::Counter(_))) => MetricType::Counter,
                Some((_, Value::Histogram(..))) => MetricType::Histogram,
            };
            let mut metric = encoder.encode_descriptor(name, help, None, metric_type)?;
            for (labels, value) in series {
                let mut encoder = metric.encode_family(labels)?;
                match value {
                    Value::Gauge(value) => encoder.encode_gauge(value)?,
                    Value::Counter(value) => {
                        encoder.encode_counter::<NoLabelSet, _, f64>(value, None)?;
                    }
                    Value::Histogram(sum, buckets) => {
                        let count = buckets.iter().map(|(_, count)| count).sum();
                        encoder.encode_histogram::<NoLabelSet>(*sum, count, buckets, None)?;
                    }
                }
            }
        }
        Ok(())
    }
}
