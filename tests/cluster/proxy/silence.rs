//! Connections between a proxy and its master fall silent.

use std::sync::atomic::Ordering::Relaxed;
use std::thread::sleep;
use std::time::Duration;

use resp::Reply;
use test_support::{Client, eventually, free_ports, text};

use super::bystanders::move_away;
use super::clients::field;
use super::network::Network;
use super::subscribers::next_message;
use super::{ask, connect};
use crate::http;

fn reply(client: &mut Client) -> String {
    text::of(&client.receive().expect("a reply"))
}

#[test]
fn what_the_proxy_has_given_up_stays_given_up() {
    let (cluster, network) = Network::with_node("lease = '3s'");
    let (proxy, mut direct) =
        (network.start_proxy(&["--timeout", "2s"]), connect(cluster.address(0)));
    assert_eq!(ask(&mut direct, "ACL SETUSER app on >pw ~* +@all"), "+OK");
    let [mut idle, mut writer, mut worker] = [(); 3].map(|()| connect(&proxy.address));
    for client in [&mut idle, &mut writer, &mut worker] {
        eventually("the proxy serves", || (ask(client, "AUTH app pw") == "+OK").then_some(()));
    }
    worker.send(&["BLPOP", "jobs", "0"]).expect("send");
    eventually("the worker waits", || ask(&mut idle, "CLIENT LIST").find("cmd=blpop"));
    let flow = network.flow(&field(&mut writer, "via"));
    flow.is_silent.store(true, Relaxed);
    network.is_cut.store(true, Relaxed);
    assert!(ask(&mut writer, "SET key older").starts_with("-UNCERTAIN"));
    drop(worker);
    eventually("the socket is reset", || flow.is_closed_by_proxy.load(Relaxed).then_some(()));
    network.is_cut.store(false, Relaxed);
    eventually("the proxy serves again", || {
        (ask(&mut idle, "SET key newer") == "+OK").then_some(())
    });
    idle.send(&["RPUSH", "jobs", "job"]).expect("send");
    assert_eq!(reply(&mut idle), ":1");
    flow.is_silent.store(false, Relaxed);
    eventually("the old bytes have arrived", || flow.has_ended.load(Relaxed).then_some(()));
    eventually("the node has closed that connection", || {
        (ask(&mut direct, "CLIENT LIST").matches("user=app").count() <= 2).then_some(())
    });
    assert_eq!(ask(&mut direct, "AK.NOP; GET key; LLEN jobs"), "+OK \"newer\" :1");
}

#[test]
fn the_queued_write_of_a_client_that_has_gone_does_not_follow_its_retry() {
    let (cluster, network) = Network::with_node("lease = '10s'");
    let (proxy, mut direct) =
        (network.start_proxy(&["--timeout", "1m"]), connect(cluster.address(0)));
    // How long the client waits before its last request, and after it.
    for (before_ms, after_ms) in [(100, 600), (1_500, 0)] {
        let [mut leaver, mut other] = [(); 2].map(|()| connect(&proxy.address));
        move_away(&mut leaver);
        let flow = network.flow(&field(&mut leaver, "via"));
        // The first write runs, and its reply is late.
        network.delay_ms.store(300, Relaxed);
        leaver.send(&["SET", "first", "1"]).expect("send");
        eventually("it has run", || (ask(&mut direct, "DEL first") == ":1").then_some(()));
        flow.is_silent.store(true, Relaxed);
        network.delay_ms.store(0, Relaxed);
        sleep(Duration::from_millis(before_ms));
        leaver.send(&["SET", "key", "older"]).expect("send");
        sleep(Duration::from_millis(after_ms));
        drop(leaver);
        // Nothing shows that the proxy has seen the close, or that it sends nothing more.
        sleep(Duration::from_millis(300));
        assert_eq!(ask(&mut other, "SET key newer"), "+OK");
        flow.is_silent.store(false, Relaxed);
        sleep(Duration::from_millis(500));
        assert_eq!(ask(&mut other, "GET key"), "\"newer\"", "after {before_ms} ms");
    }
}

