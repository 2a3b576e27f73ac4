//! `arakoon export` and `redis-cli --rdb`, whose files real servers load.
//!
//! `ARAKOON_REDIS_8` and `ARAKOON_VALKEY` name the programs of Redis 8 and Valkey 9.

mod content;
mod failures;
mod views;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use resp::Reply;
use test_support::{Access, Client, Cluster, Redis, WAIT_TIMEOUT, eventually, run, text};

use super::{Outcome, PASSWORD, arakoon, command, secured, set_user, write};

/// A real server, and a connection to it.
struct Server {
    _redis: Redis,
    client: Client,
}

impl Server {
    /// Starts `program`, and waits until it has loaded `file`.
    fn start(program: &Path, file: Option<&Path>) -> Server {
        let mut settings = "sanitize-dump-payload yes".to_owned();
        if let Some(file) = file {
            let dir = file.parent().expect("a file is in a directory").display();
            let name = file.file_name().expect("a file has a name").display();
            settings += &format!("\ndir {dir}\ndbfilename {name}");
        }
        let redis = Redis::start_program(program, &settings, Access::default());
        Server { client: redis.connect(), _redis: redis }
    }

    /// Starts the Redis that is installed, with a file from the cluster's directory.
    fn load(cluster: &Cluster, name: &str) -> Server {
        Server::start(Path::new("redis-server"), Some(&file(cluster, name)))
    }

    fn ask(&mut self, line: &str) -> String {
        ask(&mut self.client, line)
    }
}

/// Sends the words of `line`, and returns the reply in the notation of the golden files.
fn ask(client: &mut Client, line: &str) -> String {
    text::of(&client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply"))
}

/// Opens a connection to the master, whose deadline leaves time for a whole test.
fn master(cluster: &Cluster) -> Client {
    let mut client = cluster.connect(cluster.master()).expect("connect");
    client.set_timeout(WAIT_TIMEOUT);
    client
}

fn file(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.file().with_file_name(name)
}

/// Runs `arakoon export` with `options` against the first node.
#[track_caller]
fn export(cluster: &Cluster, options: &str) -> Outcome {
    arakoon(cluster, &format!("export --connect {} {options}", cluster.address(0)))
}

fn redis_cli(cluster: &Cluster, member: usize, line: &str) -> Command {
    let mut command = Command::new("redis-cli");
    command.args(["-p", cluster.port(member)]).args(line.split(' '));
    command.current_dir(file(cluster, ".")).env_remove("REDISCLI_AUTH");
    command
}

fn check_rdb(cluster: &Cluster, name: &str) -> Outcome {
    Outcome::of(Command::new("redis-check-rdb").arg(file(cluster, name)))
}

#[test]
fn an_export_under_a_writer_is_one_moment_after_all_acknowledged_writes() {
    let cluster = Cluster::start_with("lease = \"2s\"");
    let (acknowledged, stops) = (AtomicU64::new(0), AtomicBool::new(false));
    let mut writer = master(&cluster);
    let step = "MULTI,SELECT 0,INCR a,RPUSH m x,SELECT 9,INCR z,EXEC";
    let step: Vec<Vec<&str>> = step.split(',').map(|line| line.split(' ').collect()).collect();
    let commands = [
        command(
            &cluster,
            &format!("export --file 0 --connect {}", cluster.address(cluster.replica())),
        ),
        redis_cli(&cluster, cluster.master(), "--rdb 1"),
    ];
    let exports = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !stops.load(Ordering::SeqCst) {
                let replies = writer.pipeline(&step).expect("replies");
                assert!(matches!(replies.last(), Some(Reply::Array(_))), "{replies:?}");
                acknowledged.fetch_add(1, Ordering::SeqCst);
            }
        });
        eventually("writes flow", || (acknowledged.load(Ordering::SeqCst) > 10).then_some(()));
        let exports = commands.map(|mut it| (acknowledged.load(Ordering::SeqCst), run(&mut it)));
        stops.store(true, Ordering::SeqCst);
        exports
    });
    for (number, (before, output)) in exports.into_iter().enumerate() {
        assert!(output.status.success(), "{output:?}");
        let mut redis = Server::load(&cluster, &number.to_string());
        let count: u64 = redis.ask("LLEN m")[1..].parse().expect("a number");
        assert!(count >= before, "{count} of {before} acknowledged writes");
        assert_eq!(redis.ask("GET a"), format!("\"{count}\""));
        redis.ask("SELECT 9");
        assert_eq!(redis.ask("GET z"), format!("\"{count}\""));
    }
    Outcome::of(&mut redis_cli(&cluster, cluster.replica(), "--rdb 2")).fails_with(&["MOVED"]);
    assert!(!file(&cluster, "2").exists());
}

