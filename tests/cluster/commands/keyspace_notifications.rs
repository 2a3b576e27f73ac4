//! Keyspace notifications: all nodes tell their subscribers, and the setting outlives masters and restarts.

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

fn listener(cluster: &Cluster, seat: usize) -> Client {
    let mut client = Client::connect(cluster.address(seat), WAIT_TIMEOUT).expect("it listens");
    client.call(&["PSUBSCRIBE", "__key*"]).expect("an answer");
    client
}

fn expect(listener: &mut Client, channel: &str, payload: &str) {
    let words = ["pmessage", "__key*", channel, payload].map(|word| Reply::bulk(word.to_owned()));
    assert_eq!(listener.receive().expect("a message"), Reply::Array(words.to_vec()));
}

fn classes(cluster: &Cluster, seat: usize) -> String {
    cluster.redis_cli(seat, &["config", "get", "notify-keyspace-events"])
}

#[test]
fn all_nodes_tell_of_events_whoever_is_master() {
    let mut cluster = Cluster::start_with("notify_keyspace_events = \"E$\"\n");
    let master = cluster.master();
    let mut listeners = [0, 1, 2].map(|seat| listener(&cluster, seat));
    assert_eq!(cluster.call(master, &["SET", "a", "1"]).expect("an answer"), Reply::OK);
    for listener in &mut listeners {
        expect(listener, "__keyevent@0__:set", "a");
    }

    let set = ["CONFIG", "SET", "notify-keyspace-events", "Kg"];
    let refused = cluster.call((master + 1) % 3, &set).expect("an answer");
    assert!(matches!(refused, Reply::Error(_)), "only the master takes it: {refused:?}");
    assert_eq!(cluster.call(master, &set).expect("an answer"), Reply::OK);
    cluster.call(master, &["SET", "a", "2"]).expect("an answer");
    cluster.call(master, &["DEL", "a"]).expect("an answer");
    for listener in &mut listeners {
        expect(listener, "__keyspace@0__:a", "del");
    }

    cluster.kill(master);
    let next = cluster.master();
    cluster.call(next, &["SET", "b", "1"]).expect("an answer");
    cluster.call(next, &["DEL", "b"]).expect("an answer");
    expect(&mut listeners[next], "__keyspace@0__:b", "del");
    cluster.start_node(master);
    cluster.wait_until_healthy();
    eventually("the node that was killed has the setting", || {
        (classes(&cluster, master).lines().last() == Some("gK")).then_some(())
    });
}

#[test]
fn a_deposed_master_tells_of_the_events_that_replace_its_tail() {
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
