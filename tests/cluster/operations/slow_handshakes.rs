//! Connections on which the first answer always comes a little later than the first timeout.

use std::io::copy;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::Duration;

use test_support::{Cluster, Proxy, eventually};

/// Returns an address that leads to `target`, but holds each new connection back for `delay`.
fn slow_way_to(target: &str, delay: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("listen");
    let (address, target) =
        (listener.local_addr().expect("it is bound").to_string(), target.to_owned());
    let pass = |mut from: TcpStream, mut to: TcpStream| {
        let _ = copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both));
    };
    std::thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let target = target.clone();
            std::thread::spawn(move || {
                std::thread::sleep(delay);
                let far = TcpStream::connect(target).ok()?;
                let (near_copy, far_copy) = (near.try_clone().ok()?, far.try_clone().ok()?);
                std::thread::spawn(move || pass(far_copy, near_copy));
                pass(near, far);
                Some(())
            });
        }
    });
    address
}

#[test]
fn nodes_connect_although_every_handshake_takes_three_seconds() {
    let (mut cluster, delay) = (Cluster::stopped(2, ""), Duration::from_millis(3200));
    let config = std::fs::read_to_string(cluster.file()).expect("read the config");
    for (node, other) in [(0, 1), (1, 0)] {
        let (file, peer) =
            (cluster.file().with_file_name(format!("{node}.toml")), cluster.peer_address(other));
        std::fs::write(&file, config.replace(peer, &slow_way_to(peer, delay)))
            .expect("write the config");
        let mut command = test_support::isolated_command(test_support::program());
        command.args(["serve", "--node", &format!("n{}", node + 1), "--config"]).arg(file);
        cluster.spawn(node, command.stderr(std::process::Stdio::null()));
    }
    let master = eventually("a master is elected", || cluster.master_now());
    assert_eq!(cluster.redis_cli(master, &["SET", "k", "1"]), "OK");
}

#[test]
fn a_proxy_finds_a_master_whose_handshake_takes_three_seconds() {
    let mut cluster = Cluster::stopped(1, "");
    let address = slow_way_to(cluster.address(0), Duration::from_secs(3));
    cluster.start_all();
    let proxy = Proxy::start_with(&["--connect", &address]);
    eventually("the proxy serves", || {
        proxy.connect().call(&["SET", "k", "1"]).ok().filter(|it| *it == resp::Reply::OK)
    });
}
