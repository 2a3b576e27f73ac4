//! What the proxy's clients see when the master fails or the members change.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use test_support::{Client, Cluster, NodeConfig, eventually, free_ports, text};

use super::{Proxy, ask, connect};
use crate::members::{join, remove};
use crate::tools::arakoon;

#[test]
fn a_client_keeps_its_login_and_state_when_the_master_is_killed_or_paused() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1m");
    let [mut client, mut worker, mut subscriber] = [(); 3].map(|()| connect(&proxy.address));
    assert_eq!(
        ask(&mut client, "ACL SETUSER ann on >pw ~n ~jobs &* +@all; AUTH ann pw; SELECT 2"),
        "+OK +OK +OK"
    );
    assert!(ask(&mut client, "INFO cluster").contains("cluster_enabled:0"));
    assert!(ask(&mut subscriber, "SUBSCRIBE news").contains("subscribe"));
    assert_eq!(ask(&mut worker, "SELECT 2"), "+OK");
    let id = ask(&mut client, "CLIENT ID");
    for count in 1..=2 {
        worker.send(&["BLPOP", "jobs", "0"]).expect("send");
        assert_eq!(ask(&mut client, "WATCH n; MULTI; INCR n"), "+OK +OK +QUEUED");
        let master = cluster.master();
        if count == 1 {
            cluster.kill(master)
        } else {
            cluster.stall(master)
        }
        assert_eq!(
            ask(&mut client, "EXEC; CLIENT ID; RPUSH jobs job"),
            format!("[:{count}] {id} :1")
        );
        assert_eq!(text::of(&worker.receive().expect("a job")), "[\"jobs\", \"job\"]");
        assert!(ask(&mut client, "GET other").starts_with("-NOPERM"));
        eventually("the subscription is renewed", || {
            (ask(&mut client, "PUBLISH news hi") == ":1").then_some(())
        });
        assert!(text::of(&subscriber.receive().expect("a message")).contains("\"hi\""));
        if count == 1 {
            cluster.start_node(master)
        } else {
            cluster.resume(master)
        }
        cluster.wait_until_healthy();
    }
    assert_eq!(ask(&mut worker, "CLIENT KILL USER ann"), ":1");
    assert!(client.call(&["PING"]).is_err(), "the killed client is still served");
}

#[test]
fn a_config_set_that_only_the_failing_master_had_is_repeated() {
    let mut cluster = Cluster::start_with("lease = '3s'");
    let proxy = Proxy::start(&cluster, "1m");
    let mut client = connect(&proxy.address);
    assert_eq!(
        ask(
            &mut client,
            "CONFIG SET hz 20; SET k v; MULTI; CONFIG SET hz 30; DEL k; EXEC; CONFIG SET save "
        ),
        "+OK +OK +OK +QUEUED +QUEUED [+OK, :1] +OK"
    );
    let master = cluster.master();
    cluster.kill_all_but(master);
    client.send(&["CONFIG", "SET", "timeout", "777"]).expect("send");
    eventually("the master has the setting, or has stepped down", || {
        let reply = cluster.call(master, &["CONFIG", "GET", "timeout"]).ok()?;
        (text::of(&reply).contains("777") || cluster.master_now().is_none()).then_some(())
    });
    cluster.kill(master);
    cluster.start_all();
    assert_eq!(text::of(&client.receive().expect("a reply")), "+OK");
    assert!(ask(&mut client, "CONFIG GET timeout").contains("777"));
}

#[test]
fn a_config_set_that_only_a_witness_still_has_returns() {
    let mut cluster = Cluster::stopped(3, "lease = '2s'");
    cluster.set_each_node_settings(&["", "", "role = 'witness'"]);
    cluster.start_all();
    (0..2).for_each(|node| cluster.wait_until_caught_up(node));
    eventually("the witness votes", || (cluster.report(2)?.text("votes") == "1").then_some(()));
    let master = cluster.master();
    let proxy = Proxy::start_with(&["--connect", cluster.address(master), "--timeout", "1m"]);
    let mut client = connect(&proxy.address);
    cluster.kill(1 - master);
    // A witness passes on `maxclients` although it has no such limit itself.
    assert_eq!(ask(&mut client, "CONFIG SET timeout 777 maxclients 555"), "+OK");
    cluster.kill(master);
    cluster.start_node(master);
    eventually("the settings return", || {
        let reply = ask(&mut client, "CONFIG GET timeout maxclients");
        (reply.contains("777") && reply.contains("555")).then_some(())
    });
}

