//! Every node sends keyspace notifications to its subscribers, and the setting survives failovers
//! and restarts.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

fn listener(cluster: &Cluster, member_id: usize) -> Client {
    let mut client =
        Client::connect(cluster.address(member_id), WAIT_TIMEOUT).expect("connect to the node");
    client.call(&["PSUBSCRIBE", "__key*"]).expect("a reply");
    client
}

fn expect(listener: &mut Client, channel: &str, payload: &str) {
    let words = ["pmessage", "__key*", channel, payload].map(|word| Reply::bulk(word.to_owned()));
    assert_eq!(listener.receive().expect("receive a message"), Reply::Array(words.to_vec()));
}

fn classes(cluster: &Cluster, member_id: usize) -> String {
    cluster.redis_cli(member_id, &["config", "get", "notify-keyspace-events"])
}

#[test]
fn all_nodes_send_notifications_across_a_failover() {
    let mut cluster = Cluster::start_with("notify_keyspace_events = \"E$\"\n");
    let master = cluster.master();
    let mut listeners = [0, 1, 2].map(|member_id| listener(&cluster, member_id));
    assert_eq!(cluster.call(master, &["SET", "a", "1"]).expect("a reply"), Reply::OK);
    for listener in &mut listeners {
        expect(listener, "__keyevent@0__:set", "a");
    }

    let set = ["CONFIG", "SET", "notify-keyspace-events", "Kg"];
    let refused = cluster.call((master + 1) % 3, &set).expect("a reply");
    assert!(matches!(refused, Reply::Error(_)), "a replica accepted CONFIG SET: {refused:?}");
    assert_eq!(cluster.call(master, &set).expect("a reply"), Reply::OK);
    cluster.call(master, &["SET", "a", "2"]).expect("a reply");
    cluster.call(master, &["DEL", "a"]).expect("a reply");
    for listener in &mut listeners {
        expect(listener, "__keyspace@0__:a", "del");
    }

    cluster.kill(master);
    let next = cluster.master();
    cluster.call(next, &["SET", "b", "1"]).expect("a reply");
    cluster.call(next, &["DEL", "b"]).expect("a reply");
    expect(&mut listeners[next], "__keyspace@0__:b", "del");
    cluster.start_node(master);
    cluster.wait_until_healthy();
    eventually("the node that was killed has the setting", || {
        (classes(&cluster, master).lines().last() == Some("gK")).then_some(())
    });
}

#[test]
fn a_deposed_master_sends_notifications_for_the_entries_that_replace_its_tail() {
    let mut cluster = Cluster::start_with("notify_keyspace_events = \"E$\"\nlease = \"2s\"\n");
    let deposed = crate::operations::recover::depose_master_with_a_tail(&mut cluster);
    cluster.start_node(deposed);
    cluster.wait_until_caught_up(deposed);
    let mut listener = listener(&cluster, deposed);
    for key in ["a", "b"] {
        crate::operations::recover::set(&cluster, key);
    }
    expect(&mut listener, "__keyevent@0__:set", "a");
}
