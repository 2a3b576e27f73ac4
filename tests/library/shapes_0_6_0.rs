//! The fields, variants, signatures and traits that release 0.6.0 added. `.ci/library-paths --shapes` has
//! generated the code. Never edit it: an error here means that a released program would no longer compile.

#[rustfmt::skip]
const _: () = {
    use arakoon::*;
    const fn any<T>() -> T { unreachable!() }
    use arakoon::admin::status::ClusterStatus;
    use arakoon::backup::Backup;
    use arakoon::backup::BackupError;
    use arakoon::backup::LoggedWrite;
    use arakoon::backup::Moment;
    use arakoon::backup::restore_keys::Counts;
    use arakoon::backup::restore_keys::undo::WriteUndo;
    use arakoon::client::ClientOptions;
    use arakoon::client::Master;
    use arakoon::client::Password;
    use arakoon::command::Spec;
    use arakoon::command::scripting::state::ScriptState;
    use arakoon::config::Config;
    use arakoon::config::ConfigError;
    use arakoon::config::ConfigFile;
    use arakoon::config::NodeConfig;
    use arakoon::config::OutputLimit;
    use arakoon::export::output::Output;
    use arakoon::keyspace::ChannelMessage;
    use arakoon::keyspace::Difference;
    use arakoon::keyspace::View;
    use arakoon::net::Pipe;
    use arakoon::node::Applier;
    use arakoon::node::ChangeError;
    use arakoon::node::Driver;
    use arakoon::node::Handle;
    use arakoon::node::ReadBarrier;
    use arakoon::node::ReadWaiter;
    use arakoon::node::ReplySlot;
    use arakoon::node::applier::AppliedCounts;
    use arakoon::node::heads::HeadDirectory;
    use arakoon::paxos::MemberChange;
    use arakoon::paxos::MemberList;
    use arakoon::paxos::Membership;
    use arakoon::paxos::NodeId;
    use arakoon::paxos::Replica;
    use arakoon::peers::Peers;
    use arakoon::server::Backend;
    use arakoon::server::ClientRefusal;
    use arakoon::server::FailoverRefused;
    use arakoon::server::FailoverRequest;
    use arakoon::server::Session;
    use arakoon::server::Synced;
    use arakoon::server::connection::ConnectionHandler;
    use arakoon::server::messages::publishing::Publishing;
    use arakoon::server::session_handler::Ticket;
    use arakoon::server::startup::LoadOutcome;
    use arakoon::status::hello::SentinelPort;
    use arakoon::store::Ingest;
    use arakoon::store::Loads;
    use arakoon::store::Missed;
    use arakoon::store::Pace;
    use arakoon::store::ReadView;
    use arakoon::store::RowList;
    use arakoon::store::Rows;
    use arakoon::store::SledEngine;
    use arakoon::store::StoreError;
    use arakoon::terminal::background_writer::BackgroundWriter;
    { fn f() { let _: fn(&ClusterStatus) -> Option<String> = ClusterStatus::unknown_master; } }
    { fn f() { let _: fn(&Backup, &backup::Filter, Option<(&std::path::Path, u64)>, &mut dyn FnMut(Moment, &[LoggedWrite], &[usize]) -> std::ops::ControlFlow<()>) -> Result<Option<anyhow::Error>, BackupError> = Backup::history_with_positions; } }
    { fn f<'it>(a0: &'it backup::restore_keys::undo::Plan) { let _: &std::collections::BTreeMap<_, u64> = backup::restore_keys::undo::Plan::left(a0); } }
    { fn f(a0: &WriteUndo, a1: &mut Master, a2: &backup::restore_keys::undo::Plan) { let _: anyhow::Result<(Counts, std::collections::BTreeMap<_, u64>)> = WriteUndo::apply_and_explain(a0, a1, a2); } }
    { fn f() { let _: fn(&mut WriteUndo, Option<bytes::Bytes>) = WriteUndo::keep_both; } }
    { fn f() { let _: fn(&mut WriteUndo, bool) = WriteUndo::set_strict; } }
    { fn f() { let _: fn(&ClientOptions) -> anyhow::Result<Option<(Password, String)>> = ClientOptions::password_option; } }
    { fn f() { let _: for<'it> fn(&'it Password) -> &'it [u8] = Password::expose; } }
    { fn f() { let _: fn(&Spec) -> bool = Spec::runs_commands; } }
    { fn f<'c, D>(a0: command::context::Context<'c, D>) -> command::context::Context<'c, D> { command::context::Context::<'c, D>::with_spool(a0, any::<Option<&'c _>>()) } }
    { fn f() { let _: fn(&ScriptState) -> bool = ScriptState::must_log_messages; } }
    { fn f(it: ConfigFile) { let _: Config = it.config; } }
    { fn f() { let _: fn(&std::path::Path) -> Result<ConfigFile, ConfigError> = ConfigFile::load; } }
    { fn f() { let _: fn(&std::path::Path, &str) -> Result<ConfigFile, ConfigError> = ConfigFile::parse; } }
    { fn f() { let _: fn(&ConfigFile, &str) -> config::Settings = ConfigFile::settings; } }
    { fn f<'it>(it: &'it ConfigFile) -> &'it (impl ?Sized + Clone + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f(it: config::Settings) { let _: std::collections::BTreeMap<String, String> = it.parameters; } }
    { fn f<'it>(it: &'it config::Settings) -> &'it (impl ?Sized + Clone + Default + Eq + PartialEq + Send + Sync + Unpin + std::fmt::Debug) { it } }
    { fn f<'it, 'own>(a0: &'it Difference<'own>, a1: u8) -> (View<'it>, View<'it>) { Difference::<'own>::views(a0, a1) } }
    { fn f(it: keyspace::Rules) { let _: bool = it.pages_renewed_strings; let _: bool = it.has_options_after_fields; let _: bool = it.lists_deleted_names; let _: bool = it.watches_only_entries; let _: bool = it.exempts_layout_costs; let _: bool = it.has_subscription_table; let _: bool = it.checks_idle_times; let _: bool = it.splits_ordered_leaves; let _: bool = it.buffers_bloom_bits; let _: bool = it.defers_deleted_words; let _: bool = it.weighs_deleted_documents; let _: bool = it.schedules_claims; } }
    { fn f() { let _: fn(Pipe, usize) -> Pipe = Pipe::with_write_buffer; } }
    { fn f() { let _: fn(std::os::fd::OwnedFd) -> std::io::Result<net::Stream> = net::Stream::adopt; } }
    { fn f(a0: &Applier) { let _: std::sync::Arc<_> = Applier::debtors(a0); } }
    { fn f(a0: Driver) -> Driver { Driver::with_debtors(a0, any::<std::sync::Arc<_>>()) } }
    { fn f() { let _: fn(&Driver) -> bool = Driver::doubts_time; } }
    { fn f() { let _: fn(&node::Eviction) -> u64 = node::Eviction::recorded_index; } }
    { fn f() { let _: fn(&Handle) -> bool = Handle::has_set_clock; } }
    { fn f(a0: &AppliedCounts, a1: impl Fn(&ChannelMessage) -> Option<u64> + Send + Sync + 'static) { AppliedCounts::count_receivers_with(a0, a1) } }
    { fn f() { let _: fn(Membership, &Membership) -> Membership = Membership::with_config_of; } }
    { fn f() { let _: fn(&Replica) -> bool = Replica::leads_alone; } }
    { fn f() { let _: fn(&Peers, NodeId) -> u64 = Peers::restarts; } }
    { struct It<Marker>(Marker); impl<Marker> Backend for It<Marker> where Self: Send + Sync {
        fn with_rows(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn with_rows_for_long(self: &Self, _: &mut dyn FnMut(&dyn Rows)) -> Result<u64, ClientRefusal> { any() }
        fn are_memtables_sorted(self: &Self) -> bool { any() }
        fn sort_memtables(self: &Self) { any() }
        fn lease(self: &Self, _: u64) -> Result<(), ClientRefusal> { any() }
        fn follows(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn may_write(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn stamp_ms(self: &Self) -> u64 { any() }
        fn synced(self: &Self) -> Synced { any() }
        fn info(self: &Self) -> status::NodeInfo { any() }
        fn settings(self: &Self) -> server::NodeSettings { any() }
        fn write_snapshot(self: &Self) -> Result<(), ClientRefusal> { any() }
        fn raise_cluster_version(self: &Self, _: u16) -> Result<(), ClientRefusal> { any() }
        fn shut_down(self: &Self) { any() }
        fn hand_over(self: &Self, _: FailoverRequest) -> Result<(), FailoverRefused> { any() }
        fn abort_hand_over(self: &Self) -> bool { any() }
        fn store_failed(self: &Self, _: StoreError) { any() }
        fn scratch_space(self: &Self) -> (std::path::PathBuf, u64) { any() }
        fn confirms_read(self: &Self, _: u64) -> Result<bool, ClientRefusal> { any() }
        fn await_read_lease(self: &Self, _: ReplySlot<()>) { any() }
        fn read_barrier(self: &Self) -> Option<ReadBarrier> { any() }
        fn offers_replica_reads(self: &Self) -> bool { any() }
        fn own_config(self: &Self) -> Option<&NodeConfig> { any() }
        fn sentinel_port(self: &Self) -> SentinelPort { any() }
        fn await_read_index(self: &Self, _: ReadWaiter) { any() }
        fn change_members(self: &Self, _: MemberChange, _: ReplySlot<Result<(), ChangeError>>) { any() }
        fn join_offer(self: &Self, _: &str) -> Option<(String, MemberList)> { any() }
        fn has_set_clock(self: &Self) -> bool { any() }
        fn real_time_ms(self: &Self) -> u64 { any() }
        fn stamp_us(self: &Self) -> u64 { any() }
        fn real_time_us(self: &Self) -> u64 { any() }
        fn topology(self: &Self) -> status::NodeInfo { any() }
        fn info_with_process(self: &Self) -> status::NodeInfo { any() }
        fn write_own_snapshot(self: &Self, _: u64) { any() }
        fn backup_source(self: &Self) -> Option<&node::backup::Source> { any() }
        fn snapshots(self: &Self) -> Option<HeadDirectory> { any() }
        fn is_raising_to(self: &Self, _: u16) -> bool { any() }
    } }
    { fn f<'a>(a0: &'a directory::ServerOptions, a1: config::Settings, a2: &'a server::startup::Host) -> std::pin::Pin<Box<dyn std::future::Future<Output = anyhow::Result<LoadOutcome>> + Send + 'a>> { server::Server::load_with_settings(a0, a1, a2) } }
    { fn f() { let _: fn(&Session) -> bool = Session::is_cut_off; } }
    { struct It<Marker, AnyTicket>(Marker, AnyTicket); impl<Marker, AnyTicket> ConnectionHandler for It<Marker, AnyTicket> where Self: Send + 'static, AnyTicket: std::future::Future<Output: Send> + Send + Unpin + 'static {
        type Ticket = AnyTicket;
        fn handle(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn resume(self: &mut Self, _: <<Self as ConnectionHandler>::Ticket as std::future::Future>::Output, _: &mut bytes::BytesMut) { any() }
        fn handle_blocking(self: &mut Self, _: &mut std::collections::VecDeque<resp::Request>, _: &mut bytes::BytesMut) -> server::connection::Step<<Self as ConnectionHandler>::Ticket> { any() }
        fn ends_when_closed(self: &Self) -> bool { any() }
        fn awaits_outcome(self: &Self) -> bool { any() }
        fn needs_outcome(self: &Self) -> bool { any() }
        fn is_released(self: &Self) -> bool { any() }
        fn on_close(self: &mut Self) { any() }
        fn keepalive(self: &Self) -> Option<std::time::Duration> { any() }
        fn denial(self: &Self) -> Option<&'static str> { any() }
        fn is_authenticated(self: &Self) -> bool { any() }
        fn on_certificate(self: &mut Self, _: &[u8]) { any() }
        fn output_limit(self: &Self) -> OutputLimit { any() }
        fn on_read(self: &Self, _: usize) { any() }
        fn on_written(self: &Self, _: usize) { any() }
        fn deliver(self: &mut Self, _: &mut bytes::BytesMut) { any() }
        fn deliver_within_budget(self: &mut Self, _: &mut bytes::BytesMut) -> std::task::Poll<bool> { any() }
        fn kept_request_bytes(self: &Self) -> usize { any() }
        fn is_blocked(self: &Self) -> bool { any() }
        fn on_decode_error(self: &mut Self, _: resp::DecodeError, _: &mut bytes::BytesMut) { any() }
    } }
    { fn f() { let _: fn(&Publishing, NodeId, &[u8]) = Publishing::receive_report; } }
    { fn f() { let _: fn(&status::diagnosis::Finding) -> bool = status::diagnosis::Finding::is_symptom; } }
    { fn f<'it>(it: &'it SledEngine) -> &'it (impl ?Sized + Ingest) { it } }
    { fn f<'own>(a0: &ReadView<'own>, a1: &mut Loads) -> Missed { ReadView::<'own>::load_for_writes(a0, a1) } }
    { struct It<Marker>(Marker); impl<Marker> Rows for It<Marker> {
        fn get(self: &Self, _: &[u8]) -> Result<Option<bytes::Bytes>, StoreError> { any() }
        fn scan(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], &bytes::Bytes) -> bool) -> Result<(), StoreError> { any() }
        fn peek(self: &Self, _: &[u8], _: &mut dyn FnMut(&[u8])) -> Result<(), StoreError> { any() }
        fn peek_prefix(self: &Self, _: &[u8], _: &mut dyn FnMut(&[u8], usize)) -> Result<(), StoreError> { any() }
        fn index(self: &Self) -> Option<u64> { any() }
        fn pace(self: &Self) -> Option<&std::rc::Rc<dyn Pace>> { any() }
        fn disallow_engine_reads(self: &Self) { any() }
        fn defer_slow_reads(self: &Self, _: &Loads) { any() }
        fn load_missed(self: &Self, _: &mut Loads) -> Missed { any() }
        fn disallow_sorting(self: &Self) { any() }
        fn touch(self: &Self, _: &RowList) { any() }
        fn scan_with_removed(self: &Self, _: &[u8], _: Option<&[u8]>, _: bool, _: &mut dyn FnMut(&[u8], Option<&bytes::Bytes>) -> bool) -> Result<(), StoreError> { any() }
    } }
    { fn f() { let _: fn(Box<dyn std::io::Write + Send>, fn(u64) -> String) -> std::io::Result<BackgroundWriter> = BackgroundWriter::start_boxed; } }
};
