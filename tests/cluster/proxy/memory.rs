//! Clients that do not read fill the memory of their proxy.

use std::time::{Duration, Instant};

use resp::Reply;
use rustix::net::sockopt::set_socket_recv_buffer_size;
use test_support::{Cluster, Proxy, free_ports, run_alone};

use super::{ask, connect};

#[test]
fn stalled_readers_are_closed_instead_of_holding_up_another_client_of_their_proxy() {
    run_alone();
    let (mut cluster, own) =
        (Cluster::stopped(1, "lease = '5s'"), format!("127.0.0.1:{}", free_ports(1)));
    cluster.set_node_settings(&format!("memory = '256MiB'\nproxy = '{own}'\nproxy_timeout = '1m'"));
    cluster.start_all();
    cluster.wait_until_healthy();
    let (mut direct, value) = (connect(cluster.address(0)), "x".repeat(4_000_000));
    assert_eq!(ask(&mut direct, "CONFIG SET maxmemory-clients 2gb"), "+OK");
    assert_eq!(direct.call(&["SET", "k", &value]).expect("a reply"), Reply::OK);
    let options = ["--connect", cluster.address(0), "--timeout", "1m", "--memory", "256MiB"];
    let separate = Proxy::start_with(&options);
    // Each reply takes an eighth of the proxy's memory.
    for (proxy, values) in [(&own, 1), (&separate.address, 8)] {
        let request = [&["MGET"][..], &vec!["k"; values]].concat();
        let mut reader = connect(proxy);
        let mut stalled = [(); 12].map(|()| connect(proxy));
        for client in &mut stalled {
            set_socket_recv_buffer_size(client.socket(), 4 << 10).expect("shrink the buffer");
            (0..3).for_each(|_| client.send(&request).expect("send"));
        }
        let expected = Reply::Array(vec![Reply::bulk(value.clone()); values]);
        for _ in 0..16 {
            let sent = Instant::now();
            assert!(reader.call(&request).expect("a reply") == expected);
            // The bound leaves room for a busy machine. A wait for a long stall would take 10 s.
            assert!(sent.elapsed() < Duration::from_secs(6), "{:?} at {proxy}", sent.elapsed());
        }
    }
}