#[test]
fn without_a_master_requests_fail_and_the_connection_works_again_later() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1s");
    let mut client = connect(&proxy.address);
    eventually("the proxy serves", || (ask(&mut client, "SET n 1") == "+OK").then_some(()));
    cluster.kill_all();
    eventually("the proxy has noticed", || {
        ask(&mut client, "GET n").starts_with("-CLUSTERDOWN").then_some(())
    });
    assert!(ask(&mut client, "MULTI; INCR n").starts_with("+OK -CLUSTERDOWN"));
    cluster.start_all();
    cluster.wait_until_healthy();
    eventually("a command is queued", || (ask(&mut client, "INCR n") == "+QUEUED").then_some(()));
    assert!(ask(&mut client, "EXEC").starts_with("-EXECABORT"));
    assert_eq!(ask(&mut client, "GET n"), "\"1\"");
}

#[test]
fn the_proxy_follows_a_cluster_whose_members_are_all_replaced() {
    let mut cluster = Cluster::single_node();
    let new = cluster.reserve_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m"]);
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "SELECT 3; INCR n"), "+OK :1");
    join(&mut cluster, new, &["add"], &[], &[]);
    cluster.wait_until_caught_up(new);
    assert_eq!(ask(&mut client, "INCR n"), ":2");
    remove(&mut cluster, 0, &NodeConfig::name_of(0));
    assert_eq!(ask(&mut client, "INCR n"), ":3");
}

#[test]
fn a_proxy_that_shuts_down_delivers_every_element_that_was_popped() {
    let cluster = Cluster::single_node();
    let mut producer = connect(cluster.address(0));
    let mut proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m"]);
    let work = |mut worker: Client| {
        let pop = || worker.call(&["BLPOP", "jobs", "0"]).ok().map(|reply| text::of(&reply));
        std::iter::from_fn(pop).filter(|reply| reply.contains("jobs")).count()
    };
    let workers = [(); 30].map(|()| connect(&proxy.address));
    let workers = workers.map(|worker| std::thread::spawn(move || work(worker)));
    eventually("all workers are blocked", || {
        ask(&mut producer, "INFO clients").contains("blocked_clients:30").then_some(())
    });
    let mut pushed = 0;
    while proxy.process.try_wait().expect("the proxy is a child").is_none() {
        assert!(ask(&mut producer, "RPUSH jobs a b c d").starts_with(':'));
        pushed += 4;
        if pushed == 400 {
            kill_process(Pid::from_child(&proxy.process), Signal::TERM).expect("send SIGTERM");
        }
    }
    let delivered: usize = workers.map(|it| it.join().expect("the worker ends")).iter().sum();
    assert_eq!(ask(&mut producer, "LLEN jobs"), format!(":{}", pushed - delivered));
}

#[test]
fn a_new_master_knows_that_a_watched_key_was_created_and_deleted() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1m");
    let [mut early, mut late] = [(); 2].map(|()| connect(&proxy.address));
    assert_eq!(ask(&mut early, "SET n 0; WATCH marker"), "+OK +OK");
    assert_eq!(ask(&mut late, "SET marker 1; DEL marker; WATCH marker"), "+OK :1 +OK");
    cluster.kill(cluster.master());
    let aborted = format!("+OK +QUEUED {}", text::of(&resp::Reply::NullArray));
    assert_eq!(ask(&mut early, "MULTI; INCR n; EXEC"), aborted);
    assert_eq!(ask(&mut late, "MULTI; INCR n; EXEC"), "+OK +QUEUED [:1]");
}

#[test]
fn keys_that_are_watched_one_by_one_carry_over_until_they_are_unwatched() {
    let mut cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1m");
    let [mut changed, mut unwatched, mut other] = [(); 3].map(|()| connect(&proxy.address));
    for client in [&mut changed, &mut unwatched] {
        for line in ["SELECT 1", "WATCH a", "SELECT 0", "WATCH b", "WATCH c"] {
            assert_eq!(ask(client, line), "+OK");
        }
    }
    for line in ["UNWATCH", "WATCH d"] {
        assert_eq!(ask(&mut unwatched, line), "+OK");
    }
    assert_eq!(ask(&mut other, "SET b 1"), "+OK");
    cluster.kill(cluster.master());
    let aborted = ask(&mut changed, "MULTI; INCR n; EXEC");
    assert_eq!(aborted, format!("+OK +QUEUED {}", text::of(&resp::Reply::NullArray)));
    assert_eq!(ask(&mut unwatched, "MULTI; INCR n; EXEC"), "+OK +QUEUED [:1]");
}

#[test]
fn a_master_that_takes_no_more_clients_keeps_serving_those_of_the_proxy() {
    let cluster = Cluster::single_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m"]);
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "SET n 0"), "+OK");
    // This ends the connection for probes, which the node then refuses.
    assert_eq!(
        ask(&mut client, "CONFIG SET maxclients 1; CONFIG SET once-ttl-seconds 1"),
        "+OK +OK"
    );
    assert!(ask(&mut client, "CLIENT KILL TYPE normal").starts_with(':'));
    // The session expires in each pause, so the next write must name a later log index.
    for count in 1..=2 {
        assert_eq!(ask(&mut client, "INCR n"), format!(":{count}"));
        std::thread::sleep(Duration::from_millis(1500));
    }
    assert_eq!(ask(&mut client, "INCR n"), ":3");
}

