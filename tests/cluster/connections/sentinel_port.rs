//! The `sentinel` port, on which a node is a Sentinel and nothing else.

use resp::Reply;
use test_support::{Access, Client, Cluster, WAIT_TIMEOUT, eventually};

/// These clusters serve no HTTP, so the ports that are reserved for it are free.
fn sentinel_address(cluster: &Cluster, node: usize) -> String {
    cluster.http_address(node)
}

fn connect(cluster: &Cluster, node: usize, access: &Access) -> Client {
    // This port opens after the client port.
    let address = sentinel_address(cluster, node);
    eventually("the port is open", || Client::connect_with(&address, WAIT_TIMEOUT, access).ok())
}

/// Returns the texts and numbers of a reply, separated by spaces.
fn flatten(reply: &Reply) -> String {
    let join = |parts: Vec<String>| parts.join(" ");
    match reply {
        Reply::Array(parts) | Reply::Push(parts) => join(parts.iter().map(flatten).collect()),
        Reply::Map(pairs) => join(pairs.iter().flat_map(|(a, b)| [a, b]).map(flatten).collect()),
        Reply::Bulk(text) | Reply::Verbatim(_, text) => String::from_utf8_lossy(text).into_owned(),
        Reply::Simple(text) | Reply::Error(text) => text.to_string(),
        Reply::Integer(number) => number.to_string(),
        other => format!("{other:?}"),
    }
}

