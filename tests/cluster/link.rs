//! A relay in front of a node's peer port, which counts, delays or throttles what the node receives.

use std::io::{Read, Write, copy};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use test_support::Cluster;

#[derive(Default)]
pub struct Link {
    pub delay_ms: AtomicU64,
    /// The time that each connection needs for a byte.
    pub us_per_byte: AtomicU64,
    pub received_bytes: AtomicU64,
}

impl Link {
    /// Changes the config of a stopped cluster so that the others reach `node` through a new link.
    pub fn to(cluster: &Cluster, node: usize) -> Arc<Link> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("listen");
        let (relay, target) =
            (listener.local_addr().expect("bound"), cluster.peer_address(node).to_owned());
        let config = std::fs::read_to_string(cluster.file()).expect("read the config");
        let config = config.replace(&target, &format!("{relay}\"\npeer_listen = \"{target}"));
        std::fs::write(cluster.file(), config).expect("write the config");
        let link = Arc::new(Link::default());
        let shared = link.clone();
        spawn(move || {
            listener.incoming().flatten().for_each(|near| drop(shared.clone().relay(near, &target)))
        });
        link
    }

    fn relay(self: Arc<Link>, mut near: TcpStream, target: &str) -> std::io::Result<()> {
        let mut far = TcpStream::connect(target)?;
        near.set_nodelay(true).and(far.set_nodelay(true))?;
        let (mut from, mut to) = (far.try_clone()?, near.try_clone()?);
        spawn(move || copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both)));
        let (sender, chunks) = mpsc::channel();
        spawn(move || {
            let mut buffer = [0; 16 << 10];
            while let Ok(count @ 1..) = near.read(&mut buffer) {
                let _ = sender.send((Instant::now(), buffer[..count].to_vec()));
            }
        });
        spawn(move || {
            for (arrived, chunk) in chunks {
                sleep(
                    Duration::from_millis(self.delay_ms.load(Relaxed))
                        .saturating_sub(arrived.elapsed()),
                );
                sleep(Duration::from_micros(self.us_per_byte.load(Relaxed) * chunk.len() as u64));
                self.received_bytes.fetch_add(chunk.len() as u64, Relaxed);
                far.write_all(&chunk)?;
            }
            far.shutdown(Shutdown::Both)
        });
        Ok(())
    }
}