#[test]
fn a_proxy_that_is_given_two_clusters_writes_to_neither() {
    let mut clusters = [(); 2].map(|()| Cluster::stopped(2, ""));
    let config = std::fs::read_to_string(clusters[1].file()).expect("read the config");
    std::fs::write(clusters[1].file(), config.replace("id = \"test\"", "id = \"other\""))
        .expect("write the config");
    // The proxy waits only briefly for a slow seed, so there is no master until it has heard both.
    for cluster in &mut clusters {
        cluster.start_node(0);
        cluster.wait_until_loaded(0);
    }
    let both = format!("{},{}", clusters[0].address(0), clusters[1].address(0));
    let log = clusters[0].file().with_file_name("proxy.log");
    let output = std::fs::File::create(&log).expect("create the log");
    let proxy = Proxy::start_logging(&["--connect", &both, "--timeout", "1s"], output.into());
    eventually("the proxy names the mistake", || {
        std::fs::read_to_string(&log).ok()?.contains("several clusters").then_some(())
    });
    clusters.iter_mut().for_each(|cluster| cluster.start_node(1));
    clusters.iter().for_each(Cluster::wait_until_healthy);
    let reply = ask(&mut connect(&proxy.address), "INCR n");
    assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
}

#[test]
fn the_clients_of_a_cluster_that_was_replaced_are_closed() {
    let mut cluster = Cluster::single_node();
    let proxy = Proxy::start_with(&["--connect", cluster.address(0), "--timeout", "1m"]);
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, "SET w old; WATCH w; MULTI; SET w mine"), "+OK +OK +OK +QUEUED");
    arakoon(&cluster, "backup --config cluster.toml --to backup").succeeds_with(&[]);
    cluster.kill(0);
    std::fs::remove_dir_all(cluster.dir(0)).expect("remove the data");
    arakoon(&cluster, "restore --from backup --config cluster.toml --node n1").succeeds_with(&[]);
    cluster.start_node(0);
    cluster.wait_until_healthy();
    assert_eq!(cluster.redis_cli(0, &["SET", "w", "new"]), "OK");
    let reply = client.call(&["EXEC"]);
    assert!(reply.is_err(), "{reply:?}");
    assert_eq!(ask(&mut connect(&proxy.address), "GET w"), "\"new\"");
}

#[test]
fn a_proxy_waits_for_the_data_instead_of_moving_to_a_cluster_that_began_empty() {
    let mut cluster = Cluster::single_node();
    let log = cluster.file().with_file_name("proxy.log");
    let output = std::fs::File::create(&log).expect("create the log");
    let proxy =
        Proxy::start_logging(&["--connect", cluster.address(0), "--timeout", "1s"], output.into());
    let get = || ask(&mut connect(&proxy.address), "GET lock");
    crate::operations::recover::set(&cluster, "lock");
    eventually("the proxy serves", || (get() == "\"yes\"").then_some(()));
    let (dir, unmounted) = (cluster.dir(0).to_owned(), cluster.dir(0).with_extension("unmounted"));
    cluster.kill(0);
    std::fs::rename(&dir, &unmounted).expect("rename the path");
    cluster.start_node(0);
    eventually("the proxy refuses the new cluster", || {
        std::fs::read_to_string(&log).ok()?.contains("began empty").then_some(())
    });
    assert!(get().starts_with("-CLUSTERDOWN"));

    cluster.kill(0);
    std::fs::remove_dir_all(&dir).expect("remove the data");
    std::fs::rename(&unmounted, &dir).expect("rename the path");
    cluster.start_node(0);
    eventually("the proxy serves again", || (get() == "\"yes\"").then_some(()));
}

#[test]
fn a_nodes_own_proxy_has_the_configured_timeout() {
    let (mut cluster, address) = (Cluster::stopped(3, ""), format!("127.0.0.1:{}", free_ports(1)));
    let settings = format!("proxy = \"{address}\"\nproxy_timeout = \"200ms\"");
    cluster.set_each_node_settings(&[&settings, "", ""]);
    cluster.start_node(0);
    let reply = ask(&mut connect(&address), "GET n");
    assert_eq!(reply, "-CLUSTERDOWN the proxy has found no master for 200ms");
}

#[test]
fn a_standalone_node_runs_a_proxy_of_its_own() {
    let (mut cluster, address) = (Cluster::stopped(1, ""), format!("127.0.0.1:{}", free_ports(1)));
    cluster.set_node_settings(&format!("proxy = \"{address}\"\nproxy_timeout = \"1m\""));
    cluster.start_all();
    let mut client = connect(&address);
    assert_eq!(ask(&mut client, "SELECT 1; SET a b; GET a"), "+OK +OK \"b\"");
    assert!(ask(&mut client, "AK.PROXY x").starts_with("-ERR unknown command"));
}
