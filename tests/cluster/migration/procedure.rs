//! Follows docs/operate/import.md: moving in, the cutover, moving back.

use std::time::Instant;

use resp::Reply;
use rustix::process::Signal;
use test_support::{Cluster, env_number};

use super::data::{Writer, fill};
use super::{Importer, Redis, ask};

const PAGE: &str = include_str!("../../../docs/operate/import.md");

#[test]
fn a_busy_server_moves_in_through_a_failover_and_moves_back() {
    let keys = env_number("ARAKOON_SOURCE_KEYS", 3000);
    let mut cluster = Cluster::start();
    let source = Redis::start("");
    fill(&source, keys);
    let writer = Writer::start(&source, keys);
    // The import into a stopped node is an alternative to these steps, and has its own tests.
    let lines = PAGE.lines().filter(|line| !line.contains("--node"));
    let mut steps = lines.filter_map(|line| line.trim().strip_prefix("arakoon "));
    let mut next_step = |cluster: &Cluster| {
        let line = steps.next().expect("the page has a further command");
        Importer::run_line(cluster, &line.replace("redis.example:6379", &source.address()))
    };
    next_step(&cluster).succeeds_with(&["0 would not fit", "Nothing was written"]);
    assert_eq!(ask(&cluster, "DBSIZE"), Reply::Integer(0));

    let mut importer = next_step(&cluster);
    let kill_master = |cluster: &mut Cluster| {
        let master = cluster.master();
        cluster.kill(master);
        cluster.master();
        writer.wait_for_writes();
        let restarted = Instant::now();
        cluster.start_node(master);
        cluster.wait_until_healthy();
        println!("The killed master caught up in {:?}.", restarted.elapsed());
    };
    super::wait_for_keys(&cluster);
    kill_master(&mut cluster);
    importer.wait_for("Caught up");
    kill_master(&mut cluster);
    assert!(
        matches!(ask(&cluster, "SET k v"), Reply::Error(text) if text.starts_with("IMPORTING"))
    );

    writer.stop(&source);
    assert!(importer.peak_mib() < 256, "the importer took {} MiB", importer.peak_mib());
    importer.signal(Signal::INT);
    let text = importer.succeeds_with(&["Database 3 has", "had no writes", "open to clients"]);
    println!("{text}");

    next_step(&cluster).succeeds_with(&[]);
    super::assert_same_as_file(&source, &cluster.file().with_file_name("dump.rdb"));
    assert_eq!(ask(&cluster, "SET k v"), Reply::OK);
}
