//! With `redis_cluster = false`, nodes reply as a standalone Redis does, so clients can use several
//! databases.

use std::process::{Child, Command, Stdio};

use test_support::{Cluster, eventually, program, redis_cli, share_machine};

use crate::operations::dev::dev_ports;

#[test]
fn without_a_redis_cluster_every_client_sees_all_databases() {
    let cluster = Cluster::start_with("redis_cluster = false\n");
    let (master, replica) = (cluster.master(), cluster.replica());
    assert_eq!(cluster.redis_cli(master, &["-n", "3", "set", "a", "1"]), "OK");
    assert_eq!(cluster.redis_cli(master, &["-n", "3", "get", "a"]), "1");
    let port = cluster.port(master);
    for member_id in 0..3 {
        let ask = |words: &[&str]| cluster.redis_cli(member_id, words);
        assert_eq!(ask(&["cluster", "slots"]), "ERR This instance has cluster support disabled");
        assert!(ask(&["info", "cluster"]).ends_with("cluster_enabled:0"));
        let named = ask(&["sentinel", "get-master-addr-by-name", "mymaster"]);
        assert_eq!(named, format!("127.0.0.1\n{port}"));
    }
    let refused = cluster.redis_cli(replica, &["-n", "3", "get", "a"]);
    assert!(refused.starts_with("READONLY "), "{refused}");
    assert_eq!(cluster.redis_cli(replica, &["sentinel", "failover", "mymaster"]), "OK");
}

#[test]
fn a_flag_of_serve_and_dev_switches_the_redis_cluster_off() {
    share_machine();
    for command in ["serve", "dev"] {
        let (dir, port) =
            (tempfile::tempdir().expect("create a directory"), dev_ports().to_string());
        let process = Command::new(program())
            .args([command, "--no-redis-cluster", "--port", &port, "--dir"])
            .arg(dir.path())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let _process = Killed(process.expect("the program starts"));
        eventually("the node has loaded its data", || {
            redis_cli(&port, &["info", "arakoon"]).contains("log_rank").then_some(())
        });
        assert!(redis_cli(&port, &["info", "cluster"]).ends_with("cluster_enabled:0"), "{command}");
    }
}

/// Kills its process when dropped.
struct Killed(Child);

impl Drop for Killed {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