fn ask(client: &mut Client, line: &str) -> String {
    flatten(&client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply"))
}

/// Returns the sorted values of the field `port` in a reply of SENTINEL.
fn ports(client: &mut Client, line: &str) -> Vec<String> {
    let reply = ask(client, line);
    let words: Vec<&str> = reply.split(' ').collect();
    let pairs = words.windows(2).filter(|pair| pair[0] == "port");
    let mut ports: Vec<String> = pairs.map(|pair| pair[1].to_owned()).collect();
    ports.sort();
    ports
}

fn port_of(address: &str) -> String {
    address.rsplit(':').next().expect("a port").to_owned()
}

fn start(count: usize, settings: &str) -> Cluster {
    let mut cluster = Cluster::stopped(count as u16, settings);
    let line = |node| format!("sentinel = \"{}\"", sentinel_address(&cluster, node));
    let lines: Vec<String> = (0..count).map(line).collect();
    cluster.set_each_node_settings(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    if settings.contains("[tls]") {
        cluster.tls_init(&[]);
        cluster.set_access(cluster.tls_access().with_login("default", "secret"));
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    cluster
}

#[test]
fn a_promoted_node_closes_the_connections_that_it_has_accepted_as_a_replica() {
    let mut cluster = start(3, "");
    let old = cluster.master();
    let open = |node, first: &str| {
        let mut client = cluster.connect(node).expect("connect to the node");
        client.set_timeout(test_support::WAIT_TIMEOUT);
        ask(&mut client, first);
        client
    };
    let mut clients = [0, 1, 2].map(|node| (open(node, "ROLE"), open(node, "READONLY")));
    cluster.kill(old);
    let (told_replica, reader) = &mut clients[cluster.master()];
    assert_eq!(
        told_replica.receive().expect_err("it is closed").kind(),
        std::io::ErrorKind::UnexpectedEof
    );
    assert_eq!(ask(reader, "PING"), "PONG");
}

#[test]
fn the_port_identifies_itself_as_a_sentinel_and_follows_the_master() {
    let mut cluster = start(3, "");
    let (master, replica) = (cluster.master(), cluster.replica());
    let client = &mut connect(&cluster, master, &Access::default());
    assert_eq!(ask(client, "ROLE"), "sentinel test mymaster");
    assert!(ask(client, "HELLO 3").ends_with("mode sentinel modules "));
    let info = ask(client, "INFO");
    let titles: Vec<&str> = info.lines().filter_map(|line| line.strip_prefix("# ")).collect();
    assert_eq!(titles, ["Server", "Clients", "Stats", "CPU", "Sentinel"]);
    let address = cluster.address(master);
    for line in [
        "redis_mode:sentinel".to_owned(),
        format!("tcp_port:{}", port_of(&sentinel_address(&cluster, master))),
        format!("master1:name=mymaster,status=ok,address={address},slaves=0,sentinels=3"),
    ] {
        assert!(info.lines().any(|it| it == line), "{line} is not in {info}");
    }
    assert_eq!(ask(client, "INFO replication"), "");
    for line in ["GET a", "SET a 1", "SELECT 0", "MULTI", "CLUSTER INFO", "AK.MASTER", "RESET"] {
        assert!(ask(client, line).starts_with("ERR unknown command"), "{line}");
    }
    assert!(!ask(client, "CONFIG SET requirepass hidden").contains("hidden"));
    assert!(ask(client, "PUBLISH a b").starts_with("ERR Only HELLO"));
    assert_eq!(ask(client, "COMMAND COUNT"), "16");
    assert_eq!(ask(client, "COMMAND LIST FILTERBY PATTERN p*sh"), "publish");
    assert_eq!(ask(client, "COMMAND INFO get"), "Null");

    let others = (0..3).filter(|node| *node != master);
    let others: Vec<String> = others.map(|it| port_of(&sentinel_address(&cluster, it))).collect();
    assert_eq!(ports(client, "SENTINEL SENTINELS test"), others);
    assert_eq!(ask(client, "SENTINEL REPLICAS test"), "");
    assert!(ask(client, "SENTINEL MASTER test").contains("num-slaves 0 num-other-sentinels 2"));
    let on_client_port = &mut cluster.connect(master).expect("connect");
    assert_eq!(ask(on_client_port, "SENTINEL REPLICAS test"), "");
    assert!(ask(on_client_port, "SENTINEL MASTER test").contains("num-slaves 0"));
    assert_eq!(ask(on_client_port, "READONLY"), "OK");
    assert_eq!(ports(on_client_port, "SENTINEL REPLICAS test").len(), 2);

    // A master that steps down closes the connections of its client port only.
    let subscriber = &mut connect(&cluster, replica, &Access::default());
    assert_eq!(ask(subscriber, "SUBSCRIBE +switch-master"), "subscribe +switch-master 1");
    assert_eq!(ask(client, "SENTINEL FAILOVER test"), "OK");
    let event = flatten(&subscriber.receive().expect("an event"));
    let old = format!("message +switch-master test 127.0.0.1 {} ", cluster.port(master));
    let new = event.strip_prefix(&old).unwrap_or_else(|| panic!("{event}"));
    eventually("the old master names the new one", || {
        (ask(client, "SENTINEL GET-MASTER-ADDR-BY-NAME test") == new).then_some(())
    });

    // A node that is down stays listed, from the config.
    cluster.kill(replica);
    eventually("the Sentinel is flagged", || {
        ask(client, "SENTINEL SENTINELS test").contains("s_down,sentinel").then_some(())
    });
    assert_eq!(ports(client, "SENTINEL SENTINELS test"), others);
}

#[test]
fn it_lists_replicas_that_serve_reads_and_sentinels_that_its_config_lacks() {
    let mut cluster = Cluster::stopped(3, "replica_reads = \"consistent\"");
    let file = cluster.file().display().to_string();
    for node in 0..2 {
        let (name, address) = (format!("n{}", node + 1), sentinel_address(&cluster, node));
        cluster.set_arguments(node, &["--config", &file, "--node", &name, "--sentinel", &address]);
    }
    cluster.start_all();
    cluster.wait_until_healthy();
    let client = &mut connect(&cluster, 0, &Access::default());
    let second = format!("ip 127.0.0.1 port {}", port_of(&sentinel_address(&cluster, 1)));
    eventually("n2 is listed", || {
        ask(client, "SENTINEL SENTINELS test").contains(&second).then_some(())
    });
    assert_eq!(ports(client, "SENTINEL SENTINELS test").len(), 1);
    let replicas = (0..3).filter(|node| *node != cluster.master());
    let replicas: Vec<&str> = replicas.map(|node| cluster.port(node)).collect();
    assert_eq!(ports(client, "SENTINEL REPLICAS test"), replicas);
}

#[test]
fn a_replica_whose_own_config_refuses_reads_is_shown_as_down_on_both_ports() {
    let mut cluster = start(3, "replica_reads = 'consistent'\nlease = '3s'");
    let (master, replica) = (cluster.master(), cluster.replica());
    let await_healthy = |cluster: &Cluster, count: usize| {
        for node in cluster.all_but(replica) {
            let on_client_port = cluster.connect(node).expect("connect");
            for mut client in [on_client_port, connect(cluster, node, &Access::default())] {
                eventually("the replicas that serve reads are listed as healthy", || {
                    let listed = ask(&mut client, "SENTINEL REPLICAS test");
                    (listed.matches("flags slave ").count() == count).then_some(())
                });
            }
        }
    };
    await_healthy(&cluster, 2);
    cluster.kill(replica);
    cluster.set_settings("lease = '3s'");
    cluster.start_node(replica);
    cluster.wait_until_healthy();
    assert_eq!(cluster.master(), master);
    await_healthy(&cluster, 1);
}

#[test]
fn it_has_the_users_and_the_tls_of_the_client_port() {
    let cluster = start(1, "[auth]\npassword = \"secret\"\n[tls]\nclients = \"require\"\n");
    assert!(ask(&mut connect(&cluster, 0, &Access::default()), "PING").contains("requires TLS"));
    let client = &mut connect(&cluster, 0, &cluster.tls_access());
    for line in ["ROLE", "INFO", "HELLO 3", "SENTINEL MASTERS", "SUBSCRIBE +switch-master"] {
        assert!(ask(client, line).starts_with("NOAUTH"), "{line}");
    }
    assert_eq!(cluster.redis_cli(0, &["acl", "setuser", "app", "on", ">pass", "+role"]), "OK");
    assert_eq!(ask(client, "AUTH app pass"), "OK");
    assert_eq!(ask(client, "ROLE"), "sentinel test mymaster");
    assert!(ask(client, "SENTINEL FAILOVER test").starts_with("NOPERM"));
}
