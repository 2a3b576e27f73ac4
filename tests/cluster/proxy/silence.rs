//! Connections between a proxy and its master fall silent.

use std::sync::atomic::Ordering::Relaxed;

use test_support::{Client, eventually, text};

use super::clients::field;
use super::network::Network;
use super::{ask, connect};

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