#[test]
fn redis_cli_backs_up_the_cluster() {
    let cluster = Cluster::single_node();
    assert_eq!(ask(&mut master(&cluster), "SETRANGE k 2000000 v"), ":2000001");
    let dir = file(&cluster, "backup");
    std::fs::create_dir(&dir).expect("create a directory");
    let line = format!("--cluster backup {} backup", cluster.address(0));
    Outcome::of(&mut redis_cli(&cluster, 0, &line)).succeeds_with(&["Backup created"]);
    let mut paths = std::fs::read_dir(dir).expect("a directory").flatten().map(|it| it.path());
    let rdb = paths.find(|path| path.extension().is_some_and(|it| it == "rdb")).expect("a file");
    assert_eq!(Server::start(Path::new("redis-server"), Some(&rdb)).ask("STRLEN k"), ":2000001");
}

#[test]
fn an_export_needs_the_rights_to_administer_and_to_read_all_keys() {
    let cluster = secured();
    assert_eq!(ask(&mut master(&cluster), "SET k v"), "+OK");
    write(&cluster, "user.txt", "user-sesame");
    set_user(&cluster, "exporter on >user-sesame %R~* +info +ak.export +sync +replconf");
    set_user(&cluster, "tenant on >user-sesame ~k* +@all");
    set_user(&cluster, "app on >user-sesame ~* +@all -@admin");
    let ca = format!("--tls --cacert {}", cluster.tls_file("ca.crt").display());
    export(&cluster, &format!("--file 0 {ca}")).fails_with(&["NOAUTH", "--pass-file"]);
    for (user, is_allowed) in [("tenant", false), ("app", false), ("exporter", true)] {
        let ours = export(&cluster, &format!("--file 0 {ca} --user {user} --pass-file user.txt"));
        let mut theirs =
            redis_cli(&cluster, cluster.master(), &format!("{ca} --user {user} --rdb 1"));
        let theirs = Outcome::of(theirs.env("REDISCLI_AUTH", "user-sesame"));
        for (outcome, name) in [(ours, "0"), (theirs, "1")] {
            if is_allowed {
                outcome.succeeds_with(&[]);
                assert_eq!(Server::load(&cluster, name).ask("GET k"), "\"v\"");
            } else {
                outcome.fails_with(&["NOPERM"]);
                assert!(!file(&cluster, name).exists());
            }
        }
    }
    let exported = std::fs::read(file(&cluster, "0")).expect("a file").escape_ascii().to_string();
    assert!(!exported.contains("exporter") && !exported.contains(PASSWORD), "{exported}");
}

#[test]
fn a_moment_of_a_backup_is_exported_without_a_cluster() {
    let mut cluster = Cluster::single_node();
    let mut client = master(&cluster);
    ask(&mut client, "SET k before");
    arakoon(&cluster, "backup --config cluster.toml --to backup").succeeds_with(&[]);
    let index = ask(&mut client, "AK.TXID");
    ask(&mut client, "SET k after");
    arakoon(&cluster, "backup --config cluster.toml --to backup").succeeds_with(&[]);
    cluster.kill_all();

    let earlier = format!("export --from backup --until {} --file 0", &index[1..]);
    arakoon(&cluster, &earlier).succeeds_with(&["1 key ", &format!("(index {})", &index[1..])]);
    assert_eq!(Server::load(&cluster, "0").ask("GET k"), "\"before\"");
    arakoon(&cluster, "export --from backup --file 0").succeeds_with(&[]);
    assert_eq!(Server::load(&cluster, "0").ask("GET k"), "\"after\"");
    arakoon(&cluster, "export --from backup --until 2001-01-01T00:00Z --file 0").fails_with(&[]);
    failures::assert_no_temporary_files(&cluster);
}