#[test]
fn an_abandoned_round_is_closed_without_waiting_for_its_silent_connection() {
    let (_cluster, network) = Network::with_node("lease = '10s'");
    let proxy = network.start_proxy(&["--timeout", "1m"]);
    let [mut leaver, mut other] = [(); 2].map(|()| connect(&proxy.address));
    let flow = network.flow(&field(&mut leaver, "via"));
    move_away(&mut other);
    flow.is_silent.store(true, Relaxed);
    leaver.send(&["SET", "key", "older"]).expect("send");
    sleep(Duration::from_millis(600));
    drop(leaver);
    // Nothing shows that the proxy has seen the close.
    sleep(Duration::from_millis(300));
    assert_eq!(ask(&mut other, "SET key newer"), "+OK");
    assert!(!flow.is_closed_by_proxy.load(Relaxed), "the write has waited for two leases");
    flow.is_silent.store(false, Relaxed);
    sleep(Duration::from_millis(300));
    assert_eq!(ask(&mut other, "GET key"), "\"newer\"");
}

#[test]
fn a_silent_connection_is_replaced_and_the_proxy_is_not_ready_meanwhile() {
    let (_cluster, network) = Network::with_node("lease = '2s'");
    let http = format!("127.0.0.1:{}", free_ports(1));
    let proxy = network.start_proxy(&["--timeout", "1m", "--http", &http]);
    let await_readiness = |status| {
        eventually("the readiness changes", || {
            http::get(&http, "/readyz").filter(|it| it.status == status)
        })
    };
    let [mut writer, mut subscriber] = [(); 2].map(|()| connect(&proxy.address));
    assert!(ask(&mut subscriber, "SUBSCRIBE news").contains("subscribe"));
    // The second silence is that of a separate connection.
    for count in 1..=2 {
        let via = field(&mut writer, "via");
        network.flow(&via).is_silent.store(true, Relaxed);
        writer.send(&["INCR", "n"]).expect("send");
        await_readiness(503);
        assert_eq!(reply(&mut writer), format!(":{count}"));
        await_readiness(200);
        ask(&mut writer, &format!("PUBLISH news {count}"));
        assert_eq!(next_message(&mut subscriber), count.to_string());
        move_away(&mut writer);
    }
}

#[test]
fn after_a_cut_an_old_client_does_not_wait_for_two_leases() {
    let (_cluster, network) = Network::with_node("lease = '10s'");
    let proxy = network.start_proxy(&["--timeout", "1m"]);
    let mut client = connect(&proxy.address);
    network.flow(&field(&mut client, "via")).is_silent.store(true, Relaxed);
    network.is_cut.store(true, Relaxed);
    client.send(&["INCR", "n"]).expect("send");
    sleep(Duration::from_millis(1_500));
    network.is_cut.store(false, Relaxed);
    client.set_timeout(Duration::from_secs(10));
    assert_eq!(reply(&mut client), ":1");
}

#[test]
fn waiting_and_slow_clients_keep_their_connections_while_the_probes_lose_theirs() {
    let (cluster, network) = Network::with_node("");
    let http = format!("127.0.0.1:{}", free_ports(1));
    let proxy = network.start_proxy(&["--timeout", "3s", "--http", &http]);
    let [mut worker, mut uploader] = [(); 2].map(|()| connect(&proxy.address));
    [&mut worker, &mut uploader].into_iter().for_each(move_away);
    let clients = ask(&mut connect(cluster.address(0)), "CLIENT LIST");
    let probes = clients.split("id=").find(|it| it.contains("name=arakoon")).expect("it probes");
    let address = probes.split(' ').find_map(|it| it.strip_prefix("addr=")).expect("an address");
    network.flow(address).is_silent.store(true, Relaxed);
    network.us_per_byte.store(10, Relaxed);
    worker.send(&["BLPOP", "jobs", "4"]).expect("send");
    assert_eq!(uploader.call(&["SET", "k", &"x".repeat(400_000)]).expect("a reply"), Reply::OK);
    assert_eq!(worker.receive().expect("a reply"), Reply::NullArray);
    let metrics = http::get(&http, "/metrics").expect("the proxy has metrics").body;
    assert!(metrics.contains("proxy_reconnects_total 0\n"), "{metrics}");
}
